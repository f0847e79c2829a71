package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/daemon/loop"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/member/etcdchange"
	"github.com/quorumd/quorumd/agent/member/rollback"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/units"
)

// This file connects the agent, the guard and the commands with what is known about a rollback of /etc.

const (
	// checkFilesEvery can be long, because a rollback needs a boot, and the agent also checks at its start and its end.
	checkFilesEvery = time.Minute
	// checkOutdatedEvery is how soon the status follows an operator's repair.
	checkOutdatedEvery = 5 * time.Second
	// guardWaitsForSystemd is how long the guard can delay etcd to learn its version.
	guardWaitsForSystemd = 10 * time.Second
)

// checkFiles must run before the agent uses a CA or a key.
func (n *node) checkFiles() {
	if n.configFile == "" {
		return
	}
	n.files = rollback.NewWatch(n.loaded, n.configFile, n.log)
	if hasOwnCertificates := n.cfg.Certificates.CA == "" && !n.files.Last().IsOutdated(n.configFile); hasOwnCertificates {
		_ = durable.Remove(rollback.IssuedCopy(n.cfg.StateDir)) // if a copy stays and matters, the guard names the step
	}
}

// watchFiles tells the loop which files are outdated. Call it before the loop runs.
func (n *node) watchFiles(ctx context.Context, g *errgroup.Group, running *loop.Agent) {
	if n.files == nil {
		return
	}
	last := n.files.Last().Outdated()
	running.SetOutdatedFiles(last)
	g.Go(func() error {
		for again := true; again; {
			every := checkFilesEvery
			if len(last) > 0 {
				every = checkOutdatedEvery
			}
			again = sleep.For(ctx, sleep.UntilBeat(n.started, every))
			if now := n.awaitCheck(ctx, last); !slices.Equal(now, last) {
				last = now
				running.SetOutdatedFiles(now)
			}
		}
		return nil
	})
}

// awaitCheck returns the outdated files. A disk that hangs delays the end of the agent only for a moment.
func (n *node) awaitCheck(ctx context.Context, last []string) []string {
	done := make(chan []string, 1)
	go func() { done <- n.files.Check().Outdated() }()
	for {
		select {
		case now := <-done:
			return now
		case <-time.After(2 * time.Second):
			if ctx.Err() != nil {
				return last
			}
		}
	}
}

// refuseEndedCAs gives the agent's own starts the guard's check of the CAs, after the repair that is possible.
func (n *node) refuseEndedCAs(issued *issuer.Issuer) error {
	if issued != nil {
		if err := issued.Repair(); err != nil {
			return err
		}
	}
	return checkCAs(n.cfg.StateDir, rollback.Look(n.cfg.StateDir))
}

// CheckRollback is the part of quorumd guard that refuses an ended CA, and an etcd whose version does not fit its data.
func CheckRollback(ctx context.Context, store record.Store, dirs datadir.Dirs) error {
	files := rollback.Look(store.Dir)
	if err := checkCAs(store.Dir, files); err != nil {
		return err
	}
	starts := store.LoadStarts()
	if files.Unit == "" || starts.Run == "" {
		return nil
	}
	if err := etcdchange.CheckVersion(versionOfUnit(ctx, files.Unit), starts, dirs); err != nil {
		return fmt.Errorf("%w: %s", err, etcdchange.InstallAgain)
	}
	return nil
}

func checkCAs(stateDir string, files rollback.State) error {
	const ended = "%s has a CA that has ended on the node, as after a rollback: %s; to accept that CA again, run: %s"
	if path := issuer.WithEndedCA(rollback.IssuedCopy(stateDir)); path != "" {
		return fmt.Errorf(ended, path, "the agent repairs the file and starts etcd, so run 'systemctl start quorumd'", model.ForgetCommand("files"))
	}
	if path := files.WithEndedCA(); path != "" {
		return fmt.Errorf(ended, path, "put the newest file and the node's certificates back", model.ForgetCommand("files"))
	}
	return nil
}

// versionOfUnit returns "" after an error, because etcd must also start without D-Bus.
func versionOfUnit(ctx context.Context, unit string) string {
	ctx, cancel := context.WithTimeout(ctx, guardWaitsForSystemd)
	defer cancel()
	conn, err := units.Dial(ctx, units.Options{})
	if err != nil {
		return ""
	}
	defer conn.Close()
	version, _ := (&units.EtcdVersion{Unit: unit, Services: conn}).Version(ctx)
	return version
}

// PlanAcceptFiles returns the function that accepts this node's files as they are, or nil if none is outdated.
func PlanAcceptFiles(_ context.Context, cfg config.Config, _ model.Record) (func() error, error) {
	files, issued := rollback.Look(cfg.StateDir), rollback.IssuedCopy(cfg.StateDir)
	switch {
	case issuer.WithEndedCA(issued) != "":
		return func() error { return errors.Join(files.Accept(), durable.Remove(issued)) }, nil
	case len(files.Outdated()) > 0:
		return files.Accept, nil
	}
	return nil, nil
}
