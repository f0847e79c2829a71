package datadir_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func inspect(t *testing.T, dirs datadir.Dirs) model.Data {
	t.Helper()
	data, err := datadir.Inspect(dirs)
	must(t, err)
	return data
}

// TestRealEtcd checks that Inspect returns the ids that etcd itself reports. It inspects the data
// of a running member, of a stopped member, and of a member that joined later.
func TestRealEtcd(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a", "i-b", "i-c"}, etcdproc.Options{
		// These small values make etcd start new segments and take snapshots.
		Args: []string{"--snapshot-count", "10", "--max-wals", "1"},
	})
	a := cl.Member("i-a")
	c, err := etcd.New(etcd.Config{Cluster: "x", Self: model.Self{Instance: "i-d"}})
	must(t, err)
	defer func() { _ = c.Close() }()
	c.SetEndpoints(cl.ClientURLs())
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	check := func(m *etcdproc.Member) {
		t.Helper()
		list, err := c.Members(ctx)
		must(t, err)
		i := slices.IndexFunc(list.Members, func(l model.Member) bool { return slices.Contains(l.PeerURLs, m.PeerURL) })
		want := model.Data{Member: list.Members[i].ID, Cluster: list.Cluster}
		if got := inspect(t, datadir.Dirs{Data: m.Dir}); got != want {
			t.Errorf("Inspect returned %+v for the data of %s, want %+v", got, m.Name, want)
		}
	}
	for _, m := range cl.Members() {
		check(m)
	}
	joiner := cl.Add("i-d")
	if d := inspect(t, datadir.Dirs{Data: joiner.Dir}); !d.Empty {
		t.Errorf("Inspect returned %+v before etcd's first start, want Empty", d)
	}
	for ctx.Err() == nil {
		if _, err = c.AddLearner(ctx, "i-d", joiner.PeerURL); err == nil {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	must(t, err)
	joiner.StartExisting(cl.Members()...)
	joiner.WaitServing()
	check(joiner)
	joiner.Stop()
	check(joiner)

	// After archiving, the data directory is empty, and the archive contains the same data.
	want := inspect(t, datadir.Dirs{Data: joiner.Dir})
	to, err := datadir.Archive(datadir.Dirs{Data: joiner.Dir}, "removed member", time.Now())
	must(t, err)
	if d := inspect(t, datadir.Dirs{Data: joiner.Dir}); !d.Empty {
		t.Errorf("Inspect returned %+v after Archive, want Empty", d)
	}
	if d := inspect(t, datadir.Dirs{Data: to}); d != want {
		t.Errorf("Inspect returned %+v for the archive, want the old data %+v", d, want)
	}
	a.Kill()
	if d := inspect(t, datadir.Dirs{Data: a.Dir}); d.Member == 0 {
		t.Errorf("Inspect returned %+v for the data of a killed etcd, want its ids", d)
	}
}

// segment returns the first segment of a log, written by etcd.
func segment(t *testing.T) []byte {
	t.Helper()
	b, err := os.ReadFile("testdata/segment.wal")
	must(t, err)
	return b
}

func TestInspect(t *testing.T) {
	t.Parallel()
	const name = "0000000000000000-0000000000000000.wal"
	good := segment(t)
	edit := func(f func(b []byte) []byte) []byte { return f(slices.Clone(good)) }
	for _, tt := range []struct {
		name  string
		files map[string][]byte // below member/wal; nil means that the directory does not exist
		want  model.Data
		err   string
	}{
		{name: "no member", want: model.Data{Empty: true}},
		{name: "no segment", files: map[string][]byte{}, want: model.Data{Empty: true}},
		{name: "prepared space only", files: map[string][]byte{"0.tmp": {}}, want: model.Data{Empty: true}},
		{name: "good", files: map[string][]byte{name: good}, want: model.Data{Member: 0x8e9e05c52164694d, Cluster: 0xcdf818194e3a8c32}},
		{name: "empty segment", files: map[string][]byte{name: {}}, err: "truncated"},
		{name: "zeros", files: map[string][]byte{name: make([]byte, 4096)}, err: "not written"},
		{name: "truncated", files: map[string][]byte{name: good[:20]}, err: "truncated"},
		{name: "flipped bit", files: map[string][]byte{name: edit(func(b []byte) []byte { b[len(b)-6] ^= 1; return b })}, err: "checksum"},
		{name: "huge", files: map[string][]byte{name: edit(func(b []byte) []byte {
			binary.LittleEndian.PutUint64(b, 1<<55)
			return b
		})}, err: "exceeds the data"},
		{name: "text", files: map[string][]byte{name: []byte(strings.Repeat("no log at all ", 10))}, err: "exceeds the data"},
	} {
		dir := t.TempDir()
		wal := filepath.Join(dir, "member", "wal")
		if tt.files != nil {
			must(t, os.MkdirAll(wal, 0o700))
		}
		for n, b := range tt.files {
			must(t, os.WriteFile(filepath.Join(wal, n), b, 0o600))
		}
		got, err := datadir.Inspect(datadir.Dirs{Data: dir})
		if got != tt.want {
			t.Errorf("%s: Inspect returned %+v, want %+v", tt.name, got, tt.want)
		}
		if text := fmt.Sprint(err); (err == nil) != (tt.err == "") || !strings.Contains(text, tt.err) {
			t.Errorf("%s: Inspect returned the error %s, want %q", tt.name, text, tt.err)
		}
	}
	// If there are unexpected files, Inspect must return an error, and must not report an empty
	// directory.
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "member"), nil, 0o600))
	if d, err := datadir.Inspect(datadir.Dirs{Data: dir}); err == nil {
		t.Errorf("Inspect returned %+v although the member directory is a file, want an error", d)
	}
	dir = t.TempDir()
	must(t, os.MkdirAll(filepath.Join(dir, "member", "wal", name), 0o700))
	if d, err := datadir.Inspect(datadir.Dirs{Data: dir}); err == nil {
		t.Errorf("Inspect returned %+v although the segment is a directory, want an error", d)
	}
	if d := inspect(t, datadir.Dirs{Data: filepath.Join(dir, "absent")}); !d.Empty {
		t.Errorf("Inspect returned %+v without a data directory, want Empty", d)
	}
}

