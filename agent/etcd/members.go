package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/policy"
)

func (c *Client) prefix() string     { return "/quorumd/" + c.cfg.Cluster + "/" }
func (c *Client) joinPrefix() string { return c.prefix() + "join/" }
func (c *Client) joinKey(id policy.InstanceID) string {
	return c.joinPrefix() + string(id)
}

func (c *Client) linkPrefix() string { return c.prefix() + "members/" }
func (c *Client) linkKey(id policy.MemberID) string {
	return c.linkPrefix() + id.String()
}

// reportPrefix is the prefix of the reports about recoveries. Each key ends with the id of the lost
// cluster.
func (c *Client) reportPrefix() string { return c.prefix() + "recovered/" }

// roster contains the member list, and quorumd's own keys about the members.
type roster struct {
	policy.MemberList
	joins map[policy.InstanceID]join // the join key of each instance
	links map[policy.MemberID]int64  // revision of the key that assigns the member to its instance
}

// join is the value of an instance's join key. The agent writes this key before it adds its member.
type join struct {
	url string // peer URL
	mod int64  // revision of the key's last change
}

// Members returns the member list, with the instance of each member.
func (c *Client) Members(ctx context.Context) (policy.MemberList, error) {
	r, _, err := read(ctx, c, c.readRoster)
	if err != nil {
		return policy.MemberList{}, fmt.Errorf("list members: %w", err)
	}
	for _, m := range r.Members { // the agent also connects to these URLs, so it already trusts their names
		c.cfg.TLS.AddMemberURLs(m.ClientURLs...)
		c.cfg.PeerTLS.AddMemberURLs(m.PeerURLs...)
	}
	return r.MemberList, nil
}

func (c *Client) readRoster(ctx context.Context, e *endpoint) (roster, error) {
	// Read the keys before the member list, because a removal deletes a member's keys last. If the
	// list came first, it could still contain a member whose keys are already deleted.
	keys, err := e.cl.Txn(ctx).Then(clientv3.OpGet(c.joinPrefix(), clientv3.WithPrefix()), clientv3.OpGet(c.linkPrefix(), clientv3.WithPrefix()),
		clientv3.OpGet(c.reportPrefix(), clientv3.WithPrefix(), clientv3.WithKeysOnly())).Commit()
	if err != nil {
		return roster{}, err
	}
	joins, links := keys.Responses[0].GetResponseRange().GetKvs(), keys.Responses[1].GetResponseRange().GetKvs()
	list, err := e.cl.MemberList(ctx)
	if err != nil {
		return roster{}, err
	}
	if slices.ContainsFunc(list.Members, func(m *etcdserverpb.Member) bool { return m.Name == "" }) {
		// A member without a name has not started yet, so only its join key shows its instance. The
		// first read may have missed a new join key. Then the member would seem to belong to a
		// terminated instance that had the same address, and the coordinator would remove it. So
		// read the join keys again.
		again, err := e.cl.Get(ctx, c.joinPrefix(), clientv3.WithPrefix())
		if err != nil {
			return roster{}, err
		}
		joins = again.Kvs
	}
	r := roster{
		MemberList: policy.MemberList{
			Cluster: policy.ClusterID(list.Header.ClusterId),
			Via:     policy.MemberID(list.Header.MemberId),
			Joins:   map[string]policy.InstanceID{},
		},
		joins: map[policy.InstanceID]join{},
		links: map[policy.MemberID]int64{},
	}
	for _, kv := range keys.Responses[2].GetResponseRange().GetKvs() {
		if lost, err := policy.ParseID[policy.ClusterID](strings.TrimPrefix(string(kv.Key), c.reportPrefix())); err == nil {
			r.Replaced = append(r.Replaced, lost)
		}
	}
	for _, m := range list.Members {
		r.Members = append(r.Members, policy.Member{
			ID: policy.MemberID(m.ID), Name: m.Name, Learner: m.IsLearner,
			PeerURLs: slices.Clone(m.PeerURLs), ClientURLs: reachableURLs(m.ClientURLs, m.PeerURLs),
		})
	}
	sortMembers(r.Members)
	c.addJoins(&r, joins)
	c.addLinks(&r, links)
	return r, nil
}

