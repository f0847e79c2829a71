package eventsync

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
)

// These files are in state_dir. They do not go through record.Store, whose lock would let an action wait for them.
const (
	eventsFile  = "events.jsonl"
	nodeFile    = "events-node.json"
	nodeVersion = 1
)

// savedNode is the content of nodeFile.
type savedNode struct {
	Version int              `json:"version"`
	Name    string           `json:"cluster_name"`
	Node    model.InstanceID `json:"node"`
	events.Memory
	Open events.List `json:"open,omitempty"`
}

// disk has what the two files contain.
type disk struct {
	dir  string
	file events.File
	node savedNode
	// foreign is set until this node has replaced the file of events that it has found.
	foreign bool
}

func readDisk(dir string) (*disk, error) {
	d, path := &disk{dir: dir}, filepath.Join(dir, eventsFile)
	if data, err := smallfile.Read(filepath.Join(dir, nodeFile), smallfile.MaxState); err != nil || json.Unmarshal(data, &d.node) != nil || d.node.Version != nodeVersion {
		d.node = savedNode{} // the node then misses only what has happened since its last agent
	}
	data, err := smallfile.Read(path, model.MaxEventsFile)
	d.file = events.ParseFile(path, data)
	return d, err
}

func (d *disk) state() events.RecorderState {
	return events.RecorderState{Events: d.file.Events, Open: d.node.Open, Memory: d.node.Memory}
}

// openDisk ignores what an image has brought along from another cluster or node.
func openDisk(dir string, self model.Self) *disk {
	d, err := readDisk(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.file.Skipped = []string{"the saved events are skipped: " + err.Error()}
	}
	if d.node.Name != self.ClusterName && d.node.Name != "" {
		d.file = events.File{}
	}
	if d.node.Name != self.ClusterName || d.node.Node != self.Instance {
		d.node = savedNode{Version: nodeVersion, Name: self.ClusterName, Node: self.Instance}
		d.foreign = !errors.Is(err, fs.ErrNotExist)
	}
	return d
}

// Saved returns the events in state_dir, and messages about the skipped ones. It needs no agent.
func Saved(stateDir string) (events.List, []string, error) {
	d, err := readDisk(stateDir)
	return d.state().Shown(), d.file.Skipped[:min(len(d.file.Skipped), maxSkipped)], err
}

// withDisk also saves the time at which the agent's context has ended.
func (k *Keeper) withDisk(agent context.Context) exchange {
	var checked model.ClusterID
	return func(_ context.Context, s events.RecorderState) error {
		if s.Etcd.Cluster != checked && s.Etcd.Cluster != 0 {
			checked = s.Etcd.Cluster
			k.findRestore(checked)
		}
		if agent.Err() != nil {
			s.Memory.Stopped = events.Moment(time.Now())
		}
		return k.disk.save(s)
	}
}

func (d *disk) save(s events.RecorderState) error {
	file, node := d.file, d.node
	file.Events, node.Memory, node.Open = s.Events, s.Memory, s.Open
	if d.foreign || !slices.Equal(file.Events, d.file.Events) {
		data, err := file.Bytes()
		if err == nil {
			err = durable.WriteFile(filepath.Join(d.dir, eventsFile), data, 0o600)
		}
		if err != nil {
			return err
		}
		d.file, d.foreign = file, false
	}
	if node.Memory == d.node.Memory && slices.Equal(node.Open, d.node.Open) {
		return nil
	}
	data, err := json.MarshalIndent(node, "", "  ")
	if err == nil {
		err = durable.WriteFile(filepath.Join(d.dir, nodeFile), data, 0o600)
	}
	if err == nil {
		d.node = node
	}
	return err
}

// findRestore reports the work of quorumd restore, which runs without the agent.
func (k *Keeper) findRestore(serving model.ClusterID) {
	saved, _ := record.Store{Dir: k.StateDir}.LoadRestore() // the agent does not start with a damaged file
	switch {
	case saved.Cluster != serving:
	case k.HasOwner:
		k.Recorder.Restored(events.RestoredData{Cluster: serving, At: saved.Since, Detail: saved.Command})
	case saved.Data != nil:
		data := events.RestoredData{Cluster: serving, At: saved.Since, StoppedAgent: true,
			Detail: describeRestored(*saved.Data)}
		if saved.Data.Replaces != 0 { // a copy ends no outage
			data.LastWrite = saved.Data.Until
		}
		k.Recorder.Restored(data)
	}
}

func describeRestored(d record.RestoredData) string {
	text := fmt.Sprintf("the data of revision %d, from %s", d.Revision, strings.ReplaceAll(d.Selection, "--latest=true", "--latest"))
	if !d.Until.IsZero() {
		text += "; it lacks any writes after " + d.Until.UTC().Format(time.RFC3339)
	}
	return text
}
