//go:build linux

package releases

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

var toRecord = flag.String("record", "", "record this commit or tag as a release")

// recording contains the files of a release's directory, by name.
type recording map[string][]byte

// TestRecord checks that each recorded release has the files that the other tests read. If the flag
// -record names a release, the test first records it: make record-release RELEASE=TAG
func TestRecord(t *testing.T) {
	if *toRecord != "" {
		recordRelease(t)
	}
	for _, release := range released(t) {
		for _, name := range []string{"offers.txt", "quorumd.yaml", "stored/etcd.json", "stored/full", "stored/status.json", "stored/tag"} {
			if _, err := os.Stat(filepath.Join("testdata", release, name)); err != nil {
				t.Errorf("the recording of %s is incomplete: %v", release, err)
			}
		}
	}
}

func recordRelease(t *testing.T) {
	dir := filepath.Join("testdata", *toRecord)
	if _, err := os.Stat(dir); err == nil {
		t.Fatalf("%s is already recorded in %s", *toRecord, dir)
	}
	recordBuild(t, buildCommit(t, *toRecord)).save(t, dir)
}

// packageTests are the samples that a test in one of the release's packages writes.
var packageTests = []struct{ name, pkg, source string }{
	{"full", "agent/host/record", saveSample},
	{"records", "agent/host/record", saveRecords},
	{"starts", "agent/host/record", saveStarts},
	{"notes", "agent/host/record", saveNotes},
	{"returns", "agent/host/record", saveReturns},
	{"safeguards", "agent/host/record", saveSafeguards},
	{"pulse", "agent/status/eventsync", savePulse},
	{"restore-test", "agent/backup", saveRestoreTest},
	{"", "lifecycle", saveCAState},
	{"static", "agent/host/static", saveStatic},
	{"srv", "agent/host/static", saveSRV},
	{"breaks", "agent/backup/breakwatch", saveBreaks},
	{"rollback", "agent/member/rollback", saveRollback},
	{"store", "agent/backup", saveStore},
	{"restore", "agent/etcd/rebuild", saveJob},
	{"", "agent/restore/controlplane", savePlans},
	{"", "cloud-config/deployment", saveDeployments},
	{"kubeadm", "agent/member/kubeadm", saveKubeadm},
}

// recordBuild lets a build write all its samples. The build must have the packages of this checkout.
func recordBuild(t *testing.T, b build) recording {
	r := recording{"quorumd.yaml": []byte(must(b.run(t, "config", "--output", "yaml"))(t))}
	for _, test := range packageTests {
		r.addByTest(t, b, test.name, test.pkg, test.source)
	}
	r.addMachines(t, b)
	r.addOwnPart(t, b)
	r["stored/tag-new"] = []byte(b.runProgram(t, permitProgram))
	r["stored/tag-volume"] = []byte(b.runProgram(t, volumeTagProgram))
	var keys []storedKey
	t.Run("log", func(t *testing.T) { r.addLog(t, b) })
	t.Run("late log", func(t *testing.T) { r.addLateLog(t, b) })
	t.Run("encrypted", func(t *testing.T) { r.addEncrypted(t, b, "encrypted", false) })
	t.Run("encrypted and compressed", func(t *testing.T) { r.addEncrypted(t, b, "encrypted-zstd", true) })
	t.Run("leaving", func(t *testing.T) { r.addLeaving(t, b) })
	t.Run("safeguards", func(t *testing.T) { r.addSafeguardKeys(t, b) })
	t.Run("changes", func(t *testing.T) { keys = changeKeys(t, b) })
	t.Run("certificates", func(t *testing.T) { keys = append(keys, r.addCertificates(t, b)...) })
	if t.Failed() {
		t.FailNow()
	}
	t.Run("fleet", func(t *testing.T) { r.addFleet(t, b, keys) })
	if t.Failed() {
		t.FailNow()
	}
	return r
}

func (r recording) save(t *testing.T, dir string) {
	for name, data := range r {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		check(t, os.WriteFile(filepath.Join(dir, name), data, 0o644))
	}
}

// addFiles adds some files of a directory to a sample.
func (r recording) addFiles(t *testing.T, name, dir string, files ...string) {
	for _, file := range files {
		r[path.Join("stored", name, file)] = must(os.ReadFile(filepath.Join(dir, file)))(t)
	}
}

// addTree adds all files of a directory to a sample.
func (r recording) addTree(t *testing.T, name, dir string) {
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(file string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			r.addFiles(t, name, dir, file)
		}
		return err
	}))
}

func (r recording) addKeys(t *testing.T, name string, keys []storedKey) {
	r["stored/"+name] = append(must(json.MarshalIndent(keys, "", "  "))(t), '\n')
}

// saveSample is a test for the release's package record. The function sample of that package's own
// tests sets every field. No single node ever writes all of them.
const saveSample = `package record

import ("os"; "testing")

func TestSaveForLaterReleases(t *testing.T) {
	if err := (Store{Dir: os.Getenv("SAMPLE_DIR")}).Save(sample()); err != nil {
		t.Fatal(err)
	}
}
`

