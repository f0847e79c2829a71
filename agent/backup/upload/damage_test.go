package upload

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/backup/tryrestore"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
	"github.com/quorumd/quorumd/test/kit/seeds"
)

var damageSeeds = flag.Int("damage-seeds", 4, "number of seeds of TestDamagedStore; 24 apply each damage in each mode")

// damagesPerSeed keeps a seed within its time limit.
const damagesPerSeed = 9

// TestDamagedStore damages a store, and lets the agent check it. Then either a restore must give exactly the promised
// data, or the agent must have warned. After a warning, the agent must make the data restorable again. The seeds take
// turns with four modes: with and without a log, and with and without encryption.
func TestDamagedStore(t *testing.T) {
	t.Parallel()
	for seed := range *damageSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			cluster, all := newLogLab(t, 1), damages()
			seeds.Rand(fmt.Sprint("damages of mode ", seed%4)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
			chosen := []damage{{name: "none", apply: func(*damageLab) {}, healthy: true}}
			for i := range damagesPerSeed {
				chosen = append(chosen, all[(seed/4*damagesPerSeed+i)%len(all)])
			}
			for _, d := range chosen {
				t.Run(d.name, func(t *testing.T) { newDamageLab(t, cluster, seed%4 < 2, seed%2 == 1).judge(d) })
			}
		})
	}
}

// damageLab is one store with its agent.
type damageLab struct {
	*logLab
	rand    *rand.Rand
	c       *clientv3.Client
	u       *uploader
	logs    bool
	keyFile string // empty without encryption
	named   atomic.Pointer[model.NamedBackup]
	// newest is the last snapshot, and earlier is a copy of the store from before it.
	newest  backup.Snapshot
	earlier string
}

func newDamageLab(t *testing.T, cluster *logLab, logs, encrypts bool) *damageLab {
	own := *cluster
	own.T, own.ctx = t, t.Context()
	l := &damageLab{logLab: &own, rand: seeds.Rand(t.Name()), logs: logs, earlier: t.TempDir()}
	if l.dir, l.c = t.TempDir(), l.client(l.member(0), ""); encrypts {
		l.keyFile = filepath.Join(t.TempDir(), "key")
		l.newKey()
	}
	l.store = l.open()
	l.u = l.watchful()
	l.u.retries = true
	l.named.Store(new(model.NamedBackup))
	l.u.Client.SetEndpoints([]string{l.member(0).ClientURL})
	view := l.u.Agent.View()
	view.Group, view.Self.ClusterName = model.Observed(model.Group{Name: "group"}, time.Now()), "test"
	l.u.fake().view = func() model.View { v := view; v.NamedBackup = *l.named.Load(); return v }
	l.u.fake().made = func(b backuprules.LastBackup) { l.named.Store(new(b.Named())) }
	if logs {
		l.u.start().sync()
	}
	for i := range 2 {
		if l.write(); i == 1 {
			l.copyStore()
			l.write()
		}
		l.newest = l.u.snapshot()
		l.u.Report(l.ctx, l.newest)
	}
	for i := 0; logs && i < 3; i++ {
		l.write()
	}
	return l
}

func (l *damageLab) newKey() {
	key, _, err := backupkey.Prepend("")
	l.ok(err)
	l.ok(os.WriteFile(l.keyFile, []byte(key), 0o600))
}

// open returns a store that remembers nothing.
func (l *damageLab) open() *backup.Store {
	o := backup.Options{Compress: l.rand.IntN(2) == 0}
	if l.keyFile != "" {
		o.Keys = &backupkey.Ring{Source: backupkey.File(l.keyFile)}
	}
	return got(backup.Open(l.ctx, "file://"+l.dir, o))
}

func (l *damageLab) copyStore() {
	for _, path := range l.files("") {
		to := filepath.Join(l.earlier, strings.TrimPrefix(path, l.dir))
		l.ok(os.MkdirAll(filepath.Dir(to), 0o700))
		l.ok(os.WriteFile(to, got(os.ReadFile(path)), 0o600))
	}
}

// forgeable is a value that each snapshot has.
const forgeable = "the-right-value"

// write makes some random requests, and waits for their upload.
func (l *damageLab) write() {
	revision := got(l.c.Put(l.ctx, "/forgeable", forgeable)).Header.Revision
	for range 4 {
		switch key := fmt.Sprint("/key", l.rand.IntN(8)); l.rand.IntN(8) {
		case 0:
			got(l.c.Delete(l.ctx, key))
		case 1:
			got(l.c.Put(l.ctx, key, "leased", clientv3.WithLease(got(l.c.Grant(l.ctx, 3600)).ID)))
		case 2:
			_, _ = l.c.Compact(l.ctx, revision, clientv3.WithCompactPhysical()) // fails if it is the second one
		default:
			got(l.c.Put(l.ctx, key, fmt.Sprint(l.rand.Uint64())))
		}
	}
	if l.logs {
		l.u.sync()
	}
}

