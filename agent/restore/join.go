package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/lifecycle"
)

// PlanRejoin checks whether this node can join a restored cluster that has replaced the node's old
// cluster (quorumd restore --join).
func PlanRejoin(ctx context.Context, cfg config.Config, open OpenPlatform) (*Restore, error) {
	r, err := openRestore(ctx, cfg, open, Options{})
	if err != nil {
		return nil, err
	}
	if err := r.planRejoin(ctx); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

func (r *Restore) planRejoin(ctx context.Context) error {
	if !r.Managed {
		return errors.New("--join needs quorumd's agent, which has never run here: run 'systemctl enable --now quorumd', or add the member with 'etcdctl member add'")
	}
	if err := r.checkMounted(); err != nil {
		return err
	}
	if err := r.checkOwnCertificates(time.Now()); err != nil {
		return err
	}
	if err := r.checkCanJoin(ctx); err != nil {
		return err
	}
	dirs, err := r.unit.Dirs().Find(ctx)
	if err != nil {
		return err
	}
	r.Job.Dirs = dirs
	data, err := datadir.Inspect(dirs)
	if err != nil { // the saved record shows which cluster the damaged data belongs to
		rec, err := r.store.Load()
		if err != nil {
			return err
		}
		data.Cluster = rec.Cluster
	}
	if r.onStatic() {
		return r.checkStaticRejoin(ctx, data)
	}
	return r.checkReplaced(ctx, data)
}

// checkOwnCertificates returns an error if the other nodes would refuse this one. They would then seem to be down.
func (r *Restore) checkOwnCertificates(now time.Time) error {
	sets, err := member.NewCertSets(r.cfg.Etcd, nil)
	if err != nil {
		return err
	}
	for _, c := range sets.Certificates() {
		if c.NotAfter.IsZero() || !now.After(c.NotAfter) {
			continue
		}
		remedy := "renew it"
		if r.cfg.Certificates.CA != "" {
			remedy = "it could not be renewed; to see why, run 'quorumd certificate --node --lifetime 24h'"
		}
		return fmt.Errorf("this node cannot ask the others, because %s expired on %s: %s, and repeat this command", c.File, c.NotAfter.UTC().Format(time.DateTime), remedy)
	}
	return nil
}

// checkCanJoin returns an error if this node could not start a new member.
func (r *Restore) checkCanJoin(ctx context.Context) error {
	found, err := r.unit.JoinObstacles(ctx)
	if err == nil && len(found) > 0 {
		err = fmt.Errorf("this node could not join, so its data stays (%s): %s", model.CannotJoin, strings.Join(found, "; "))
	}
	return err
}

// whatInsteadOfJoin is the advice if there is no restored cluster to join.
const whatInsteadOfJoin = `if the cluster works, and only this node's data is damaged, run "` + model.RejoinCommand + `"; ` +
	`to restore the cluster, first run "quorumd restore SNAPSHOT" on one node`

// checkReplaced checks that a restored cluster has replaced the cluster of this node's data. The
// group's tag must name the restored cluster, and one of its members must serve. The tag alone is
// not enough, because operators sometimes edit it.
func (r *Restore) checkReplaced(ctx context.Context, data model.Data) error {
	tagNamesOther := r.group.ClusterTag != "" && r.group.ClusterTag != data.Cluster.String()
	if !data.Empty && !tagNamesOther {
		return fmt.Errorf("this node's data is from cluster %s, which no restored cluster has replaced: %s", data.Cluster, whatInsteadOfJoin)
	}
	client, err := r.client()
	if err != nil {
		return err
	}
	defer client.Close()
	for _, url := range r.memberURLs {
		if h, err := client.Probe(ctx, url); err == nil && h.Serves && h.Cluster.String() == r.group.ClusterTag {
			return nil
		}
	}
	return fmt.Errorf("the group's tag %s names cluster %s, but no member of cluster %[2]s serves: check etcd on the node with the restored snapshot, or correct the tag", lifecycle.ClusterTag, r.group.ClusterTag)
}

// Rejoin archives this node's old data and starts the agent, which then joins the restored cluster.
func (r *Restore) Rejoin(ctx context.Context, report func(string)) error {
	unlock, err := r.stop(ctx, report)
	if err != nil {
		return err
	}
	defer unlock()
	if r.onStatic() {
		if err := r.store.SaveFence(r.self.Instance, r.nodeList.fence); err != nil {
			return err
		}
	}
	report("archiving the old data")
	if _, err := datadir.Archive(r.Job.Dirs, "replaced", time.Now()); err != nil {
		return err
	}
	unlock()
	return r.startAgent(ctx, report)
}
