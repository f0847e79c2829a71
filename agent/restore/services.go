package restore

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/units"
)

// This file stops and starts the agent and etcd.

// startsWithin is more than an agent needs to start, or to start its member.
const startsWithin = time.Minute

// NotBegun is an error of [Restore.ExcludeAgent] from before its first change. The status shows no step after it.
type NotBegun struct{ Err error }

func (e NotBegun) Error() string { return e.Err.Error() }
func (e NotBegun) Unwrap() error { return e.Err }

// ExcludeAgent stops the agent, and keeps it from changing this node. etcd keeps running. The function undo takes
// that back, also after ctx has ended.
func (r *Restore) ExcludeAgent(ctx context.Context, report func(string)) (undo func() error, err error) {
	agent, err := r.conn.State(ctx, units.AgentUnit)
	if err != nil {
		return nil, NotBegun{err}
	}
	if err := r.hold(); err != nil {
		return nil, NotBegun{err}
	}
	if r.Managed {
		report("stopping " + units.AgentUnit)
		if err := r.conn.Stop(ctx, units.AgentUnit); err != nil {
			return nil, err
		}
	}
	if r.agentLock, err = r.store.Lock(); err != nil {
		return nil, err
	}
	return func() (err error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), startsWithin)
		defer cancel()
		if r.admitAgent(); !agent.Stopped() {
			err = r.start(ctx, units.AgentUnit)
		}
		r.saved = r.found
		return errors.Join(err, r.store.SaveRestore(r.found))
	}, nil
}

func (r *Restore) admitAgent() {
	if r.agentLock != nil {
		_ = r.agentLock.Close() // ignore the error, because the file has only a pid
		r.agentLock = nil
	}
}

// stop stops the agent and etcd.
func (r *Restore) stop(ctx context.Context, report func(string)) error {
	if r.agentLock == nil {
		if _, err := r.ExcludeAgent(ctx, report); err != nil {
			return err
		}
	}
	report("stopping " + r.cfg.Etcd.Unit)
	return r.unit.Stop(ctx, model.StopEtcd{Pause: !r.Managed})
}

// startAgent starts the agent, lets it start at boot again, and waits until it listens. While the phase holds the
// node, the agent only shows that phase to the other nodes. So a caller can check them once more, and of two nodes
// that start different clusters at the same time, at least one sees the other.
func (r *Restore) startAgent(ctx context.Context, report func(string)) error {
	r.admitAgent()
	report("starting " + units.AgentUnit)
	if err := r.conn.Enable(ctx, units.AgentUnit); err != nil && ctx.Err() == nil { // start it anyway, so that etcd comes back
		report(fmt.Sprintf("warning: the agent may not start at boot (%v); to change that, run: %s", err, shell.Command("systemctl enable", units.AgentUnit)))
	}
	if err := r.start(ctx, units.AgentUnit); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, startsWithin,
		fmt.Errorf("the agent does not listen on %s; to see why, run: journalctl -u quorumd", r.cfg.Listen.Control))
	defer cancel()
	for !r.agentListens(ctx) {
		if !sleep.For(ctx, 50*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// agentListens tries the control socket, which the agent opens after its ports.
func (r *Restore) agentListens(ctx context.Context) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", r.cfg.Listen.Control)
	return err == nil && conn.Close() == nil
}

// agentRuns reports whether systemd runs the agent, or is starting it.
func (r *Restore) agentRuns(ctx context.Context) bool {
	agent, err := r.conn.State(ctx, units.AgentUnit)
	return err == nil && !agent.Stopped()
}

func (r *Restore) start(ctx context.Context, unit string) error {
	if err := r.conn.ResetFailed(ctx, unit); err != nil {
		return err
	}
	return r.conn.Start(ctx, unit)
}