// files returns the complete files whose name in the store has a prefix, in the order of their names.
func (l *damageLab) files(prefix string) (paths []string) {
	l.ok(filepath.WalkDir(l.dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && e.Name()[0] != '.' && strings.HasPrefix(path, l.dir+"/"+prefix) {
			paths = append(paths, path)
		}
		return nil // an upload can have renamed its temporary file
	}))
	return paths
}

// lists runs the checks that the agent makes every few minutes, and reports whether they have ever warned.
func (l *damageLab) lists() (warned bool) {
	if l.logs {
		// An agent that cannot upload makes no checks. It warns because of its error.
		for until, began := l.u.checks.Load()+4, time.Now(); l.u.checks.Load() < until; time.Sleep(5 * time.Millisecond) {
			if at := l.u.current.Load(); time.Since(began) > 20*time.Second && at.Before(began) {
				return true
			}
		}
		return len(l.u.losses) > 0
	}
	l.u.Every, l.u.Backups.Every = time.Hour, time.Hour
	last, err := l.u.Backup(l.ctx, model.Backup{})
	if err == nil {
		l.named.Store(new(last.Named()))
	}
	return err != nil || last.Unrecorded != nil || len(l.u.losses) > 0
}

// daily runs the daily test.
func (l *damageLab) daily() *model.RestoreTest {
	d := tryrestore.Daily{Store: l.store, Agent: dailyAgent{l.u.Backups}, Log: slog.New(slog.DiscardHandler), Pause: time.Millisecond}
	d.Test = func(context.Context) (tryrestore.Test, error) {
		p := l.replays
		p.Store = l.open()
		return tryrestore.Test{Replayer: p, Hash: l.u.Client.AgreedHash}, nil
	}
	return d.Once(l.ctx, l.id, nil)
}

type dailyAgent struct{ *Backups }

func (dailyAgent) Decided() (*model.View, *model.Decision) {
	return new(model.View), new(model.Decision)
}
func (dailyAgent) Tested(*model.RestoreTest) {}

// wantRestore restores like an operator who has lost all nodes.
func (l *damageLab) wantRestore(when, promised string) {
	l.Helper()
	path := filepath.Join(l.TempDir(), "restored")
	r, err := source.Export(l.ctx, config.Config{StateDir: l.TempDir()}, l.open(), source.Moment{}, path, func(string) {})
	if err != nil || r.Unread.Err() != nil {
		l.Fatalf("%s: the restore has the error %v and the gap %v, want none", when, err, r.Unread.Err())
	}
	l.wantSame(when, l.dump(got(os.Open(path))), promised)
}

func (l *damageLab) judge(d damage) {
	promised := l.truth(l.c)
	d.apply(l)
	warned := l.lists()
	if d.healthy && warned {
		l.Fatal("the agent warns about a healthy store")
	}
	if !warned && d.listed {
		l.wantRestore("after a list of the files without a warning", promised)
	}
	if !warned {
		t := l.daily()
		if warned = t.Verdict != model.TestPassed; d.healthy && (warned || t.Members != 1) {
			l.Fatalf("a healthy store has the result %+v", t)
		}
		l.Logf("daily test: %s %s", t.Verdict, t.Why)
	}
	if !warned {
		l.wantRestore("without a warning", promised)
		return
	}
	if d.needsOperator || l.hasLaterFormat() {
		return
	}
	// The agent has replaced the files when a check after its new snapshot finds nothing.
	for range 3 {
		for len(l.u.losses) > 0 {
			<-l.u.losses
		}
		if !l.lists() && l.named.Load().Name != l.newest.Name {
			break
		}
	}
	if l.logs {
		l.u.sync()
	}
	if t := l.daily(); t.Verdict != model.TestPassed {
		l.Fatalf("after the warning, the next test has the result %+v", t)
	}
	l.wantRestore("after the warning", promised)
}

// hasLaterFormat reports whether the damage has raised the version in the record of the cluster. No agent replaces such a file.
func (l *damageLab) hasLaterFormat() bool {
	var record struct{ Version int }
	data, _ := os.ReadFile(filepath.Join(l.dir, "clusters", l.id.String()+".json"))
	return json.Unmarshal(data, &record) == nil && record.Version > 1
}

type damage struct {
	name    string
	apply   func(*damageLab)
	healthy bool
	// listed is set if a list of the files shows the damage, and needsOperator if no new snapshot repairs it.
	listed, needsOperator bool
}

