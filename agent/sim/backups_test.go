package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// backupScene returns a scene in which the agent that makes the backups gets a fault, n times in a row.
func backupScene(n int, fault func(*world, *machine)) scene {
	return scene{3, func(w *world) { w.cfg.BackupEvery = 15 * time.Minute }, func(w *world, all []*machine) {
		for range n {
			for _, m := range all {
				if m.agent != nil && m.agent.backupRole == model.BackupsWorking {
					fault(w, m)
				}
			}
			w.wait(time.Hour)
			w.checkBackups()
		}
	}}
}

func agentIsDown(_ *world, m *machine) { m.crashAgent() }
func uploadHangs(w *world, m *machine) { w.backups.faults[m.id] = uploadsHang }
func uploadFails(w *world, m *machine) { w.backups.faults[m.id] = uploadsFail }

// TestBackupTakeover gives both followers a fault, one after the other. The gap between two backups must
// stay within its limit, and only one agent must work at the end.
func TestBackupTakeover(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(*world, *machine)
		gap   time.Duration
	}{
		"the agent is down": {agentIsDown, 17 * time.Minute},
		"uploads fail":      {uploadFails, 17 * time.Minute},
		"uploads hang":      {uploadHangs, 25 * time.Minute}, // 1.5 intervals, and the time to upload 1 GiB
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(3) {
				w := backupScene(2, c.fault).run(Options{Seed: seed})
				if v := w.check.Violations(); len(v) > 0 {
					t.Errorf("seed %d: %v", seed, v)
				}
				last, lastTaken := w.now, time.Time{}
				for _, b := range slices.Backward(w.backups.all) {
					// A node whose clock is behind takes the backup before for newer than it is. Its own backup must
					// then follow after exactly one interval, by the times in both descriptions.
					whenDue := lastTaken.Sub(b.Taken) == w.cfg.BackupEvery
					if last-b.at > c.gap && !whenDue {
						t.Errorf("seed %d: no backup was made from %s to %s, want a gap of at most %s", seed, b.at, last, c.gap)
					}
					last, lastTaken = b.at, b.Taken
				}
				working := slices.DeleteFunc(w.notTerminated(), func(m *machine) bool { return m.agent == nil || m.agent.backupRole != model.BackupsWorking })
				if n := len(w.backups.all); len(working) != 1 || n < 8 || n > 16 {
					t.Errorf("seed %d: %d agents work, and have made %d backups in %s; want one agent, and 8 to 16 backups", seed, len(working), n, w.now)
				}
			}
		})
	}
}
