package peer

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Backups is an agent's part in the regular backups, and what it knows about them.
type Backups struct {
	// Role is off, standby, working or stalled, see [model.BackupRole].
	Role model.BackupRole `json:"role"`
	// Newest is the newest backup that any agent has found in this node's store, and Found the one that this
	// agent has found. Each is null if there is none.
	Newest *BackupAge `json:"newest,omitempty"`
	Found  *BackupAge `json:"found,omitempty"`
	// FoundName and FoundTime are the name of Found, and the time in its description.
	FoundName string    `json:"found_name,omitempty"`
	FoundTime time.Time `json:"found_time,omitzero"`
	// NoRoom is the directory of the backups if the next one would take the disk space that etcd needs.
	NoRoom string `json:"no_room,omitempty"`
	// StoreID is the same for all agents that write to one directory on the disk of a node. Other stores have none.
	StoreID string `json:"store_id,omitempty"`
	// EndsWithNodes reports whether the store of any agent is on a disk of its own machine, and Local whether this
	// agent's store is.
	EndsWithNodes bool `json:"ends_with_nodes,omitempty"`
	Local         bool `json:"local,omitempty"`
	// ClaimsTurn reports whether the agent takes a snapshot for a directory, or is about to.
	ClaimsTurn bool `json:"claims_turn,omitempty"`
	// Keys is null unless the agent encrypts, or has found an encrypted backup.
	Keys *model.BackupKeys `json:"keys,omitempty"`
	// RestoreTest is the last test of a restore from this node's store, or null.
	RestoreTest *model.RestoreTest `json:"restore_test,omitempty"`
	// Lost is what this agent has last missed in the store, or null.
	Lost *LostFiles `json:"lost,omitempty"`
	// Log is null without backup.log.every.
	Log *BackupLog `json:"log,omitempty"`
}

// BackupLog is an agent's part in the uploads of etcd's log.
type BackupLog struct {
	// Role is standby, working or stalled. Error is why it is stalled.
	Role  model.BackupRole `json:"role"`
	Error string           `json:"error,omitempty"`
	// LossSeconds is for how long writes would be lost at most if all nodes were lost. It is null if that is
	// unknown.
	LossSeconds *float64 `json:"loss_seconds,omitempty"`
	// Uploaded tells how long ago this agent itself knew that the stored log had all writes.
	Uploaded *BackupAge `json:"uploaded,omitempty"`
	// EndsWithNodes, Local and Lost repeat those of [Backups], because 2a3e840c has them only here.
	EndsWithNodes bool       `json:"ends_with_nodes,omitempty"`
	Local         bool       `json:"local,omitempty"`
	Lost          *LostFiles `json:"lost,omitempty"`
}

// LostFiles is a [model.LostAge].
type LostFiles struct {
	Cluster    model.ClusterID `json:"cluster"`
	AgeSeconds float64         `json:"age_seconds"`
	What       string          `json:"what"`
	Newest     bool            `json:"newest"`
}

// maxLogError limits the error of another agent, which becomes part of a warning.
const maxLogError = 300

func fromLog(v model.View, d model.Decision) *BackupLog {
	if d.LogRole == "" {
		return nil
	}
	r := model.LogReportOf(&v, d.LogRole, v.Now)
	out := &BackupLog{Role: r.Role, Error: r.Err, Uploaded: fromBackupAge(r.Uploaded), EndsWithNodes: d.SavedLocally, Local: v.StoreUse.Local, Lost: fromLost(v)}
	if !d.SavedUntil.IsZero() {
		out.LossSeconds = new(max(0, v.Now.Sub(d.SavedUntil)).Seconds())
	}
	return out
}

func fromLost(v model.View) *LostFiles {
	if l := v.LogCheck.Lost.AgeAt(v.Now); l.Cluster != 0 {
		return &LostFiles{l.Cluster, l.Age.Seconds(), l.What, l.Newest}
	}
	return nil
}

// log converts the part of another agent in the uploads of the log, and what it has missed in the store.
func (s Status) log() model.LogReport {
	if s.Backups == nil {
		return model.LogReport{}
	}
	l := cmp.Or(s.Backups.Log, &BackupLog{})
	r := model.LogReport{Role: l.Role, Uploaded: s.backupAge(l.Uploaded), Err: fmt.Sprintf("%.*s", maxLogError, l.Error)}
	if f := cmp.Or(s.Backups.Lost, l.Lost); f != nil && validSeconds(f.AgeSeconds) {
		r.Lost = model.LostAge{Cluster: f.Cluster, Age: span(s.AgeSeconds + f.AgeSeconds), What: fmt.Sprintf("%.*s", maxLogError, f.What), Newest: f.Newest}
	}
	return r
}

