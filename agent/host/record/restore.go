package record

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
)

// Commands write restoreFile while the agent runs, so the agent keeps no copy of it in its [Memory].
const (
	restoreFile    = "restore.json"
	restoreVersion = 1
)

// Phase says how far a node has come in a restore. Each phase is saved before its first step.
type Phase string

// The phases. A node takes one of these ways:
//
//	restore SNAPSHOT   stopping, building, replacing, restored, starting, serving, done
//	restore --stop     stopping, stopped
//	restore --join     stopping, archiving, joining, serving
//	restore --cancel   resuming, and then no phase
const (
	PhaseStopping  Phase = "stopping"  // the agent and etcd can still run
	PhaseStopped   Phase = "stopped"   // both are stopped, and the data is unchanged
	PhaseResuming  Phase = "resuming"  // the node is about to continue with that data
	PhaseBuilding  Phase = "building"  // the new data is written next to the old data
	PhaseReplacing Phase = "replacing" // the old data can be in the archive
	PhaseRestored  Phase = "restored"  // the new data is in place, and has never served
	PhaseStarting  Phase = "starting"  // etcd may start with the new data
	PhaseArchiving Phase = "archiving" // the old data of a node that joins can be in the archive
	PhaseJoining   Phase = "joining"   // the agent adds a new member to the restored cluster
	PhaseServing   Phase = "serving"   // the agent has seen the member serve
	PhaseDone      Phase = "done"      // the command has seen that, too
)

var (
	holdingPhases  = []Phase{PhaseStopping, PhaseStopped, PhaseResuming, PhaseBuilding, PhaseReplacing, PhaseRestored, PhaseArchiving}
	releasedPhases = []Phase{PhaseStarting, PhaseJoining, PhaseServing, PhaseDone}
)

// Holds reports whether only a command can end the phase. Until then, etcd must not start.
func (p Phase) Holds() bool { return slices.Contains(holdingPhases, p) }

// Restore is this node's part in its last restore. It is zero if there was none.
type Restore struct {
	Phase Phase `json:"phase"`
	// Since is when the phase began.
	Since time.Time `json:"since"`
	// Command continues the restore after an interruption. Its values are quoted for a shell.
	Command string `json:"command,omitempty"`
	// Cluster is the restored cluster, as soon as this node knows it.
	Cluster model.ClusterID `json:"cluster,omitzero"`
	// OldCluster and OldMembers are what this node knew before the restore.
	OldCluster model.ClusterID  `json:"old_cluster,omitzero"`
	OldMembers []model.MemberID `json:"old_members,omitempty"`
	// HasAgent is set if the agent ran etcd here. On a new node, nothing else shows that once the agent is stopped.
	HasAgent bool `json:"has_agent,omitempty"`
	// Data is nil unless this node restores the data itself.
	Data *RestoredData `json:"data,omitempty"`
}

// RestoredData is the data that an operator has chosen. With it, a restore can continue without its snapshot.
type RestoredData struct {
	// Selection is how the command has named the data. Time is the moment that --time has meant then, or zero.
	Selection string    `json:"selection"`
	Time      time.Time `json:"time,omitzero"`
	// Until is the time of the data's last write or snapshot. It is zero for a file.
	Until time.Time `json:"until,omitzero"`
	// Content identifies the data, however it is named.
	Content    string           `json:"content"`
	Revision   int64            `json:"revision"`
	DropLeases bool             `json:"drop_leases,omitempty"`
	KeepLeases bool             `json:"keep_leases,omitempty"`
	Members    []RestoredMember `json:"members,omitempty"`
	// Replaces is the cluster in the group's tag before the restore. On the platform static, it is that of the snapshot,
	// unless the restore makes a copy.
	Replaces model.ClusterID `json:"replaces,omitzero"`
	// Token gives the new cluster its id. It is empty until the new data is complete.
	Token string `json:"token,omitempty"`
}

// RestoredMember is a member in the snapshot.
type RestoredMember struct {
	ID         model.MemberID `json:"id"`
	Name       string         `json:"name,omitempty"`
	PeerURLs   []string       `json:"peer_urls,omitempty"`
	ClientURLs []string       `json:"client_urls,omitempty"`
}

type savedRestore struct {
	Version int `json:"version"`
	Restore
}

// LoadRestore reads the saved restore. A damaged file, or a file of a later version, is an error.
func (s Store) LoadRestore() (Restore, error) {
	path := s.path(restoreFile)
	data, err := smallfile.Read(path, smallfile.MaxState)
	if errors.Is(err, fs.ErrNotExist) {
		return Restore{}, nil
	}
	if err != nil {
		return Restore{}, fmt.Errorf("read the phase of the restore: %w", err)
	}
	var saved savedRestore
	err = json.Unmarshal(data, &saved)
	isKnown := saved.Phase.Holds() || slices.Contains(releasedPhases, saved.Phase)
	switch {
	case saved.Version > restoreVersion:
		return Restore{}, fmt.Errorf("read %s: it has the version %d: use the quorumd that wrote it, or a later one", path, saved.Version)
	case err != nil || saved.Version != restoreVersion || !isKnown:
		return Restore{}, fmt.Errorf("read %s: the file is damaged; move it away, and if a restore is under way, repeat the node's last step", path)
	}
	return saved.Restore, nil
}

// SaveRestore replaces the saved restore, or deletes it if r has no phase. When it returns nil, the change
// survives a power failure. The caller must have the lock of [Store.LockCommands].
func (s Store) SaveRestore(r Restore) error {
	if r.Phase == "" {
		return durable.Remove(s.path(restoreFile))
	}
	data, err := json.MarshalIndent(savedRestore{restoreVersion, r}, "", "  ")
	if err == nil {
		err = durable.WriteFile(s.path(restoreFile), append(data, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("save the phase of the restore: %w", err)
	}
	return nil
}

// AdvanceRestore gives the restore from its next phase, unless a command has changed it since it was read. It is for
// callers that do not have the lock of [Store.LockCommands].
func (s Store) AdvanceRestore(from Restore, next Phase) error {
	lock, err := s.LockCommands()
	if err != nil {
		return err
	}
	defer lock.Close() // ignore the error, because the file has only a pid
	saved, err := s.LoadRestore()
	hasOnlyServed := saved.Phase == PhaseServing && saved.Cluster == from.Cluster
	if isUnchanged := saved.Phase == from.Phase && saved.Since.Equal(from.Since); err != nil || !isUnchanged && !hasOnlyServed {
		return err
	}
	saved.Phase, saved.Since = next, time.Now().UTC()
	return s.SaveRestore(saved)
}

// checkNotHeld returns an error while a restore keeps etcd from starting.
func (s Store) checkNotHeld() error {
	saved, err := s.LoadRestore()
	if saved.Phase.Holds() {
		return errors.New("a restore is under way on the node; for its next step, run: quorumd status")
	}
	return err
}
