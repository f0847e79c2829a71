package record

import (
	"encoding/json"
	"time"

	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
)

const (
	// servedFile describes the starts of etcd. The script of quorumd init keeps each program whose checksum is in it.
	servedFile    = "served.json"
	servedVersion = 1
)

// Launch is what etcd's unit starts.
type Launch struct {
	// Etcd is etcd's version, or empty if it is unknown.
	Etcd string `json:"etcd,omitempty"`
	// Commands are those of ExecStart=.
	Commands []Command `json:"commands"`
	// Program is the path of etcd's program, and SHA256 its checksum. Both are empty for a container.
	Program string `json:"program,omitempty"`
	SHA256  string `json:"sha256,omitempty"`
	// Variables are those of Environment=.
	Variables map[string]string `json:"variables,omitempty"`
	// Files has the checksums of the environment files and of etcd's configuration file, by path.
	Files map[string]string `json:"files,omitempty"`
	// Quota is the quota that follows from all these, in bytes, or 0 if it is unknown.
	Quota int64 `json:"quota,omitempty"`
}

// Command is one command of a unit. Literal is set if systemd replaces no variables in it.
type Command struct {
	Argv    []string `json:"argv"`
	Literal bool     `json:"literal,omitempty"`
}

// Starts is what the agent knows about the starts of etcd.
type Starts struct {
	Version int `json:"version"`
	// Served is the last start after which the member has served, or nil. If the agent has found a running etcd
	// whose start it does not know, Served is the unit of that time.
	Served *Launch `json:"served,omitempty"`
	// Run is systemd's id of the last run that the agent has seen. Running is its start, or nil if that is unknown.
	Run     string  `json:"run,omitempty"`
	Running *Launch `json:"running,omitempty"`
	// Failed is the start that has failed before a fallback, and Failure is the cause.
	Failed  *Launch `json:"failed,omitempty"`
	Failure string  `json:"failure,omitempty"`
	// Slot identifies the slot of the lock under which the agent has last restarted etcd for a change.
	// RunBefore is the run that this restart ends.
	Slot      time.Time `json:"slot,omitzero"`
	RunBefore string    `json:"run_before,omitempty"`
}

// LoadStarts reads what SaveStarts has saved. The result is zero if the file is missing, damaged, or of a later
// release. The agent then has no fallback until etcd has served again.
func (s Store) LoadStarts() Starts {
	var starts Starts
	data, err := smallfile.Read(s.path(servedFile), smallfile.MaxState)
	if err != nil || json.Unmarshal(data, &starts) != nil || starts.Version != servedVersion {
		return Starts{}
	}
	return starts
}

// Versions returns the versions of etcd in Served and Running, as far as they are known.
func (s Starts) Versions() (known []model.Version) {
	for _, start := range []*Launch{s.Served, s.Running} {
		if start == nil {
			continue
		}
		if v, ok := model.ParseVersion(start.Etcd); ok {
			known = append(known, v)
		}
	}
	return known
}

// SaveStarts saves starts, unless the file already has that content.
func (s Store) SaveStarts(starts Starts) error {
	starts.Version = servedVersion
	data, err := json.Marshal(starts)
	if err == nil {
		_, err = durable.Update(s.path(servedFile), append(data, '\n'), 0o600)
	}
	return err
}
