package upload

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
	"github.com/quorumd/quorumd/test/kit/smalldisk"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

const mb = 1_000_000

// roomLab is a real etcd that shares a small disk with its backups.
type roomLab struct {
	*logLab
	disk   string
	c      *clientv3.Client
	u      *uploader
	keeper *RoomKeeper
}

func newRoomLab(t *testing.T) *roomLab {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	l := &roomLab{disk: smalldisk.New(t, 700*mb)}
	l.logLab = &logLab{T: t, ctx: ctx, etcd: etcdproc.New(t, etcdproc.Options{}), dir: filepath.Join(l.disk, "backups")}
	m := l.etcd.Add("i-a")
	m.Dir = filepath.Join(l.disk, "etcd")
	l.etcd.StartAll()
	m.WaitClusterVersion()
	l.c = l.client(m, "")
	l.id = model.ClusterID(got(l.c.Get(ctx, "none")).Header.ClusterId)
	l.ok(os.Mkdir(l.dir, 0o700))
	l.useDir(l.dir)
	l.u = l.uploader(m)
	l.store = got(backup.Open(ctx, "file://"+l.dir, backup.Options{Compress: true, Reserve: l.u.Dirs.Reserve}))
	v := l.u.Agent.View()
	v.Record.Cluster = l.id
	l.u.Store, l.u.fake().view, l.u.Keep = l.store, func() model.View { return v }, backup.Retention{Last: 39}
	l.keeper = &RoomKeeper{Backups: l.u.Backups, CutsLog: true}
	return l
}

// overwrite writes megabytes that cannot be compressed to one key, and compacts, so the database stays small.
func (l *roomLab) overwrite(megabytes int) {
	value := make([]byte, mb)
	for range megabytes {
		rand.Read(value)
		got(l.c.Compact(l.ctx, got(l.c.Put(l.ctx, "key", string(value))).Header.Revision, clientv3.WithCompactPhysical()))
	}
}

// growDatabase gives the database this many megabytes of free pages. Otherwise it grows during later writes, by an
// amount that depends on when etcd commits, and the reserve grows with it.
func (l *roomLab) growDatabase(megabytes int) {
	for n := range megabytes {
		got(l.c.Put(l.ctx, "/filler/"+strconv.Itoa(n), string(make([]byte, mb))))
	}
	got(l.c.Compact(l.ctx, got(l.c.Delete(l.ctx, "/filler/", clientv3.WithPrefix())).Header.Revision, clientv3.WithCompactPhysical()))
}

func (l *roomLab) now() model.Disk {
	d, _, err := l.store.Disk(l.ctx)
	l.ok(err)
	return d
}

// leave fills the disk up to this many bytes above the reserve.
func (l *roomLab) leave(above int64) { smalldisk.Leave(l, l.disk, l.now().Reserve()+above) }

// makeRoom runs the keeper without its pause, and reports whether the next backup fits.
func (l *roomLab) makeRoom() bool {
	l.Helper()
	l.keeper.exhausted = time.Time{}
	noRoom, err := l.keeper.MakeRoom(l.ctx)
	if l.ok(err); noRoom != "" && noRoom != l.dir {
		l.Errorf("got no room in %q, want the store's directory", noRoom)
	}
	return noRoom == ""
}

func (l *roomLab) backups() (names []string) {
	for _, s := range got(l.store.List(l.ctx, l.id, 0)) {
		names = append(names, s.Name)
	}
	return names
}

// wantReserve checks that the reserve is free, and that the store has no incomplete file.
func (l *roomLab) wantReserve(reserve int64) {
	l.Helper()
	if free := smalldisk.Free(l, l.disk); free < reserve {
		l.Fatalf("%d bytes are free, want etcd's reserve of %d", free, reserve)
	}
	l.ok(filepath.WalkDir(l.dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Name()[0] == '.' {
			l.Errorf("%s is left", path)
		}
		return err
	}))
}

// TestLogOnFullDisk writes more log than fits. The uploads must stop at the reserve, and must not claim later
// writes. The keeper must then make room without losing a write, so that they continue.
func TestLogOnFullDisk(t *testing.T) {
	l := newRoomLab(t)
	l.growDatabase(7)
	l.u.start().sync()
	l.leave(38 * mb)
	before := l.now()
	l.overwrite(42)
	written := time.Now()
	if err := l.u.failure(); !errors.As(err, new(reserve.Error)) || l.u.current.Load().After(written) {
		t.Fatalf("got the error %v, and all writes saved until %s; want that of the reserve before %s", err, l.u.current.Load(), written)
	}
	l.wantReserve(before.Reserve())
	if !l.makeRoom() || len(l.backups()) != 2 {
		t.Fatalf("got the backups %q on the disk %+v, want a second one instead of the log, and room", l.backups(), l.now())
	}
	l.wantReserve(l.now().Reserve())
	l.u.start().sync()
	l.puts(l.c, "/later", 3)
	l.u.sync()
	l.wantLatest(l.c)
}

