package backup

import (
	"context"
	"slices"
	"syscall"
)

// localFileSystems has the types that statfs reports for the usual file systems of a machine's own disks and memory.
var localFileSystems = []uint32{
	0xef53,     // ext2, ext3 and ext4
	0x58465342, // XFS
	0x9123683e, // Btrfs
	0x2fc12fc1, // ZFS
	0xf2f52010, // F2FS
	0x794c7630, // overlayfs
	0x01021994, // tmpfs
}

// Local reports whether the store is known to be a directory on a disk of this machine.
func (s *Store) Local(ctx context.Context) bool {
	d, ok := s.files.(directory)
	if !ok {
		return false
	}
	var info syscall.Statfs_t
	err := d.do(ctx, func() error { return syscall.Statfs(d.root, &info) })
	return err == nil && slices.Contains(localFileSystems, uint32(info.Type)) // after an error, the call possibly still runs
}