var now = time.Date(2026, 11, 5, 6, 7, 8, 0, time.FixedZone("CET", 3600))

// tree returns a directory's files with their content.
func tree(t *testing.T, dir string) map[string]string {
	t.Helper()
	out := map[string]string{}
	must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		rel, _ := filepath.Rel(dir, path)
		out[rel] = string(b)
		return err
	}))
	return out
}

func fill(t *testing.T, dir, content string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Join(dir, "member", "wal"), 0o700))
	must(t, os.WriteFile(filepath.Join(dir, "member", "wal", "x.wal"), []byte(content), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "note"), []byte(content), 0o600))
}

// archiveNothing checks that Archive does nothing, because the directory is empty or missing.
func archiveNothing(t *testing.T, dir string) {
	t.Helper()
	to, err := datadir.Archive(datadir.Dirs{Data: dir}, "x", now)
	must(t, err)
	if to != "" {
		t.Errorf("Archive of an empty or missing directory returned the path %q, want no path", to)
	}
}

func TestArchive(t *testing.T) {
	t.Parallel()
	top := t.TempDir()
	dir := filepath.Join(top, "etcd")
	archiveNothing(t, dir)
	fill(t, dir, "one")
	must(t, os.Chmod(dir, 0o750))
	if os.Getuid() == 0 {
		must(t, os.Chown(dir, 4711, 4712))
	}
	first, err := datadir.Archive(datadir.Dirs{Data: dir + "/"}, "Wiped voter: ../x", now)
	must(t, err)
	fill(t, dir, "two")
	// This archive has the same time as the first one, so its name must get a number.
	second, err := datadir.Archive(datadir.Dirs{Data: dir}, "Wiped voter: ../x", now)
	must(t, err)
	archiveNothing(t, dir)
	want := map[string]string{}
	for sub, content := range map[string]string{"": "one", "-2": "two"} {
		base := "etcd.archive/20261105T050708Z-wiped-voter-----x" + sub
		want[base+"/member/wal/x.wal"], want[base+"/note"] = content, content
	}
	if d := cmp.Diff(want, tree(t, top)); d != "" {
		t.Errorf("files after two archives (-want +got):\n%s", d)
	}
	for _, path := range []string{dir, dir + ".archive", first, second} {
		info, err := os.Stat(path)
		must(t, err)
		st := info.Sys().(*syscall.Stat_t)
		if info.Mode().Perm() != 0o750 || (os.Getuid() == 0 && (st.Uid != 4711 || st.Gid != 4712)) {
			t.Errorf("%s has mode %s and owner %d:%d, want those of the data directory", path, info.Mode(), st.Uid, st.Gid)
		}
	}
}

