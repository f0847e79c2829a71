//go:build linux

package systemdlab

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
)

// stateRoot has a directory for every lab, with the lab's id as its name:
//
//	lock   held by the owner (flock, so the kernel releases it when the owner ends)
//	dir    the path of the hosts' disks, for the cleanup after a crash
const stateRoot = "/run/quorumd-lab"

const idPrefix = "qlab-"

func stateDir(id string) string { return filepath.Join(stateRoot, id) }

// lockFile opens and locks a file. If the flags contain LOCK_NB and another process holds the lock,
// lockFile returns an error at once.
func lockFile(path string, flags int) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	for {
		err = unix.Flock(int(f.Fd()), flags)
		if err != unix.EINTR {
			break
		}
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return f, nil
}

// claim reserves an id and creates the directories of a new lab. It holds the common lock of all
// labs until the new lab has its own lock. Otherwise Reap in another process could remove the new
// directories.
func (l *Lab) claim(repo string) error {
	if err := os.MkdirAll(stateRoot, 0o755); err != nil {
		return err
	}
	all, err := lockFile(filepath.Join(stateRoot, "lock"), unix.LOCK_EX)
	if err != nil {
		return err
	}
	defer all.Close()
	for {
		var b [2]byte
		rand.Read(b[:])
		l.id = fmt.Sprintf("%s%x", idPrefix, b)
		err := os.Mkdir(stateDir(l.id), 0o755)
		if err == nil {
			break
		}
		if !errors.Is(err, os.ErrExist) {
			return err
		}
	}
	cache, err := filepath.EvalSymlinks(cacheDir(repo)) // the kernel lists mounts by their real paths
	if err != nil {
		return err
	}
	if l.full {
		cache = filepath.Join(cache, "full")
	}
	l.base = filepath.Join(cache, "base/root")
	temp, err := filepath.EvalSymlinks(os.TempDir())
	if err != nil {
		return err
	}
	l.dir = filepath.Join(temp, l.id)
	own, err := lockFile(filepath.Join(stateDir(l.id), "lock"), unix.LOCK_EX)
	if err != nil {
		return err
	}
	l.locks = append(l.locks, own)
	// The script prepare.sh holds this lock while it replaces the root file system of the hosts.
	base, err := lockFile(filepath.Join(cache, "lock"), unix.LOCK_SH)
	if err != nil {
		return err
	}
	l.locks = append(l.locks, base)
	if err := os.WriteFile(filepath.Join(stateDir(l.id), "dir"), []byte(l.dir), 0o644); err != nil {
		return err
	}
	return os.MkdirAll(l.dir, 0o755)
}

