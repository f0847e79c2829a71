package controlplane

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorumd/quorumd/agent/durable"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
)

const replaceInstead = "replace its member instead (docs/kubernetes.md, Add, remove or replace a node)"

// Restored is the result of a restore on one node.
type Restored struct {
	Cluster model.ClusterID
	// Already reports whether the node had the restored data before.
	Already bool
	// Archive has the old data. It is empty if this call has archived none.
	Archive string
}

// Restore archives etcd's data, and replaces it with that of a plan. It changes nothing unless etcd is stopped
// here, and the old cluster responds nowhere. After an interruption, a second call continues.
func (n Node) Restore(ctx context.Context, p Plan, report func(string)) (r Restored, err error) {
	own, err := n.memberIn(p)
	if err != nil {
		return r, err
	}
	job := p.job(own)
	job.Dirs, job.Etcd = datadir.Dirs{Data: n.DataDir}, n.version
	var id model.MemberID
	if r.Cluster, id, err = job.IDs(); err != nil {
		return r, err
	}
	if err := n.checkStopped(ctx); err != nil {
		return r, err
	}
	data, _ := datadir.Inspect(job.Dirs) // ignore the error, because damaged data is a reason to restore
	if r.Already = data.Cluster == r.Cluster; r.Already {
		err = n.checkNeverServed(ctx, p)
	} else {
		report("checking the data and the other nodes")
		err = n.checkReplaceable(ctx, p, r.Cluster, id)
	}
	if err != nil {
		return r, err
	}
	if err := n.saveReplaced(r.Cluster, p.Replaces); err != nil {
		return r, err
	}
	before := datadir.Archives(n.DataDir)
	if err := rebuild.RunChild(ctx, job, report); err != nil {
		return r, err
	}
	for _, path := range datadir.Archives(n.DataDir) {
		if !slices.Contains(before, path) {
			r.Archive = path
		}
	}
	return r, nil
}

// memberIn returns this node's member in a plan.
func (n Node) memberIn(p Plan) (Member, error) {
	i := slices.IndexFunc(p.Members, n.isSelf)
	if i < 0 {
		return Member{}, fmt.Errorf("the restore in %s is for %s, and not for this node with the peer URL %s: keep this node's etcd stopped, and %s", p.dir, Names(p.Members), n.self().PeerURL, replaceInstead)
	}
	return p.Members[i], nil
}

// checkStopped returns an error if etcd or the API server runs, or if the kubelet can start a wrong etcd. An API
// server that keeps running would serve the old data from its cache.
func (n Node) checkStopped(ctx context.Context) error {
	if err := n.checkManifestsMoved(); err != nil {
		return err
	}
	if err := n.checkEnded(ctx); err != nil {
		return fmt.Errorf("%w; to wait for it, run: quorumd kubeadm wait stopped", err)
	}
	return n.checkCopies()
}

// checkNeverServed returns an error if the restored member has run. Its data is then no longer that of the plan.
func (n Node) checkNeverServed(ctx context.Context, p Plan) error {
	c, err := rebuild.Describe(ctx, n.database(), true)
	if err != nil {
		return fmt.Errorf("%w; %s", err, p.startOver())
	}
	if slices.ContainsFunc(c.Members, hasServed) {
		return fmt.Errorf("nothing was changed, because this node has already restored the data that was prepared on %s, and has served since. To keep its data, run: %s\nOtherwise, %s",
			p.PreparedAt(), n.StartCommand(), p.startOver())
	}
	return nil
}

// hasServed reports whether a member has ever served. It adds its client URLs to the list at its first start.
func hasServed(m model.Member) bool { return len(m.ClientURLs) > 0 }

// checkReplaceable returns an error unless this node's data may be replaced with that of a plan.
func (n Node) checkReplaceable(ctx context.Context, p Plan, cluster model.ClusterID, id model.MemberID) error {
	if err := n.checkOthers(ctx, p, cluster, id); err != nil {
		return err
	}
	rec, _ := n.state.Load() // ignore the error, because a broken node is a reason to restore
	if highest := rebuild.HighestRevision(ctx, datadir.Dirs{Data: n.DataDir}); highest >= p.FirstRevision || rec.Cluster == cluster {
		return fmt.Errorf("this node has had another restore since this one was prepared on %s, or has already served it, so its revision would go back; %s", p.PreparedAt(), p.startOver())
	}
	return p.checkData()
}

// checkOthers returns an error if the old cluster runs on another node, or if the new one has known this node's
// member. That member would have forgotten its votes.
func (n Node) checkOthers(ctx context.Context, p Plan, cluster model.ClusterID, id model.MemberID) error {
	others := slices.DeleteFunc(slices.Concat(p.Members, p.LeftOut), n.isSelf)
	client, err := n.connect(others...)
	if err != nil {
		return err
	}
	defer client.Close()
	var restored []string
	for _, m := range others {
		h, err := client.Probe(ctx, m.ClientURL)
		switch {
		case h.Cluster == cluster:
			restored = append(restored, m.ClientURL)
		case h.Cluster != 0:
			return fmt.Errorf("etcd still runs on %s, as a member of cluster %s: stop the control plane there, too, and repeat this command", m.Name, h.Cluster)
		case etcd.Classify(err) == etcd.Inconclusive && slices.Contains(p.Members, m): // another program can have the address of a lost node
			return fmt.Errorf("etcd may still run on %s (%w): stop the control plane there, too, and repeat this command", m.Name, err)
		}
	}
	if len(restored) == 0 {
		return context.Cause(ctx)
	}
	client.SetEndpoints(restored)
	list, err := client.Members(ctx)
	if err != nil {
		return fmt.Errorf("the restored cluster runs on other nodes, but does not say whether it has known this one (%w): start its stopped nodes, and repeat this command; %s", err, p.startOver())
	}
	if own, listed := list.Find(id); !listed || hasServed(own) {
		return fmt.Errorf("the restored cluster serves, and has already used or removed this node's member: %s", replaceInstead)
	}
	return nil
}

// saveReplaced tells the agent which cluster the new one replaces. The agent writes that to the backup store once
// the new cluster serves, so that a new machine finds the newest backups without an id.
func (n Node) saveReplaced(cluster, old model.ClusterID) error {
	if old == 0 {
		return nil
	}
	if err := durable.MkdirAll(n.state.Dir, 0o700); err != nil {
		return err
	}
	// If the old cluster is from a restore that never served, the store does not know what that one has replaced.
	// After an error, the agent cannot use the file either.
	earlier, _ := n.state.LoadReplaced(old)
	if saved, _ := n.state.LoadReplaced(cluster); len(saved) > 0 { // the operator repeats the step
		return nil
	}
	return n.state.SaveReplaced(cluster, append(earlier, old))
}