// addFleet runs a cluster, and adds what its agents offer and store. keys are those of other clusters.
func (r recording) addFleet(t *testing.T, b build, keys []storedKey) {
	o := b.declared(t)
	c := launch(t, b, 3, processhosts.Config{Backups: true, AgentEnv: []string{"QUORUMD_LIFECYCLE_ZERO_WAIT=1s"}})
	holder, waiter := c.holdAndQueue()
	c.backUpAndVerify(holder, waiter)
	c.awaitStatus(holder, "the signs of each etcd process", func(s peer.Status) bool {
		lacks := func(v *peer.Vitals) bool { return v == nil || v.Files == nil || v.Member == 0 }
		return !lacks(s.Etcd.Vitals) && len(s.Agents) == 2 && !lacks(s.Agents[0].Vitals) && !lacks(s.Agents[1].Vitals)
	})
	maps.Copy(o, c.alwaysServed(b, holder))
	r["offers.txt"] = []byte(strings.Join(slices.Sorted(maps.Keys(o)), "\n") + "\n")
	r["stored/status.json"] = must(holder.Get(c.ctx, holder.StatusURL()))(t)
	r["stored/tag"], r["stored/tag-member"] = []byte(c.tag()), []byte(c.memberTag(waiter))
	r.addFiles(t, "waiting", waiter.StateDir(), "record.json", "etcd-allowed", "cluster-name")

	c.await(c.addWorker("workers"), "lock", "slots", "2")
	c.requestDefrags(holder)
	c.await(holder, "pause-reboots", "--reason", "a sale", "--for", "4h")
	keys = append(keys, c.keys("")...)
	c.await(holder, "resume-reboots")
	c.await(holder, "lock", "release")
	check(t, c.Scale(4))
	c.settle()
	keys = append(keys, c.keys("join/")...)
	c.awaitFreeLock(holder) // a defragmentation or a reboot would stop a member, or move the leadership
	c.link(b, holder)
	keys = append(keys, c.keys("members/")...)
	c.countMove(b)
	keys = append(keys, c.keys("lock/members/leader-moves")...)

	c.loseQuorum(holder)
	r.addKeys(t, "etcd.json", append(keys, c.keys("recovered/")...))
	r.addFiles(t, "recovered", holder.StateDir(), "record.json", "etcd-allowed")
	r.addFiles(t, "origin", holder.DataDir(), "member/quorumd-origin.json")
	c.await(holder, "accept-loss", "--yes")
	r.addKeys(t, "etcd-accepted.json", c.keys("recovered/"))
	r.addFiles(t, "events", holder.StateDir(), "events.jsonl", "events-node.json")

	r["stored/final-backup.json"] = c.scaleToZero(holder)
	c.restoreFinal()
	r["stored/backups.zip"] = c.zipBackups()
}

// memberTag waits for the tag quorumd:member of a host, and returns its value.
func (c *cluster) memberTag(h *processhosts.Host) (value string) {
	c.until("the tag of "+h.ID, func(context.Context) error {
		instance, _ := c.Cloud.Instance(h.ID)
		if value = instance.Tags[lifecycle.MemberTag]; value == "" {
			return errors.New("it has none")
		}
		return nil
	})
	return value
}

// alwaysServed returns the offers that an agent serves in each of several seconds.
func (c *cluster) alwaysServed(b build, h *processhosts.Host) offers {
	always := c.served(b, h)
	for range 5 {
		time.Sleep(time.Second)
		now := c.served(b, h)
		maps.DeleteFunc(always, func(line string, _ bool) bool { return !now[line] || volatile.MatchString(line) })
	}
	return always
}

// storedKey is one of quorumd's keys in etcd. Key lacks the prefix of the cluster.
type storedKey struct {
	Key, Value string
	Leased     bool
}

const keyPrefix = "/quorumd/" + processhosts.Group + "/"

// keys returns the keys with a prefix, the oldest first.
func (c *cluster) keys(prefix string) (keys []storedKey) {
	client := must(c.Client(c.Endpoints()...))(c.t)
	defer client.Close()
	c.until("a key in "+keyPrefix+prefix, func(ctx context.Context) (err error) {
		keys, err = readKeys(ctx, client, prefix)
		return err
	})
	return keys
}

// readKeys returns an error if no key has the prefix.
func readKeys(ctx context.Context, client *clientv3.Client, prefix string) (keys []storedKey, err error) {
	resp, err := client.Get(ctx, keyPrefix+prefix, clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend))
	if err != nil || len(resp.Kvs) == 0 {
		return nil, errors.Join(errors.New("found none"), err)
	}
	for _, kv := range resp.Kvs {
		keys = append(keys, storedKey{strings.TrimPrefix(string(kv.Key), keyPrefix), string(kv.Value), kv.Lease != 0})
	}
	return keys, nil
}

