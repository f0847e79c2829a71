//go:build linux

package releases

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/frugal"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

var logs = flag.String("logs", "", "keep the logs of the hosts in this directory")

// check ends the test after an error. CI repeats the test if the error is only a timeout.
func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		result.Fatal(t, err)
	}
}

// cluster is a fleet in which each host has its own binary of quorumd.
type cluster struct {
	*processhosts.Fleet
	t   *testing.T
	ctx context.Context

	mu       sync.Mutex
	template launchTemplate
}

// launchTemplate is what new hosts get.
type launchTemplate struct {
	binary string
	names  *strings.Replacer // gives the keys of a configuration the names that the binary knows
}

// launch starts a cluster of the given size, and waits until it has settled.
func launch(t *testing.T, b build, size int, cfg processhosts.Config) *cluster {
	t.Helper()
	const limit = 6 * time.Minute
	ctx, cancel := context.WithTimeoutCause(t.Context(), limit, result.NotWithin(limit))
	t.Cleanup(cancel)
	c := &cluster{t: t, ctx: ctx}
	c.useForNewHosts(b)
	cfg.Binaries, cfg.Provision = must(processhosts.Build(ctx, "3.6", b.binary, os.Stderr))(t), c.provision
	cfg.Binaries.Runtime = frugal.Env()
	if *logs != "" {
		cfg.Logs = filepath.Join(*logs, t.Name())
	}
	c.Fleet = must(processhosts.New(cfg))(t)
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	check(t, c.Launch(size))
	c.settle()
	return c
}

// useForNewHosts changes the binary in the launch template.
func (c *cluster) useForNewHosts(b build) {
	var names []string
	if !b.hasKey(c.t, "listen.agents") {
		names = []string{" agents:", " peer:", " sentinel_file:", " required_file:", " discovery_tag:", " members_tag:"}
	}
	if !b.hasKey(c.t, "listen.fleetlock_users") {
		names = append(names, processhosts.UsersKey(), "")
	}
	if _, err := b.run(c.t, "explain", string(model.TLSUndecided)); err != nil { // it refuses the key without certificates
		names = append(names, processhosts.PlainKey, "")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.template = launchTemplate{b.binary, strings.NewReplacer(names...)}
}

// provision installs the binary of the launch template. Hosts outside the first group are workers,
// which find the members by the exact value of the group's tag.
func (c *cluster) provision(h *processhosts.Host, group string) error {
	c.mu.Lock()
	template := c.template
	c.mu.Unlock()
	data, err := os.ReadFile(h.ConfigFile())
	if err != nil {
		return err
	}
	text := string(data)
	if group != processhosts.Group {
		tag := fmt.Sprintf("\netcd:\n  discovery_tag: %s=%x\n", lifecycle.ClusterTag, c.Cluster())
		if issues.MatchString(text) {
			text = issues.ReplaceAllString(text, "")
			tag += fmt.Sprintf("  ca_file: %s\n  cert_file: %[2]s\n  key_file: %[2]s\n", c.workerFile("ca"), c.workerFile("pair"))
		}
		text = "role: worker\n" + strings.Replace(text, "\netcd:\n", tag, 1)
	}
	h.Quorumd = filepath.Join(h.Dir, "quorumd")
	return errors.Join(os.Symlink(template.binary, h.Quorumd), os.WriteFile(h.ConfigFile(), []byte(template.names.Replace(text)), 0o600))
}

// issues matches the section of the configuration that only members can have.
var issues = regexp.MustCompile(`(?m)^certificates:\n(  .*\n)+`)

// workerFile returns the path of a file that the workers of a cluster with TLS read.
func (c *cluster) workerFile(name string) string {
	return filepath.Join(c.Dir(), "workers-"+name+".pem")
}

// until waits until ok returns nil, for at most two minutes.
func (c *cluster) until(what string, ok func(context.Context) error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeoutCause(c.ctx, 2*time.Minute, result.NotWithin(2*time.Minute))
	defer cancel()
	check(c.t, fleetcheck.Until(ctx, 200*time.Millisecond, what, ok))
}

func (c *cluster) settle() {
	c.t.Helper()
	must(c.Settle(c.ctx))(c.t)
}

// command runs a command with the binary of a host.
func (c *cluster) command(h *processhosts.Host, args ...string) (string, error) {
	return output(c.ctx, "", h.AgentEnv(), h.Quorumd, args...)
}

// await repeats a command until it succeeds, because an agent refuses requests while it starts.
func (c *cluster) await(h *processhosts.Host, args ...string) (out string) {
	c.t.Helper()
	c.until("quorumd "+strings.Join(args, " ")+" on "+h.ID, func(context.Context) (err error) {
		out, err = c.command(h, args...)
		return err
	})
	return out
}

// awaitStatus waits until ok accepts the status of a host's agent.
func (c *cluster) awaitStatus(h *processhosts.Host, what string, ok func(peer.Status) bool) {
	c.t.Helper()
	c.until(what+" on "+h.ID, func(ctx context.Context) error {
		s, err := c.Status(ctx, h.ID)
		if err == nil && !ok(s) {
			err = fmt.Errorf("the lock is %+v, and the decision is %+v", s.Lock, s.Decision)
		}
		return err
	})
}

// addWorker launches a group with one worker.
func (c *cluster) addWorker(group string) (h *processhosts.Host) {
	c.t.Helper()
	check(c.t, c.AddSeparateGroup(processhosts.SeparateGroup{Name: group}))
	c.until("the worker in "+group, func(context.Context) error {
		if g, _ := c.Cloud.Group(group); len(g.Instances) > 0 {
			h = c.Host(g.Instances[0].ID)
		}
		if h == nil || h.Machine() == nil {
			return errors.New("its machine is off")
		}
		return nil
	})
	return h
}

// holdAndQueue makes an operator acquire the lock on one member, and another member wait for it.
func (c *cluster) holdAndQueue() (holder, waiter *processhosts.Host) {
	c.t.Helper()
	followers, _, err := c.Followers(c.ctx)
	check(c.t, err)
	holder, waiter = c.Host(followers[0]), c.Host(followers[1])
	c.await(holder, "lock", "acquire", "--reason", "moving a volume")
	c.await(waiter, "reboot", "--reason", "new kernel")
	c.awaitLock(holder, holder, waiter)
	return holder, waiter
}

// awaitLock waits until the agent of h shows the lock of holdAndQueue.
func (c *cluster) awaitLock(h, holder, waiter *processhosts.Host) {
	c.t.Helper()
	c.awaitStatus(h, "the holder and the queue", func(s peer.Status) bool {
		l := s.Lock
		return l != nil && len(l.Holders) == 1 && l.Holders[0].Instance == holder.ID && len(l.Queue) == 1 && l.Queue[0].Instance == waiter.ID
	})
}

// tag returns the value of the group's tag quorumd:cluster-id.
func (c *cluster) tag() string {
	g, _ := c.Cloud.Group(processhosts.Group)
	for _, tag := range g.Tags {
		if tag.Key == lifecycle.ClusterTag {
			return tag.Value
		}
	}
	return ""
}
