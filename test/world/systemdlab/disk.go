//go:build linux

package systemdlab

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// diskTimeout limits the creation and mounting of a disk.
const diskTimeout = 30 * time.Second

// These constants are from linux/fs.h.
const (
	fiFreeze = 0xc0045877
	fiThaw   = 0xc0045878
)

// AddDisk adds a disk with an empty ext4 file system of this size to the host. The disk is mounted
// at path from the next boot until the lab closes. A host can have only one such disk.
func (h *Host) AddDisk(path string, bytes int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), diskTimeout)
	defer cancel()
	image := filepath.Join(h.dir, "disk.img")
	f, err := os.Create(image)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(bytes), f.Close(), os.Mkdir(h.diskDir(), 0o700)); err != nil {
		return err
	}
	if _, err := run(ctx, "mkfs.ext4", "-q", "-F", "-m", "0", image); err != nil {
		return err
	}
	if _, err := run(ctx, "mount", "-o", "loop", image, h.diskDir()); err != nil {
		return err
	}
	h.binds = append(h.binds, "--bind="+h.diskDir()+":"+path)
	// Programs such as etcd expect an empty directory that only its owner can read.
	return errors.Join(os.Chmod(h.diskDir(), 0o700), os.Remove(filepath.Join(h.diskDir(), "lost+found")))
}

func (h *Host) diskDir() string { return filepath.Join(h.dir, "disk") }

// StallDisk makes every write to the added disk wait in the kernel until ThawDisk is called. A
// process with a waiting write cannot be killed. Reads still work.
func (h *Host) StallDisk() error { return diskCall(h.diskDir(), fiFreeze) }

// ThawDisk ends the stall of the added disk. PowerOff does the same.
func (h *Host) ThawDisk() error { return diskCall(h.diskDir(), fiThaw) }

func diskCall(dir string, call uint) error {
	var disk, around unix.Stat_t
	if err := errors.Join(unix.Stat(dir, &disk), unix.Stat(filepath.Dir(dir), &around)); err != nil {
		return err
	}
	if disk.Dev == around.Dev {
		return errors.New("no disk is mounted at " + dir) // never freeze the machine's own disk
	}
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return os.NewSyscallError("freeze or thaw "+dir, unix.IoctlSetInt(int(f.Fd()), call, 0))
}

// thawDisks ends the stall of every disk under a lab's directory. It ignores errors, because most
// disks are not stalled.
func thawDisks(dir string) {
	if dir == "" {
		return
	}
	mounts, _ := mountsUnder(dir) // ignore the error, because removeMounts reports it
	for _, path := range mounts {
		_ = diskCall(path, fiThaw)
	}
}