// addJoins adds the keys that show which instance joins with which peer URL.
func (c *Client) addJoins(r *roster, keys []*mvccpb.KeyValue) {
	newest := map[string]int64{}
	for _, kv := range keys {
		id := policy.InstanceID(strings.TrimPrefix(string(kv.Key), c.joinPrefix()))
		if !id.Valid() {
			continue // quorumd has not written this key
		}
		url := string(kv.Value)
		r.joins[id] = join{url: url, mod: kv.ModRevision}
		// AWS reuses IP addresses, so a terminated instance may have written the same URL. Use the newest
		// key.
		if kv.ModRevision > newest[url] {
			newest[url] = kv.ModRevision
			r.Joins[url] = id
		}
	}
}

// addLinks adds the keys that show which instance a member belongs to.
func (c *Client) addLinks(r *roster, keys []*mvccpb.KeyValue) {
	for _, kv := range keys {
		id, err := policy.ParseID[policy.MemberID](strings.TrimPrefix(string(kv.Key), c.linkPrefix()))
		if err != nil || id == 0 {
			continue // quorumd has not written this key
		}
		// Any client of etcd may have written the value. Keep the revision of an invalid one, so that
		// the member's agent can correct the key.
		r.links[id] = kv.ModRevision
		if !policy.InstanceID(kv.Value).Valid() {
			continue
		}
		if r.Instances == nil {
			r.Instances = map[policy.MemberID]policy.InstanceID{}
		}
		r.Instances[id] = policy.InstanceID(kv.Value)
	}
}

// reachableURLs returns client URLs that other machines can use. Some members advertise
// http://localhost:2379 or http://0.0.0.0:2379, which only work on their own machine. In such URLs,
// reachableURLs replaces the host with the host of the peer URL.
func reachableURLs(client, peer []string) []string {
	out := slices.Clone(client)
	if len(peer) == 0 {
		return out
	}
	p, err := url.Parse(peer[0])
	if err != nil || onlyLocal(p.Hostname()) {
		return out
	}
	for i, raw := range out {
		if u, err := url.Parse(raw); err == nil && onlyLocal(u.Hostname()) {
			u.Host = net.JoinHostPort(p.Hostname(), u.Port())
			out[i] = u.String()
		}
	}
	return out
}

// onlyLocal reports whether a host always means the machine that uses it, for example localhost.
func onlyLocal(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip.IsLoopback() || ip.IsUnspecified()
}

func sortMembers(ms []policy.Member) {
	slices.SortStableFunc(ms, func(a, b policy.Member) int { return cmp.Compare(a.ID, b.ID) })
}

// AddLearner adds a learner for an instance, and saves the instance's peer URL in the join key. If
// the learner already exists and has not started yet, AddLearner returns its id. If another member
// has the same URL, AddLearner returns an error.
func (c *Client) AddLearner(ctx context.Context, instance policy.InstanceID, peerURL string) (policy.MemberID, error) {
	id, err := c.addLearner(ctx, instance, peerURL)
	if err != nil {
		return 0, fmt.Errorf("add learner %s: %w", instance, err)
	}
	return id, nil
}

func (c *Client) addLearner(ctx context.Context, instance policy.InstanceID, peerURL string) (policy.MemberID, error) {
	before, via, err := read(ctx, c, c.readRoster)
	if err != nil {
		return 0, err
	}
	// Check the member list before writing the join key. The list may contain a learner of a
	// terminated instance with the same address. If that learner has never started, the new key would
	// assign it to this instance.
	if m, ok := memberAt(before.MemberList, peerURL); ok {
		if m.Name == "" && m.Learner && before.Instance(m) == instance {
			return m.ID, nil
		}
		return 0, fmt.Errorf("peer URL %s belongs to member %s: %w", peerURL, m.ID, errRefused)
	}
	if err := c.writeJoinKey(ctx, via, instance, peerURL, before.joins[instance].mod); err != nil {
		return 0, err
	}
	var id policy.MemberID
	err = c.write(ctx, via, func(ctx context.Context, e *endpoint) error {
		resp, err := e.cl.MemberAddAsLearner(ctx, []string{peerURL})
		switch {
		case err == nil:
			id = policy.MemberID(resp.Member.ID)
			return nil
		case errors.Is(err, rpctypes.ErrPeerURLExist), errors.Is(err, rpctypes.ErrMemberExist), errors.Is(err, rpctypes.ErrTooManyLearners):
			// The URL was not in the member list before. So an earlier attempt may have added the
			// learner, although its response was lost.
			now, lerr := c.readRoster(ctx, e)
			if lerr != nil {
				return lerr
			}
			if m, ok := memberAt(now.MemberList, peerURL); ok && m.Name == "" && m.Learner {
				id = m.ID
				return nil
			}
		}
		return err
	})
	return id, err
}

