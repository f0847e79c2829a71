package eventsync

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/status/events"
)

const (
	// pulseFile is in state_dir. The time of its last change is the machine's last sign of life.
	pulseFile    = "events-boot.json"
	pulseVersion = 1
	pulseEvery   = 5 * time.Second
)

// savedPulse is the content of pulseFile.
type savedPulse struct {
	Version int    `json:"version"`
	Boot    string `json:"boot"`
	// Stopped is set if the agent has ended in order, and ShutDown if the machine has ended with it.
	Stopped  bool `json:"stopped,omitempty"`
	ShutDown bool `json:"shut_down,omitempty"`
	// Before stays for the later agents of this boot.
	Before events.Downtime `json:"before,omitzero"`
}

// Pulse lets the agent of the next boot see when and how this one has ended. If the file cannot be read or written,
// that time is unknown, so no function has an error.
type Pulse struct {
	path  string
	saved savedPulse
}

// ReadPulse reads what the last agent has left.
func ReadPulse(stateDir, boot string, started time.Time) *Pulse {
	p := &Pulse{filepath.Join(stateDir, pulseFile), savedPulse{Version: pulseVersion, Boot: boot}}
	var last savedPulse
	data, errRead := smallfile.Read(p.path, smallfile.MaxState)
	info, errStat := os.Stat(p.path)
	switch before := &p.saved.Before; {
	case errRead != nil || errStat != nil || json.Unmarshal(data, &last) != nil || last.Version != pulseVersion:
	case last.Boot == boot:
		*before = last.Before
	case last.Stopped && !last.ShutDown || info.ModTime().After(started):
		*before = events.Downtime{Boot: last.Boot, Back: started}
	default:
		*before = events.Downtime{Boot: last.Boot, Back: started, From: info.ModTime(), Crash: !last.Stopped}
	}
	restore, _ := record.Store{Dir: stateDir}.LoadRestore() // the agent does not start with a damaged file
	p.saved.Before.ForRestore = restore.Phase.Holds() && restore.Phase != record.PhaseStopping
	return p
}

// Downtime returns what is known about the time before this agent.
func (p *Pulse) Downtime() events.Downtime { return p.saved.Before }

// Run returns at most a second after ctx has ended, also if the disk hangs. It beats in step with the loops of origin.
func (p *Pulse) Run(ctx context.Context, origin time.Time, shutsDown func(context.Context) bool) {
	last, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	go func() {
		defer cancel()
		saved := p.saved
		p.write(saved)
		for sleep.For(ctx, sleep.UntilBeat(origin, pulseEvery)) {
			_ = os.Chtimes(p.path, time.Time{}, time.Now()) // needs no sync: the file system writes it within seconds
		}
		saved.Stopped, saved.ShutDown = true, shutsDown(last)
		p.write(saved)
	}()
	<-ctx.Done()
	sleep.For(last, lastCall)
}

func (p *Pulse) write(saved savedPulse) {
	if data, err := json.Marshal(saved); err == nil {
		_ = durable.WriteFile(p.path, data, 0o600)
	}
}

// SystemShutsDown asks systemctl, which also works after the system bus has stopped.
func SystemShutsDown(ctx context.Context) bool {
	state, _ := exec.CommandContext(ctx, "systemctl", "is-system-running").Output() // each state but one has an exit code
	return strings.TrimSpace(string(state)) == "stopping"
}
