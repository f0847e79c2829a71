package peer

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// TestBackupsOverTheWire checks that another agent gets the role, and only the backup that this agent
// has found itself. Invalid ages must not make a backup look new.
func TestBackupsOverTheWire(t *testing.T) {
	v, d := view(), decision()
	v.Backup = model.KnownBackup{Cluster: 9, Taken: v.Now.Add(-time.Hour), Current: v.Now.Add(-time.Minute)}
	v.NamedBackup = model.NamedBackup{Cluster: 9, Name: "snapshots/9/1-a", Time: v.Backup.Taken.UTC()}
	v.NoBackupRoom = "/var/lib/backups"
	d.BackupRole, d.NewestBackup = model.BackupsStalled, model.KnownBackup{Cluster: 9, Taken: v.Now, Current: v.Now}
	s := BriefFromPass(v, d, Identity{})
	s.AgeSeconds = 2
	data, err := json.Marshal(s)
	must(t, err)
	s, err = Decode(data)
	must(t, err)
	want := model.BackupAge{Cluster: 9, Taken: time.Hour + 2*time.Second, Current: 62 * time.Second}
	if p := s.Peer(); p.BackupRole != model.BackupsStalled || p.Backup != want {
		t.Errorf("the other agent reads %s and %+v, want stalled and %+v", p.BackupRole, p.Backup, want)
	}
	if got := s.Peer().NamedBackup; got != v.NamedBackup {
		t.Errorf("the other agent reads the backup %+v, want %+v", got, v.NamedBackup)
	}
	if got := s.Peer().NoBackupRoom; got != v.NoBackupRoom {
		t.Errorf("the other agent reads that %q has no room, want %q", got, v.NoBackupRoom)
	}
	s.Backups.Found.CurrentSeconds = -1000
	if got := s.Peer().Backup; got != (model.BackupAge{}) {
		t.Errorf("with a negative age, the other agent reads %+v, want no backup", got)
	}
}

func TestLogCheckOverTheWire(t *testing.T) {
	v, d := view(), decision()
	v.LogCheck = model.LogCheck{Lost: model.LostFiles{Cluster: 9, At: v.Now.Add(-time.Minute), What: "a snapshot", Newest: true}}
	d.BackupRole = model.BackupsWorking
	for _, d.LogRole = range []model.BackupRole{model.BackupsWorking, ""} {
		data, err := json.Marshal(BriefFromPass(v, d, Identity{}))
		must(t, err)
		s, err := Decode(data)
		must(t, err)
		if got, want := s.Peer().Log, model.LogReportOf(&v, d.LogRole, v.Now); got != want || got.Lost.Age != time.Minute {
			t.Errorf("the other agent reads %+v, want %+v", got, want)
		}
	}
}

// TestFailuresOfFormerDuties checks that an agent lists a failed upload only while it will repeat it.
func TestFailuresOfFormerDuties(t *testing.T) {
	v, d := view(), decision()
	failed := model.Outcome{Ended: v.Now, Failures: 1}
	v.Outcomes = map[string]model.Outcome{model.LogKey: failed, model.BackupKey(false): failed, model.PruneKey: failed, "other": failed}
	for role, want := range map[model.BackupRole]int{model.BackupsStalled: 4, model.BackupsStandby: 1} {
		d.BackupRole, d.LogRole = role, role
		if got := FromPass(v, d, Identity{}).Decision.Outcomes; len(got) != want {
			t.Errorf("with the role %s, the status has the outcomes %+v, want %d", role, got, want)
		}
	}
}
