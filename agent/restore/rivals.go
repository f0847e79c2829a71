package restore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
)

// This file keeps a restored cluster from starting next to another one. Unlike checkLost, these checks do not wait
// for an election, so a restore repeats them before each step. Instead, they notice each member that has returned.

// isRival reports whether a command on another node has begun to start a cluster.
func isRival(o otherNode) bool { return founds(o.phase) || o.phase == record.PhaseResuming }

// checkNoRival returns an error if a cluster other than own serves, or if another node is about to start one.
func (r *Restore) checkNoRival(own model.ClusterID) error {
	for _, c := range slices.Sorted(maps.Values(r.seen.serving)) {
		if c != own {
			return r.refuseHealthy(c)
		}
	}
	if o, found := r.seen.find(isRival); found {
		return fmt.Errorf("%s is about to start another cluster, because a command of a restore has begun there, and both clusters would accept writes. "+
			"To finish that command, run there: quorumd status. To restore here instead, run this there: %s, and repeat this command", o.name, stopForRestore)
	}
	return nil
}

// ErrHealthy is a part of the refusal to replace a cluster that serves.
var ErrHealthy = errors.New("is healthy")

// refuseHealthy returns the refusal to replace a cluster that serves.
func (r *Restore) refuseHealthy(c model.ClusterID) error {
	var origin string
	if _, isRestored := r.seen.find(func(o otherNode) bool { return o.serves == c && o.phase != "" }); r.saved.Cluster == c {
		origin = "an earlier restore has succeeded, and "
	} else if isRestored && r.saved.Phase.Holds() && r.saved.OldCluster != c {
		origin = "another node has restored the data; to join it, run '" + joinRestored + "'. Its "
	}
	return fmt.Errorf("%scluster %s %w: a restore would replace its data with older data. If you want that, first run this on each other node: %s. "+
		"Then run this here: %s, and repeat this command with --others-stopped", origin, c, ErrHealthy, r.disableCommands(), r.stopCommand())
}

// otherClusters describes each sign of a cluster other than own.
func (r *Restore) otherClusters(own model.ClusterID) (facts []string) {
	for _, o := range r.seen.others {
		if o.runsMember() && o.cluster != own {
			facts = append(facts, fmt.Sprintf("the agent of %s runs a member of cluster %s", o.name, o.cluster))
		}
	}
	if tag := r.group.ClusterTag; !r.onStatic() && tag != "" && tag != own.String() {
		facts = append(facts, "the group's tag names cluster "+tag)
	}
	return facts
}

// checkStillAlone reads the other nodes again. It returns an error if there is a new sign of a cluster other than own.
func (r *Restore) checkStillAlone(ctx context.Context, own model.ClusterID) error {
	before := r.otherClusters(own)
	if err := r.lookAround(ctx); err != nil {
		return err
	}
	if err := r.checkNoRival(own); err != nil {
		return err
	}
	for _, fact := range r.otherClusters(own) {
		if !slices.Contains(before, fact) {
			return fmt.Errorf("the restored cluster was not started, because %s by now, and two clusters could accept writes", fact)
		}
	}
	return nil
}
