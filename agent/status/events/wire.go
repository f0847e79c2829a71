package events

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Version is the version of a stored event.
const Version = 1

// MaxSize is the most bytes that a stored event has.
const MaxSize = 4 << 10

// ErrLater matches the error for what a later release has written. An agent neither changes nor deletes that.
var ErrLater = errors.New("a later release of quorumd has written it")

type stored struct {
	Version int `json:"version"`
	Event
}

// NewID returns the id of an event. The parts tell it from the others of its kind.
func NewID(kind Kind, parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\n")))
	return string(kind) + "-" + hex.EncodeToString(sum[:6])
}

var validID = regexp.MustCompile(`^[a-z0-9-]{1,64}$`)

// Encode returns the stored form of an event, which is one line.
func Encode(e Event) ([]byte, error) {
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false) // it would make a reason six times as long
	err := enc.Encode(stored{Version, e})
	return bytes.TrimSpace(out.Bytes()), err
}

// Decode reads what [Encode] has written.
func Decode(data []byte) (Event, error) {
	var s stored
	err := json.Unmarshal(data, &s)
	e := s.normal()
	hasTimes := e.Time.Unix() > 0 && e.IsRunning() == e.Ended.IsZero() && e.Ended.Year() > 0 && max(e.Time.Year(), e.Ended.Year()) <= 9999
	hasWords := validID.MatchString(e.ID) && e.Kind != "" && slices.Contains(outcomes, s.Outcome)
	switch {
	case s.Version > Version:
		return Event{}, fmt.Errorf("%w, with the version %d", ErrLater, s.Version)
	case err != nil || s.Version != Version || len(data) > MaxSize || !hasTimes || !hasWords:
		return Event{}, errors.New("it is damaged")
	}
	return e, nil
}

// File is the content of a file with one event in each line.
type File struct {
	Events List
	// Skipped describes the lines that cannot be read.
	Skipped []string
	// later has the lines of later releases, which stay in the file.
	later [][]byte
}

// maxLines is above the events of all kinds together.
const maxLines = 2000

// ParseFile reads a file. The name is for the messages.
func ParseFile(name string, data []byte) (f File) {
	var found []Event
	number := 0
	for line := range bytes.Lines(data) {
		if number++; len(found) == maxLines || len(f.Skipped) == maxLines {
			break
		}
		line = bytes.TrimSpace(line)
		e, err := Decode(line)
		if err == nil {
			found = append(found, e)
			continue
		}
		f.Skipped = append(f.Skipped, fmt.Sprintf("line %d of %s is skipped, because %v", number, name, err))
		if errors.Is(err, ErrLater) && len(line) <= MaxSize {
			f.later = append(f.later, line)
		}
	}
	f.Events = List{}.With(found...)
	return f
}

// Bytes returns what [ParseFile] reads. It lacks the damaged lines.
func (f File) Bytes() ([]byte, error) {
	lines := slices.Clone(f.later)
	for _, e := range f.Events {
		line, err := Encode(e)
		if err != nil {
			return nil, err
		}
		lines = append(lines, line)
	}
	return bytes.Join(append(lines, nil), []byte("\n")), nil
}
