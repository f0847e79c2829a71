package commands

import (
	"math"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/test/kit/bubble"
)

// TestCommandsWait lets the agent or etcd go away when the agent has got a command's request.
func TestCommandsWait(t *testing.T) {
	t.Parallel()
	type stage = func(*stagedAgent)
	var (
		restarts    = func(g *stagedAgent) { g.away = 5 }
		ends        = func(g *stagedAgent) { g.away = math.MaxInt }
		elects      = func(g *stagedAgent) { g.etcdAway = 5 }
		etcdPauses  = func(g *stagedAgent) { g.etcdAway = 60 }
		etcdEnds    = func(g *stagedAgent) { g.etcdAway = math.MaxInt }
		noAnswer    = func(*stagedAgent) { loseAnswer() }
		noLock      = func(g *stagedAgent) { g.lock = model.Lock{} }
		noMembers   = func(g *stagedAgent) { g.status.Members = nil }
		terminating = func(g *stagedAgent) { g.status.Record.Terminating = &peer.TerminationNotice{} }
		restarted   = func(g *stagedAgent) {
			g.lock.Restarts = []model.RestartRequest{{Instance: "a", State: model.RequestRestarted}}
		}
		rejoined = func(g *stagedAgent) {
			g.status.Record.Member, g.status.Decision.Concerns = 2, []peer.Verdict{{Concern: string(model.ConcernJoin), Reason: string(model.Healthy)}}
		}
	)
	for story, c := range map[string]struct {
		command string
		then    []stage
		code    int
		text    string
	}{
		"defrag continues":             {"defrag --all", []stage{restarts, etcdPauses}, cli.ExitOK, "a: done"},
		"defrag loses its agent":       {"defrag --all", []stage{ends}, cli.ExitUnreachable, "not running"},
		"restart continues":            {"restart --all", []stage{restarts, etcdPauses, restarted}, cli.ExitOK, "a: restarted"},
		"restart loses its request":    {"restart --all", []stage{restarts, noLock}, cli.ExitFailed, "ended without a result"},
		"rejoin continues":             {"rejoin --yes", []stage{restarts, rejoined}, cli.ExitOK, "healthy voter again"},
		"rejoin loses its request":     {"rejoin --yes", []stage{restarts}, cli.ExitFailed, "has not removed the member"},
		"a leaving node loses it":      {"rejoin --yes", []stage{terminating}, cli.ExitFailed, "has not removed the member"},
		"rejoin finds no members":      {"rejoin --yes", []stage{noMembers}, cli.ExitFailed, "unknown whether the member is removed"},
		"verify loses its request":     {"verify", []stage{restarts}, cli.ExitFailed, "restarted during the comparison"},
		"ca finish continues":          {"ca finish --yes", []stage{restarts}, cli.ExitOK, "quorumd ca forget code"},
		"acquire loses its answer":     {"lock acquire --reason work --wait 1m", []stage{restarts, noAnswer}, cli.ExitOK, "accepted"},
		"release loses its answer":     {"lock release", []stage{restarts, noAnswer}, cli.ExitOK, "accepted"},
		"remove loses its answer":      {"remove c", []stage{restarts, noAnswer}, cli.ExitOK, "accepted"},
		"remove causes an election":    {"remove c", []stage{elects}, cli.ExitOK, "accepted"},
		"remove cannot see its result": {"remove c", []stage{etcdEnds}, cli.ExitRefused, "unknown whether c still has a member"},
	} {
		t.Run(story, func(t *testing.T) {
			g := newStagedAgent(t)
			g.change(func(*stagedAgent) {
				g.afterFirst = func(*stagedAgent) {
					for _, f := range c.then {
						f(g)
					}
				}
			})
			bubble.Test(t, func(t *testing.T) { g.expect(t, nil, c.command, c.code, c.text) })
		})
	}
}

func TestReleaseWaitsForEtcd(t *testing.T) {
	t.Parallel()
	g := newStagedAgent(t)
	bubble.Test(t, func(t *testing.T) {
		g.change(func(*stagedAgent) { g.etcdAway = math.MaxInt })
		g.expect(t, nil, "lock release", cli.ExitFailed, "no member answers")
		g.change(func(*stagedAgent) { g.etcdAway = 5 })
		g.expect(t, nil, "lock release", cli.ExitOK, "accepted")
	})
	g.wantRequests(t, 1)
}

func TestNoWaitWithoutAgent(t *testing.T) {
	t.Parallel()
	none := &stagedAgent{dir: t.TempDir()}
	bubble.Test(t, func(t *testing.T) {
		for _, command := range []string{"defrag --all", "restart --all", "rejoin", "verify", "ca finish", "recover", "remove c", "lock release", "lock acquire --reason work --wait 1h"} {
			began := time.Now()
			if none.expect(t, nil, command, cli.ExitUnreachable, "not running"); time.Since(began) > 0 {
				t.Errorf("quorumd %s has waited for %s", command, time.Since(began))
			}
		}
	})
}

// TestReleaseAfterRestartOfEtcd has a real agent, whose only etcd starts after the command.
func TestReleaseAfterRestartOfEtcd(t *testing.T) {
	t.Parallel()
	n := newKubeadmNode(t)
	n.stop()
	n.edit(`strategy: "off"`, `strategy: "off", allow_small_clusters: true`)
	n.start()
	n.await(cli.ExitOK, "holds the lock", "lock", "acquire", "--reason", "upgrade", "--wait", "1m")
	n.etcd.Stop()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		(&stagedAgent{dir: n.dir}).expect(t, nil, "lock release", cli.ExitOK, "is released")
	}()
	defer func() { <-ended }()
	n.await(cli.ExitOK, "cannot read the locks.*connection refused", "lock", "status")
	n.cluster.StartAll()
}

func TestHealthWaits(t *testing.T) {
	t.Parallel()
	g, none := newStagedAgent(t), &stagedAgent{dir: t.TempDir()}
	bubble.Test(t, func(t *testing.T) {
		takes := func(g *stagedAgent, command string, code int, text string, least, most time.Duration) {
			t.Helper()
			began := time.Now()
			if g.expect(t, nil, command, code, text); time.Since(began) < least || time.Since(began) > most {
				t.Errorf("quorumd %s has taken %s, want %s to %s", command, time.Since(began), least, most)
			}
		}
		takes(g, "health --wait 5m", cli.ExitOK, "etcd OK", 0, 0)
		g.change(func(*stagedAgent) { g.away = 200 }) // longer than other commands wait for an agent
		takes(g, "health --wait 5m", cli.ExitOK, "etcd OK", 30*time.Second, 2*time.Minute)
		g.change(func(*stagedAgent) { g.status.Cluster.State = string(model.ClusterDown) })
		takes(g, "health", 2, "etcd DOWN", 0, 0)
		takes(g, "health --wait 10s", 2, "etcd DOWN", 10*time.Second, 11*time.Second)
		takes(none, "health --wait 10s", 3, "not running", 10*time.Second, 11*time.Second)
	})
}
