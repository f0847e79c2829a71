package service

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/daemon"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member/platform"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func GuardCommand(a *cli.App) *cobra.Command {
	var stateDir, dataDir string
	defaults := config.Default()
	cmd := &cobra.Command{
		Use:   "guard",
		Short: "Check whether etcd is allowed to start on this machine without the agent",
		Long: `Check whether etcd is allowed to start on this machine without the agent. etcd is allowed
to start if all of these conditions are true:
  - An agent has allowed the start on this machine.
  - etcd's data directory has the data of this node's member. Before the first start of
    etcd, the directory may also be empty, but only until the next reboot of the machine.
  - Each mount point and symbolic link that has led to this data exists.
  - ETCD_FORCE_NEW_CLUSTER is not set, or there are no other members.
  - etcd's file of CAs has none that has ended on this node.
  - etcd would not listen without TLS, if it has once served with TLS only.
  - etcd's version is not known to be too old for its data.

etcd's unit runs this command before every start (10-quorumd-guard.conf). The command
needs no agent, no configuration file and no network, and it changes nothing. If etcd is
not allowed to start, the agent decides what to do.

Exit codes:
  0  etcd is allowed to start
  1  etcd is not allowed to start, or the check failed; the message contains the reason`,
		Example: "  quorumd guard --state-dir /var/lib/quorumd --data-dir /var/lib/etcd",
		Args:    cobra.NoArgs,
	}
	cmd.Flags().StringVar(&stateDir, "state-dir", defaults.StateDir, "the agent's state_dir")
	cmd.Flags().StringVar(&dataDir, "data-dir", defaults.Etcd.DataDir, "etcd's data directory, if the agent has not saved its path")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		// Ignore the configuration file and the other variables, because an error there must not prevent etcd from starting.
		aboutMachine := slices.DeleteFunc(slices.Clone(a.Environ), func(v string) bool { return !strings.HasPrefix(v, "QUORUMD_SYSTEMD_") })
		cfg, _, err := config.Parse("environment", nil, aboutMachine)
		if err != nil {
			return err
		}
		here, boot, err := platform.ThisMachine(cfg.Systemd)
		if err != nil {
			return fmt.Errorf("etcd is not allowed to start: %w", err)
		}
		store := record.Store{Dir: stateDir}
		dirs := datadir.Dirs(store.AllowedDirs())
		if dirs.Data == "" {
			dirs.Data = dataDir
		}
		data, err := inspectData(store, dirs)
		if err != nil {
			return fmt.Errorf("etcd is not allowed to start: %w", err)
		}
		if err := store.EtcdAllowed(here, boot, data); err != nil {
			return fmt.Errorf("etcd is not allowed to start: %w", err)
		}
		if err := daemon.CheckRollback(cmd.Context(), store, dirs); err != nil {
			return fmt.Errorf("etcd is not allowed to start: %w", err)
		}
		if err := daemon.CheckClosed(cmd.Context(), store, a.Environ); err != nil {
			return fmt.Errorf("etcd is not allowed to start: %w", err)
		}
		return store.CheckForced(a.Environ)
	}
	return cmd
}

// inspectData reads etcd's directories. It checks the mounts first. Otherwise a mount that appears
// between the two steps would make an old copy below the mount point look like the member's data.
func inspectData(store record.Store, dirs datadir.Dirs) (model.Data, error) {
	rec, err := store.Load()
	if err != nil {
		return model.Data{}, err
	}
	if path, err := datadir.Unmounted(rec.Volume.Mounts.Paths()); err != nil || path != "" {
		return model.Data{Empty: true, Unmounted: path}, err
	}
	data, err := datadir.Inspect(dirs)
	data.Volume = datadir.Volume(dirs, store.Dir)
	return data, err
}