// writeJoinKey writes an instance's join key, if the key still has the revision mod.
func (c *Client) writeJoinKey(ctx context.Context, via string, instance policy.InstanceID, peerURL string, mod int64) error {
	key := c.joinKey(instance)
	return c.write(ctx, via, func(ctx context.Context, e *endpoint) error {
		resp, err := e.cl.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(key), "=", mod)).
			Then(clientv3.OpPut(key, peerURL)).
			Else(clientv3.OpGet(key)).Commit()
		if err != nil {
			return err
		}
		if kvs := resp.Responses[0].GetResponseRange().GetKvs(); !resp.Succeeded && (len(kvs) != 1 || string(kvs[0].Value) != peerURL) {
			return fmt.Errorf("key %s has changed: %w", key, errRefused)
		}
		return nil
	})
}

// LinkInstance saves in etcd to which instance a member belongs.
func (c *Client) LinkInstance(ctx context.Context, id policy.MemberID, instance policy.InstanceID) error {
	if err := c.linkInstance(ctx, id, instance); err != nil {
		return fmt.Errorf("link member %s to %s: %w", id, instance, err)
	}
	return nil
}

func (c *Client) linkInstance(ctx context.Context, id policy.MemberID, instance policy.InstanceID) error {
	seen, via, err := read(ctx, c, c.readRoster)
	if err != nil || seen.Instances[id] == instance {
		return err
	}
	if _, ok := seen.Find(id); !ok {
		return fmt.Errorf("not in the member list: %w", errRefused)
	}
	return c.write(ctx, via, func(ctx context.Context, e *endpoint) error {
		resp, err := e.cl.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(c.linkKey(id)), "=", seen.links[id])).
			Then(clientv3.OpPut(c.linkKey(id), string(instance))).Commit()
		if err == nil && !resp.Succeeded {
			return fmt.Errorf("key %s has changed: %w", c.linkKey(id), errRefused)
		}
		return err
	})
}

// SaveReport saves the report about the recovery of a lost cluster, unless it is already saved.
func (c *Client) SaveReport(ctx context.Context, lost policy.ClusterID, text string) error {
	key := c.reportPrefix() + lost.String()
	err := c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).Then(clientv3.OpPut(key, text)).Commit()
		return err
	})
	if err != nil {
		return fmt.Errorf("save the report about the recovery: %w", err)
	}
	return nil
}

func memberAt(l policy.MemberList, peerURL string) (policy.Member, bool) {
	for _, m := range l.Members {
		if slices.Contains(m.PeerURLs, peerURL) {
			return m, true
		}
	}
	return policy.Member{}, false
}

// Promote makes a learner a voter. It returns nil if the member is already a voter.
func (c *Client) Promote(ctx context.Context, id policy.MemberID) error {
	err := c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.MemberPromote(ctx, uint64(id))
		if errors.Is(err, rpctypes.ErrMemberNotLearner) {
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("promote member %s: %w", id, err)
	}
	return nil
}

// Remove removes a member, and deletes quorumd's keys about the member. It never sends the request
// to the removed member itself. Remove returns nil if the member no longer exists. It returns
// [ErrNowVoter] if which.Learner is true, but the member has become a voter.
func (c *Client) Remove(ctx context.Context, which policy.RemoveMember) error {
	if err := c.remove(ctx, which); err != nil {
		return fmt.Errorf("remove member %s: %w", which.Member, err)
	}
	return nil
}

func (c *Client) remove(ctx context.Context, which policy.RemoveMember) error {
	id, instance := which.Member, which.Instance
	// Read quorumd's keys before the member is removed. If the instance then writes its join key
	// again, deleteKey keeps the new key.
	seen, err := c.readThroughOther(ctx, which, false)
	if err != nil {
		return err
	}
	if m, ok := seen.Find(id); ok && which.Learner && !m.Learner {
		return ErrNowVoter
	}
	after, err := c.readThroughOther(ctx, which, true) // removes the member
	if err != nil {
		return err
	}
	// Delete the link key. No other member needs it, because etcd never reuses a member id.
	if mod := seen.links[id]; mod != 0 {
		if err := c.deleteKey(ctx, c.linkKey(id), mod); err != nil {
			return err
		}
	}
	j := seen.joins[instance]
	if instance == "" || j.mod == 0 {
		return nil
	}
	if _, taken := memberAt(after.MemberList, j.url); taken {
		return nil // the instance has already added a new member with this URL
	}
	return c.deleteKey(ctx, c.joinKey(instance), j.mod)
}