// TestArchiveInside checks that the archive is inside the data directory if the usual place for it,
// <directory>.archive, is on another file system.
func TestArchiveInside(t *testing.T) {
	t.Parallel()
	second := "/dev/shm"
	if strings.HasPrefix(os.TempDir(), second) {
		second = "/var/tmp"
	}
	other, err := os.MkdirTemp(second, "datadir-test-")
	if err != nil {
		t.Skip("no second filesystem: ", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(other) })
	dir := filepath.Join(t.TempDir(), "etcd")
	fill(t, dir, "one")
	must(t, os.Symlink(other, dir+".archive"))
	if os.Rename(filepath.Join(dir, "note"), filepath.Join(other, "note")) == nil {
		t.Skip(second, "is the same filesystem")
	}
	checkInside(t, dir)
	if got := tree(t, other); len(got) != 0 {
		t.Errorf("files remain on the other file system: %v", got)
	}
}

// TestArchiveMountPoint mounts a file system at the data directory, in a separate mount namespace.
// The archive must then be inside the data directory.
func TestArchiveMountPoint(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root to mount")
	}
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "etcd")
	withMount(t, dir, "size=1m", func() {
		if err := os.Mkdir(filepath.Join(dir, "lost+found"), 0o700); err != nil {
			t.Error(err)
			return
		}
		fill(t, dir, "one")
		checkInside(t, dir)
	})
	if _, err := os.Stat(dir + ".archive"); err == nil {
		t.Error("an empty archive remains next to the mount point")
	}
}

// TestLowSpace checks that LowSpace returns a message with the directory's path if the file system
// is too small for etcd's log. This must also work before etcd has created the data directory.
func TestLowSpace(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root to mount")
	}
	t.Parallel()
	const text = " has less than 128.0 MB left, which etcd needs to start"
	disk := filepath.Join(t.TempDir(), "disk")
	for size, full := range map[string]bool{"size=120m": true, "size=140m": false} {
		withMount(t, disk, size, func() {
			for _, dir := range []string{disk, filepath.Join(disk, "lib", "etcd")} {
				want := ""
				if full {
					want = dir + text
				}
				if got := datadir.LowSpace(dir); got != want {
					t.Errorf("LowSpace of %s with a disk of %s returned %q, want %q", dir, size, got, want)
				}
			}
		})
	}
}

// withMount mounts a new file system at a directory, and then calls a function. Only the thread
// that runs this function sees the mount.
func withMount(t *testing.T, dir, size string, do func()) {
	t.Helper()
	must(t, os.MkdirAll(dir, 0o700))
	done := make(chan error, 1)
	go func() {
		// Go ends a locked thread together with its goroutine. The kernel then removes the namespace and
		// the mount.
		runtime.LockOSThread()
		var err error
		defer func() { done <- err }()
		err = syscall.Unshare(syscall.CLONE_NEWNS | syscall.CLONE_FS)
		if err == nil {
			err = syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, "")
		}
		if err == nil {
			err = syscall.Mount("tmpfs", dir, "tmpfs", 0, size)
		}
		if err == nil {
			do()
		}
	}()
	if err := <-done; err != nil {
		t.Skip("cannot mount: ", err)
	}
}

func checkInside(t *testing.T, dir string) {
	t.Helper()
	to, err := datadir.Archive(datadir.Dirs{Data: dir}, "copy", now)
	must(t, err)
	if want := filepath.Join(dir, ".archive", "20261105T050708Z-copy"); to != want {
		t.Errorf("Archive returned the path %q, want %q", to, want)
		return
	}
	want := map[string]string{
		".archive/20261105T050708Z-copy/member/wal/x.wal": "one",
		".archive/20261105T050708Z-copy/note":             "one",
	}
	if d := cmp.Diff(want, tree(t, dir)); d != "" {
		t.Errorf("files after archiving (-want +got):\n%s", d)
	}
	archiveNothing(t, dir)
	if d := inspect(t, datadir.Dirs{Data: dir}); !d.Empty {
		t.Errorf("Inspect returned %+v after Archive, want Empty", d)
	}
}

// TestOnlyContentIsDamage checks that an error of the file system never counts as damage, which would lead to quorumd rejoin.
func TestOnlyContentIsDamage(t *testing.T) {
	for isDamage, create := range map[bool]func(path string) error{
		true:  func(path string) error { return os.WriteFile(path, []byte("no log of etcd"), 0o600) },
		false: func(path string) error { return os.Symlink("missing", path) },
	} {
		dirs := datadir.Dirs{Data: t.TempDir()}
		if err := errors.Join(os.MkdirAll(dirs.LogDir(), 0o700), create(filepath.Join(dirs.LogDir(), "0-0.wal"))); err != nil {
			t.Fatal(err)
		}
		if _, err := datadir.Inspect(dirs); err == nil || errors.Is(err, model.ErrDamaged) != isDamage {
			t.Errorf("got the error %v, want one that is damage: %t", err, isDamage)
		}
	}
}
