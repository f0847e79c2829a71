package policy

import (
	"fmt"
	"slices"
	"strings"
)

// Volume identifies the disk, or the disks, on which etcd's data is stored.
type Volume struct {
	// ID names the disks on which the data is stored, or is empty if they are unknown. For example,
	// "a+b/c" means that the write-ahead log is on disk c, and the rest of the data is on the disks a
	// and b. These are ids of the devices, such as EBS volume ids. A file system's UUID is not enough,
	// because a volume that is created from a snapshot has the same UUID.
	ID string
	// Shared reports whether the agent's own state is on the same volume.
	Shared bool
	// Mounts are the mount points and symbolic links through which the paths of etcd's directories
	// lead. ID does not show a bind mount from the same disk, or a disk without a serial number.
	Mounts Mounts
}

func (v Volume) String() string { return "volume " + v.ID }

// Replaced reports whether etcd's data directory is on another volume than when this node got its
// member, or proposed an initial cluster. If the new volume is from an old snapshot, it lacks votes
// and entries that the member has acknowledged. So the member must not start again, and the
// proposal must not be used again.
func (r Record) Replaced(d Data) bool {
	return (r.Member != 0 || r.Proposal != nil) && r.Volume.ID != "" && d.Volume.ID != "" && !r.Volume.sharesDisk(d.Volume)
}

// sharesDisk reports whether etcd's data is still on at least one of the disks in the saved volume
// v. If the write-ahead log has its own disks, the same must be true for the log. The other disks
// can differ, because LVM and RAID can replace a disk while etcd runs.
func (v Volume) sharesDisk(now Volume) bool {
	data, log, separate := strings.Cut(v.ID, "/")
	dataNow, logNow, separateNow := strings.Cut(now.ID, "/")
	if !separateNow {
		logNow = dataNow
	}
	return haveCommonDisk(data, dataNow) && (!separate || haveCommonDisk(log, logNow))
}

// haveCommonDisk reports whether two lists of disks have a disk in common. It also returns true if
// one of the lists is empty, because its disks are then unknown.
func haveCommonDisk(a, b string) bool {
	disks := strings.Split(b, "+")
	return a == "" || b == "" || slices.ContainsFunc(strings.Split(a, "+"), func(id string) bool { return slices.Contains(disks, id) })
}

// volumeReplaced returns [Record.Replaced] for the current facts.
func (p *pass) volumeReplaced() bool { return p.record().Replaced(p.v.Data.Value) }

// NotMounted returns why the file system of etcd's data directory is probably not mounted yet. It
// returns "" if the file system is mounted. Until the file system is mounted, the directory can be
// empty although no data is lost.
func (r Record) NotMounted(d Data) string {
	switch {
	case d.Unmounted != "" && d.Mount == "":
		return fmt.Sprintf("etcd's data is behind %s, which is not mounted: mount it; if you have moved the data on purpose, run: quorumd explain %s", d.Unmounted, AwaitMount)
	case !d.Empty && !r.Replaced(d):
		return ""
	case d.Mount != "":
		return fmt.Sprintf("%s is not active: %s", d.Mount, unitStatusCommand(d.Mount))
	case d.Volume.Shared && !r.Volume.Shared && r.Replaced(d):
		return fmt.Sprintf("etcd's data is on %s, which is not mounted: mount it, or terminate this instance if the volume is lost", r.Volume)
	}
	return ""
}

// notMounted returns [Record.NotMounted] for the current facts.
func (p *pass) notMounted() string { return p.record().NotMounted(p.v.Data.Value) }

// hasNoData reports whether the data directory is empty, and no volume is still to be mounted there.
func (p *pass) hasNoData() bool {
	return p.v.Data.Known() && p.v.Data.Value.Empty && p.notMounted() == ""
}

// DataMember returns the member whose data is in the data directory, or on a volume that is not
// mounted yet. It returns 0 if there is no such member, or if the volume was replaced.
func (r Record) DataMember(d Data) MemberID {
	switch {
	case r.NotMounted(d) != "":
		return r.Member
	case r.Replaced(d):
		return 0
	}
	return d.Member
}

// replacedVolume returns the verdict about a member that must not start again because its volume
// was replaced. nextStep describes what happens next.
func (p *pass) replacedVolume(nextStep string) Verdict {
	return Verdict{Reason: VolumeReplaced, Detail: fmt.Sprintf("this node's member was on %s, and its data directory is on %s, which may be older: %s",
		p.v.Record.Volume, p.v.Data.Value.Volume, nextStep)}
}

// attachedHere returns why this node must not archive the data of another instance, or "" if it
// can. If an operator has attached that instance's volume here, no other disk has this data. While
// no member responds, the cluster possibly needs it.
func (p *pass) attachedHere() string {
	r, d := p.v.Record, p.v.Data.Value
	moved := r.Volume.ID != "" && r.Volume.sharesDisk(d.Volume)
	switch {
	case !p.isCopy() || d.Empty || !moved && !p.mayBeReturned() || p.listIsFresh():
		return ""
	case !moved:
		return fmt.Sprintf("%s has the data of %s, which was member %s of cluster %s, and no member responds, so the cluster may need this data", d.Dir, r.Instance, r.Member, r.Cluster)
	}
	return fmt.Sprintf("%s has the data of %s, which was member %s of cluster %s, and no member responds: attach the volume to %s again; if that instance is terminated, the data takes part in the recovery",
		r.Volume, r.Instance, r.Member, r.Cluster, r.Instance)
}

// foreignUnmounted returns why the data of another instance's member is probably not mounted yet, or
// "". Only the record on this disk shows whose data that is, so the node must keep the record while
// no member responds.
func (p *pass) foreignUnmounted() string {
	if r := p.v.Record; r.Instance == p.v.Self.Instance || r.Member == 0 || p.listIsFresh() {
		return ""
	}
	return p.notMounted()
}

// removeReplaced removes this node's member, because its volume was replaced. Until the member is
// removed, the node does not start etcd.
func (p *pass) removeReplaced() Verdict {
	if why := p.notMounted(); why != "" {
		return Verdict{Reason: AwaitMount, Detail: why}
	}
	if p.clusterReplaced() && p.shouldBeInService() {
		return p.archive(VolumeReplaced, "replaced-"+p.record().Cluster.String())
	}
	if !p.listIsFresh() || p.list.Cluster != p.id.cluster || p.list.Via == p.own {
		return p.replacedVolume("the node joins again as a new member when a quorum of the others responds")
	}
	m, _ := p.list.Find(p.own)
	if !p.mayRemove(m.ID) {
		return p.replacedVolume("the node joins again as a new member when its old member can be removed without losing the quorum; " + p.quorumDetail())
	}
	ver := p.replacedVolume("removing the member, then the node joins again")
	ver.Action = p.remove(m, p.v.Self.Instance, "volume replaced")
	return ver
}

// resetReplaced deletes the member from this node's saved record, because its volume was replaced.
// resetReplaced waits until the member list can be read.
func (p *pass) resetReplaced() Verdict {
	if !p.listed {
		return p.replacedVolume("the node joins when a member of the cluster responds; if there is no cluster yet, terminate this instance")
	}
	rec := p.record()
	rec.join(0, 0, Volume{})
	rec.Proposal = nil
	ver := p.replacedVolume("the node joins again")
	ver.Action = WriteRecord{Why: "volume replaced", Record: rec}
	return ver
}
