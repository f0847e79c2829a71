//go:build faults && linux

package faults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// command runs a quorumd command on a host, with the host's configuration and its emulated AWS. It
// returns the standard output, followed by the standard error.
func (w *world) command(h *processhosts.Host, args ...string) (string, error) {
	return w.commandOf(w.Binaries().Quorumd, h, args...)
}

// commandOf is like command, but runs another build.
func (w *world) commandOf(binary string, h *processhosts.Host, args ...string) (string, error) {
	cmd := exec.CommandContext(w.ctx, binary, args...)
	cmd.Env = append(os.Environ(), h.AgentEnv()...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	out = append(out, stderr.Bytes()...)
	if err != nil {
		err = fmt.Errorf("quorumd %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

// advises returns an error unless the first two lines of `quorumd status` on a host match the
// pattern.
func (w *world) advises(h *processhosts.Host, pattern string) error {
	out, _ := w.command(h, "status") // fails whenever the cluster is not ok
	headline, err := fleetcheck.Headline(out)
	if err != nil {
		return err
	}
	if !regexp.MustCompile(pattern).MatchString(headline) {
		return fmt.Errorf("the first two lines of `quorumd status` on %s do not match %q:\n%s", h.ID, pattern, headline)
	}
	return nil
}

// These are patterns for advises.
const (
	namesRecover = `quorumd recover`
	namesRemedy  = `quorumd (recover|restore|bootstrap --fresh)`
	namesDoctor  = `quorumd doctor`
)

// readEvery is the pause between two runs of quorumd status.
const readEvery = 500 * time.Millisecond

// awaitWhile waits until the function done accepts the status. If the function safe returns an error first,
// awaitWhile returns this error at once.
func (w *world) awaitWhile(what string, safe, done func() error) error {
	var broken error
	err := fleetcheck.UntilShown(w.ctx, readEvery, what, func(context.Context) error {
		if broken = safe(); broken != nil {
			return nil
		}
		return done()
	})
	return errors.Join(broken, err)
}

// awaitAdvice waits until the first two lines of `quorumd status` on a host match the pattern.
func (w *world) awaitAdvice(h *processhosts.Host, pattern string) error {
	return fleetcheck.UntilShown(w.ctx, readEvery, "the advice of "+h.ID, func(context.Context) error { return w.advises(h, pattern) })
}

// stillWaits is how long a node must stay idle after it has asked for an operator. A node that
// continues on its own first checks for 15 s that no member is left.
const stillWaits = 20 * time.Second

// awaitOperatorNeeded waits until `quorumd status` on a new node matches the pattern. The node must
// start nothing until then, and for stillWaits after that.
func (w *world) awaitOperatorNeeded(h *processhosts.Host, pattern string) error {
	idle := func() error { return startsNothing(h) }
	if err := w.awaitWhile(h.ID+" to ask for an operator", idle, func() error { return w.advises(h, pattern) }); err != nil {
		return err
	}
	if err := fleetcheck.StaysTrue(w.ctx, stillWaits, idle); err != nil {
		return err
	}
	return w.advises(h, pattern)
}

// startsNothing returns an error if a new node has etcd data, or if its agent has tried to start
// etcd or to add a learner. The node must also keep its launch hook open.
func startsNothing(h *processhosts.Host) error {
	if h.Machine() == nil {
		return fmt.Errorf("the agent of %s must wait, but its instance has ended", h.ID)
	}
	lines, err := h.Journal()
	if err != nil {
		return err
	}
	for _, l := range lines {
		if l.Msg == processhosts.Acting && (l.Action == "start-etcd" || l.Action == "add-learner") {
			return fmt.Errorf("the agent of %s must wait, but has begun the action %s: %s", h.ID, l.Action, l.Raw)
		}
	}
	data, err := os.ReadDir(h.DataDir())
	if len(data) > 0 {
		return fmt.Errorf("the agent of %s must wait, but the data directory contains %v", h.ID, data)
	}
	return err
}

// onlyHost waits until a group has exactly one instance, and its machine is on.
func (w *world) onlyHost(group string) (h *processhosts.Host) {
	must(w.await("the machine of group "+group, func() error {
		g, _ := w.Cloud.Group(group)
		if len(g.Instances) != 1 {
			return fmt.Errorf("the group has %d instances", len(g.Instances))
		}
		if h = w.Host(g.Instances[0].ID); h == nil || h.Machine() == nil {
			return errors.New("the machine is off")
		}
		return nil
	}))
	return h
}

// scaleToZero ends the cluster, and returns its id when the group is empty.
func (w *world) scaleToZero() model.ClusterID {
	must(w.ScaleToZero(w.ctx))
	return w.awaitZero()
}

// awaitZero waits until the group is empty, and returns the id of its last cluster. After that,
// another cluster is allowed.
func (w *world) awaitZero() model.ClusterID {
	must(w.await("the group to be empty", func() error {
		if n := len(w.Instances()); n != 0 {
			return fmt.Errorf("the group has %d instances", n)
		}
		return nil
	}))
	old := w.clusterID()
	w.AllowNewCluster()
	return old
}

// scaleToOne launches an instance in the empty group, and returns its host.
func (w *world) scaleToOne() *processhosts.Host {
	must(w.Scale(1))
	return w.onlyHost(processhosts.Group)
}

// awaitAllKeys waits until the fleet has settled. The cluster must have all acknowledged writes.
func (w *world) awaitAllKeys() error {
	if _, err := w.Settle(w.ctx); err != nil {
		return err
	}
	return w.checkWrites()
}

// zeroAndBack scales a group of one instance to zero and back, and returns the id of the old
// cluster. The new node must continue with all writes, without an operator.
func (w *world) zeroAndBack() model.ClusterID {
	old := w.scaleToZero()
	w.scaleToOne()
	must(w.awaitAllKeys())
	return old
}

// clusterID returns the id that the cluster had when the fleet last settled.
func (w *world) clusterID() model.ClusterID { return model.ClusterID(w.Cluster()) }
