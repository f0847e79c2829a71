//go:build linux

package releases

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/world/etcdproc"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// This file records what a release stores about one node: its notes, its files in /etc, and its requests.

// saveNotes writes the phase of a restore, the place of the data, and the node with a later log.
const saveNotes = `package record

import ("errors"; "os"; "testing"; "time"; "github.com/quorumd/quorumd/agent/model")

func TestSaveForLaterReleases(t *testing.T) {
	s, at := Store{Dir: os.Getenv("SAMPLE_DIR")}, time.Unix(1e9, 0).UTC()
	err := errors.Join(
		s.SaveRestore(Restore{Phase: PhaseRestored, Since: at, Command: "quorumd restore --time 10m", Cluster: 0xb, OldCluster: 0xa, OldMembers: []model.MemberID{1, 2}, HasAgent: true,
			Data: &RestoredData{Selection: "--time 10m", Time: at.Add(-time.Hour), Content: "ab", Revision: 7, DropLeases: true, Replaces: 0xc, Token: "restored-1",
				Members: []RestoredMember{{ID: 1, Name: "a", PeerURLs: []string{"https://10.0.0.1:2380"}, ClientURLs: []string{"https://10.0.0.1:2379"}}}}}),
		s.SavePlace(Place{Member: 1, LogDir: "/srv/wal", Mounts: []string{"/", "/srv"}, Segment: "0000000000000000-0000000000000000.wal", Length: 4096, Sum: "cd"}),
		s.SaveLaterLog(LaterLog{Cluster: 0xa, Node: "b", Until: at}))
	if err != nil {
		t.Fatal(err)
	}
}
`

// saveReturns writes that a voter has just returned.
const saveReturns = `package record

import ("os"; "testing"; "time"; "github.com/quorumd/quorumd/agent/model")

func TestSaveForLaterReleases(t *testing.T) {
	if err := (Store{Dir: os.Getenv("SAMPLE_DIR")}).SaveReturns([]model.Return{{Member: 2, Until: time.Unix(1e9, 0).UTC()}}); err != nil {
		t.Fatal(err)
	}
}
`

// saveBreaks writes what the node a knows about a settled break and an open one.
const saveBreaks = `package breakwatch

import ("os"; "testing"; "time"; "github.com/quorumd/quorumd/agent/model"; "github.com/quorumd/quorumd/agent/host/record")

func TestSaveForLaterReleases(t *testing.T) {
	point := func(n int64) model.LogPoint {
		return model.LogPoint{Term: 2, Index: uint64(10 * n), Revision: n, Time: time.Unix(1e9+n, 0).UTC()}
	}
	var s Saved
	s.Cluster, s.Own = 0xa, model.Break{Cluster: 0xa, Before: point(7), Seen: point(8).Time}
	s.Breaks = []model.Break{{Cluster: 0xa, Before: point(5), Seen: point(6).Time, Backup: "snapshots/a/1", Log: point(4), Settled: true}, s.Own}
	p := &s.Position
	p.LogPoint, p.Member, p.Others = point(3), 1, []string{"https://10.0.0.2:2379"}
	p.Landmark.Key, p.Landmark.Revision, p.Landmark.Created = "key", 2, 1
	if err := s.write(record.Store{Dir: os.Getenv("SAMPLE_DIR")}, "a"); err != nil {
		t.Fatal(err)
	}
}
`

// sampleRoot stands for the directory of a sample in the absolute paths that its files contain.
const sampleRoot = "/SAMPLE"

// saveRollback writes a node after a rollback has brought back one of the operator's CAs. The type machine and the
// names of its files belong to the release's own tests.
const saveRollback = `package rollback

import ("os"; "path/filepath"; "strings"; "testing")

func TestSaveForLaterReleases(t *testing.T) {
	root := os.Getenv("SAMPLE_DIR")
	m := machine{t, filepath.Join(root, "etc"), filepath.Join(root, "state")}
	m.must(os.MkdirAll(m.path("systemd/system"), 0o700))
	m.must(os.Mkdir(m.state, 0o700))
	m.write(yaml, "encrypt")
	m.write(ca, "-----BEGIN CERTIFICATE-----\nb2xk\n-----END CERTIFICATE-----\n")
	m.start()
	rollBack := m.keep()
	m.write(ca, "-----BEGIN CERTIFICATE-----\nbmV3\n-----END CERTIFICATE-----\n")
	m.start()
	rollBack()
	m.start(ca)
	for _, name := range []string{"../state/files.json", "systemd/system/.quorumd-files.json"} {
		text, err := os.ReadFile(m.path(name))
		m.must(err)
		m.write(name, strings.ReplaceAll(string(text), root, "` + sampleRoot + `"))
	}
}
`

// addCertificates runs a node that issues its certificates. It adds the CA, the node's copy of its certificates, and
// the drop-ins of etcd's unit. It returns the key of an application's certificate.
func (r recording) addCertificates(t *testing.T, b build) []storedKey {
	c := launch(t, b, 1, processhosts.Config{AgentEnv: []string{"QUORUMD_ETCD_QUOTA=4GiB"},
		Security: processhosts.Security{Clients: true, ClientCerts: true, Peers: true, Issued: time.Hour}})
	h := c.Hosts()[0]
	r["stored/test-ca.pem"] = []byte(c.Cloud.Parameter(processhosts.CAParameter))
	c.await(h, "certificate", "billing")
	files := recording{}
	files.addFiles(t, "issued", h.StateDir(), "issued.json")
	files.addFiles(t, "drop-ins", filepath.Join(h.Dir, "system"), processhosts.EtcdUnit+".d/15-quorumd-settings.conf", processhosts.EtcdUnit+".d/90-quorumd.conf")
	for name, data := range files {
		r[name] = bytes.ReplaceAll(data, []byte(h.Dir), []byte(sampleRoot))
	}
	return c.keys("certificates/")
}

// permitProgram prints the group's tag after quorumd bootstrap --fresh.
const permitProgram = `package main

import ("fmt"; "github.com/quorumd/quorumd/agent/model")

func main() {
	fmt.Print(model.WriteTag{Detached: model.Permit{Instance: "i-0123456789abcdef0", Unix: 1798257600}.String()}.Value())
}
`

// leavingProgram puts a leaving node into the queue of the lock. The entry stays until its lease ends.
const leavingProgram = `package main

import ("context"; "time"; "github.com/quorumd/quorumd/agent/etcd"; "github.com/quorumd/quorumd/agent/model")

func main() {
	c, err := etcd.New(etcd.Config{Cluster: %q, Self: model.Self{Instance: "i-0000000a", Boot: "boot"}, Group: model.MembersGroup})
	if err != nil {
		panic(err)
	}
	c.SetEndpoints([]string{%q})
	go c.KeepQueued(context.Background(), model.KeepQueued{Reason: model.LockForLeave}, func() {})
	for range 300 {
		if l, _ := c.Lock(context.Background()); len(l.LeaveQueue) > 0 {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	panic("the node is not in the queue")
}
`

// addLeaving adds the keys of leavingProgram.
func (r recording) addLeaving(t *testing.T, b build) {
	urls := etcdproc.Start(t, []string{"i-0000000a"}, etcdproc.Options{}).ClientURLs()
	client := must(processhosts.Client(urls...))(t)
	defer client.Close()
	b.runProgram(t, fmt.Sprintf(leavingProgram, processhosts.Group, urls[0]))
	r.addKeys(t, "etcd-leaving.json", must(readKeys(t.Context(), client, ""))(t))
}
