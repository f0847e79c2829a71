package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/durable"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/sleep"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/cmd/quorumd/internal/kubeadm"
	"github.com/quorumd/quorumd/units"
)

func (a *app) setupKubeadmCommand() *cobra.Command {
	var manifest string
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "setup-kubeadm",
		Short: "Configure and start the agent next to the etcd of kubeadm",
		Long: `Configure and start the agent on a node of Kubernetes' control plane. Run the command on each of them.

The command reads etcd's URLs, certificates and directory from kubeadm's manifest, and writes
quorumd.yaml. It changes no file of Kubernetes. The agent then backs up etcd, compares its
members, and says what is wrong. It never starts or stops etcd, and never changes its members.
Reboots stay off until you turn them on.

If the node already has such a configuration, the command keeps it, and only starts the agent.`,
		Example: `  quorumd setup-kubeadm
  quorumd setup-kubeadm --dry-run    # only prints the configuration`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().StringVar(&manifest, "manifest", kubeadm.DefaultManifest, "the manifest of etcd's static pod")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print the configuration, and change nothing")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		text, err := kubeadm.Config(manifest, time.Now())
		if err != nil {
			return usageError{err}
		}
		if dryRun {
			_, err := a.ui.out.Write(text)
			return err
		}
		if err := a.saveFirstConfig(text); err != nil {
			return err
		}
		if err := a.checkPorts(kubeadm.ListenURLs(manifest)); err != nil {
			return err
		}
		if err := enableAgent(cmd.Context()); err != nil {
			return fmt.Errorf("%w; install quorumd's package, and repeat this command as root", err)
		}
		a.sayFilesToKeep(manifest)
		return a.awaitAdoption(cmd.Context())
	}
	return cmd
}

// saveFirstConfig never replaces a file, because an operator can have edited it.
func (a *app) saveFirstConfig(text []byte) error {
	path := config.Path(a.configPath, a.environ)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		err := errors.Join(durable.MkdirAll(filepath.Dir(path), 0o755), durable.MkdirAll(cloudconfig.LocalBackupDir, 0o700))
		if err == nil {
			err = durable.WriteFile(path, text, 0o644)
		}
		if err != nil {
			return fmt.Errorf("write the configuration: %w; repeat this command as root", err)
		}
		a.ui.say("Wrote %s.", path)
		return nil
	}
	c, _, err := a.load()
	if err != nil {
		return err
	}
	if !c.Etcd.HasOwner() {
		return mistake("%s is for an etcd that runs as %s: if you no longer need that file, move it away, and repeat this command", path, c.Etcd.Unit)
	}
	a.ui.say("Kept %s. To see what this command would write, add --dry-run.", path)
	return nil
}

// checkPorts refuses a configuration with a port that etcd needs. It says if the other nodes must allow an unusual one.
func (a *app) checkPorts(etcdURLs []string) error {
	l := a.quietConfig().Listen
	for _, p := range l.Ports() {
		if url := p.Blocks(etcdURLs); url != "" {
			return mistake("etcd listens at %s, so the agent must not use %s: %s, and repeat this command", url, p.Address, p.Remedy())
		}
	}
	if l.AgentPort() != config.Default().Listen.AgentPort() {
		a.ui.say("The agents use TCP port %d (listen.agents). It must be the same on all nodes, and open between them.", l.AgentPort())
	}
	return nil
}

func enableAgent(ctx context.Context) error {
	conn, err := units.Dial(ctx, units.Options{})
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.Enable(ctx, units.AgentUnit); err != nil {
		return err
	}
	return conn.Start(ctx, units.AgentUnit)
}

// adoptsWithin is how long a new agent can take to find its healthy member.
const adoptsWithin = 30 * time.Second

// awaitAdoption waits until the agent reports that its member is healthy.
func (a *app) awaitAdoption(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, adoptsWithin)
	defer cancel()
	for path := a.controlPath(""); sleep.For(ctx, statusPoll); {
		// The agent does not respond at first.
		if s, err := localStatus(ctx, path); err == nil && s.Reason(string(model.ConcernJoin)) == string(model.Healthy) {
			a.ui.say("The agent runs next to member %s of etcd. To see the cluster, run: quorumd status", s.Record.Member)
			return nil
		}
	}
	return errors.New("the agent is enabled, but has not found a healthy etcd on this node yet; to see why, run: quorumd status")
}

// awaitsSetup returns an error on a node of kubeadm that has no configuration. The defaults are those of AWS, so
// a command would contact instance metadata there.
func (a *app) awaitsSetup() error {
	_, noConfig := os.Lstat(config.Path(a.configPath, a.environ))
	_, noManifest := os.Lstat(kubeadm.DefaultManifest)
	if lacksConfig := errors.Is(noConfig, fs.ErrNotExist) && !a.platform().Static(); lacksConfig && noManifest == nil {
		return mistake("kubeadm runs etcd on this node, and the agent has no configuration yet; run: quorumd setup-kubeadm")
	}
	return nil
}
