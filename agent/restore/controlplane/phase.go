package controlplane

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/paths"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/agent/restore"
)

// This file keeps the saved phase of a restore. [Node.Restore] saves building, replacing and starting. The agent
// saves serving, and [Node.AwaitRestored] saves done.

const restoreWords = "quorumd kubeadm restore"

// restoreCommand returns the command that restores the plan in a directory, from any working directory.
func (n Node) restoreCommand(dir string) string {
	dir = paths.Whole(dir)
	if dir == DefaultDir {
		return shell.Command(restoreWords, n.Flags...)
	}
	return shell.Command(restoreWords, append([]string{"--dir", dir}, n.Flags...)...)
}

func (n Node) loadPhase() (record.Restore, error) {
	saved, err := n.state.LoadRestore()
	return n.orInferred(saved, 0), err
}

// HasBegun reports whether this node has begun or finished the restore of a plan.
func (n Node) HasBegun(p Plan) bool {
	saved, _ := n.state.LoadRestore() // after an error, no restore counts as begun
	cluster, err := p.Cluster()
	return err == nil && saved.Phase != "" && saved.Cluster == cluster
}

// orInferred returns the saved restore, or else that of [restore.InferPhase].
func (n Node) orInferred(saved record.Restore, prepared model.ClusterID) record.Restore {
	if saved.Phase != "" {
		return saved
	}
	// Next to kubeadm, it opens no database, so there is nothing to cancel.
	return restore.InferPhase(context.Background(), restore.Traces{Dirs: n.dirs(), PlanCommand: n.restoreCommand, Prepared: prepared})
}

// enter saves a phase. A repeat keeps the time at which it began.
func (n Node) enter(saved *record.Restore, phase record.Phase) error {
	if saved.Phase != phase {
		saved.Phase, saved.Since = phase, time.Now().UTC()
	}
	if err := durable.MkdirAll(n.state.Dir, 0o700); err != nil {
		return err
	}
	return n.state.SaveRestore(*saved)
}

// isFilledSince reports whether an archive has received a member's data since a time.
func isFilledSince(archive string, since time.Time) bool {
	const tick = 10 * time.Millisecond // the times of files come from a coarser clock
	info, err := os.Stat(archive)
	_, errMember := os.Stat(filepath.Join(archive, "member"))
	return err == nil && errMember == nil && info.ModTime().Add(tick).After(since)
}

// isPastCancel reports whether a restore can have moved the old data, and its member has not been seen to serve.
func isPastCancel(saved record.Restore) bool {
	return saved.Phase == record.PhaseReplacing || saved.Phase == record.PhaseStarting
}

// LoadPlan is like the function [LoadPlan], but a plan does not expire while this node can only finish it.
func (n Node) LoadPlan(dir string, now time.Time) (Plan, error) {
	p, err := LoadPlan(dir, time.Time{})
	if err != nil {
		return p, err
	}
	saved, _ := n.loadPhase() // without a phase, the plan expires
	if cluster, _ := p.Cluster(); isPastCancel(saved) && saved.Cluster == cluster {
		return p, nil
	}
	return LoadPlan(dir, now)
}

// finish saves that the restored cluster serves, unless the node has begun another restore.
func (n Node) finish(cluster model.ClusterID) error {
	lock, err := n.state.LockCommands()
	if err != nil {
		return err
	}
	defer lock.Close() // ignore the error, because the end of the process releases the lock, too
	saved, err := n.loadPhase()
	if err != nil || saved.Cluster != cluster {
		return err
	}
	return n.enter(&saved, record.PhaseDone)
}

// CheckCancel returns an error unless a restore has begun, and has not touched the node's data.
func (n Node) CheckCancel() error {
	const goBack = "To return to the old data, prepare a new restore from its directory (docs/kubernetes.md, If a restore is interrupted)"
	switch saved, err := n.loadPhase(); {
	case err != nil || saved.Phase == record.PhaseBuilding:
		return err
	case saved.Phase == "":
		return errors.New("nothing was changed, because this node has no restore to cancel; to see the next step, run: quorumd status")
	case n.data().Cluster == saved.Cluster:
		return fmt.Errorf("nothing was changed, because %s already has the restored data. %s", n.DataDir, goBack)
	}
	return fmt.Errorf("nothing was changed, because the restore has begun to replace %s. %s. To see how to finish it instead, run: quorumd status", n.DataDir, goBack)
}

// Cancel deletes what a restore has built, and its phase. It reports whether the node has data. The caller must have
// the lock for commands, and [Node.CheckCancel] must have passed since.
func (n Node) Cancel() (hasData bool, err error) {
	if err := rebuild.Discard(n.dirs()); err != nil {
		return false, err
	}
	return !n.data().Empty, n.state.SaveRestore(record.Restore{})
}
