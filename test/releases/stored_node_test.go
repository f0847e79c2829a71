//go:build linux

package releases

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/backup/breakwatch"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/member/rollback"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
	"github.com/quorumd/quorumd/agent/status/eventsync"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/test/world/processhosts"
	"github.com/quorumd/quorumd/units"
)

// This file opens what a release has stored about one node. samples_node_test.go has the values that it expects.

func wantSame[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// placed returns a copy of a sample, in which the paths that begin with sampleRoot lead into that copy.
func placed(t *testing.T, sample string) string {
	dir, files := t.TempDir(), recording{}
	check(t, fs.WalkDir(os.DirFS(sample), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files[name] = bytes.ReplaceAll(must(os.ReadFile(filepath.Join(sample, name)))(t), []byte(sampleRoot), []byte(dir))
		}
		return err
	}))
	files.save(t, dir)
	return dir
}

// recordNextTo returns the record in another sample of the same release.
func recordNextTo(t *testing.T, sample, name string) model.Record {
	return must(record.Store{Dir: filepath.Join(filepath.Dir(sample), name)}.Load())(t)
}

func opensNotes(t *testing.T, dir string) {
	s, at := record.Store{Dir: dir}, time.Unix(1e9, 0)
	wantSame(t, "restore.json", must(s.LoadRestore())(t), record.Restore{
		Phase: record.PhaseRestored, Since: at, Command: "quorumd restore --time 10m", Cluster: 0xb, OldCluster: 0xa, OldMembers: []model.MemberID{1, 2}, HasAgent: true,
		Data: &record.RestoredData{Selection: "--time 10m", Time: at.Add(-time.Hour), Content: "ab", Revision: 7, DropLeases: true, Replaces: 0xc, Token: "restored-1",
			Members: []record.RestoredMember{{ID: 1, Name: "a", PeerURLs: []string{"https://10.0.0.1:2380"}, ClientURLs: []string{"https://10.0.0.1:2379"}}}}})
	wantSame(t, "data-place.json", s.LoadPlace(), record.Place{
		Member: 1, LogDir: "/srv/wal", Mounts: []string{"/", "/srv"}, Segment: "0000000000000000-0000000000000000.wal", Length: 4096, Sum: "cd"})
	wantSame(t, "later-log.json", s.LoadLaterLog(), record.LaterLog{Cluster: 0xa, Node: "b", Until: at})
}

func opensReturns(t *testing.T, dir string) {
	wantSame(t, "returns.json", record.Store{Dir: dir}.LoadReturns(), []model.Return{{Member: 2, Until: time.Unix(1e9, 0)}})
}

func opensBreaks(t *testing.T, dir string) {
	point := func(n int64) model.LogPoint {
		return model.LogPoint{Term: 2, Index: uint64(10 * n), Revision: n, Time: time.Unix(1e9+n, 0)}
	}
	var want breakwatch.Saved
	want.Cluster, want.Own = 0xa, model.Break{Cluster: 0xa, Before: point(7), Seen: point(8).Time}
	want.Breaks = []model.Break{{Cluster: 0xa, Before: point(5), Seen: point(6).Time, Backup: "snapshots/a/1", Log: point(4), Settled: true}, want.Own}
	p := &want.Position
	p.LogPoint, p.Member, p.Others = point(3), 1, []string{"https://10.0.0.2:2379"}
	p.Landmark.Key, p.Landmark.Revision, p.Landmark.Created = "key", 2, 1
	wantSame(t, "breaks.json", must(breakwatch.Load(record.Store{Dir: dir}, "a"))(t), want)
}

// opensRollback checks that the CA is still outdated, and that the stamp alone says so after the loss of state_dir.
func opensRollback(t *testing.T, sample string) {
	dir, cfg := placed(t, sample), config.Default()
	ca := filepath.Join(dir, "etc/ca.crt")
	cfg.StateDir, cfg.Systemd.SystemDir, cfg.Reboot.ScriptsDir, cfg.Etcd.CAFile = filepath.Join(dir, "state"), filepath.Join(dir, "etc/systemd/system"), filepath.Join(dir, "etc"), ca
	file, state := filepath.Join(cfg.StateDir, record.FilesFile), rollback.Look(cfg.StateDir)
	keepsAll(t, must(os.ReadFile(file))(t), must(json.Marshal(state))(t))
	wantSame(t, "the file with an ended CA", state.WithEndedCA(), ca)

	check(t, os.Remove(file))
	state = rollback.NewWatch(cfg, filepath.Join(dir, "etc/quorumd.yaml"), slog.New(slog.DiscardHandler)).Last()
	wantSame(t, "the outdated files according to the stamp", state.Outdated(), []string{ca})
}

