package policy

import (
	"fmt"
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

// sameLine reports whether two versions differ at most in the patch version.
func (v Version) sameLine(o Version) bool { return v.Major == o.Major && v.Minor == o.Minor }

// CheckVersion returns why an etcd of version v must not join a cluster, or "" if it can join. The
// parameter cluster is etcd's cluster version, which is the lowest minor version of the members.
// The version v must have that minor version or the next one.
//
// These rules were tested with 3.5.35, 3.6.16 and 3.7.3. An older etcd refuses to start
// ("incompatible with current running cluster") before it writes anything. An etcd that is two
// minor versions ahead starts, appears in the member list, and panics when it applies old log
// entries ("cannot parse invalid wire-format data"). etcd itself does not prevent that, so quorumd
// does.
func CheckVersion(v, cluster Version) Reason {
	switch {
	case v.Major != cluster.Major && v.Before(cluster), v.Major == cluster.Major && v.Minor < cluster.Minor:
		return EtcdTooOld
	case v.Major != cluster.Major, v.Minor > cluster.Minor+1:
		return EtcdTooNew
	}
	return ""
}

// versionFresh is the maximum age of the observed cluster version. This version rarely changes. It
// rises only after all members have been upgraded.
const versionFresh = 30 * time.Second

// undecidedVersion is the cluster version that etcd reports until the members of a new cluster have
// agreed on a version.
var undecidedVersion = Version{Major: 3}

// clusterVersion returns the cluster version on which etcd's members have agreed. It returns false
// if there is none yet, or if it is unknown.
func (p *pass) clusterVersion() (Version, bool) {
	f := p.v.ClusterVersion
	if !isFresh(p, SourceVersions, f, versionFresh) {
		return Version{}, false
	}
	v, ok := ParseVersion(f.Value)
	return v, ok && v != undecidedVersion
}

// healthyVoterRuns reports whether a healthy voter has the same minor version as v. Then v can run
// in the cluster, unless another member is too old for v. Only an initial cluster can have such a mix.
func (p *pass) healthyVoterRuns(v Version) bool {
	runs := false
	for _, m := range p.list.Members {
		o, ok := ParseVersion(p.v.Health[m.ID].Value.Version)
		if ok && !m.Learner && CheckVersion(v, o) == EtcdTooNew {
			return false
		}
		runs = runs || ok && o.sameLine(v) && p.isHealthy(m, p.cfg.StaleAfter)
	}
	return runs
}

// checkOwnVersion returns why an etcd of version v must not join now, and the details. The Reason
// is empty if it can join.
func (p *pass) checkOwnVersion(v Version) (Reason, string) {
	if p.healthyVoterRuns(v) {
		return "", ""
	}
	cluster, ok := p.clusterVersion()
	if !ok {
		return EtcdVersionUnknown, strings.TrimSuffix("no member has reported the cluster's version yet: "+p.v.ClusterVersion.Err, ": ")
	}
	switch r := CheckVersion(v, cluster); r {
	case EtcdTooOld:
		return r, fmt.Sprintf("this node has etcd %s, but the cluster needs %s or the next minor version", v, cluster.Line())
	case EtcdTooNew:
		return r, fmt.Sprintf("this node has etcd %s, but the cluster runs %s; upgrade all members by one minor version at a time", v, cluster.Line())
	default:
		return r, ""
	}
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

const (
	// failsFor is how long etcd must fail as a learner before the node assumes that etcd's version is
	// the cause, and removes the learner. With quorumd's units, systemd starts etcd six times in this
	// time.
	failsFor = time.Minute
	// failedVersionAgain is the pause before the node tries the same version again. The node cannot
	// see whether the cause still exists. For example, old log entries of 3.5 disappear after some
	// hundred writes. Each attempt adds a learner and archives its data, so attempts are rare.
	failedVersionAgain = time.Hour
)

// awaitVersion returns a verdict that waits if this node's etcd version does not fit the cluster.
// The node then neither joins nor abandons its launch, because the group would only launch another
// instance with the same version. awaitVersion returns false if the node can join.
//
// If the version of this node's etcd cannot be read, the node joins. An older etcd then refuses to
// start, and a newer one reports its version once it runs. removeFailedLearner handles both cases.
func (p *pass) awaitVersion() (Verdict, bool) {
	here, failed := p.v.EtcdVersion, p.next.FailedVersion
	wait := func(r Reason, detail string, again time.Time) (Verdict, bool) {
		return Verdict{Reason: r, Detail: detail, Recheck: again}, true
	}
	if !here.Ever() && here.Err == "" {
		return wait(EtcdVersionUnknown, "reading the version of etcd on this node", time.Time{})
	}
	if !failed.Since.IsZero() && failed.Declared == here.Value {
		if seen, ok := ParseVersion(failed.Seen); ok {
			if r, detail := p.checkOwnVersion(seen); r != "" {
				return wait(r, detail, time.Time{})
			}
		} else if again := failed.Since.Add(failedVersionAgain); failed.Cluster == p.v.ClusterVersion.Value && p.now.Before(again) {
			r, detail := p.failedVersionReason()
			return wait(r, detail, again)
		}
	}
	if v, ok := ParseVersion(here.Value); ok {
		if r, detail := p.checkOwnVersion(v); r != "" {
			return wait(r, detail, time.Time{})
		}
	}
	return Verdict{}, false
}

// failedVersionReason returns the reason and the details if etcd keeps failing on this node,
// probably because of its version.
func (p *pass) failedVersionReason() (Reason, string) {
	cluster := p.v.ClusterVersion.Value
	if v, ok := ParseVersion(p.v.EtcdVersion.Value); ok {
		return EtcdTooNew, fmt.Sprintf("etcd %s fails in this cluster of version %s; etcd's journal has the reason (etcd 3.7 cannot read old log entries of 3.5, which disappear "+
			"some hundred writes after the last member of 3.5 was upgraded)", v, cluster)
	}
	return EtcdVersionUnknown, fmt.Sprintf("etcd fails in this cluster of version %s, and the version of etcd on this node cannot be read (%s); etcd's journal has the reason", cluster, p.v.EtcdVersion.Err)
}

// removeFailedLearner removes this node's learner m if its etcd version cannot run in the cluster.
// Either etcd reports such a version, or it keeps failing and no voter runs the same minor version.
func (p *pass) removeFailedLearner(m Member) (Verdict, bool) {
	if !m.Learner || !p.listIsFresh() {
		return Verdict{}, false
	}
	out := func(r Reason, detail, seen string) (Verdict, bool) {
		p.next.FailedVersion = FailedVersion{Declared: p.v.EtcdVersion.Value, Cluster: p.v.ClusterVersion.Value, Seen: seen, Since: p.now}
		return Verdict{Reason: r, Detail: detail,
			Action: p.remove(m, p.v.Self.Instance, string(r))}, true
	}
	cluster, ok := p.clusterVersion()
	if !ok {
		return Verdict{}, false
	}
	reported := p.v.Health[m.ID].Value.Version
	if v, ok := ParseVersion(reported); ok && CheckVersion(v, cluster) != "" && p.noVoterRuns(v) {
		r, detail := p.checkOwnVersion(v)
		return out(r, detail, reported)
	}
	if p.next.FailingSince.IsZero() || !p.versionMayFail(cluster) {
		return Verdict{}, false
	}
	if at := p.next.FailingSince.Add(failsFor); p.now.Before(at) {
		p.recheck = firstOf(p.recheck, at)
		return Verdict{}, false
	}
	r, detail := p.failedVersionReason()
	return out(r, detail, "")
}

// versionMayFail reports whether this node's etcd might fail because of its version. This is the
// case if the version is unknown, or if no voter runs the same minor version.
func (p *pass) versionMayFail(cluster Version) bool {
	v, ok := ParseVersion(p.v.EtcdVersion.Value)
	if !ok {
		return p.v.EtcdVersion.Err != ""
	}
	return !v.sameLine(cluster) && p.noVoterRuns(v)
}

// noVoterRuns reports whether every voter's version is known, and none has the minor version of v.
func (p *pass) noVoterRuns(v Version) bool {
	for _, m := range p.list.Members {
		o, ok := ParseVersion(p.v.Health[m.ID].Value.Version)
		if !m.Learner && (!ok || o.sameLine(v)) {
			return false
		}
	}
	return true
}

// These are the first versions without certain faults.
var (
	// Before 3.5.7, a leader can promote a learner that has never started (etcd#15096).
	promotesSafely = Version{3, 5, 7}
	// Before 3.5.26, a member can forget that a learner was promoted. The member then fails after an
	// upgrade to 3.6 (etcd#19557, #20793, #20967).
	keepsVotes = Version{3, 5, 26}
	// Versions 3.6.0 to 3.6.3 have the fault of etcd#20387.
	fixedIn36 = Version{3, 6, 4}
	// An upgrade to 3.7 is safe only from 3.6.11 or later.
	readyFor37 = Version{3, 6, 11}
)

// unsafeLeader returns why a learner must not be promoted while this leader leads. The Reason is
// empty if the learner can be promoted. The leader checks whether the learner is ready, and old
// versions of etcd do not do that correctly.
func unsafeLeader(leader Fact[Health]) (Reason, string) {
	v, ok := ParseVersion(leader.Value.Version)
	switch {
	case !leader.Ever() || !ok:
		return VotersUnhealthy, "the leader's version is not known"
	case v.Before(promotesSafely):
		return LeaderTooOld, fmt.Sprintf("the leader runs etcd %s; before %s a promotion is not safe", v, promotesSafely)
	}
	return "", ""
}

// versionForbids returns why the version of the leader or of the learner forbids a promotion. The
// Reason is empty if the learner can be promoted. The parameter learner is the version that the
// learner reports.
func (p *pass) versionForbids(learner string) (Reason, string) {
	if r, detail := unsafeLeader(p.v.Health[p.v.Health[p.own].Value.Leader]); r != "" {
		return r, detail
	}
	v, ok := ParseVersion(learner)
	if !ok {
		return EtcdVersionUnknown, "the learner does not report its version"
	}
	return p.checkOwnVersion(v)
}

// versionWarnings warns about members that run an etcd version with known faults, or a version that
// is too old for a safe upgrade to the next minor version.
func (p *pass) versionWarnings(warn func(name, format string, args ...any)) {
	// Include this node, even if it is not a member yet.
	newest, _ := ParseVersion(p.v.EtcdVersion.Value)
	versions := map[MemberID]Version{}
	for _, m := range p.list.Members {
		if v, ok := ParseVersion(p.v.Health[m.ID].Value.Version); ok {
			versions[m.ID] = v
			if newest.Before(v) {
				newest = v
			}
		}
	}
	for _, m := range p.list.Members {
		v, ok := versions[m.ID]
		if !ok {
			continue
		}
		name := fmt.Sprintf("member %s (%s) runs etcd %s", m.ID, p.list.Instance(m), v)
		switch {
		case v.Before(promotesSafely):
			warn(WarnEtcdOutdated, "%s: versions before %s can promote a learner too early, so no learner is promoted while this member is the leader; update the member in place", name, promotesSafely)
		case v.Before(keepsVotes):
			warn(WarnEtcdOutdated, "%s: versions before %s can forget that a learner was promoted; update to the newest 3.5 before an upgrade to 3.6", name, keepsVotes)
		case v.sameLine(fixedIn36) && v.Before(fixedIn36):
			warn(WarnEtcdOutdated, "%s: versions of 3.6 before %[2]s have a known fault (etcd issue 20387); update to %[2]s or later", name, fixedIn36)
		}
		if next, first := v.upgradeStart(newest); next != "" {
			warn(WarnUpgradeUnsafe, "%s, and a node has etcd %s: an upgrade to %s is safe only from %s or later", name, newest.Line(), next, first)
		}
	}
}

// upgradeStart checks an upgrade from v to the version newest. If v is too old for a safe upgrade,
// it returns the next minor version, and the oldest version from which an upgrade to that minor
// version is safe. For example, for 3.5.16 and newest 3.6.0, it returns "3.6" and 3.5.26. If v is
// new enough, both results are empty.
func (v Version) upgradeStart(newest Version) (next string, first Version) {
	switch {
	case v.Before(keepsVotes) && !newest.Before(Version{3, 6, 0}):
		return "3.6", keepsVotes
	case v.Before(readyFor37) && !newest.Before(Version{3, 7, 0}):
		return "3.7", readyFor37
	}
	return "", Version{}
}
