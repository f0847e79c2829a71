// Package rebuild makes a new etcd cluster with one member. The data comes from a member whose
// cluster has lost quorum, or from a snapshot. With [Together], several nodes restore one snapshot as
// the members of one cluster.
//
// If several members still have data, the caller chooses the one with the newest log, see
// [LastEntry]. [Run] keeps all entries of this log, even those that are not marked as committed. A
// client may already have got a success for such an entry. The leader responds to the client before
// it tells the other members that the entry is committed. etcd's --force-new-cluster discards these
// entries. If the result of an entry depends on etcd's version, Run fails (refusal.go).
//
// The new cluster has a new id. Its revision is above that of each earlier cluster (revision.go),
// and all older revisions are compacted. So clients that watch keys get an error, and read everything
// again. Its log begins above the end of the old log, so etcd refuses old tokens immediately, and
// clients log in again.
//
// The locks of the old cluster are released, unless the data has their last state (locks.go). Leases that
// have run out do not return (leases.go).
//
// For continuous backups, a [Follower] reads the log of a running member, and [Forward] applies such
// entries to a snapshot.
//
// The package uses etcd's Go packages and does not start etcd. So it also works if etcd runs in a
// container.
package rebuild