// deleteKey deletes a key, if it still has the revision mod.
func (c *Client) deleteKey(ctx context.Context, key string, mod int64) error {
	return c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(key), "=", mod)).
			Then(clientv3.OpDelete(key)).Commit()
		if errors.Is(err, rpctypes.ErrNoSpace) {
			return nil // the member itself is already removed, and its remaining key does no harm
		}
		return err
	})
}

// readThroughOther reads the member list and quorumd's keys through any member except which.Member.
// If remove is true, readThroughOther first removes which.Member.
func (c *Client) readThroughOther(ctx context.Context, which policy.RemoveMember, remove bool) (roster, error) {
	var out roster
	err := c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		st, err := e.maint.Status(ctx, e.url)
		if err != nil {
			return err
		}
		if policy.MemberID(st.Header.MemberId) == which.Member {
			return fmt.Errorf("%w: this is the member to remove", errSkipped)
		}
		if got := policy.ClusterID(st.Header.ClusterId); got != which.Cluster {
			return fmt.Errorf("%w: this is a member of cluster %s, not %s", errSkipped, got, which.Cluster)
		}
		if remove {
			_, err := e.cl.MemberRemove(ctx, uint64(which.Member))
			if err != nil && !errors.Is(err, rpctypes.ErrMemberNotFound) {
				return err
			}
		}
		out, err = c.readRoster(ctx, e)
		return err
	})
	return out, err
}

// MoveLeader transfers leadership to a voter. Only the leader can do that, so MoveLeader first
// finds the leader among the endpoints. It returns nil if the voter is already the leader.
func (c *Client) MoveLeader(ctx context.Context, to policy.MemberID) error {
	if err := c.moveLeader(ctx, to); err != nil {
		return fmt.Errorf("move leader to %s: %w", to, err)
	}
	return nil
}

func (c *Client) moveLeader(ctx context.Context, to policy.MemberID) error {
	url, leader, err := c.leader(ctx)
	if err != nil || leader == to {
		return err
	}
	return c.callEndpoint(ctx, url, c.timing.call, func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.MoveLeader(ctx, uint64(to))
		return err
	})
}

// EndNoSpace ends the NOSPACE alarms of all members. Other alarms stay.
func (c *Client) EndNoSpace(ctx context.Context) error {
	err := c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		all, err := e.maint.AlarmList(ctx)
		if err != nil {
			return err
		}
		for _, a := range all.Alarms {
			if a.Alarm != etcdserverpb.AlarmType_NOSPACE {
				continue
			}
			if _, err := e.maint.AlarmDisarm(ctx, (*clientv3.AlarmMember)(a)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("end the NOSPACE alarm: %w", err)
	}
	return nil
}

// leader requests the status of all endpoints in parallel. It returns the member that reports
// itself as the leader. During an election, several members can report that. Then leader returns
// the one with the highest term.
func (c *Client) leader(ctx context.Context) (url string, id policy.MemberID, err error) {
	urls := c.order()
	if len(urls) == 0 {
		return "", 0, errNoEndpoints
	}
	states := make([]*clientv3.StatusResponse, len(urls))
	errs := make([]error, len(urls))
	var wg sync.WaitGroup
	for i, u := range urls {
		wg.Go(func() {
			errs[i] = c.callEndpoint(ctx, u, c.timing.probe, func(ctx context.Context, e *endpoint) (err error) {
				states[i], err = e.maint.Status(ctx, u)
				return err
			})
		})
	}
	wg.Wait()
	var term uint64
	for i, st := range states {
		if errs[i] == nil && st.Leader != 0 && st.Leader == st.Header.MemberId && st.RaftTerm > term {
			url, id, term = urls[i], policy.MemberID(st.Leader), st.RaftTerm
		}
	}
	if url != "" {
		return url, id, nil
	}
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	errs = append(errs, errNoLeaderFound)
	return "", 0, joinErrors(errs)
}

var errNoLeaderFound = fmt.Errorf("no endpoint is the leader: %w", context.DeadlineExceeded)
