package model

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Version is a version of etcd.
type Version struct{ Major, Minor, Patch int }

// ParseVersion parses "3.6.16" and image tags such as "v3.6.16-arm64". A missing patch version is
// 0.
func ParseVersion(s string) (Version, bool) {
	s, _, _ = strings.Cut(strings.TrimPrefix(s, "v"), "-")
	s, _, _ = strings.Cut(s, "+")
	parts := strings.Split(s, ".")
	if len(parts) < 2 || len(parts) > 3 {
		return Version{}, false
	}
	var n [3]int
	for i, p := range parts {
		u, err := strconv.ParseUint(p, 10, 16)
		if err != nil {
			return Version{}, false
		}
		n[i] = int(u)
	}
	return Version{n[0], n[1], n[2]}, true
}

func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Patch) }

// Line returns the major and minor version, such as "3.6". etcd compares only these when a member
// joins.
func (v Version) Line() string { return fmt.Sprintf("%d.%d", v.Major, v.Minor) }

// Before reports whether v is older than o.
func (v Version) Before(o Version) bool {
	if v.Major != o.Major {
		return v.Major < o.Major
	}
	if v.Minor != o.Minor {
		return v.Minor < o.Minor
	}
	return v.Patch < o.Patch
}

// SameLine reports whether two versions differ at most in the patch version.
func (v Version) SameLine(o Version) bool { return v.Major == o.Major && v.Minor == o.Minor }

// CheckVersion returns why an etcd of version v must not join a cluster, or "" if it can join. The
// parameter cluster is etcd's cluster version, which is the lowest minor version of the members.
// The version v must have that minor version or the next one.
//
// These rules were tested with 3.5.35, 3.6.16 and 3.7.5. An older etcd refuses to start
// ("incompatible with current running cluster") before it writes anything. An etcd that is two
// minor versions ahead starts, and appears in the member list. At old log entries, 3.7.3 then panics
// ("cannot parse invalid wire-format data"), and 3.7.5 drops them. etcd does not support such a
// member, but does not refuse it either, so quorumd does.
func CheckVersion(v, cluster Version) Reason {
	switch {
	case v.Major != cluster.Major && v.Before(cluster), v.Major == cluster.Major && v.Minor < cluster.Minor:
		return EtcdTooOld
	case v.Major != cluster.Major, v.Minor > cluster.Minor+1:
		return EtcdTooNew
	}
	return ""
}

// SkipsVersion reports whether a node that has started the earlier versions would skip a minor version if it started v
// with the data. One of them must fit the data, because a new member passes through the cluster's old versions
// while it catches up.
func SkipsVersion(v, data Version, earlier []Version) bool {
	fits := func(old Version) bool { return CheckVersion(old, data) == "" }
	return CheckVersion(v, data) == EtcdTooNew && slices.ContainsFunc(earlier, fits)
}

// FailedVersion describes a version of etcd that failed on this node when it joined the cluster.
// The node waits before it tries to join with the same version again.
type FailedVersion struct {
	// Declared is the version that etcd's unit starts, or empty if it is unknown. Cluster is the
	// cluster's version. Both were read when etcd failed. If either of them changes, the node tries to
	// join again.
	Declared, Cluster string
	// Seen is the version that the failed etcd reported, or empty if it never responded.
	Seen string
	// Since is when the node removed its learner, or zero if no etcd has failed.
	Since time.Time
}

var (
	// Before 3.5.26, a member can forget that a learner was promoted. The member then fails after an
	// upgrade to 3.6 (etcd#19557, #20793, #20967).
	KeepsVotes = Version{3, 5, 26}
	// An upgrade to 3.7 is safe only from 3.6.11 or later.
	readyFor37 = Version{3, 6, 11}
)

// UpgradeStart checks an upgrade from v to the version newest. If v is too old for a safe upgrade,
// it returns the next minor version, and the oldest version from which an upgrade to that minor
// version is safe. For example, for 3.5.16 and newest 3.6.0, it returns "3.6" and 3.5.26. If v is
// new enough, both results are empty.
func (v Version) UpgradeStart(newest Version) (next string, first Version) {
	switch {
	case v.Before(KeepsVotes) && !newest.Before(Version{3, 6, 0}):
		return "3.6", KeepsVotes
	case v.Before(readyFor37) && !newest.Before(Version{3, 7, 0}):
		return "3.7", readyFor37
	}
	return "", Version{}
}
