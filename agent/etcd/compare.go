package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

const (
	// compareAttempts limits how often Compare begins again because of a compaction.
	compareAttempts = 3
	// slowHash is the speed in bytes per second at which a member still counts as hashing its data.
	slowHash = 20_000_000
)

// Compare reads a hash of each voter's data at one revision. A member applies no writes while it hashes,
// so the voters do that one after the other. The result has an error for each voter that has no hash.
func (c *Client) Compare(ctx context.Context, list model.MemberList, task model.CompareData) model.Comparison {
	if task.AfterWrite {
		// After an error, the revision shows whether there was a write.
		_ = c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
			_, err := e.cl.Put(ctx, c.prefix()+"verify", string(c.cfg.Self.Instance))
			return err
		})
	}
	var result model.Comparison
	for range compareAttempts {
		all := c.newHashers(list)
		all.atOnce(func(h *hasher) { h.readStatus(ctx) })
		if task.Routine {
			if result = all.compareStored(ctx, task); result.Stored {
				break
			}
		}
		if result = all.compare(ctx, task.Revision); !all.compactedMeanwhile() {
			break
		}
	}
	result.Cluster = list.Cluster
	return result
}

// AgreedHash returns the hash on which the voters of a cluster agree at a revision.
func (c *Client) AgreedHash(ctx context.Context, cluster model.ClusterID, revision int64) (model.AgreedHash, error) {
	list, err := c.Members(ctx)
	if err != nil {
		return model.AgreedHash{}, err
	}
	if list.Cluster != cluster {
		return model.AgreedHash{}, fmt.Errorf("the members belong to cluster %s", list.Cluster)
	}
	return c.Compare(ctx, list, model.CompareData{Revision: revision}).Agreement()
}

// hasher reads the hash of one voter.
type hasher struct {
	model.MemberHash
	client  *Client
	cluster model.ClusterID
	url     string
	status  *clientv3.StatusResponse
	err     error
	// loaded reports whether the member has read its database for this comparison.
	loaded bool
}

type hashers []*hasher

func (c *Client) newHashers(list model.MemberList) (all hashers) {
	for _, m := range list.Members {
		h := &hasher{MemberHash: model.MemberHash{Member: m.ID}, client: c, cluster: list.Cluster, err: errors.New("the member has not started")}
		if len(m.ClientURLs) > 0 {
			h.url, h.err = m.ClientURLs[0], nil
		}
		if !m.Learner {
			all = append(all, h)
		}
	}
	return all
}

func (all hashers) compare(ctx context.Context, revision int64) (result model.Comparison) {
	all.atOnce(func(h *hasher) { h.load(ctx) })
	all.atOnce(func(h *hasher) { h.First, h.err = h.revision(ctx) })
	result.Revision = cmp.Or(revision, all.commonRevision())
	for _, h := range all {
		if h.err == nil {
			result.Index = max(result.Index, h.status.RaftIndex)
			h.hash(ctx, result.Revision)
		}
	}
	all.atOnce(func(h *hasher) { h.Last, _ = h.revision(ctx) }) // the hash counts without this read
	for _, h := range all {
		if h.err != nil {
			h.Err = shortText(h.err)
		}
		result.Hashes = append(result.Hashes, h.MemberHash)
	}
	return result
}

// atOnce calls f for each voter that has had no error, and waits for all calls.
func (all hashers) atOnce(f func(*hasher)) {
	var wg sync.WaitGroup
	for _, h := range all {
		if h.err == nil {
			wg.Go(func() { f(h) })
		}
	}
	wg.Wait()
}

// commonRevision returns the highest revision that a majority has. So one voter with too many or too few
// revisions does not keep the others from hashing.
func (all hashers) commonRevision() int64 {
	var found []int64
	for _, h := range all {
		if h.err == nil {
			found = append(found, h.First)
		}
	}
	if found == nil {
		return 0
	}
	slices.Sort(found)
	return found[max(0, len(found)-model.Quorum(len(all)))]
}

// compactedMeanwhile reports whether a compaction has made two hashes incomparable.
func (all hashers) compactedMeanwhile() bool {
	return slices.ContainsFunc(all, func(h *hasher) bool {
		return errors.Is(h.err, rpctypes.ErrCompacted) || slices.ContainsFunc(all, func(o *hasher) bool {
			return h.Hashed && o.Hashed && h.Compacted != o.Compacted && !h.Differs(o.MemberHash)
		})
	})
}

func (h *hasher) readStatus(ctx context.Context) {
	h.err = h.client.callMember(ctx, h.url, h.client.timing.call, func(ctx context.Context, e *endpoint) (err error) {
		h.status, err = e.maint.Status(ctx, e.url)
		return err
	})
}

// revision returns the member's revision after a linearizable read.
func (h *hasher) revision(ctx context.Context) (revision int64, err error) {
	err = h.client.callMember(ctx, h.url, h.client.timing.call, func(ctx context.Context, e *endpoint) error {
		resp, err := e.cl.Get(ctx, h.client.keys().slots(), clientv3.WithCountOnly())
		if err == nil {
			revision, err = resp.Header.Revision, h.checkSender(resp.Header)
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	return revision, nil
}

// checkSender returns an error if a response is from another member, for example behind a proxy.
func (h *hasher) checkSender(header *etcdserverpb.ResponseHeader) error {
	got := model.Identity{Member: model.MemberID(header.MemberId), Cluster: model.ClusterID(header.ClusterId)}
	if got != (model.Identity{Member: h.Member, Cluster: h.cluster}) {
		return fmt.Errorf("%s responds at this URL", got)
	}
	return nil
}

func (h *hasher) hash(ctx context.Context, revision int64) {
	var now int64
	if now, h.err = h.revision(ctx); h.err != nil {
		return
	}
	if h.Behind = now < revision; h.Behind {
		return
	}
	// For the revision of a compaction, etcd returns a stored hash, which shows no later damage. An idle
	// cluster stays at such a revision. Only a request for the newest revision always reads the data.
	if now == revision {
		if newest := h.hashAt(ctx, 0); h.err != nil || newest == revision {
			return
		}
	}
	h.hashAt(ctx, revision)
}

// hashAt reads the hash at a revision, and returns the member's newest revision.
func (h *hasher) hashAt(ctx context.Context, revision int64) (newest int64) {
	limit := 5*h.client.timing.call + time.Duration(h.status.DbSize/slowHash)*time.Second
	h.err = h.client.callMember(ctx, h.url, limit, func(ctx context.Context, e *endpoint) error {
		resp, err := e.maint.HashKV(ctx, e.url, revision)
		if err != nil {
			return err
		}
		h.Hash, h.Compacted, newest = resp.Hash, resp.CompactRevision, resp.Header.Revision
		return h.checkSender(resp.Header)
	})
	h.Hashed = h.err == nil
	return newest
}

// Avoid makes all calls try these client URLs last, because their members have wrong data.
func (c *Client) Avoid(urls []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.avoided = c.avoided[:0]
	for _, u := range urls {
		c.avoided = append(c.avoided, normalize(u))
	}
}