// damages returns each harm for each kind of file, and those that concern the whole store.
func damages() []damage {
	all := []damage{
		{name: "empty store", listed: true, apply: func(l *damageLab) { l.replaceStore(l.TempDir()) }},
		{name: "older copy of the store", listed: true, apply: func(l *damageLab) { l.replaceStore(l.earlier) }},
		{name: "all snapshots cut", listed: true, apply: func(l *damageLab) {
			for _, path := range slices.DeleteFunc(l.files("snapshots/"), isNoData) {
				l.ok(os.Truncate(path, 100))
			}
		}},
		{name: "wrong value with right checksums", apply: func(l *damageLab) {
			l.forge(func(db []byte) []byte { return bytes.ReplaceAll(db, []byte(forgeable), []byte("the-wrong-value")) })
		}},
		{name: "wrong pages with right checksums", apply: func(l *damageLab) {
			l.forge(func(db []byte) []byte { clear(db[2*os.Getpagesize():]); return db })
		}},
		{name: "lost key", needsOperator: true, apply: func(l *damageLab) {
			if l.keyFile != "" {
				l.newKey()
			}
		}},
	}
	for _, kind := range fileKinds {
		for _, h := range harms {
			all = append(all, damage{name: kind.name + " " + h.name, listed: h.listed && kind.listed, apply: func(l *damageLab) {
				paths := kind.paths(l)
				path := paths[l.rand.IntN(len(paths))]
				l.Log(path)
				if data := h.change(l, got(os.ReadFile(path))); data == nil {
					l.ok(os.Remove(path))
				} else {
					l.ok(os.WriteFile(path, data, 0o600))
				}
			}})
		}
	}
	return all
}

func isNoData(path string) bool { return !strings.Contains(filepath.Base(path), ".db") }

var fileKinds = []struct {
	name   string
	listed bool
	paths  func(*damageLab) []string
}{
	{"newest snapshot", true, func(l *damageLab) []string { return l.files(l.newest.Name + ".db") }},
	{"its description", true, func(l *damageLab) []string { return l.files(l.newest.Name + ".json") }},
	{"recent segment", true, func(l *damageLab) []string { return l.lastOfLog(3) }},
	{"last segment", true, func(l *damageLab) []string { return l.lastOfLog(1) }},
	{"any backup", false, func(l *damageLab) []string { return append(l.files("snapshots/"), l.files("log/")...) }},
	{"record of the cluster", false, func(l *damageLab) []string { return l.files("clusters/") }},
}

// lastOfLog returns the last n segments. Without a log, it returns the files of the newest snapshot.
func (l *damageLab) lastOfLog(n int) []string {
	if all := l.files("log/"); l.logs {
		return all[len(all)-n:]
	}
	return l.files(l.newest.Name)
}

// A harm returns the new content of a file, or nil to delete it.
var harms = []struct {
	name   string
	listed bool
	change func(l *damageLab, data []byte) []byte
}{
	{"deleted", true, func(*damageLab, []byte) []byte { return nil }},
	{"emptied", true, func(*damageLab, []byte) []byte { return []byte{} }},
	{"cut", true, func(l *damageLab, data []byte) []byte { return data[:1+l.rand.IntN(len(data)-2)] }},
	{"doubled", true, func(_ *damageLab, data []byte) []byte { return append(data, data...) }},
	{"with another bit", false, func(l *damageLab, data []byte) []byte {
		data[l.rand.IntN(len(data))] ^= 1 << l.rand.IntN(8)
		return data
	}},
	{"with zeros at its end", false, func(l *damageLab, data []byte) []byte { clear(data[l.rand.IntN(len(data)):]); return data }},
	{"with a byte order mark", false, func(_ *damageLab, data []byte) []byte { return append([]byte("\uFEFF"), data...) }},
	{"replaced by another file", false, func(l *damageLab, _ []byte) []byte {
		all := l.files("")
		return got(os.ReadFile(all[l.rand.IntN(len(all))]))
	}},
}

// replaceStore moves each directory, so that no upload disturbs it.
func (l *damageLab) replaceStore(from string) {
	for _, dir := range got(os.ReadDir(l.dir)) {
		l.move(dir.Name())
		_ = os.Rename(filepath.Join(from, dir.Name()), filepath.Join(l.dir, dir.Name())) // the other store can lack it
	}
}

// forge changes the newest snapshot as a fault before its checksums would.
func (l *damageLab) forge(change func(db []byte) []byte) {
	var old bytes.Buffer
	l.ok(l.store.Download(l.ctx, l.newest, &old))
	db := change(old.Bytes()[:old.Len()-sha256.Size])
	sum, files := sha256.Sum256(db), l.files(l.newest.Name)
	l.newest = got(l.store.Upload(l.ctx, bytes.NewReader(append(db, sum[:]...)), l.newest))
	l.ok(l.store.Publish(l.ctx, l.newest))
	l.u.Report(l.ctx, l.newest)
	for _, path := range files {
		l.ok(os.Remove(path))
	}
}