// TestOldestLogGoesFirst checks that the keeper deletes no more than necessary, also on a node that no longer
// uploads, and nothing while a command reads the store.
func TestOldestLogGoesFirst(t *testing.T) {
	l := newRoomLab(t)
	l.u.start().sync()
	var revisions []int64
	for range 3 {
		l.overwrite(5)
		l.u.sync().snapshot()
		revisions = append(revisions, l.puts(l.c, "/key", 1))
	}
	l.u.sync().stop()
	segments, backups := l.segments(), l.backups()
	l.leave(l.now().Database + model.WALSegment - 2*mb)

	command := got(backup.Open(l.ctx, "file://"+l.dir, backup.Options{}))
	command.Hold(l.ctx)
	if l.makeRoom(); len(l.segments()) != len(segments) {
		t.Errorf("%d of %d segments are left while a command reads them", len(l.segments()), len(segments))
	}
	runtime.KeepAlive(command)
	for l.store.Held() && l.ctx.Err() == nil {
		runtime.GC()
	}

	l.makeRoom()
	if left := l.segments(); l.now().Near() || !slices.Equal(left, segments[len(segments)-len(left):]) || !slices.Equal(l.backups(), backups) {
		t.Errorf("got the disk %+v, the segments %q and the backups %q; want only the oldest segments deleted", l.now(), left, l.backups())
	}
	l.at(replay.Target{Revision: revisions[1]})

	l.leave(-mb)
	if l.makeRoom(); !slices.Equal(l.backups(), backups[:2]) {
		t.Errorf("got the backups %q, want the newest two of %q", l.backups(), backups)
	}
	l.wantLatest(l.c) // the last write is only in the log
}

// TestSnapshotsOnFullDisk makes snapshots that the retention keeps, until no more fit.
func TestSnapshotsOnFullDisk(t *testing.T) {
	l := newRoomLab(t)
	l.overwrite(8)
	l.u.snapshot() // also makes etcd commit, so that the database has its size
	l.leave(l.now().Database + 5*mb)
	var err error
	for i := 0; err == nil && i < 39; i++ {
		l.puts(l.c, "/key", 1)
		_, err = l.u.Upload(l.ctx, func(int64, int64) {})
	}
	if !errors.As(err, new(reserve.Error)) {
		t.Fatalf("got the error %v, want that of the reserve", err)
	}
	l.wantReserve(l.now().Reserve())
	all := l.backups()
	l.keeper.Keep = backup.Retention{}
	if l.makeRoom() || !slices.Equal(l.backups(), all) {
		t.Errorf("without a retention: got room, or the backups %q; want no room, and all of %q", l.backups(), all)
	}
	l.leave(-20 * mb)
	l.keeper.Keep = backup.Retention{Last: 39}
	if l.makeRoom() || !slices.Equal(l.backups(), all[:2]) {
		t.Errorf("got room, or the backups %q; want no room, and the newest two of %q", l.backups(), all)
	}
	if _, err := (member.SnapshotSaver{Client: l.u.Client, View: l.u.Agent.View, Dirs: l.u.Dirs, To: etcd.Snapshots{Dir: l.disk + "/state", Keep: 1}}).Snapshot(l.ctx); !errors.As(err, new(reserve.Error)) {
		t.Errorf("the snapshot before an election: got the error %v, want that of the reserve", err)
	}
	l.ok(os.Remove(filepath.Join(l.disk, "filler")))
	if !l.makeRoom() {
		t.Error("got no room on a disk that is free again")
	}
	l.u.snapshot()
}

// TestUploadAtReserve fills the disk during an upload. Only the last data may use the reserve, and what a
// crash has left must not keep its space.
func TestUploadAtReserve(t *testing.T) {
	l := newRoomLab(t)
	l.overwrite(8)
	filled := false
	_, err := l.u.Upload(l.ctx, func(int64, int64) {
		if !filled {
			filled = true
			l.leave(mb / 2)
		}
	})
	if l.wantReserve(l.now().Reserve() - mb); !errors.As(err, new(reserve.Error)) || len(l.backups()) != 0 {
		t.Errorf("got the error %v and the backups %q, want that of the reserve, and none", err, l.backups())
	}
	got(l.u.Backup(l.ctx, model.Backup{Rescue: true}))

	left, old := filepath.Join(l.dir, "snapshots", l.id.String(), ".00000000000000000009-aaaaaaaa.db.tmp1"), time.Now().Add(-2*time.Minute)
	l.ok(errors.Join(os.WriteFile(left, make([]byte, 20*mb), 0o600), os.Chtimes(left, old, old)))
	l.makeRoom()
	if l.wantReserve(model.StartSpace); len(l.backups()) != 1 {
		t.Errorf("got the backups %q, want the last data", l.backups())
	}
}