// opensIssued gives the node another CA, as a rollback does. The copy must bring all its files back.
func opensIssued(t *testing.T, sample string) {
	dir := placed(t, sample)
	in := func(name string) string { return filepath.Join(dir, "tls", name) }
	cfg := issuer.Config{CopyFile: filepath.Join(dir, record.IssuedFile), Address: net.IPv4(127, 0, 0, 1), Group: os.Getgid(),
		CAFile: in("ca.pem"), ServerFile: in("server.pem"), PeerFile: in("peer.pem"), GatewayFile: in("gateway.pem")}
	var want struct {
		CAs   string
		Pairs map[string]string
	}
	check(t, json.Unmarshal(must(os.ReadFile(cfg.CopyFile))(t), &want))
	recording{"tls/ca.pem": []byte(must(issuer.NewCA("ended", time.Now()))(t))}.save(t, dir)
	wantSame(t, "the file with an ended CA", issuer.WithEndedCA(cfg.CopyFile), cfg.CAFile)

	check(t, issuer.New(cfg).Repair())
	want.Pairs[cfg.CAFile] = want.CAs
	for _, file := range []string{cfg.CAFile, cfg.ServerFile, cfg.PeerFile, cfg.GatewayFile} {
		wantSame(t, file, string(must(os.ReadFile(file))(t)), want.Pairs[file])
	}
}

var dropInLine = regexp.MustCompile(`^Environment="(\w+)=(.*)"\n$`)

// opensDropIns checks that the agent finds its member's settings, and recognizes each variable as its own. It would
// take any other line for one of the operator's.
func opensDropIns(t *testing.T, dir string) {
	unit := etcdunit.Unit{DropIns: units.Dirs{System: dir}, Config: config.Etcd{Unit: processhosts.EtcdUnit}}
	wantSame(t, "the stage of TLS", unit.WrittenStage(), model.TLSOnly)
	settings := must(os.ReadFile(unit.DropIns.Path(units.DropIn{Unit: processhosts.EtcdUnit, Name: "15-quorumd-settings.conf"})))(t)
	own := map[string]string{}
	for line := range strings.Lines(string(settings) + string(must(unit.MemberSettings())(t))) {
		if m := dropInLine.FindStringSubmatch(line); m != nil {
			own[m[1]] = m[2]
			wantSame(t, "the agent's own line", units.EnvVar{Name: m[1], Value: m[2]}.Line(), line)
		}
	}
	wantSame(t, "the quota", own["ETCD_QUOTA_BACKEND_BYTES"], "4294967296")
	wantSame(t, "the data directory", own["ETCD_DATA_DIR"], sampleRoot+"/etcd")
}

// opensOrigin opens the data directory of the node that has recovered the cluster.
func opensOrigin(t *testing.T, dir string) {
	origin := rebuild.OriginOf(dir)
	keepsAll(t, must(os.ReadFile(filepath.Join(dir, "member/quorumd-origin.json")))(t), must(json.Marshal(origin))(t))
	wantSame(t, "the cluster", origin.Cluster, recordNextTo(t, dir, "recovered").Cluster)
}

// opensEvents starts the keeper of the events on the node that has recovered the cluster.
func opensEvents(t *testing.T, dir string) {
	self := model.Self{ClusterName: processhosts.Group, Instance: recordNextTo(t, dir, "recovered").Instance}
	state, _ := eventsync.New(eventsync.Options{Self: self, StateDir: dir, Log: slog.New(slog.DiscardHandler)}).Recorder.State()
	keepsEvents(t, must(os.ReadFile(filepath.Join(dir, "events.jsonl")))(t), state.Events)
	node := struct {
		Name string           `json:"cluster_name"`
		Node model.InstanceID `json:"node"`
		events.Memory
	}{self.ClusterName, self.Instance, state.Memory} // the memory is empty unless the keeper has recognized the node
	keepsAll(t, must(os.ReadFile(filepath.Join(dir, "events-node.json")))(t), must(json.Marshal(node))(t))
}

// keepsEvents checks that a list has all values of the stored events, of which each line has one.
func keepsEvents(t *testing.T, lines []byte, list events.List) {
	t.Helper()
	found := map[string][]byte{}
	for _, e := range list {
		found[e.ID] = must(events.Encode(e))(t)
	}
	if len(lines) == 0 {
		t.Error("the sample has no event")
	}
	for line := range bytes.Lines(lines) {
		var stored struct{ ID string }
		if check(t, json.Unmarshal(line, &stored)); found[stored.ID] == nil {
			t.Fatalf("this event is lost: %s", line)
		}
		keepsAll(t, line, found[stored.ID])
	}
}
