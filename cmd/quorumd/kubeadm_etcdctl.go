package main

import (
	"errors"
	"os/exec"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/internal/controlplane"
)

func (a *app) kubeadmEtcdctlCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "etcdctl ARGUMENTS",
		Short: "Run the etcdctl of etcd's pod, with the agent's certificate",
		Long: `Run etcdctl on a node of the control plane, where kubeadm does not install it. The program comes
from the container of this node's etcd, or else from PATH. It runs on the host, so a saved
snapshot is there, too. The API server need not work.

All arguments except a first --config go to etcdctl, and the exit code is that of etcdctl. It connects to this node's
member with the agent's credentials, unless its flags or ETCDCTL_ENDPOINTS say otherwise. Nothing
checks the command for you: it can delete each key, and remove each member.`,
		Example: `  quorumd kubeadm etcdctl member list -w table
  quorumd kubeadm etcdctl endpoint status --cluster -w table`,
		DisableFlagParsing:    true,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 && args[0] == "--config" { // quorumd's own flag, which etcdctl does not have
				a.configPath, args = args[1], args[2:]
			} else if len(args) > 0 && strings.HasPrefix(args[0], "--config=") {
				a.configPath, args = strings.TrimPrefix(args[0], "--config="), args[1:]
			}
			if len(args) == 0 || args[0] == "--help" || args[0] == "-h" {
				return cmd.Help()
			}
			node, _, err := a.controlPlaneNode(&controlPlaneFlags{dir: controlplane.DefaultDir})
			if err != nil {
				return err
			}
			etcdctl, err := node.Etcdctl(cmd.Context(), args, a.environ)
			if err != nil {
				return err
			}
			etcdctl.Stdin, etcdctl.Stdout, etcdctl.Stderr = a.ui.in, a.ui.out, a.ui.err
			err = etcdctl.Run()
			if failed, ok := errors.AsType[*exec.ExitError](err); ok && failed.Exited() {
				return stateError{failed.ExitCode()} // etcdctl has printed why
			}
			return err
		},
	}
}

// etcdctl returns the words with which an operator runs that program on this node.
func (a *app) etcdctl() string {
	if a.sourceManifest() != "" {
		return model.PodsEtcdctl
	}
	return "etcdctl"
}
