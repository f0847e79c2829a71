package loop

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
	"github.com/quorumd/quorumd/test/kit/bubble"
)

// store simulates a backup store. Each upload takes ten minutes.
type store struct {
	Backups
	mu    sync.Mutex
	at    []time.Duration // when the uploads began, as the time since the start of the test
	began time.Time
	fail  int // how many uploads fail, counted from the first one
	lost  atomic.Bool
}

func (s *store) Newest(context.Context, model.ClusterID) (model.FoundBackup, error) {
	return model.FoundBackup{}, nil
}

func (s *store) HasNewest(context.Context) bool                     { return !s.lost.Swap(false) }
func (*store) Prunes() bool                                         { return false }
func (*store) InDirectory() bool                                    { return false }
func (*store) Review(context.Context, model.Evidence) (bool, error) { return true, nil }

func (s *store) History(context.Context) (model.History, error) { return nil, nil }

func (s *store) Backup(ctx context.Context, _ model.Backup) (backuprules.LastBackup, error) {
	s.mu.Lock()
	at := time.Now()
	s.at = append(s.at, at.Sub(s.began).Truncate(time.Minute))
	failed := len(s.at) <= s.fail
	s.mu.Unlock()
	select {
	case <-time.After(10 * time.Minute):
	case <-ctx.Done():
		return backuprules.LastBackup{}, ctx.Err()
	}
	if failed {
		return backuprules.LastBackup{}, errors.New("denied")
	}
	return backuprules.LastBackup{At: at, Bytes: 5}, nil
}

// otherAgents are the agents of the other two members. They respond, so this agent need not take over.
type otherAgents struct{}

func (otherAgents) Peer(_ context.Context, host string) (model.Peer, error) {
	return model.Peer{Instance: map[string]model.InstanceID{"10.0.0.2": "i-b", "10.0.0.3": "i-c"}[host]}, nil
}

// TestMakeBackups checks that the agent makes backups in parallel with its other work, and repeats
// a failed backup after a pause. If another node becomes responsible for backups, a running upload
// must continue. If the agent stops, the upload must be canceled.
func TestMakeBackups(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		began := time.Now()
		w, s := newWorld(), &store{began: began, fail: 2}
		w.leader, w.cfg.BackupEvery = 2, time.Hour // this node makes the backups, because its member has the lowest id and is not the leader
		w.more = func(p *Deps) { p.Backups, p.Peers = s, otherAgents{} }
		a, stop := w.run(t, nil)
		// The first two attempts fail, each after ten minutes. After the first failure, the agent waits
		// for one minute, and after the second failure for two minutes.
		time.Sleep(30 * time.Minute)
		w.set(func() { w.leader = 1 }) // now the agent of the second member makes backups
		time.Sleep(30 * time.Minute)
		w.set(func() { w.leader = 2 })
		time.Sleep(5 * time.Minute)
		stop()
		want := []time.Duration{0, 11 * time.Minute, 23 * time.Minute, time.Hour}
		if !slices.Equal(s.at, want) {
			t.Errorf("the backups began after %v, want %v", s.at, want)
		}
		families, err := a.opts.Metrics.(*prometheus.Registry).Gather()
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]float64{}
		for _, f := range families {
			m := f.GetMetric()[0]
			got[f.GetName()] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
		if last := time.Unix(int64(got["quorumd_backup_last_timestamp_seconds"]), 0).Sub(began).Truncate(time.Minute); last != 23*time.Minute ||
			got["quorumd_backup_last_size_bytes"] != 5 || got["quorumd_backup_failures_total"] != 2 {
			t.Errorf("the metrics are %v, with the last backup after %s; want 2 failures, and a last backup of 5 bytes after 23m", got, last)
		}
	})
}

func TestLostBackupIsReplacedSoon(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w, s := newWorld(), &store{began: time.Now()}
		w.leader, w.cfg.BackupEvery = 2, 24*time.Hour
		w.more = func(p *Deps) { p.Backups, p.Peers = s, otherAgents{} }
		_, stop := w.run(t, nil)
		time.Sleep(59 * time.Minute)
		s.lost.Store(true)
		time.Sleep(time.Hour)
		if stop(); !slices.Equal(s.at, []time.Duration{0, time.Hour}) {
			t.Errorf("the backups began after %v, want one at once, and one a minute after the loss", s.at)
		}
	})
}

