package trouble

import (
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

const (
	hungAfter = 15 * time.Second
	// fewInodes are too few for the files that etcd creates while it runs and starts.
	fewInodes = 8
)

// diskFails reports whether a node's disk refuses writes in one way. The agent's own write is newer than etcd's last
// exit, but etcd can also fail where the agent does not.
func diskFails(n *node, write model.WriteResult, exit model.ExitCause) bool {
	return n.Disk.Write == write || endedBy(n, exit)
}

func readOnlyDisk(_ *survey, n *node) string {
	if !diskFails(n, model.WriteReadOnly, model.ExitReadOnly) {
		return ""
	}
	return "the disk of " + n.name + " is read-only"
}

var repairFileSystem = explain("Read the kernel's log on {1}, and repair its file system. When the disk is writable, etcd starts again with its data", model.WarnDiskFailing)

func diskErrors(_ *survey, n *node) string {
	if !diskFails(n, model.WriteIOError, model.ExitIOError) {
		return ""
	}
	return "the disk of " + n.name + " fails with I/O errors"
}

var replaceDisk = explain("Read the kernel's log on {1}, and repair or replace its disk", model.WarnDiskFailing)

func hungDisk(_ *survey, n *node) string {
	if n.Sync.HungFor < hungAfter || n.works && !hasHungLong(n) {
		return ""
	}
	return "the disk of " + n.name + " hangs, and completes no write"
}

// hasHungLong allows for the sync of a whole database after its defragmentation.
func hasHungLong(n *node) bool { return n.Sync.HungFor >= 4*hungAfter }

func lacksInodes(n *node) bool { return n.Disk.Inodes.Known && n.Disk.Inodes.Value.Free < fewInodes }
func lacksSpace(n *node) bool {
	return n.Disk.Space.Known && n.Disk.Space.Value.Free < model.StartSpace
}

// isFull reports whether the disk has refused a write for lack of room. etcd needs much more room than the agent's
// own write, so a recent exit counts while the room is still missing.
func isFull(n *node) bool {
	stillLacksRoom := hasJustExited(n) && n.Exits.Last.Cause == model.ExitNoSpace && lacksSpace(n)
	failsWithoutRoom := endedBy(n, model.ExitUnknown) && lacksSpace(n)
	if stillLacksRoom || failsWithoutRoom {
		return true
	}
	return diskFails(n, model.WriteNoSpace, model.ExitNoSpace)
}

func noInodes(_ *survey, n *node) string {
	if !lacksInodes(n) {
		return ""
	}
	return "the disk of " + n.name + " has no free inodes, so etcd can create no file"
}

var freeInodes = explain("Delete other files from etcd's file system on {1}, but none of etcd's. etcd then continues with its data", model.WarnLowDiskSpace)

func fullDisk(_ *survey, n *node) string {
	if !isFull(n) || lacksInodes(n) {
		return ""
	}
	return "the disk of " + n.name + " is full"
}

var freeSpace = explain("Free space on etcd's disk on {1}, or enlarge it, but delete none of etcd's files. etcd then continues with its data", model.WarnLowDiskSpace)

// nearlyFullDisk begins at etcd's reserve. Agents of earlier releases report only the free space.
func nearlyFullDisk(_ *survey, n *node) string {
	if isLow := n.Disk.BelowReserve || lacksSpace(n); !isLow || isFull(n) {
		return ""
	}
	return fmt.Sprintf("the disk of %s is nearly full (%s left)", n.name, aboutBytes(n.Disk.Space.Value.Free))
}

var freeSpaceEarly = explain("Free space on etcd's disk on {1}, or enlarge it, before etcd stops. Delete none of etcd's files", model.WarnLowDiskSpace)

// slowDisk ignores a process that the machine does not let run, because etcd measures the syncs itself.
func slowDisk(_ *survey, n *node) string {
	isHeldBack := isThrottled(n) || n.Process.FrozenFor > 0 || n.Sync.HungFor >= hungAfter
	if isHeldBack || !isSlow(n) {
		return ""
	}
	return fmt.Sprintf("the disk of %s is slow (a sync takes about %s, and should take less than 10ms)", n.name, about(n.Sync.Time.Value))
}

// isSlow waits longer for a disk that is only a little slow, as it can be while a backup is written.
func isSlow(n *node) bool {
	return n.Sync.IsSlow() && (n.Sync.Time.Value >= 2*model.SlowSync || n.Sync.SlowFor >= 5*time.Minute)
}

var fasterDisk = explain("Stop other programs that use the disk of {1}, or replace it with a faster one", model.WarnDiskSlow)
