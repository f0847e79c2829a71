package model

import (
	"fmt"
	"slices"
	"strings"
)

// With etcd.volume, etcd's data is on an EBS volume of its own, the data volume. The launch template creates it, and
// lets it end with its instance, so a failed launch leaves nothing. From before its member first starts, until
// others have all its writes, the agent lets it outlive the instance.

// VolumeID is the id of an EBS volume, such as vol-0123.
type VolumeID string

// Volumes is what EC2 shows about the data volumes of this node's cluster, and of earlier clusters with its name.
type Volumes struct {
	// Zone is the zone of this instance. It can attach only the volumes there.
	Zone string
	// All has each volume whose tag quorumd:volumes is that of this node's own volume, sorted by id. It leaves out
	// a volume that is being deleted, one that was created from a snapshot, and an attached one without the tag
	// quorumd:data, such as a root volume.
	All []DataVolume
}

// DataVolume is one data volume.
type DataVolume struct {
	ID   VolumeID
	Zone string
	// State is EC2's word for the volume, or for an attachment that is not complete.
	State VolumeState
	// AttachedTo is the instance of the attachment, or empty.
	AttachedTo InstanceID
	// VolumeTag is zero if the tag quorumd:data is missing or invalid.
	VolumeTag
}

// Origin says whose data the volume has.
func (v DataVolume) Origin() string {
	if v.Owner == "" {
		return "without the tag " + DataTagKey
	}
	return fmt.Sprintf("data of %s in cluster %s", v.Owner, v.Cluster)
}

// VolumeState is the state of a [DataVolume]. EC2 has further ones, such as "error".
type VolumeState string

// The states that the rules use.
const (
	VolumeAvailable VolumeState = "available"
	VolumeAttaching VolumeState = "attaching"
	VolumeInUse     VolumeState = "in-use"
	VolumeDetaching VolumeState = "detaching"
)

// VolumeTag is the value of the tag quorumd:data, which only the volume's own agent writes.
type VolumeTag struct {
	// Cluster is the cluster of which the instance Owner has had a member on this volume.
	Cluster ClusterID
	Owner   InstanceID
	// Differs reports whether the data is wrong or disputed.
	Differs bool
	// Builds is the successor of Cluster that Owner is about to name in the group's tag, or 0. It has not started.
	Builds ClusterID
	// Succession is zero unless Owner has started Cluster in a recovery.
	Succession
}

// Succession is the part of a [RecoveryReport] that must outlive the first node of the new cluster, which can be lost
// before etcd has the report.
type Succession struct {
	// Replaces is the lost cluster. Whole is RecoveryReport.Final.
	Replaces ClusterID
	Whole    bool
	// Covered has the first ids of RecoveryReport.Covered.
	Covered string
}

// The optional words of the tag.
const (
	differsWord  = "differs"
	wholeWord    = "whole"
	buildsWord   = "builds="
	replacesWord = "replaces="
	coversWord   = "covers="
)

// String returns the tag's value, such as "c0ffee i-0123".
func (t VolumeTag) String() string {
	words := []string{t.Cluster.String(), string(t.Owner)}
	add := func(wanted bool, word string) {
		if wanted {
			words = append(words, word)
		}
	}
	add(t.Differs, differsWord)
	add(t.Builds != 0, buildsWord+t.Builds.String())
	add(t.Replaces != 0, replacesWord+t.Replaces.String())
	add(t.Whole, wholeWord)
	add(t.Covered != "", coversWord+strings.ReplaceAll(t.Covered, " ", "+"))
	return strings.Join(words, " ")
}

// Text implements [Result].
func (t VolumeTag) Text() string { return "" }

// ParseVolumeTag reads what [VolumeTag.String] has written. It ignores words that an operator has added.
func ParseVolumeTag(value string) (VolumeTag, error) {
	if words := strings.Fields(value); len(words) >= 2 {
		id, err := ParseID[ClusterID](words[0])
		t := VolumeTag{Cluster: id, Owner: InstanceID(words[1]), Differs: slices.Contains(words[2:], differsWord), Succession: parseSuccession(words[2:])}
		if t.Builds, _ = ParseID[ClusterID](valueAfter(words[2:], buildsWord)); err == nil && id != 0 && t.Owner.Valid() {
			return t, nil
		}
	}
	return VolumeTag{}, fmt.Errorf("invalid tag %s %q: must be the ids of a cluster and of an instance", DataTagKey, value)
}

func parseSuccession(words []string) Succession {
	lost, _ := ParseID[ClusterID](valueAfter(words, replacesWord))
	if lost == 0 {
		return Succession{}
	}
	return Succession{lost, slices.Contains(words, wholeWord), strings.ReplaceAll(valueAfter(words, coversWord), "+", " ")}
}

// valueAfter returns the rest of the first word with a prefix, or "".
func valueAfter(words []string, prefix string) string {
	for _, word := range words {
		if value, found := strings.CutPrefix(word, prefix); found {
			return value
		}
	}
	return ""
}

// DiskLog is what the raft log in this node's data directory shows. It is the [Result] of [ReadLogEnd].
type DiskLog struct {
	End LogEnd
	// Member has written the log.
	Member MemberID
	// Voters are the voters with which that member would stand for an election: the result of all changes of the
	// members that the log shows as committed. They are empty if they cannot be read.
	Voters MemberSet
}

// Text implements [Result].
func (l DiskLog) Text() string { return l.End.String() }

// MemberSet is a set of members, as sorted ids with commas between them. It is a string, so that it is comparable.
type MemberSet string

// MemberSetOf returns the set of the ids.
func MemberSetOf(ids ...MemberID) MemberSet {
	var words []string
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		words = append(words, id.String())
	}
	return MemberSet(strings.Join(words, ","))
}

// IDs returns the members. It returns none if the set has an invalid id.
func (s MemberSet) IDs() []MemberID {
	var ids []MemberID
	for word := range strings.SplitSeq(string(s), ",") {
		id, err := ParseID[MemberID](word)
		if err != nil || id == 0 {
			return nil
		}
		ids = append(ids, id)
	}
	return slices.Compact(slices.Sorted(slices.Values(ids)))
}