// TestStoreOnOtherDisk checks that a full disk of etcd neither limits nor thins out a store on another one.
func TestStoreOnOtherDisk(t *testing.T) {
	l := newRoomLab(t)
	l.leave(-mb)
	l.store = got(backup.Open(l.ctx, "file://"+smalldisk.New(t, 16*mb), backup.Options{Reserve: l.u.Dirs.Reserve}))
	l.u.Store = l.store
	for range 4 {
		l.puts(l.c, "/key", 1)
		l.u.snapshot()
	}
	if !l.makeRoom() || len(l.backups()) != 4 {
		t.Errorf("got no room, or the backups %q; want room, and all four", l.backups())
	}
}

// TestReserveWithoutEtcd makes more snapshots than fit on a disk that etcd does not use. The default retention must make
// room for each, and must keep the backup from before it, and that of an operator.
func TestReserveWithoutEtcd(t *testing.T) {
	for _, compress := range []bool{false, true} {
		t.Run(fmt.Sprint("compress ", compress), func(t *testing.T) {
			l := newRoomLab(t)
			value := make([]byte, mb)
			for n := range 2 { // two keys, because etcd can clear the pages of an overwritten value
				rand.Read(value)
				got(l.c.Put(l.ctx, "/random/"+strconv.Itoa(n), string(value)))
			}
			l.disk = smalldisk.New(t, 60*mb)
			l.useDir(l.disk)
			l.u.Store = l.store
			old := l.u.snapshot().Name
			l.store = got(backup.Open(l.ctx, "file://"+l.dir, backup.Options{Compress: compress, Expires: true, Reserve: l.u.Dirs.Reserve}))
			v := l.u.Agent.View()
			v.StoreUse.Local = true
			l.u.Store, l.u.fake().view, l.u.Keep = l.store, func() model.View { return v }, backup.Retention{Last: 99, Manual: time.Hour, IsDefault: true}
			manual := got(l.u.UploadFor(l.ctx, backuprules.Manual, func(int64, int64) {})).Name
			for range 30 {
				l.puts(l.c, "/key", 1)
				l.makeRoom()
				l.u.snapshot()
				l.wantReserve(6 * mb)
			}
			if all := l.backups(); len(all) > 30 || !slices.Contains(all, old) || !slices.Contains(all, manual) {
				t.Errorf("got the backups %q, want fewer, with %s and %s", all, old, manual)
			}
			for !slices.Equal(l.backups()[2:], []string{old}) && l.ctx.Err() == nil {
				smalldisk.Leave(l, l.disk, 5*mb)
				l.makeRoom()
			}
			smalldisk.Leave(l, l.disk, 5*mb)
			if _, err := l.u.Upload(l.ctx, func(int64, int64) {}); l.makeRoom() || !errors.As(err, new(reserve.Error)) {
				t.Errorf("on a full disk: got room, or the error %v; want that of the reserve", err)
			}
		})
	}
}

// TestReplayAtReserve checks that a replay whose snapshot fits still ends when the log makes its files grow.
func TestReplayAtReserve(t *testing.T) {
	l := newRoomLab(t)
	l.u.start().sync()
	value := string(make([]byte, mb)) // the stored log stays small
	var last int64
	for i := range 40 {
		last = got(l.c.Put(l.ctx, fmt.Sprint("key", i), value)).Header.Revision
	}
	l.u.sync().stop()
	// A compaction makes etcd commit the last values. Otherwise its database would grow after the disk is filled.
	got(l.c.Compact(l.ctx, 1, clientv3.WithCompactPhysical()))
	l.leave(5 * mb)
	p := replay.Replayer{Store: l.store, Guard: l.u.Dirs.Reserve(l.ctx), Report: func(string) {},
		Temp: func(int64) (*os.File, error) {
			f := got(os.CreateTemp(l.disk, ""))
			return f, os.Remove(f.Name())
		}}
	if _, err := p.To(l.ctx, l.id, replay.Target{Revision: last}); !errors.As(err, new(reserve.Error)) {
		t.Errorf("got the error %v, want that of the reserve", err)
	}
	l.wantReserve(l.now().Reserve())
}
