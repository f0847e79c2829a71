package repair

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/restore/controlplane"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/maintain"
)

func KubeadmCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "kubeadm",
		Short: "Restore the etcd of kubeadm, or list the files that a new machine needs",
		Long: `These commands are for a node on which 'quorumd setup-kubeadm' has run. They take etcd's name,
URLs and directory from its manifest. None of them stops or starts a pod. You do that by moving
the manifests to /etc/kubernetes/stopped, and back.

A restore has five steps. Finish each one on all nodes before you begin the next:

1. On one node, run 'quorumd kubeadm prepare --latest'. Copy /root/restore to the others.
2. Move the manifests away, and run 'quorumd kubeadm wait stopped'.
3. Run 'quorumd kubeadm restore'.
4. Move the manifests back.
5. Run 'quorumd kubeadm wait restored'.

If you are unsure where a node stands, 'quorumd status' names its next step.
docs/kubernetes.md has the whole commands, and the steps for a new machine.`,
		Example: `  quorumd kubeadm prepare --latest
  quorumd kubeadm files`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return cli.UsageError{Err: errors.New("a subcommand is required: prepare, restore, wait or files; to set up the agent, run: quorumd setup-kubeadm")}
		},
	}
	etcdctl := maintain.EtcdctlCommand(a)
	etcdctl.Hidden = true // the manual of 2a3e840c teaches it under this name
	cmd.AddCommand(kubeadmPrepareCommand(a), kubeadmRestoreCommand(a), kubeadmWaitCommand(a), kubeadmFilesCommand(a), etcdctl)
	return cmd
}

func addControlPlaneFlags(cmd *cobra.Command) *cli.ControlPlaneFlags {
	f := &cli.ControlPlaneFlags{}
	manifestFlag(cmd, &f.Manifest)
	cmd.Flags().StringVar(&f.Dir, "dir", controlplane.DefaultDir, "the directory of the prepared restore")
	return f
}

func manifestFlag(cmd *cobra.Command, path *string) {
	cmd.Flags().StringVar(path, "manifest", "", "where the manifest of etcd's static pod is while etcd runs (default: the one that setup-kubeadm has read)")
}

func kubeadmWaitCommand(a *cli.App) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "wait stopped|started|restored",
		Short: "Wait until the control plane has stopped, has started, or serves the restored data",
		Long: `Wait for the static pods, after you have moved their manifests:

  stopped   etcd and kube-apiserver have ended on this node
  started   this node's etcd serves, and its kube-apiserver accepts connections
  restored  each member serves a client with the data that 'quorumd kubeadm prepare' has written

The command exits with 0 only when it has seen that. It fails at once if a manifest is in the
wrong directory, or if a member runs another cluster than the restored one.`,
		Example: `  quorumd kubeadm wait stopped
  quorumd kubeadm wait restored --timeout 20m`,
		ValidArgs: []string{"stopped", "started", "restored"},
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 || cobra.OnlyValidArgs(cmd, args) != nil {
				return errors.New("exactly one of stopped, started and restored is required")
			}
			return nil
		},
	}
	flags := addControlPlaneFlags(cmd)
	cmd.Flags().DurationVar(&timeout, "timeout", 5*time.Minute, "maximum time to wait")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if timeout <= 0 {
			return cli.Mistake("--timeout must be positive, for example 5m")
		}
		node, _, err := a.ControlPlaneNode(flags)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeoutCause(cmd.Context(), timeout, fmt.Errorf("timed out after %s", timeout))
		defer cancel()
		var seen string
		switch args[0] {
		case "stopped":
			seen, err = "The control plane has stopped on this node.", node.AwaitStopped(ctx, a.Step)
		case "started":
			seen, err = "The control plane has started on this node.", node.AwaitStarted(ctx, a.Step)
		default:
			seen, err = awaitRestored(ctx, a, node, flags.Dir)
		}
		if err == nil {
			_, err = fmt.Fprintln(a.UI.Out, cli.Clean(seen))
		}
		return err
	}
	return cmd
}

func kubeadmFilesCommand(a *cli.App) *cobra.Command {
	var manifest string
	cmd := &cobra.Command{
		Use:   "files",
		Short: "List the files that you must keep besides the backups",
		Long: `Print the files and directories that a new machine needs to replace this node, one on each line.
No backup of etcd contains them. Without them, the certificates and tokens of the cluster are
invalid, and encrypted Secrets are permanently lost.

The list has the manifests, each file that their flags name, the directories of the CAs, the
kubeconfigs, and the settings of the kubelet and of quorumd. It lacks what only these files
name, such as the key of a KMS plugin. docs/kubernetes.md shows how to pack and use them.`,
		Example: `  quorumd kubeadm files`,
		Args:    cobra.NoArgs,
	}
	manifestFlag(cmd, &manifest)
	cmd.RunE = func(*cobra.Command, []string) error {
		paths, err := filesToKeep(a, manifest)
		if err != nil {
			return cli.UsageError{Err: err}
		}
		for _, path := range paths {
			if _, err := fmt.Fprintln(a.UI.Out, cli.Clean(path)); err != nil {
				return err
			}
		}
		return nil
	}
	return cmd
}

func filesToKeep(a *cli.App, manifest string) ([]string, error) {
	own := []string{filepath.Dir(config.DefaultPath), config.Path(a.ConfigPath, a.Environ)}
	if key := a.QuietConfig().Backup.Encryption.KeyFile; key != "" {
		own = append(own, key)
	}
	return controlplane.Files(a.ManifestPath(manifest), append(own, controlplane.NodeFiles...)...)
}

// SayFilesToKeep tells the operator of a new node what its backups lack.
func SayFilesToKeep(a *cli.App, manifest string) {
	paths, err := filesToKeep(a, manifest)
	if err != nil {
		a.UI.Say("warning: cannot list the files that you must keep besides the backups: %s", cli.Clean(err.Error()))
		return
	}
	a.UI.Say("The backups contain only etcd's data. To survive the loss of this machine, also keep a copy of these files elsewhere:")
	for _, path := range paths {
		a.UI.Say("  %s", cli.Clean(path))
	}
	a.UI.Say("To see how, run: quorumd docs kubernetes keep-the-files-of-kubernetes")
}
