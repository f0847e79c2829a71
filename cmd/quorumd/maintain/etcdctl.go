package maintain

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/member/etcdctl"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/restore/controlplane"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func EtcdctlCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "etcdctl ARGUMENTS",
		Short: "Run etcd's own client, with the agent's certificate and user",
		Long: `Run etcdctl as root on a node, without setting it up. The program comes from the directory, the
container or the pod of this node's etcd, or else from PATH. It runs on the host, so a saved
snapshot is there, too. It needs neither the agent nor the API server of Kubernetes.

All arguments except a first --config go to etcdctl, and the exit code is that of etcdctl. It
connects to this node's member with the agent's credentials, unless its flags or ETCDCTL_ENDPOINTS
say otherwise. It uses no proxy. Nothing checks the command for you: it can delete each key, and
remove each member.`,
		Example: `  quorumd etcdctl member list -w table
  quorumd etcdctl endpoint health
  quorumd etcdctl endpoint status --cluster -w table`,
		DisableFlagParsing:    true,
		DisableFlagsInUseLine: true,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 && args[0] == "--config" { // quorumd's own flag, which etcdctl does not have
			a.ConfigPath, args = args[1], args[2:]
		} else if len(args) > 0 && strings.HasPrefix(args[0], "--config=") {
			a.ConfigPath, args = strings.TrimPrefix(args[0], "--config="), args[1:]
		}
		if len(args) == 0 || args[0] == "--help" || args[0] == "-h" {
			return cmd.Help()
		}
		program, err := nodesEtcdctl(cmd.Context(), a, args)
		if err != nil {
			return err
		}
		program.Stdin, program.Stdout, program.Stderr = a.UI.In, a.UI.Out, a.UI.Err
		err = program.Run()
		if failed, ok := errors.AsType[*exec.ExitError](err); ok && failed.Exited() {
			return cli.StateError{Code: failed.ExitCode()} // etcdctl has printed why
		}
		return err
	}
	return cmd
}

// nodesEtcdctl asks neither the agent nor the platform, because an operator needs it when they fail.
func nodesEtcdctl(ctx context.Context, a *cli.App, args []string) (*exec.Cmd, error) {
	if _, _, err := config.Load(a.ConfigPath, a.Environ); errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil, cli.UsageError{Err: err} // the defaults can lead to another cluster
	}
	if err := a.AwaitsSetup(); err != nil {
		return nil, err
	}
	cfg := a.RunningConfig()
	if manifest := a.SourceManifest(); manifest != "" && cfg.Etcd.HasOwner() {
		if pod, err := controlplane.ReadNode(manifest, cfg); err == nil { // it can be newer than the configuration
			return pod.Etcdctl(ctx, args, a.Environ)
		}
	}
	saved, err := record.Store{Dir: cfg.StateDir}.Load() // a damaged file only has no endpoints
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w; run the command as root", err)
	}
	dir, pid := cli.LocalData(cfg)
	node := etcdctl.Node{Etcd: cfg.Etcd, DataDir: dir, Endpoints: slices.Concat(cfg.Etcd.Endpoints, saved.Endpoints)}
	switch {
	case len(node.Endpoints) == 0:
		node.Endpoints = []string{cfg.Etcd.ClientURL("127.0.0.1")}
	case pid != 0:
		node.Endpoints = etcdctl.PreferLocal(ctx, node.Endpoints)
	}
	node.Endpoints = withTLSWherePossible(ctx, cfg.Etcd, node.Endpoints)
	return node.Command(ctx, args, a.Environ)
}

// withTLSWherePossible is for members that serve TLS, and still advertise plain URLs. The certificate can be the login.
func withTLSWherePossible(ctx context.Context, e config.Etcd, urls []string) (secure []string) {
	sets, err := member.NewCertSets(e, nil)
	if e.TLS == "" || err != nil || sets.Client == nil {
		return urls
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	for _, u := range urls {
		if _, address, _ := strings.Cut(u, "://"); model.IsHTTPS(u) || sets.Client.Try(ctx, dial, address) == nil {
			secure = append(secure, model.WithScheme("https", u))
		}
	}
	if secure == nil {
		return urls
	}
	return secure
}
