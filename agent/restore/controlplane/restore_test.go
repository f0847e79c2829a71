package controlplane

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// TestThreeNodes restores a cluster whose operator skips and repeats steps, and forgets one node.
func TestThreeNodes(t *testing.T) {
	t.Parallel()
	all := startMachines(t, "a", "b", "c")
	a, b, c := all[0], all[1], all[2]
	_, err := a.client().UserAdd(a.context(), "user", "password") // with users, the new log begins at an index from a clock
	must(t, err)
	p := a.prepare(a.snapshot())
	seen := a.put("wrong")

	a.refuses(p, "the kubelet still runs "+a.path("manifests/etcd.yaml"))
	wantError(t, a.node().AwaitRestored(a.context(), p, quiet), "does not have the restored data")
	a.moveAway()
	a.refuses(p, "etcd still uses "+a.Dir)
	a.Kill()
	a.refuses(p, "etcd still runs on b")
	b.stop()
	c.stop()

	first, again := a.restore(p), a.restore(p)
	if _, err := os.Stat(filepath.Join(first.Archives[0], "member/snap/db")); err != nil || first.Already {
		t.Errorf("got %+v and the error %v, want the old data in an archive", first, err)
	}
	if want := (Restored{Cluster: first.Cluster, Already: true}); !reflect.DeepEqual(again, want) {
		t.Errorf("a second restore returns %+v, want %+v", again, want)
	}
	if got, err := a.node().state.LoadReplaced(first.Cluster); err != nil || !slices.Equal(got, []model.ClusterID{p.Replaces}) {
		t.Errorf("the agent learns that the cluster replaces %v (%v), want %s", got, err, p.Replaces)
	}
	b.restore(p)
	a.start()
	b.start()
	must(t, a.node().AwaitStarted(a.context(), quiet))
	b.WaitHealthy()
	short, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	wantError(t, a.node().AwaitRestored(short, p, quiet), "etcd on c does not serve")

	c.restore(p)
	c.start()
	must(t, a.node().AwaitRestored(a.context(), p, quiet))
	for _, m := range all {
		if got := m.wantAnswer("right"); got != p.FirstRevision || got <= seen {
			t.Errorf("%s has the revision %d, want %d, and above %d", m.Name, got, p.FirstRevision, seen)
		}
	}
	a.put("later")
	c.wantAnswer("later")

	c.moveAway()
	c.Stop()
	c.refuses(p, "has served since")
	must(t, os.RemoveAll(c.Dir))
	c.refuses(p, "has already used or removed this node's member")
}

// TestAlone restores on the last node of three, which knows the others only from the snapshot.
func TestAlone(t *testing.T) {
	t.Parallel()
	all := startMachines(t, "a", "b", "c")
	a, choice := all[0], all[0].snapshot()
	choice.Alone = true
	a.stop()
	p := a.prepare(choice)
	if got := Names(p.Members) + " without " + Names(p.LeftOut); got != "a without b, c" {
		t.Errorf("the plan is for %s", got)
	}
	a.refuses(p, "etcd still runs on b")
	all[1].stop()
	all[2].stop()
	all[1].refuses(p, "is for a, and not for this node")
	a.restore(p)
	a.start()
	must(t, a.node().AwaitRestored(a.context(), p, quiet))
	a.wantAnswer("right")
}

// TestRefusals checks what a single node refuses, and that its data stays.
func TestRefusals(t *testing.T) {
	t.Parallel()
	m := startMachines(t, "a")[0]
	choice := m.snapshot()
	earlier, damaged, p := m.prepare(choice), m.prepare(choice), m.prepare(choice)
	_, err := m.node().Prepare(m.context(), choice, p.dir, time.Now())
	wantError(t, err, "nothing was prepared")
	_, err = LoadPlan(p.dir, time.Now().Add(25*time.Hour))
	wantError(t, err, "valid only for a day")
	_, err = LoadPlan(t.TempDir(), time.Now())
	wantError(t, err, "run 'quorumd kubeadm prepare' on one node")
	m.put("newest")
	m.stop()

	write(t, m.path("manifests/etcd.yaml.bak"), m.manifest(m.Dir))
	wantError(t, m.node().AwaitStopped(m.context(), quiet), "the kubelet still runs "+m.path("manifests/etcd.yaml.bak"))
	must(t, os.RemoveAll(m.path("manifests")))
	write(t, m.path("stopped/etcd.yaml.bak"), m.manifest("/elsewhere"))
	m.refuses(p, "the kubelet would run either one")
	write(t, m.path("stopped/etcd.yaml.bak"), m.manifest(m.Dir))

	server, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	_, port, _ := strings.Cut(server.Addr().String(), ":")
	write(t, m.path("stopped/kube-apiserver.yaml"), podText("kube-apiserver", m.root, "--secure-port="+port))
	m.refuses(p, "kube-apiserver still listens")
	short, cancel := context.WithTimeoutCause(t.Context(), 2*time.Second, errors.New("timed out"))
	defer cancel()
	wantError(t, m.node().AwaitStopped(short, quiet), "timed out: kube-apiserver still listens")
	must(t, server.Close())
	must(t, m.node().AwaitStopped(m.context(), quiet))

	must(t, os.Truncate(damaged.dataPath(), 4096))
	m.refuses(damaged, "does not have the checksum")
	m.start()
	m.wantAnswer("newest")
	m.stop()
	m.restore(p)
	m.refuses(earlier, "its revision would go back")
}

// TestProofAsksEtcd checks that the right data on the disk proves nothing if etcd serves another directory.
func TestProofAsksEtcd(t *testing.T) {
	t.Parallel()
	m := startMachines(t, "a")[0]
	p := m.prepare(m.snapshot())
	m.stop()
	write(t, m.path("stopped/etcd.yaml"), m.manifest(m.path("unused")))
	m.restore(p)
	m.start()
	wantError(t, m.node().AwaitRestored(m.context(), p, quiet), "and not the restored cluster")
}

// TestChangeOfMind restores twice before etcd starts. The store must still learn which cluster has served before.
func TestChangeOfMind(t *testing.T) {
	m := startMachines(t, "a")[0]
	data := m.snapshot()
	first := m.prepare(data)
	served := first.Replaces
	m.stop()
	unused := m.restore(first).Cluster

	data.Cluster = unused // the agent follows the disk, and so reports this cluster, too
	second := m.prepare(data)
	wantError(t, CheckUnused(second.dir), "nothing was prepared, because "+second.dir+" has the restore of "+second.PreparedAt())
	for range 2 {
		replaced, err := m.node().state.LoadReplaced(m.restore(second).Cluster)
		must(t, err)
		if !slices.Contains(replaced, served) {
			t.Errorf("the new cluster replaces %v, but not %s", replaced, served)
		}
	}
}
