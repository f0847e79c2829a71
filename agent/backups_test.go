package agent

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumd/quorumd/agent/model"
)

// store simulates a backup store. Each upload takes ten minutes.
type store struct {
	mu    sync.Mutex
	at    []time.Duration // when the uploads began, as the time since the start of the test
	began time.Time
	fail  int // how many uploads fail, counted from the first one
}

func (s *store) Newest(context.Context, model.ClusterID) (model.FoundBackup, error) {
	return model.FoundBackup{}, nil
}

func (s *store) History(context.Context) (model.History, error) { return nil, nil }

func (s *store) Backup(ctx context.Context, _ model.Backup) (LastBackup, error) {
	s.mu.Lock()
	at := time.Now()
	s.at = append(s.at, at.Sub(s.began).Truncate(time.Minute))
	failed := len(s.at) <= s.fail
	s.mu.Unlock()
	select {
	case <-time.After(10 * time.Minute):
	case <-ctx.Done():
		return LastBackup{}, ctx.Err()
	}
	if failed {
		return LastBackup{}, errors.New("denied")
	}
	return LastBackup{At: at, Bytes: 5}, nil
}

// TestMakeBackups checks that the agent makes backups in parallel with its other work, and repeats
// a failed backup after a pause. If another node becomes responsible for backups, a running upload
// must continue. If the agent stops, the upload must be canceled.
func TestMakeBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		w, s := newWorld(), &store{began: began, fail: 2}
		w.leader, w.cfg.BackupEvery = 2, time.Hour // this node makes the backups, because its member has the lowest id and is not the leader
		w.more = func(p *Deps) { p.Backups = s }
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

// unrecordedStore stores backups, but cannot record the cluster.
type unrecordedStore struct{ store }

func (*unrecordedStore) Backup(context.Context, model.Backup) (LastBackup, error) {
	return LastBackup{At: time.Now(), Unrecorded: errors.New("denied")}, nil
}

// TestUnrecordedCluster checks that the agent soon warns if only the record of the cluster fails, and
// that an operator's backup ends the warning.
func TestUnrecordedCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
		a.BackupMade(time.Now())
		time.Sleep(time.Second)
		check("after an operator's backup", false)
	})
}
