//go:build e2e && systems && linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/kit/soakjudge"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// soakScenes each begin with a settled cluster. So each page has one cause.
var soakScenes = map[string]func(*soak, context.Context){
	"update":   (*soak).slowUpdate,
	"spot":     (*soak).spotAndReplacement,
	"cut":      (*soak).cutAndReboot,
	"one":      (*soak).loseOneAndDefragment,
	"change":   (*soak).changeQuota,
	"election": (*soak).freezeMajority,
	"majority": (*soak).loseTwo,
	"all":      (*soak).loseAllWithoutCapacity,
}

// planScenes returns the chosen scenes, or else all of them in a random order.
func planScenes(random *rand.Rand, chosen string) ([]string, error) {
	names := slices.Sorted(maps.Keys(soakScenes))
	if chosen != "" {
		for name := range strings.SplitSeq(chosen, ",") {
			if soakScenes[name] == nil {
				return nil, fmt.Errorf("invalid scene %q in SCENES: must be one of %s", name, strings.Join(names, ", "))
			}
		}
		return strings.Split(chosen, ","), nil
	}
	random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	if slices.Index(names, "all") < len(names)/2 { // most events must outlive the loss of all machines
		slices.Reverse(names)
	}
	return names, nil
}

// seconds returns a random duration.
func (s *soak) seconds(least, most int) time.Duration {
	return time.Duration(least+s.rand.IntN(most-least+1)) * time.Second
}

// shuffled returns the group's instances in a random order.
func (s *soak) shuffled() (ids []string) {
	all := s.Instances()
	for _, i := range s.rand.Perm(len(all)) {
		ids = append(ids, all[i].ID)
	}
	return ids
}

// run types a command of quorumd. A failure does not end the test.
func (s *soak) run(ctx context.Context, id, args string) {
	out, err := s.operator(ctx).paste(s.Host(id), "quorumd "+args)
	s.say("%s$ quorumd %s\n%s", id, args, out)
	if err != nil {
		result.Error(s.t, err)
	}
}

// awaitServers waits until a query has a result in both servers, for as long as the slower one may need.
func (s *soak) awaitServers(query string) error {
	return fleetcheck.Until(s.Within(soakjudge.Lag(slowInterval)), time.Second, query, func(ctx context.Context) error {
		for _, p := range s.servers {
			if found, err := p.series(ctx, query, time.Now().Add(-time.Second)); len(found) == 0 {
				return errors.Join(fmt.Errorf("the Prometheus at %s has no result", p.interval), err)
			}
		}
		return nil
	})
}

// watch is like awaitServers, but leaves the verdict to the judge.
func (s *soak) watch(query string) {
	if err := s.awaitServers(query); err != nil {
		s.say("%v", err)
	}
}

func (s *soak) start(ctx context.Context) {
	s.settle(ctx)
	for _, inst := range s.Instances() {
		s.founders[inst.ID] = true
	}
	s.must(s.awaitServers(`sum(up{job=~"quorumd|etcd", cluster="` + soakName + `"}) == 6`))
}

// slowUpdate keeps the cluster at risk for over ten minutes, with three flawless reboots.
func (s *soak) slowUpdate(ctx context.Context) {
	ids := s.shuffled()
	rebooted := make(chan error, len(ids))
	for _, id := range ids {
		h, boot, off := s.Host(id), s.BootID(id), s.seconds(215, 230)
		go func() { rebooted <- delayNextBoot(ctx, h, boot, off) }()
		s.keepScriptRunning(h, waitBefore) // the reboot deletes the file with the version
		s.expect(soakjudge.Injected{Kind: "reboot", Node: id, Cause: "update"})
		s.must(s.Update(ctx, id))
		s.pending[len(s.pending)-1].Detail = s.exec(ctx, h, "cat", "/run/update_engine_autoupdate_completed")
		s.finishScript(ctx, h, waitBefore)
	}
	for range ids {
		s.must(<-rebooted)
	}
}

