package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/agent/restore/controlplane"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// loadPlan warns if a stored plan says that its data can lack writes.
func loadPlan(a *cli.App, node controlplane.Node, dir string) (controlplane.Plan, error) {
	p, err := node.LoadPlan(dir, time.Now())
	if err == nil && p.Incomplete {
		a.UI.Say("warning: this data can lack writes, as 'quorumd kubeadm prepare' has said on %s", p.PreparedAt())
	}
	return p, err
}

func kubeadmRestoreCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore",
		Short: "Replace the data of this node's stopped etcd with the prepared data",
		Long: `Replace the data of this node's etcd with that of 'quorumd kubeadm prepare'. Run the command on
each node, after you have stopped the control plane on all of them.

The command refuses while etcd or kube-apiserver runs on this node, while the kubelet has their
manifests, and while the old cluster responds on another node. Nothing is deleted. The old data
moves to a directory whose name ends in .archive. If the command is interrupted, run it again.
Until it has begun to move the old data, --cancel ends an interrupted restore on this node.

The revisions of the new cluster are above those of the old one, so that the kubelets and the
controllers read everything again.`,
		Example: `  quorumd kubeadm restore`,
		Args:    cobra.NoArgs,
	}
	flags := addControlPlaneFlags(cmd)
	cancel := cmd.Flags().Bool("cancel", false, "give up an interrupted restore that has not changed this node's data")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		node, cfg, err := a.ControlPlaneNode(flags)
		if err != nil {
			return err
		}
		if *cancel {
			return cli.AskAndAct(cmd.Context(), cli.NodeChange{StateDir: cfg.StateDir,
				Check: func(context.Context) ([]string, error) { return nil, node.CheckCancel() },
				Act:   func(context.Context) error { return cancelKubeadmRestore(a, node) }})
		}
		p, err := loadPlan(a, node, flags.Dir)
		if err != nil {
			return err
		}
		a.Step("checking the data and the other nodes")
		// The plan has all that the operator has agreed to, and the agent never changes an etcd with an owner.
		err = cli.AskAndAct(cmd.Context(), cli.NodeChange{StateDir: cfg.StateDir,
			Check: func(ctx context.Context) ([]string, error) {
				return nil, cmp.Or(restore.CheckDataInReach(cfg.StateDir), node.CheckRestore(ctx, p))
			},
			Act: func(ctx context.Context) error { return restorePlan(ctx, a, node, p) }})
		if err != nil && cmd.Context().Err() != nil {
			return errors.New("the restore was interrupted, and no data is lost: keep the control plane stopped, and repeat this command")
		}
		return err
	}
	return cmd
}

func restorePlan(ctx context.Context, a *cli.App, node controlplane.Node, p controlplane.Plan) error {
	r, err := node.Restore(ctx, p, a.Step)
	if len(r.Archives) > 0 {
		a.UI.Say("The old data is in %s.", cli.Clean(strings.Join(r.Archives, " and ")))
	}
	if err != nil {
		return err
	}
	if r.Already {
		a.UI.Say("Nothing was changed, because this node has already taken this step.")
	}
	_, err = fmt.Fprintf(a.UI.Out, "%s has the data of revision %d, as the new cluster %s.\n", cli.Clean(node.DataDir), p.DataRevision, r.Cluster)
	a.UI.Say("When all nodes have come this far, start the control plane on each: %s", cli.Clean(node.StartCommand()))
	return err
}

func cancelKubeadmRestore(a *cli.App, node controlplane.Node) error {
	hasData, err := node.Cancel()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(a.UI.Out, "Canceled the restore on this node. It has not changed the data in %s.\n", cli.Clean(node.DataDir))
	if hasData {
		a.UI.Say("If the control plane is stopped, and no other node has replaced its data, run: %s", cli.Clean(node.StartCommand()))
	} else {
		a.UI.Say("That directory has no data, so keep the control plane stopped. The kubelet would start an empty cluster.")
	}
	return err
}

// awaitRestored returns what it has seen when all members serve the restored data.
func awaitRestored(ctx context.Context, a *cli.App, node controlplane.Node, dir string) (string, error) {
	p, err := loadPlan(a, node, dir)
	if err != nil {
		return "", err
	}
	cluster, err := p.Cluster()
	return fmt.Sprintf("Restored: etcd on %s serves the data of revision %d, as the new cluster %s (prepared on %s).", controlplane.Names(p.Members), p.DataRevision, cluster, p.PreparedAt()),
		cmp.Or(err, node.AwaitRestored(ctx, p, a.Step))
}
