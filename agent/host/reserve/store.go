package reserve

import (
	"path/filepath"
	"slices"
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

// IsLocal reports whether a directory is known to be on a disk of this machine.
func IsLocal(dir string) (bool, error) {
	s, err := fileSystemOf(dir)
	return s.isLocal(), err
}

func (s fileSystem) isLocal() bool { return slices.Contains(localFileSystems, s.kind) }

// ForStore returns the guard for a backup store. It also limits the writes to each other local file system. There, it
// expects the next snapshot to have this size, or that of the database if it is smaller.
func (g Guard) ForStore(snapshot int64) Guard {
	g.isStore, g.snapshot = true, snapshot
	return g
}

func (g Guard) databaseSize() int64 { return sizeOf(filepath.Join(g.Data, "member", "snap", "db")) }