// unrecordedStore stores backups, but cannot record the cluster.
type unrecordedStore struct{ store }

func (*unrecordedStore) Backup(context.Context, model.Backup) (backuprules.LastBackup, error) {
	return backuprules.LastBackup{At: time.Now(), Unrecorded: errors.New("denied")}, nil
}

// TestUnrecordedCluster checks that the agent soon warns if only the record of the cluster fails, and
// that an operator's backup ends the warning.
func TestUnrecordedCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld()
		w.leader, w.cfg.BackupEvery = 2, time.Hour
		w.more = func(p *Deps) { p.Backups = &unrecordedStore{} }
		a, stop := w.run(t, nil)
		defer stop()
		check := func(when string, want bool) {
			t.Helper()
			families, err := a.opts.Metrics.(*prometheus.Registry).Gather()
			if err != nil {
				t.Fatal(err)
			}
			got := false
			for _, f := range families {
				for _, m := range f.GetMetric() {
					got = got || f.GetName() == "quorumd_warning" && m.GetLabel()[0].GetValue() == model.WarnBackupFailing
				}
			}
			if got != want {
				t.Errorf("%s, the metrics have the warning: %t, want %t", when, got, want)
			}
		}
		time.Sleep(90 * time.Second)
		check("after two failures", true)
		a.BackupMade(backuprules.LastBackup{At: time.Now()})
		time.Sleep(time.Second)
		check("after an operator's backup", false)
	})
}

// TestBackupMadeInMetrics checks that a snapshot from outside the task counts as the newest backup.
func TestBackupMadeInMetrics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld()
		w.leader, w.cfg.BackupEvery = 2, time.Hour
		w.more = func(p *Deps) { p.Backups = &unrecordedStore{} }
		a, stop := w.run(t, nil)
		defer stop()
		time.Sleep(90 * time.Second)
		a.BackupMade(backuprules.LastBackup{Cluster: 77, At: time.Now(), Bytes: 123})
		families, err := a.opts.Metrics.(*prometheus.Registry).Gather()
		got := map[string]int64{}
		for _, f := range families {
			got[f.GetName()] = int64(f.GetMetric()[0].GetGauge().GetValue())
		}
		at, size := got["quorumd_backup_last_timestamp_seconds"], got["quorumd_backup_last_size_bytes"]
		if at != time.Now().Unix() || size != 123 {
			t.Errorf("got the time %d and the size %d, error %v; want %d and 123", at, size, err, time.Now().Unix())
		}
	})
}

// idleStore has a backup from the start of the test, and etcd's data never changes. It cannot delete.
type idleStore struct{ store }

func (s *idleStore) Backup(context.Context, model.Backup) (backuprules.LastBackup, error) {
	return backuprules.LastBackup{Cluster: 77, At: s.began, Unchanged: true}, nil
}

func (*idleStore) Prunes() bool { return true }

func (*idleStore) Prune(_ context.Context, id model.ClusterID) error {
	return errors.New("denied for " + id.String())
}

// TestPruneFails checks that a failed deletion has its own warning, and does not disturb the backups.
// An old backup of unchanged data must cause no warning.
func TestPruneFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w, s := newWorld(), &idleStore{store{began: time.Now()}}
		w.leader, w.cfg.BackupEvery = 2, time.Minute
		w.more = func(p *Deps) { p.Backups = s }
		a, stop := w.run(t, nil)
		defer stop()
		time.Sleep(5*time.Minute + 30*time.Second)
		d := a.Published().Decision
		got := slices.DeleteFunc(slices.Clone(d.Warnings), func(w model.Warning) bool { return !w.AboutWrite() && w.Name != problem.BackupLate.Name })
		if len(got) != 1 || got[0].Name != model.WarnPruneFailing || !strings.HasSuffix(got[0].Detail, "denied for 4d") {
			t.Errorf("the warnings about backups are %v, want only PruneFailing with the error", got)
		}
		if b := d.NewestBackup; d.BackupRole != model.BackupsWorking || !b.Taken.Equal(s.began) || time.Since(b.Current) > time.Minute {
			t.Errorf("the role is %s, and the newest backup %+v; want working, and a backup from the start that was confirmed recently", d.BackupRole, b)
		}
	})
}