// linkProgram writes the key that assigns a member to its instance, with the release's own code. The
// agents write that key only for a member that they adopt.
const linkProgram = `package main

import ("context"; "github.com/quorumd/quorumd/agent/etcd"; "github.com/quorumd/quorumd/agent/model")

func main() {
	c, err := etcd.New(etcd.Config{Cluster: %q, Self: model.Self{Instance: %[2]q}})
	if err == nil {
		c.SetEndpoints([]string{%q})
		err = c.LinkInstance(context.Background(), %d, %[2]q)
	}
	if err != nil {
		panic(err)
	}
}
`

// link runs linkProgram for the member of a host.
func (c *cluster) link(b build, h *processhosts.Host) {
	program := fmt.Sprintf(linkProgram, processhosts.Group, h.ID, h.ClientURL(), must(c.Members(c.ctx))(c.t)[h.ID].ID)
	b.runProgram(c.t, program)
}

// moveProgram counts a move of the leadership with the release's own code. The leader stays the same.
const moveProgram = `package main

import ("context"; "github.com/quorumd/quorumd/agent/etcd"; "github.com/quorumd/quorumd/agent/model")

func main() {
	c, err := etcd.New(etcd.Config{Cluster: %q, Self: model.Self{Instance: %q}})
	if err == nil {
		err = c.RelieveLeader(context.Background(), model.RelieveLeader{ClientURL: %q, To: %d, Count: 2, LockRevision: 1 << 62})
	}
	if err != nil {
		panic(err)
	}
}
`

func (c *cluster) countMove(b build) {
	h := c.Host(must(c.Leader(c.ctx))(c.t))
	program := fmt.Sprintf(moveProgram, processhosts.Group, h.ID, h.ClientURL(), must(c.Members(c.ctx))(c.t)[h.ID].ID)
	b.runProgram(c.t, program)
}

// requestDefrags requests the defragmentation of all members, and does not wait for it.
func (c *cluster) requestDefrags(h *processhosts.Host) {
	ctx, stop := context.WithCancel(c.ctx)
	ended := make(chan struct{})
	defer func() { stop(); <-ended }()
	go func() {
		defer close(ended)
		_, _ = output(ctx, "", h.AgentEnv(), h.Quorumd, "defrag", "--all") // awaitStatus reports a failure
	}()
	c.awaitStatus(h, "requests to defragment", func(s peer.Status) bool { return s.Lock != nil && len(s.Lock.Defrags) > 0 })
}

// awaitFreeLock waits until the requested reboot and defragmentations have ended.
func (c *cluster) awaitFreeLock(h *processhosts.Host) {
	c.awaitStatus(h, "a free lock", func(s peer.Status) bool {
		return s.Lock != nil && len(s.Lock.Holders)+len(s.Lock.Queue)+len(s.Lock.Defrags) == 0
	})
}

// loseQuorum terminates all members but one, and waits until that member has recovered the cluster.
func (c *cluster) loseQuorum(survivor *processhosts.Host) {
	c.awaitFreeLock(survivor)
	c.StopChecks()
	c.AllowNewCluster()
	check(c.t, c.Cloud.Suspend(processhosts.Group, "Launch"))
	for _, h := range c.Hosts() {
		if h != survivor {
			check(c.t, c.Lose(h.ID))
		}
	}
	c.awaitStatus(survivor, "the recovery", func(s peer.Status) bool { return s.Record.Recovery != nil && !s.Record.Recovery.Done.IsZero() })
}

// scaleToZero ends the group, and returns the file in which its last node has described the final backup.
func (c *cluster) scaleToZero(last *processhosts.Host) (description []byte) {
	check(c.t, c.ScaleToZero(c.ctx))
	// The file exists only from the upload until the termination of the instance.
	check(c.t, fleetcheck.Until(c.ctx, 2*time.Millisecond, "the final backup", func(context.Context) (err error) {
		description, err = os.ReadFile(filepath.Join(last.StateDir(), "final-backup.json"))
		return err
	}))
	c.until("the end of the group", func(context.Context) error {
		if left := len(c.Hosts()); left > 0 {
			return fmt.Errorf("%d hosts run", left)
		}
		return nil
	})
	return description
}

// restoreFinal lets a new node restore the final backup.
func (c *cluster) restoreFinal() {
	check(c.t, errors.Join(c.Cloud.Resume(processhosts.Group, "Launch"), c.Scale(1)))
	c.until("the restored cluster", func(ctx context.Context) error {
		_, err := c.Leader(ctx)
		return err
	})
}

// zipBackups returns the backup store as a ZIP archive.
func (c *cluster) zipBackups() []byte {
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	check(c.t, errors.Join(w.AddFS(os.DirFS(strings.TrimPrefix(c.BackupURL(), "file://"))), w.Close()))
	return archive.Bytes()
}
