//go:build linux

package defaults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/frugal"
	"github.com/quorumd/quorumd/test/kit/long"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

type group struct {
	*processhosts.Fleet
	t   *testing.T
	ctx context.Context
	// plain reports whether new hosts get etcd.tls: off.
	plain atomic.Bool
}

func (g *group) must(err error) {
	g.t.Helper()
	if err != nil {
		result.Fatal(g.t, err)
	}
}

func (g *group) provision(h *processhosts.Host, _ string) error {
	if g.plain.Load() {
		return nil
	}
	return h.RemovePlainKey()
}

// await repeats a command on the oldest host until it prints a text.
func (g *group) await(command, want string) {
	g.t.Helper()
	g.must(fleetcheck.Until(g.ctx, 200*time.Millisecond, fmt.Sprintf("%q from quorumd %s", want, command), func(ctx context.Context) error {
		hosts := g.Hosts()
		if len(hosts) == 0 {
			return errors.New("no host is on")
		}
		cmd := exec.CommandContext(ctx, hosts[0].Quorumd, strings.Fields(command)...)
		cmd.Env = hosts[0].AgentEnv()
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), want) {
			return fmt.Errorf("it has printed %q (%v)", out, err)
		}
		return nil
	}))
}

// wantSettings waits for a healthy cluster, and checks with which settings each etcd runs.
func (g *group) wantSettings() {
	g.t.Helper()
	_, err := g.Settle(g.ctx)
	g.must(err)
	for _, h := range g.Hosts() {
		if env := etcdunit.EnvironmentOf(h.Machine().UnitPID(processhosts.EtcdUnit)); env["ETCD_AUTO_COMPACTION_RETENTION"] != "1h" || env["ETCD_CORRUPT_CHECK_TIME"] != "3h" {
			g.t.Errorf("etcd on %s runs with %v, want compaction and corruption checks", h.ID, env)
		}
	}
}

func (g *group) awaitInstances(n int) {
	g.t.Helper()
	g.must(fleetcheck.Until(g.ctx, 100*time.Millisecond, fmt.Sprint(n, " instances"), func(context.Context) error {
		if got := len(g.Instances()); got != n {
			return fmt.Errorf("the group has %d", got)
		}
		return nil
	}))
}

func TestNothingButDefaults(t *testing.T) {
	long.Test(t)
	const within = 4 * time.Minute
	g := &group{t: t}
	bin, err := processhosts.Build(t.Context(), "3.6", "", os.Stderr)
	g.must(err)
	bin.Runtime = frugal.Env()
	ctx, cancel := context.WithTimeoutCause(t.Context(), within, result.NotWithin(within))
	defer cancel()
	g.ctx = ctx
	g.Fleet, err = processhosts.New(processhosts.Config{Binaries: bin, Provision: g.provision, AgentEnv: []string{"QUORUMD_LIFECYCLE_ZERO_WAIT=1s"}})
	g.must(err)
	defer func() { g.must(g.Close()) }()

	t.Log("no cluster starts before the operator has decided about TLS")
	g.must(g.Launch(1))
	g.await("status", "etcd.tls: off")
	g.await("bootstrap --fresh --yes", "etcd.tls: off")
	g.plain.Store(true)
	g.must(g.Cloud.TerminateInstance(g.Hosts()[0].ID))
	g.wantSettings()
	client, err := g.Client(g.Endpoints()...)
	g.must(err)
	defer client.Close()
	_, err = client.Put(ctx, "order", "paid")
	g.must(err)

	t.Log("after a wrong desired capacity, a node without that decision joins, and gets the data and the settings")
	g.plain.Store(false)
	first := g.Hosts()[0].ID
	g.must(g.Scale(0))
	g.await("status", "'quorumd accept-loss' on "+first)
	g.must(g.Scale(1))
	g.wantSettings()
	g.awaitInstances(1)
	next, err := g.Client(g.Endpoints()...)
	g.must(err)
	defer next.Close()
	read, err := next.Get(ctx, "order")
	g.must(err)
	if len(read.Kvs) != 1 || g.Hosts()[0].ID == first {
		t.Errorf("the key order has %v on %s, want its value on a new node", read.Kvs, g.Hosts()[0].ID)
	}

	t.Log("the operator gives the data up")
	g.must(g.Scale(0))
	g.await("accept-loss --yes", "The data is given up")
	g.awaitInstances(0)
}