// delayNextBoot keeps a machine silent after its shutdown, as the firmware of a physical server does.
func delayNextBoot(ctx context.Context, h *systemdlab.Host, boot string, d time.Duration) error {
	if _, err := h.WaitReboot(ctx, boot); err != nil {
		return err
	}
	h.PowerOff()
	select {
	case <-time.After(d):
		return h.Boot()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (s *soak) replace(id string) {
	s.expect(soakjudge.Injected{Kind: "leave", Node: id, Cause: "termination"})
	s.must(s.Cloud.TerminateInGroup(id, false))
}

func (s *soak) spotAndReplacement(ctx context.Context) {
	ids := s.shuffled()
	s.expect(soakjudge.Injected{Kind: "leave", Node: ids[0], Cause: "spot-interruption"})
	s.must(s.Cloud.InterruptSpot(ids[0], 2*time.Minute))
	s.wait(ctx, s.seconds(0, 45))
	s.replace(ids[1])
	_, err := s.AwaitEvent(ctx, 0, fakeaws.BecameTerminated, ids[0])
	s.must(err)
}

// cutAndReboot cuts a follower off from its peers, but not from Prometheus. An operator's reboot of another node must wait for it.
func (s *soak) cutAndReboot(ctx context.Context) {
	cut := s.followers(ctx)[s.rand.IntN(2)]
	others := slices.DeleteFunc(s.shuffled(), func(id string) bool { return id == cut })
	s.expect(soakjudge.Injected{Kind: "disconnection", Node: cut})
	mend, err := s.Host(cut).CutPeers(s.Host(others[0]).Addr(), s.Host(others[1]).Addr())
	s.must(err)
	s.wait(ctx, s.seconds(75, 90))
	reason, boot := fmt.Sprintf(`ticket %d: "new" <kernel> parameters`, s.rand.IntN(10000)), s.BootID(others[0])
	s.expect(soakjudge.Injected{Kind: "reboot", Node: others[0], Cause: "operator", Detail: reason})
	s.run(ctx, others[0], "reboot --reason '"+reason+"'")
	s.wait(ctx, s.seconds(75, 90))
	s.must(mend())
	_, err = s.Host(others[0]).WaitReboot(ctx, boot)
	s.must(err)
}

func (s *soak) loseOneAndDefragment(ctx context.Context) {
	ids := s.shuffled()
	s.expect(soakjudge.Injected{Kind: "removal", Node: ids[0], Cause: "instance-gone"})
	s.Host(ids[0]).PowerOff()
	s.wait(ctx, s.seconds(0, 20))
	s.must(s.Cloud.TerminateInstance(ids[0]))
	s.settle(ctx)
	s.expect(soakjudge.Injected{Kind: "defragmentation", Node: ids[1], Cause: "operator"})
	s.run(ctx, ids[1], "defrag")
	s.until(ctx, "the defragmentation", func(ctx context.Context) error { // it waits if a voter was absent in the last scene
		_, err := s.operator(ctx).paste(s.Host(ids[1]), "quorumd events | grep ' defragmentation ' | grep -v ' running '")
		return err
	})
}

func (s *soak) changeQuota(ctx context.Context) {
	ids := s.shuffled()
	for _, id := range ids {
		s.expect(soakjudge.Injected{Kind: "change", Node: id, Cause: "operator"})
		s.exec(ctx, s.Host(id), "sed", "-i", `s/^etcd:$/&\n  quota: 4GiB/`, "/etc/quorumd/quorumd.yaml")
		s.exec(ctx, s.Host(id), "systemctl", "restart", agentUnit)
	}
	for _, id := range ids {
		s.until(s.Within(time.Minute), "the pending change of "+id, func(ctx context.Context) error {
			_, err := s.operator(ctx).paste(s.Host(ids[0]), "quorumd status | grep 'pending on .*"+id+"'")
			return err
		})
	}
	s.run(ctx, ids[0], "restart --all")
}

// incident runs a fault that takes the quorum, and waits until the cluster is whole again.
func (s *soak) incident(ctx context.Context, fault func()) {
	s.scene.Incident.From = time.Now()
	defer func() { s.scene.Incident.To = time.Now() }()
	fault()
	s.settle(ctx)
}

func (s *soak) freezeMajority(ctx context.Context) {
	s.scene.Harmed = []string{s.Leader(ctx), s.followers(ctx)[s.rand.IntN(2)]}
	s.expect(soakjudge.Injected{Kind: "election", Cause: "no-leader"})
	for _, id := range s.scene.Harmed { // the election ends as soon as one of them runs again
		s.expect(soakjudge.Injected{Kind: "repair", Node: id, Cause: "unresponsive", Optional: true})
	}
	s.incident(ctx, func() {
		for _, id := range s.scene.Harmed {
			if s.Host(id).Kill(etcdUnit, syscall.SIGSTOP) == 0 {
				s.t.Fatalf("no etcd runs on %s", id)
			}
		}
	})
	s.watch("absent(" + firingPages + ")")
}

// loseTwo also replaces the survivor before an operator looks, so only the cluster can remember the recovery.
func (s *soak) loseTwo(ctx context.Context) {
	ids := s.shuffled()
	s.expect(soakjudge.Injected{Kind: "recovery", Node: ids[0], Cause: "quorum-lost"})
	s.incident(ctx, func() { s.lose(ids[1:]...) })
	s.replace(ids[0])
	s.settle(ctx)
	s.acceptLoss(ctx)
}

// loseAllWithoutCapacity lasts until discovery has dropped all targets, and then until it has found the new, empty nodes.
func (s *soak) loseAllWithoutCapacity(ctx context.Context) {
	ids := s.shuffled()
	s.must(s.Cloud.Suspend(soakName, fakeaws.ProcessLaunch))
	s.writeWithoutBackup(ctx, ids)
	s.expect(soakjudge.Injected{Kind: "recovery", Cause: "all-members-lost"})
	s.incident(ctx, func() {
		s.lose(ids...)
		s.wait(ctx, s.seconds(240, 270))
		seen := len(s.Cloud.Events())
		s.must(s.Cloud.Resume(soakName, fakeaws.ProcessLaunch))
		h := s.awaitNewHost(ctx, seen)
		s.wait(ctx, s.seconds(120, 150))
		s.operator(ctx).awaitText(h, "quorumd recover")
		s.founders[h.Spec.Hostname] = true
		s.run(ctx, h.Spec.Hostname, "recover --yes")
	})
	if s.newlyLost(ctx) == 0 {
		s.t.Error("the client has lost no write, although its last ones could reach no backup")
	}
	s.acceptLoss(ctx)
}

// writeWithoutBackup cuts the machines off from S3, and waits for some further writes.
func (s *soak) writeWithoutBackup(ctx context.Context, ids []string) {
	for _, id := range ids {
		_, err := s.Host(id).CutPeers(s.cfg.s3Address().Addr())
		s.must(err)
	}
	want := s.client.Acked() + 4
	s.until(ctx, "further writes", func(context.Context) error {
		if got := s.client.Acked(); got < want {
			return fmt.Errorf("got %d, want %d", got, want)
		}
		return nil
	})
}

// acceptLoss is the operator's response to the page for this scene's recovery.
func (s *soak) acceptLoss(ctx context.Context) {
	s.watch(`ALERTS{alertstate="firing", alertname="` + soakjudge.LossPage + `"}`)
	s.wait(ctx, soakjudge.Step) // the judge sees a page only at its next step
	s.record.Recoveries = append(s.record.Recoveries, soakjudge.Recovery{Span: soakjudge.Span{From: s.scene.Incident.From, To: time.Now()}})
	s.run(ctx, s.shuffled()[0], "accept-loss --yes")
	s.watch("absent(" + firingPages + ")")
}
