package model

// This file has the one rule for what quorumd may write to a file system that etcd, a kubelet or the backups use.
// Package reserve applies it to real disks, and the simulator to its own.

const (
	// WALSegment is the size of a file of etcd's write-ahead log. etcd allocates each file before it needs it.
	WALSegment = 64_000_000
	// StartSpace is the free space that etcd needs to start: the file that it writes, and the next one.
	StartSpace = 2 * WALSegment
	// DefaultMaxWALs is the default of etcd's option max-wals.
	DefaultMaxWALs = 5
	// maxGrowth limits the part of the reserve that depends on the size of the file system.
	maxGrowth = 1_000_000_000
	// maxStoreReserve limits the reserve of a disk without etcd. It is small, because backups stop there.
	maxStoreReserve = 256_000_000
	// nearFiles is more than the files of the stored log between two snapshots, with the default intervals.
	nearFiles = 200
)

// FullWAL returns the size that etcd's write-ahead log usually reaches. Besides the files that it keeps, etcd
// has the next one, and one that it has not deleted yet.
func FullWAL(maxWALs int) int64 { return int64(maxWALs+2) * WALSegment }

// Disk is a file system with etcd's database, its write-ahead log, the files of a kubelet, or the backups. The numbers are bytes.
type Disk struct {
	Size, Free int64
	// Database is the size of etcd's database, or 0 if it is on another file system.
	Database int64
	// WALGrowth is what the write-ahead log lacks of [FullWAL], or 0 if it is on another file system.
	WALGrowth int64
	// Kubelet is the free space below which a kubelet evicts pods, or 0. The reserve lies above it, as its margin.
	Kubelet int64
	// SpareFiles is how many files can be created before the kubelet's limit for inodes, with a margin. It is
	// unknown without such a limit.
	SpareFiles Sign[int64]
	// OnlyStore reports whether it has the backups, and none of the others. Database is then the size of the next snapshot.
	OnlyStore bool
}

// DiskUse is the purpose of a file that quorumd writes to etcd's disk.
type DiskUse int

const (
	// ExtraFile is a file without which etcd works, such as a backup or a temporary file. It leaves the
	// whole reserve.
	ExtraFile DiskUse = iota
	// EssentialFile is a file for which the reserve exists: a new database for etcd, the last copy of
	// its data, or a snapshot that frees more space than it takes. It leaves only StartSpace.
	EssentialFile
)

// Reserve returns the free space that belongs to etcd. Its log grows to the full size, and it stores a
// second database when it receives a snapshot or is defragmented. A tenth of the disk is for the growth of
// the database, and of a log with large entries, because neither has a useful limit. On a disk without
// etcd, the reserve is for the system and the agent's state.
func (d Disk) Reserve() int64 {
	if d.OnlyStore {
		return min(d.Size/10, maxStoreReserve)
	}
	return max(StartSpace, d.WALGrowth) + d.Database + min(d.Size/10, maxGrowth)
}

// Keeps returns the free space that a file must leave.
func (d Disk) Keeps(use DiskUse) int64 {
	if use == EssentialFile && d.OnlyStore {
		return d.Reserve() / 2
	}
	if use == EssentialFile {
		return d.Kubelet + StartSpace
	}
	return d.Kubelet + d.Reserve()
}

// Needs returns the free space that is necessary to write a file of this size.
func (d Disk) Needs(size int64, use DiskUse) int64 { return size + d.Keeps(use) }

// Fits reports whether quorumd may write a file of this size.
func (d Disk) Fits(size int64, use DiskUse) bool {
	return d.Free >= d.Needs(size, use) && d.FitsFiles(1)
}

// FitsFiles reports whether quorumd may create this many files.
func (d Disk) FitsFiles(n int64) bool { return !d.SpareFiles.Known || d.SpareFiles.Value >= n }

// FitsBackup reports whether the next snapshot fits. Its size after a compression is not known before.
func (d Disk) FitsBackup() bool { return d.Fits(d.Database, ExtraFile) }

// Near reports whether the disk is near the reserve, so that the agent deletes old backups. The next
// snapshot then still fits after etcd has allocated another file, so the uploads need not stop.
func (d Disk) Near() bool { return d.NearInBytes() || !d.FitsFiles(nearFiles) }

// NearInBytes is like Near, but ignores the inodes.
func (d Disk) NearInBytes() bool {
	margin := int64(WALSegment)
	if d.OnlyStore {
		margin = d.Reserve() / 4
	}
	return d.Free < d.Needs(d.Database+margin, ExtraFile)
}

// ReplacesLog reports whether a new snapshot is the way to make room, because it makes this many bytes of the
// stored log needless. A minimum gain keeps a cluster with few writes from making snapshots all the time.
// It is lower if the uploads have stopped.
func (d Disk) ReplacesLog(stored int64) bool {
	gain := int64(WALSegment / 4)
	if !d.FitsBackup() {
		gain = 1_000_000
	}
	return d.Near() && stored >= d.Database+gain && d.Fits(d.Database, EssentialFile)
}

// CopySpace returns the free space that a defragmentation or a recovery needs for a copy of the database.
func CopySpace(database int64) int64 { return Disk{}.Needs(database, EssentialFile) }

// NewMemberSpace returns the free space that a new member needs next to the archive of the old one. An
// archive frees nothing, so the database and the first files of the log take new space. After that, the
// member must still be able to receive a snapshot and to start.
func NewMemberSpace(database int64) int64 { return database + StartSpace + CopySpace(database) }