// Reap removes the labs whose owner process has ended. It never touches other labs, not even those
// of another checkout.
func Reap() error {
	all, err := lockFile(filepath.Join(stateRoot, "lock"), unix.LOCK_EX)
	if errors.Is(err, os.ErrNotExist) {
		return nil // no lab has existed since the machine booted
	}
	if err != nil {
		return err
	}
	defer all.Close()
	dirs, err := filepath.Glob(stateDir(idPrefix + "*"))
	if err != nil {
		return err
	}
	var errs []error
	for _, dir := range dirs {
		own, err := lockFile(filepath.Join(dir, "lock"), unix.LOCK_EX|unix.LOCK_NB)
		if errors.Is(err, unix.EWOULDBLOCK) {
			continue
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		errs = append(errs, destroy(filepath.Base(dir)))
		own.Close()
	}
	return errors.Join(errs...)
}

// destroy removes everything that belongs to a lab, even if the lab is incomplete. It ends the
// processes first, because they use the mounts, namespaces and cgroups.
func destroy(id string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	dir, err := os.ReadFile(filepath.Join(stateDir(id), "dir"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	// Thaw the disks first, because a process that waits for a stalled disk cannot be killed.
	thawDisks(string(dir))
	err = errors.Join(
		killHosts(ctx, id),
		removeNamespaces(ctx, id),
		removeCgroups(ctx, id),
		removeMounts(ctx, string(dir)),
	)
	for _, left := range glob("/run/systemd/nspawn/propagate/" + id + "-*") {
		_ = os.Remove(left) // nspawn leaves this empty directory if /run is not a tmpfs
	}
	if err != nil {
		// Keep the lab's state directory, so that the next run can remove what is left.
		return fmt.Errorf("remove lab %s: %w", id, err)
	}
	if filepath.Base(string(dir)) == id {
		err = os.RemoveAll(string(dir))
	}
	return errors.Join(err, os.RemoveAll(stateDir(id)))
}

// killHosts ends the hosts of a lab. It kills the systemd of each host, which also ends the host's
// other processes and nspawn. If an nspawn still runs after 5 s, killHosts kills it.
func killHosts(ctx context.Context, id string) error {
	pids := nspawns(id)
	for _, pid := range pids {
		for _, leader := range leaders(pid) {
			_ = syscall.Kill(leader, syscall.SIGKILL)
		}
	}
	soft, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	gone := func(context.Context) error {
		if left := nspawns(id); len(left) > 0 {
			return fmt.Errorf("nspawn %v still runs", left)
		}
		return nil
	}
	if fleetcheck.Until(soft, 20*time.Millisecond, "hosts to end", gone) == nil {
		return nil
	}
	for _, pid := range nspawns(id) {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	return fleetcheck.Until(ctx, 20*time.Millisecond, "hosts to end", gone)
}

// nspawns returns the lab's nspawn processes, found by their machine names.
func nspawns(id string) (pids []int) {
	for _, dir := range glob("/proc/[0-9]*") {
		data, err := os.ReadFile(filepath.Join(dir, "cmdline"))
		if err != nil {
			continue
		}
		argv := strings.Split(string(data), "\x00")
		of := func(arg string) bool { return strings.HasPrefix(arg, "--machine="+id+"-") }
		if pid, err := strconv.Atoi(filepath.Base(dir)); err == nil &&
			filepath.Base(argv[0]) == "systemd-nspawn" && slices.ContainsFunc(argv, of) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// leaders returns the child processes of an nspawn. The only child is normally the host's systemd.
func leaders(nspawn int) (pids []int) {
	for _, f := range glob(fmt.Sprintf("/proc/%d/task/*/children", nspawn)) {
		pids = append(pids, readPids(f)...)
	}
	return pids
}

// readPids reads a list of processes from a file of the kernel. If the file no longer exists, the
// list is empty.
func readPids(file string) []int {
	data, _ := os.ReadFile(file)
	return parsePids(data)
}

// parsePids reads a list of pids. It skips the pids that a test must never kill: 0 (which means a
// whole process group), 1 and this process.
func parsePids(list []byte) (pids []int) {
	for _, word := range strings.Fields(string(list)) {
		if pid, err := strconv.Atoi(word); err == nil && pid > 1 && pid != os.Getpid() {
			pids = append(pids, pid)
		}
	}
	return pids
}

// removeNamespaces kills the processes that still run in the lab's network namespaces. Then it
// removes the namespaces, with their links and the bridge.
func removeNamespaces(ctx context.Context, id string) (err error) {
	for _, path := range glob("/run/netns/" + id + "-*") {
		name := filepath.Base(path)
		out, e := run(ctx, "ip", "netns", "pids", name)
		err = errors.Join(err, e)
		for _, pid := range parsePids(out) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		_, e = run(ctx, "ip", "netns", "del", name)
		err = errors.Join(err, e)
	}
	return err
}

// removeCgroups kills the remaining processes in the lab's cgroups, and removes the cgroups. It
// tries again until all of these processes have ended, because a cgroup with a process cannot be
// removed.
func removeCgroups(ctx context.Context, id string) error {
	return fleetcheck.Until(ctx, 20*time.Millisecond, "cgroups to empty", func(context.Context) (err error) {
		for _, root := range []string{"", "systemd", "unified"} {
			top := filepath.Join("/sys/fs/cgroup", root, id)
			var groups []string
			_ = filepath.WalkDir(top, func(path string, d os.DirEntry, e error) error {
				if e == nil && d.IsDir() {
					groups = append(groups, path)
				}
				return nil // ignore the error of a cgroup that no longer exists
			})
			for _, path := range slices.Backward(groups) {
				for _, pid := range readPids(filepath.Join(path, "cgroup.procs")) {
					_ = syscall.Kill(pid, syscall.SIGKILL)
				}
				if e := os.Remove(path); e != nil && !errors.Is(e, os.ErrNotExist) {
					err = errors.Join(err, e)
				}
			}
		}
		return err
	})
}

// removeMounts unmounts everything under the lab's directory, last mount first. The root file
// system of each host is mounted in another mount namespace, which ends with the host.
func removeMounts(ctx context.Context, dir string) (err error) {
	if dir == "" {
		return nil
	}
	mounts, err := mountsUnder(dir)
	for _, path := range slices.Backward(mounts) {
		_, e := run(ctx, "umount", "--lazy", path)
		err = errors.Join(err, e)
	}
	return err
}

// mountsUnder lists the mounts under a directory, in the order in which they were mounted.
func mountsUnder(dir string) (paths []string, err error) {
	mounts, err := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(mounts)) {
		if f := strings.Fields(line); len(f) > 1 && strings.HasPrefix(f[1], dir+"/") {
			paths = append(paths, f[1])
		}
	}
	return paths, err
}

func glob(pattern string) []string {
	paths, _ := filepath.Glob(pattern) // Glob only returns an error for an invalid pattern
	return paths
}
