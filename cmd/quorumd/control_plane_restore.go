package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/cmd/quorumd/internal/controlplane"
)

// loadPlan repeats the warning of the command that has prepared the plan, because its exit code is easy to miss.
func (a *app) loadPlan(dir string) (controlplane.Plan, error) {
	p, err := controlplane.LoadPlan(dir, time.Now())
	if err == nil && p.Incomplete {
		a.ui.say("warning: this data can lack writes, as 'quorumd kubeadm prepare' has said on %s", p.PreparedAt())
	}
	return p, err
}

func (a *app) kubeadmRestoreCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore",
		Short: "Replace the data of this node's stopped etcd with the prepared data",
		Long: `Replace the data of this node's etcd with that of 'quorumd kubeadm prepare'. Run the command on
each node, after you have stopped the control plane on all of them.

The command refuses while etcd or kube-apiserver runs on this node, while the kubelet has their
manifests, and while the old cluster responds on another node. Nothing is deleted. The old data
moves to a directory whose name ends in .archive. If the command is interrupted, run it again.

The revisions of the new cluster are above those of the old one, so that the kubelets and the
controllers read everything again.`,
		Example: `  quorumd kubeadm restore`,
		Args:    cobra.NoArgs,
	}
	flags := addControlPlaneFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		node, _, err := a.controlPlaneNode(flags)
		if err != nil {
			return err
		}
		p, err := a.loadPlan(flags.dir)
		if err != nil {
			return err
		}
		r, err := node.Restore(cmd.Context(), p, a.step)
		if err != nil && cmd.Context().Err() != nil {
			return errors.New("the restore was interrupted, and no data is lost: keep the control plane stopped, and repeat this command")
		}
		if err != nil {
			return err
		}
		if r.Already {
			a.ui.say("Nothing was changed, because this node has already taken this step.")
		}
		if r.Archive != "" {
			a.ui.say("The old data is in %s.", clean(r.Archive))
		}
		_, err = fmt.Fprintf(a.ui.out, "%s has the data of revision %d, as the new cluster %s.\n", clean(node.DataDir), p.DataRevision, r.Cluster)
		a.ui.say("When all nodes have come this far, start the control plane on each: %s", clean(node.StartCommand()))
		return err
	}
	return cmd
}

// awaitRestored returns what it has seen when all members serve the restored data.
func (a *app) awaitRestored(ctx context.Context, node controlplane.Node, dir string) (string, error) {
	p, err := a.loadPlan(dir)
	if err != nil {
		return "", err
	}
	cluster, err := p.Cluster()
	return fmt.Sprintf("Restored: etcd on %s serves the data of revision %d, as the new cluster %s (prepared on %s).", controlplane.Names(p.Members), p.DataRevision, cluster, p.PreparedAt()),
		cmp.Or(err, node.AwaitRestored(ctx, p, a.step))
}
