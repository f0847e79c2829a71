package controlplane

import (
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
)

// TestDropLeases also checks that only such a plan has a version that earlier releases refuse.
func TestDropLeases(t *testing.T) {
	t.Parallel()
	m := startMachines(t, "a")[0]
	lease, err := m.client().Grant(m.context(), 3600)
	must(t, err)
	_, err = m.client().Put(m.context(), "lock", "held", clientv3.WithLease(lease.ID))
	must(t, err)
	choice := m.snapshot()
	keeps := m.prepare(choice)
	choice.DropLeases = true
	drops := m.prepare(choice)
	if keeps.Version != 1 || drops.Version != 2 {
		t.Errorf("the plans have the versions %d and %d, want 1 and 2", keeps.Version, drops.Version)
	}
	m.stop()
	m.restore(drops)
	m.start()
	m.wantAnswer("right")
	if got, err := m.client().Get(m.context(), "lock"); err != nil || got.Count != 0 {
		t.Errorf("got %v and the error %v, want no key", got, err)
	}
}

// TestEndedLeases needs the decision in the prepared data, because each node has its own clock and its own old data.
func TestEndedLeases(t *testing.T) {
	t.Parallel()
	m := startMachines(t, "a")[0]
	lease, err := m.client().Grant(m.context(), 3600)
	must(t, err)
	_, err = m.client().Put(m.context(), "lock", "held", clientv3.WithLease(lease.ID))
	must(t, err)
	choice := m.snapshot()
	job := rebuild.Job{Dirs: datadir.Dirs{Data: t.TempDir()}, Expiry: rebuild.ExpirySince(time.Now().Add(-time.Hour))}
	choice.Leases, err = job.JudgeLeases(m.context(), choice.Path)
	must(t, err)
	p := m.prepare(choice)
	m.stop()
	m.restore(p)
	m.start()
	m.wantAnswer("right")
	if got, err := m.client().Get(m.context(), "lock"); err != nil || got.Count != 0 || p.Version != planVersion {
		t.Errorf("got %v, the error %v and a plan of version %d; want no key, and a plan that each release reads", got, err, p.Version)
	}
}