// withoutFormerDuties removes the failures of the uploads that this agent now leaves to another one. It will not repeat
// them, so they would never end.
func withoutFormerDuties(all []Outcome, d model.Decision) []Outcome {
	roles := map[string]model.BackupRole{model.LogKey: d.LogRole, model.BackupKey(false): d.BackupRole, model.PruneKey: d.BackupRole}
	lastBackup := slices.ContainsFunc(d.Tasks, func(t model.Task) bool { _, is := t.(model.Backup); return is })
	return slices.DeleteFunc(all, func(o Outcome) bool {
		continues := o.Key == model.BackupKey(false) && lastBackup
		return o.Failures > 0 && roles[o.Key] == model.BackupsStandby && !continues
	})
}

// maxBackupName is longer than each name that an agent gives a backup.
const maxBackupName = 128

// BackupAge is the age of a backup at the time of the decision.
type BackupAge struct {
	Cluster    model.ClusterID `json:"cluster"`
	AgeSeconds float64         `json:"age_seconds"`
	// CurrentSeconds is how long ago the backup was last known to have all data.
	CurrentSeconds float64 `json:"current_seconds"`
}

func fromBackups(v model.View, d model.Decision) *Backups {
	if d.BackupRole == "" {
		return nil
	}
	return &Backups{Role: d.BackupRole, Newest: fromBackupAge(d.NewestBackup.AgeAt(v.Now)), Found: fromBackupAge(v.Backup.AgeAt(v.Now)),
		FoundName: v.NamedBackup.Name, FoundTime: v.NamedBackup.Time, NoRoom: limitText(v.NoBackupRoom), Log: fromLog(v, d), Lost: fromLost(v), RestoreTest: d.RestoreTest,
		StoreID: v.StoreUse.ID, EndsWithNodes: d.SavedLocally, Local: v.StoreUse.Local, ClaimsTurn: v.StoreUse.ClaimsTurn, Keys: fromBackupKeys(v.BackupKeys)}
}

func fromBackupAge(a model.BackupAge) *BackupAge {
	if a.Cluster == 0 {
		return nil
	}
	return &BackupAge{Cluster: a.Cluster, AgeSeconds: a.Taken.Seconds(), CurrentSeconds: a.Current.Seconds()}
}

// backups converts the backups in another agent's status. It ignores invalid ages, so that this agent
// reads the store itself.
func (s Status) backups() (model.BackupRole, model.BackupAge) {
	if s.Backups == nil {
		return "", model.BackupAge{}
	}
	return s.Backups.Role, s.backupAge(s.Backups.Found)
}

// noBackupRoom returns the directory in which another agent has no room for backups, or "".
func (s Status) noBackupRoom() string {
	if s.Backups == nil {
		return ""
	}
	return limitText(s.Backups.NoRoom)
}

// restoreTest returns nil if another agent reports no valid test.
func (s Status) restoreTest() *model.RestoreTest {
	if s.Backups == nil || s.Backups.RestoreTest == nil || !s.Backups.RestoreTest.Valid() {
		return nil
	}
	t := *s.Backups.RestoreTest
	t.Why, t.Snapshot, t.Node = limitText(t.Why), limitText(t.Snapshot), model.InstanceID(limitText(string(t.Node)))
	return &t
}

func (s Status) storeUse() model.StoreUse {
	if s.Backups == nil {
		return model.StoreUse{}
	}
	b := s.Backups
	return model.StoreUse{ID: limitText(b.StoreID), Local: b.Local || b.Log != nil && b.Log.Local, ClaimsTurn: b.ClaimsTurn}
}

func (s Status) backupAge(f *BackupAge) model.BackupAge {
	if f == nil || !validSeconds(f.AgeSeconds) || !validSeconds(f.CurrentSeconds) {
		return model.BackupAge{}
	}
	return model.BackupAge{Cluster: f.Cluster, Taken: span(s.AgeSeconds + f.AgeSeconds), Current: span(s.AgeSeconds + f.CurrentSeconds)}
}

// namedBackup returns the backup that another agent has found, or zero if it reports no valid one.
func (s Status) namedBackup() model.NamedBackup {
	b := s.Backups
	if b == nil || b.Found == nil || b.FoundName == "" || len(b.FoundName) > maxBackupName {
		return model.NamedBackup{}
	}
	return model.NamedBackup{Cluster: b.Found.Cluster, Name: b.FoundName, Time: b.FoundTime.UTC()}
}
