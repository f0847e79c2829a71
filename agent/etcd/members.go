package etcd

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// KeyName escapes a cluster's name for etcd's keys, in which a slash is a separator.
func KeyName(name string) string { return url.PathEscape(name) }

func (c *Client) prefix() string     { return "/quorumd/" + c.cfg.Cluster + "/" }
func (c *Client) joinPrefix() string { return c.prefix() + "join/" }
func (c *Client) joinKey(id model.InstanceID) string {
	return c.joinPrefix() + string(id)
}

func (c *Client) linkPrefix() string { return c.prefix() + "members/" }
func (c *Client) linkKey(id model.MemberID) string {
	return c.linkPrefix() + id.String()
}

// removalPrefix is the prefix of the removals that quorumd remove has begun. Each key ends with the member's id,
// and has the name of its node.
func (c *Client) removalPrefix() string { return c.prefix() + "removals/" }

// roster contains the member list, and quorumd's own keys about the members.
type roster struct {
	model.MemberList
	joins map[model.InstanceID]join // the join key of each instance
	links map[model.MemberID]int64  // revision of the key that assigns the member to its instance
}

// join is the value of an instance's join key. The agent writes this key before it adds its member.
type join struct {
	url string // peer URL
	mod int64  // revision of the key's last change
}

// Members returns the member list, with the instance of each member.
func (c *Client) Members(ctx context.Context) (model.MemberList, error) {
	r, _, err := read(ctx, c, c.readRoster)
	if err != nil {
		return model.MemberList{}, fmt.Errorf("list members: %w", err)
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
		clientv3.OpGet(c.reportPrefix(), clientv3.WithPrefix()), c.getCertificates(),
		clientv3.OpGet(c.removalPrefix(), clientv3.WithPrefix()), clientv3.OpGet(c.eventsChanged())).Commit()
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
		MemberList: model.MemberList{
			Cluster: model.ClusterID(list.Header.ClusterId),
			Via:     model.MemberID(list.Header.MemberId),
			Joins:   map[string]model.InstanceID{},
		},
		joins: map[model.InstanceID]join{},
		links: map[model.MemberID]int64{},
	}
	c.addReports(&r.MemberList, keys.Responses[2].GetResponseRange().GetKvs())
	for _, m := range list.Members {
		r.Members = append(r.Members, model.Member{
			ID: model.MemberID(m.ID), Name: m.Name, Learner: m.IsLearner,
			PeerURLs: slices.Clone(m.PeerURLs), ClientURLs: reachableURLs(m.ClientURLs, m.PeerURLs),
		})
	}
	sortMembers(r.Members)
	r.EventsRevision = lastChange(keys.Responses[len(keys.Responses)-1].GetResponseRange().GetKvs())
	c.addJoins(&r, joins)
	c.addLinks(&r, links)
	r.Certificates = c.parseCertificates(keys.Responses[3].GetResponseRange().GetKvs())
	for _, kv := range keys.Responses[4].GetResponseRange().GetKvs() {
		r.Removals = append(r.Removals, model.InstanceID(kv.Value), model.InstanceID(strings.TrimPrefix(string(kv.Key), c.removalPrefix())))
	}
	return r, nil
}

// addJoins adds the keys that show which instance joins with which peer URL.
func (c *Client) addJoins(r *roster, keys []*mvccpb.KeyValue) {
	newest := map[string]int64{}
	for _, kv := range keys {
		id := model.InstanceID(strings.TrimPrefix(string(kv.Key), c.joinPrefix()))
		if !id.ValidNextTo(c.cfg.Self.Instance) {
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
		id, err := model.ParseID[model.MemberID](strings.TrimPrefix(string(kv.Key), c.linkPrefix()))
		if err != nil || id == 0 {
			continue // quorumd has not written this key
		}
		// Any client of etcd may have written the value. Keep the revision of an invalid one, so that
		// the member's agent can correct the key.
		r.links[id] = kv.ModRevision
		if !model.InstanceID(kv.Value).ValidNextTo(c.cfg.Self.Instance) {
			continue
		}
		if r.Instances == nil {
			r.Instances = map[model.MemberID]model.InstanceID{}
		}
		r.Instances[id] = model.InstanceID(kv.Value)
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

func sortMembers(ms []model.Member) {
	slices.SortStableFunc(ms, func(a, b model.Member) int { return cmp.Compare(a.ID, b.ID) })
}
