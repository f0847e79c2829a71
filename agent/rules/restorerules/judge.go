package restorerules

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// Database describes a database of etcd.
type Database struct {
	Revision int64
	// Members has the present members, and for a snapshot also the removed ones.
	Members []model.MemberID
	// Access is nil if the database was not read.
	Access *Access
}

// Data is what the operator has chosen.
type Data struct {
	Database
	// Cluster has written the data. It is 0 for a plain file.
	Cluster model.ClusterID
	// Etcd is the version that has written the data, or empty.
	Etcd string
	// Incomplete reports whether the data can lack writes of the chosen moment.
	Incomplete bool
}

// Node is what a node knows. A new machine knows nothing.
type Node struct {
	// Clusters and Members are the ids that the node counts as its own. They can contain 0, and an id twice.
	Clusters []model.ClusterID
	Members  []model.MemberID
	// Etcd is the version that will start with the data, and Supported the newest one whose data quorumd can
	// write. Each is empty if it is unknown.
	Etcd, Supported string
	// Started has the versions of the node's last starts of etcd.
	Started []model.Version
	// Own is the data that the restore replaces.
	Own Own
	// Highest is the highest revision on the node's disk, including the archives.
	Highest int64
	Store   Store
}

// Own is the data of a node.
type Own struct {
	Database
	// Unread is why existing data cannot be read, or nil.
	Unread error
	// Runs reports whether etcd uses the data.
	Runs bool
	// WentBack reports whether a break lies between the chosen data and this one, and no operator has accepted it.
	WentBack bool
	// Keep says how to restore this data instead.
	Keep string
}

// Store is what the backup store knows.
type Store struct {
	Highest int64
	// TwoHistories reports whether the cluster of the chosen data seems to have begun again with the same id.
	TwoHistories bool
	// Unread is why the store cannot be read, or nil.
	Unread error
}

// Flags are the operator's decisions.
type Flags struct{ OtherCluster bool }

// Verdict is the result of [Judge].
type Verdict struct {
	// Refusals has all reasons against the restore, so that the operator needs only one more attempt.
	Refusals []error
	// Warnings and Notes are the lines of the preview.
	Warnings, Notes []string
	// NewerOwnData is the warning about writes that only the node has, or empty.
	NewerOwnData string
	// Above is the revision above which the new cluster must begin.
	Above int64
}

// Err returns the refusals, or nil.
func (v Verdict) Err() error { return errors.Join(v.Refusals...) }

func (v *Verdict) refuse(format string, args ...any) {
	v.Refusals = append(v.Refusals, fmt.Errorf(format, args...))
}

func (v *Verdict) warn(format string, args ...any) {
	v.Warnings = append(v.Warnings, fmt.Sprintf(format, args...))
}

func (v *Verdict) note(format string, args ...any) {
	v.Notes = append(v.Notes, fmt.Sprintf(format, args...))
}

// Judge compares the chosen data with what a node knows. A damaged node or an unreadable store is never a
// refusal, because restores are needed most during such failures.
func Judge(d Data, n Node, f Flags) Verdict {
	v := Verdict{Above: max(d.Revision, n.Highest, n.Store.Highest), NewerOwnData: newerOwnData(d, n.Own)}
	if isNewer(d.Etcd, n.Etcd) {
		v.refuse("the snapshot is from etcd %s, but this node has etcd %s: install the newer etcd first, or choose an older backup", d.Etcd, n.Etcd)
	}
	if isNewer(d.Etcd, n.Supported) {
		v.refuse("the snapshot is from etcd %s, but this quorumd only supports etcd up to %s: install a newer quorumd", d.Etcd, n.Supported)
	}
	installed, known := model.ParseVersion(n.Etcd)
	if data, dataKnown := model.ParseVersion(d.Etcd); known && dataKnown && model.SkipsVersion(installed, data, n.Started) {
		v.refuse("the snapshot is from etcd %s, and this node's etcd %s would skip a minor version: install etcd %s first, and upgrade after the restore",
			data.Line(), installed, model.Version{Major: data.Major, Minor: data.Minor + 1}.Line())
	}
	switch why := whyForeign(d, n); {
	case why == "":
	case f.OtherCluster:
		v.warn("%s", why)
	default:
		v.refuse("%s. The snapshot is from another cluster, or from before a restore or a recovery. To restore it anyway, use --other-cluster", why)
	}
	if n.Store.TwoHistories {
		v.warn("the backups show two histories of cluster %s, as after a start with an empty directory; to check by its time that this data is from the right one, run: quorumd backup list", d.Cluster)
	}
	if n.Store.Unread != nil {
		v.warn("the backup store cannot be read, so check this machine's clock, from which the new revision comes: %v", n.Store.Unread)
	}
	if n.Own.WentBack {
		v.note("The chosen data is from before the data went back, so it lacks what clients have written since then.")
	}
	if v.NewerOwnData != "" {
		v.warn("%s", v.NewerOwnData)
	}
	v.compareAccess(d.Access, n.Own)
	return v
}

// isNewer reports whether both versions are known, and a is from a later minor release than b.
func isNewer(a, b string) bool {
	version, known := model.ParseVersion(a)
	limit, limitKnown := model.ParseVersion(b)
	version.Patch = 0
	return known && limitKnown && limit.Before(version)
}

// whyForeign returns the evidence that the data is from another cluster, or "". The cluster's id counts first,
// because all members can have been replaced, and two clusters can share the id of a member with the same URL.
// Two clusters that began with the same peer URLs and the same token have the same id, so they look like one.
func whyForeign(d Data, n Node) string {
	if clusters := known(n.Clusters); d.Cluster != 0 && len(clusters) > 0 {
		if slices.Contains(clusters, d.Cluster) {
			return ""
		}
		return fmt.Sprintf("the snapshot is of cluster %s, but this node knows only cluster %s", d.Cluster, join(clusters, " and "))
	}
	members := known(slices.Concat(n.Members, n.Own.Members))
	isInData := func(id model.MemberID) bool { return slices.Contains(d.Members, id) }
	if len(members) == 0 || slices.ContainsFunc(members, isInData) {
		return ""
	}
	return fmt.Sprintf("the snapshot has none of the members that this node knows (%s)", join(members, " "))
}

// known returns each id except 0 once.
func known[ID ~uint64](ids []ID) []ID {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(ids))), func(id ID) bool { return id == 0 })
}

func join[ID fmt.Stringer](ids []ID, separator string) string {
	var texts []string
	for _, id := range ids {
		texts = append(texts, id.String())
	}
	return strings.Join(texts, separator)
}

// newerOwnData returns a warning if the node has writes that the data lacks, or can have them.
func newerOwnData(d Data, own Own) string {
	keep := "; to keep these writes, " + own.Keep
	switch {
	case own.WentBack:
		return ""
	case own.Revision > d.Revision:
		return fmt.Sprintf("this node's own data is newer than the snapshot (revision %d)%s", own.Revision, keep)
	case own.Runs:
		return "etcd runs on this node, and its data can be newer than the snapshot" + keep
	case d.Incomplete && own.Revision == d.Revision && own.Revision != 0: // the last writes can be only in etcd's log
		return "this node's own data can be newer than the snapshot" + keep
	}
	return ""
}
