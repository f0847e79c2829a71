// Package reserve keeps quorumd's own files from taking the disk space that etcd or a kubelet needs. It
// measures the file systems that they use, and applies the rule of [model.Disk] to them.
//
// Each writer of a large file uses a [Guard]: Check if it knows the size, Limit if it writes a stream, and
// Watch if a child process writes. Files of a few kilobytes need none. They have the saved state and the
// marks of backups, and it would be more dangerous to lack them.
package reserve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/host/kubelet"
	"github.com/quorumd/quorumd/agent/host/linux"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
)

// Guard limits the writes to the file systems of one etcd and its kubelet. It limits those to any other
// file system only after [Guard.ForStore]. The zero value limits nothing.
type Guard struct {
	// Data is etcd's data directory. WAL is the directory of its log, or empty for the default.
	Data, WAL string
	// MaxWALs is the text of etcd's option max-wals, or empty for the default.
	MaxWALs string
	// Use is the purpose of the files.
	Use model.DiskUse
	// Kubelet runs etcd, or is nil.
	Kubelet *kubelet.Kubelet

	isStore  bool
	snapshot int64
}

// For returns the guard for files with another purpose.
func (g Guard) For(use model.DiskUse) Guard {
	g.Use = use
	return g
}

func (g Guard) walDir() string {
	if g.WAL != "" {
		return g.WAL
	}
	return filepath.Join(g.Data, "member", "wal")
}

// fullWAL takes the default for a log without a limit, because no reserve would be enough for that.
func (g Guard) fullWAL() int64 {
	n, err := strconv.ParseUint(g.MaxWALs, 10, 16)
	if err != nil || n == 0 {
		n = model.DefaultMaxWALs
	}
	return model.FullWAL(int(n))
}

// DiskOf returns the file system of a directory, and whether it has a reserve. The directory need not exist.
func (g Guard) DiskOf(dir string) (d model.Disk, shared bool, err error) {
	if g.Data == "" {
		return d, false, nil
	}
	if _, err := os.Stat(g.Data); errors.Is(err, fs.ErrNotExist) && g.Kubelet == nil {
		return d, false, nil // this machine runs no etcd
	}
	own, err := fileSystemOf(dir)
	if err != nil {
		return d, false, fmt.Errorf("check the free space of %s: %w", dir, err)
	}
	d = model.Disk{Size: own.size, Free: own.free}
	d.Kubelet, d.SpareFiles = g.kubeletsRoom(own)
	shared = d.Kubelet > 0 || d.SpareFiles.Known
	if own.has(g.Data) {
		shared, d.Database = true, g.databaseSize()
	}
	if wal := g.walDir(); own.has(wal) {
		shared, d.WALGrowth = true, g.fullWAL()
		files, _ := os.ReadDir(wal) // without the files, the reserve is only larger
		for _, f := range files {
			d.WALGrowth -= sizeOf(filepath.Join(wal, f.Name()))
		}
		d.WALGrowth = max(0, d.WALGrowth)
	}
	if !shared && g.isStore && own.isLocal() && own.size > 0 {
		shared, d.OnlyStore, d.Database = true, true, min(g.snapshot, g.databaseSize())
	}
	return d, shared, nil
}

// Near reports whether one of the file systems of etcd or the kubelet is near its reserve.
func (g Guard) Near() bool { return g.anyDisk(model.Disk.Near, g.kubeletsLimits()...) }

// Below reports whether one of etcd's file systems has less free space than its reserve.
func (g Guard) Below() bool {
	return g.anyDisk(func(d model.Disk) bool { return d.Free < d.Reserve() })
}

func (g Guard) anyDisk(is func(model.Disk) bool, others ...kubelet.Limits) bool {
	dirs := []string{g.Data, g.walDir()}
	for _, l := range others {
		dirs = append(dirs, l.Dir)
	}
	for _, dir := range dirs {
		if d, shared, _ := g.DiskOf(dir); shared && is(d) {
			return true
		}
	}
	return false
}

// Error is the error of a write that would take a reserve.
type Error struct {
	Dir string
	// Keeps is the free space in bytes that must stay.
	Keeps int64
	// kubelet describes the kubelet's limit, or is empty if the file system has none.
	kubelet   string
	onlyStore bool
}

