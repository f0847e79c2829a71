package etcd

import (
	"context"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
)

// compareStored compares the hashes that the voters have stored during their last compaction. That blocks no
// write. It returns zero unless that compaction is later than task.Compacted, and all voters have stored
// the same hash. So only a full hash ever shows a difference.
func (all hashers) compareStored(ctx context.Context, task model.CompareData) (result model.Comparison) {
	if slices.ContainsFunc(all, func(h *hasher) bool { return h.err != nil || len(h.status.Errors) > 0 }) {
		return model.Comparison{}
	}
	compaction := all[0].lastCompaction(ctx)
	if compaction <= max(task.Compacted, 1) {
		return model.Comparison{}
	}
	for _, h := range all {
		// A member without that hash makes a full one. So unless its agent has seen it being stored, the
		// member must load its database. They do that one after the other, so that a quorum is never busy.
		if compaction != task.StoredHash {
			h.load(ctx)
		}
		if h.err != nil {
			return model.Comparison{}
		}
		probe := *h // the full hash must not see a failure of this attempt
		probe.hashAt(ctx, compaction)
		// A stored hash names the compaction before its own. The full hash of a member that has restarted
		// since then, or is still compacting, names that compaction itself.
		if !probe.Hashed || probe.Compacted >= compaction || result.Hashes != nil && !probe.Equal(result.Hashes[0]) {
			return model.Comparison{}
		}
		result.Hashes = append(result.Hashes, probe.MemberHash)
	}
	result.Revision, result.Stored = compaction, true
	return result
}

// lastCompaction returns the revision of the member's last compaction, 1 if there was none, or 0 after an error.
func (h *hasher) lastCompaction(ctx context.Context) (revision int64) {
	_ = h.client.callMember(ctx, h.url, h.client.timing.call, func(ctx context.Context, e *endpoint) error {
		revision = h.client.compacted(ctx, e, health(h.status))
		return nil
	})
	return revision
}
