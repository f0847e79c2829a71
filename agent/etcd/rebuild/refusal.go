package rebuild

import (
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/auth"
	"go.etcd.io/etcd/server/v3/etcdserver/apply"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"
	"go.uber.org/zap"
)

// The applier in this program is that of etcd 3.7. It refuses some requests that an older etcd
// applies. A replay that skips such a request loses it, and each later write that depends on it. This
// file has the differences. Compare etcd's packages apply, txn and auth again for each new version.
//
// The data shows only the minor version of the oldest member. So a difference counts even if a later
// patch has removed it.

// ErrUncertain means that the log has a request whose result depends on the version of etcd. The
// text is short, because the status shows only 400 bytes of an error, which must include the remedy.
var ErrUncertain = errors.New("the old etcd can have applied it")

// mayHaveApplied reports whether a member of the old cluster can have changed its data for a request
// that the applier has refused. If the result is true, the database must be discarded.
func (db *database) mayHaveApplied(r *pb.InternalRaftRequest, refusal error) bool {
	if db.atLeast("3.7.0") {
		return false
	}
	// During an alarm, etcd 3.5 checks no permissions.
	unchecked := !db.atLeast("3.6.0") && len(db.alarms.Get(pb.AlarmType_NONE)) > 0
	switch {
	case r.Txn != nil:
		return db.writesInOlderEtcd(r, unchecked)
	case r.AuthUserList != nil, r.AuthRoleList != nil, r.Authenticate != nil: // these change no data
		return false
	case r.AuthRoleGrantPermission != nil && errors.Is(refusal, auth.ErrInvalidAuthMgmt):
		return !db.atLeast("3.6.0") // early patches of 3.5 accept an invalid range
	}
	return unchecked && isDenial(refusal)
}

// atLeast reports whether all members are known to have had this minor version, or a later one.
func (db *database) atLeast(version string) bool {
	return db.version != "" && !Newer(version, db.version)
}

// isDenial reports whether an error comes from the check of a user's permissions.
func isDenial(err error) bool {
	denials := []error{auth.ErrPermissionDenied, auth.ErrUserEmpty, auth.ErrUserNotFound, auth.ErrAuthOldRevision}
	return slices.ContainsFunc(denials, func(d error) bool { return errors.Is(err, d) })
}

// writesInOlderEtcd applies a transaction as the least strict etcd does, and reports whether it has
// changed a key.
func (db *database) writesInOlderEtcd(r *pb.InternalRaftRequest, unchecked bool) bool {
	// A member that does not respond to the client skips the reads, and so misses their errors, such
	// as a compacted revision (etcd's issue 18667).
	t := &pb.TxnRequest{Compare: r.Txn.Compare, Success: withoutReads(r.Txn.Success), Failure: withoutReads(r.Txn.Failure)}
	checked := &pb.TxnRequest{Compare: t.Compare, Success: checkedOps(t.Success), Failure: checkedOps(t.Failure)}
	user := &auth.AuthInfo{Username: r.Header.GetUsername(), Revision: r.Header.GetAuthRevision()}
	puts := slices.ContainsFunc(slices.Concat(checked.Success, checked.Failure), func(op *pb.RequestOp) bool { return op.GetRequestPut() != nil })
	switch {
	case len(db.alarms.Get(pb.AlarmType_CORRUPT)) > 0, puts && len(db.alarms.Get(pb.AlarmType_NOSPACE)) > 0:
		return false
	case !unchecked && apply.CheckTxnAuth(db.users, user, db.lessor, checked) != nil:
		return false
	}
	before := db.kv.Rev()
	_, _, err := txn.Txn(context.Background(), zap.NewNop(), t, false, db.kv, db.lessor, true)
	return err == nil && db.kv.Rev() != before
}

func withoutReads(ops []*pb.RequestOp) []*pb.RequestOp {
	return slices.DeleteFunc(slices.Clone(ops), func(op *pb.RequestOp) bool { return op.GetRequestRange() != nil })
}

// checkedOps returns the part of a transaction's writes that each etcd checks for permissions and for
// space. Older ones ignore nested transactions, and the lease and the option PrevKv of a put (etcd's
// pull request 21677).
func checkedOps(ops []*pb.RequestOp) (checked []*pb.RequestOp) {
	for _, op := range ops {
		switch {
		case op.GetRequestPut() != nil:
			put := &pb.PutRequest{Key: op.GetRequestPut().Key}
			checked = append(checked, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
		case op.GetRequestDeleteRange() != nil:
			checked = append(checked, op)
		}
	}
	return checked
}