func (e Error) Error() string {
	if e.kubelet != "" {
		return fmt.Sprintf("a file in %s would come too close to %s; delete other files, enlarge the disk, or use another one", e.Dir, e.kubelet)
	}
	if e.onlyStore {
		return fmt.Sprintf("a file in %s would take some of the last %s of that disk; free some space, enlarge the disk, or use another one", e.Dir, model.Megabytes(e.Keeps))
	}
	return fmt.Sprintf("%s is on etcd's disk, and the file would take some of the %s that must stay free for etcd; free some space, enlarge the disk, or use another one",
		e.Dir, model.Megabytes(e.Keeps))
}

// Check returns an [Error] if a file of this size must not be written to a directory.
func (g Guard) Check(dir string, size int64) error {
	d, shared, err := g.DiskOf(dir)
	if shared && !d.Fits(size, g.Use) {
		return Error{dir, d.Keeps(g.Use), g.describeLimit(d), d.OnlyStore}
	}
	return err
}

// checkEvery is after how many bytes a stream checks the free space again.
const checkEvery = 1 << 20

// Limit returns a writer for a file in a directory, which returns an [Error] before it reaches the reserve.
// The caller must then delete the file.
func (g Guard) Limit(w io.Writer, dir string) io.Writer { return &limited{w: w, guard: g, dir: dir} }

type limited struct {
	w       io.Writer
	guard   Guard
	dir     string
	allowed int
}

func (l *limited) Write(p []byte) (int, error) {
	if len(p) > l.allowed {
		next := max(len(p), checkEvery)
		if err := l.guard.Check(l.dir, int64(next)); err != nil {
			return 0, err
		}
		l.allowed = next
	}
	l.allowed -= len(p)
	return l.w.Write(p)
}

// watchEvery is so short that a fast disk writes only a small part of the reserve in that time.
const watchEvery = 20 * time.Millisecond

// Watch calls write, and cancels its context as soon as the file system of one of the directories has
// reached the reserve. If write then fails, Watch returns an [Error].
func (g Guard) Watch(ctx context.Context, dirs []string, write func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reached := make(chan error, 1)
	go func() {
		var err error
		for err == nil && sleep.For(ctx, watchEvery) {
			for _, dir := range dirs {
				err = cmp.Or(err, g.Check(dir, 0))
			}
		}
		reached <- err
		cancel()
	}()
	err := write(ctx)
	cancel()
	if why := <-reached; why != nil && err != nil {
		return why
	}
	return err
}

// Free returns the free space of a directory's file system in bytes. The directory need not exist.
func Free(dir string) (int64, error) {
	s, err := fileSystemOf(dir)
	return s.free, err
}

type fileSystem struct {
	device     uint64
	kind       uint32
	size, free int64
	// inodes is 0 if the file system has no fixed number.
	inodes, freeInodes int64
}

// fileSystemOf takes the closest parent of a directory that does not exist, because it will be created there.
func fileSystemOf(dir string) (fileSystem, error) {
	var file syscall.Stat_t
	err := syscall.Stat(dir, &file)
	for errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		err = syscall.Stat(dir, &file)
	}
	var s syscall.Statfs_t
	if err == nil {
		err = syscall.Statfs(dir, &s)
	}
	return fileSystem{uint64(file.Dev), uint32(s.Type), int64(s.Blocks) * int64(s.Bsize), int64(s.Bavail) * int64(s.Bsize),
		int64(s.Files), int64(s.Ffree)}, err
}

// has reports whether a directory takes its space from this file system. Each subvolume of btrfs has a device
// number of its own, so the same size must do there.
func (s fileSystem) has(dir string) bool {
	other, err := fileSystemOf(dir)
	if errors.Is(err, fs.ErrPermission) && dir != filepath.Dir(dir) { // only root can look into etcd's directory
		return s.has(filepath.Dir(dir))
	}
	if s.kind == linux.Btrfs && other.kind == linux.Btrfs {
		return s.size == other.size
	}
	return err == nil && s.device == other.device
}

func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}
