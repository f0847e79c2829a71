//go:build linux

package processhosts

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// Line is a line of an agent's log.
type Line struct {
	Host    *Host     `json:"-"`
	At      time.Time `json:"time"`
	Level   string    `json:"level"`
	Msg     string    `json:"msg"`
	Concern string    `json:"concern"`
	Reason  string    `json:"reason"`
	Action  string    `json:"action"`
	What    string    `json:"what"` // purpose of the action, for example "leaving"
	Detail  string    `json:"detail"`
	Seconds float64   `json:"seconds"` // duration of an action
	Error   string    `json:"error"`
	Raw     string    `json:"-"`
}

// These are the messages that an agent logs for its decisions and actions.
const (
	Decided = "decided"       // a concern has a new reason
	Acting  = "acting"        // an action begins
	Acted   = "acted"         // the action has succeeded
	Failed  = "action failed" // the action has failed
)

func parseLine(h *Host, raw string) Line {
	l := Line{}
	_ = json.Unmarshal([]byte(raw), &l) // a line of a panic is not JSON
	l.Host, l.Raw = h, raw
	return l
}

// Journal returns all log lines of a host's agent, including the lines from before a restart of the
// agent.
func (h *Host) Journal() ([]Line, error) {
	p := &h.parsed
	p.mu.Lock()
	defer p.mu.Unlock()
	data, err := os.ReadFile(h.Logs.Agent)
	if err != nil {
		return nil, err
	}
	complete := bytes.LastIndexByte(data, '\n') + 1
	for raw := range strings.Lines(string(data[p.size:complete])) {
		p.lines = append(p.lines, parseLine(h, strings.TrimSuffix(raw, "\n")))
	}
	p.size = complete
	return slices.Clone(p.lines), nil
}

// parsedLines has the lines that Journal has read so far. Tests call it many times each second.
type parsedLines struct {
	mu    sync.Mutex
	size  int // of the lines in the file
	lines []Line
}

// Follow calls handle for every line that an agent of the fleet logs. The call comes within a
// millisecond, so that handle can kill the agent right after a certain line. For each agent, handle
// gets one line at a time, but the calls for different agents are concurrent. The returned function
// ends the calls.
func (f *Fleet) Follow(handle func(Line)) (cancel func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lastHandler++
	n := f.lastHandler
	f.handlers[n] = handle
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.handlers, n)
	}
}

// journal writes an agent's output to a file, and passes each line to the functions that
// Fleet.Follow has registered.
type journal struct {
	host *Host
	file *os.File
	part bytes.Buffer // the beginning of an incomplete line
}

// Write writes a line to the file before it calls the registered functions, because these functions
// can read the file.
func (j *journal) Write(b []byte) (int, error) {
	n, err := j.file.Write(b)
	for text := range strings.Lines(string(b)) {
		j.part.WriteString(text)
		if strings.HasSuffix(text, "\n") {
			l := parseLine(j.host, strings.TrimSuffix(j.part.String(), "\n"))
			j.part.Reset()
			for _, handle := range j.host.fleet.lineHandlers() {
				handle(l)
			}
		}
	}
	return n, err
}

func (f *Fleet) lineHandlers() []func(Line) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Values(f.handlers))
}
