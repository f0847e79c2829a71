//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// stuckAfter is how long agents wait for a leader before they force an election. It is the lowest
// valid value. The results do not include this delay.
const stuckAfter = 10 * time.Second

// byHandPause is how long an operator waits between stopping and starting all members. The agents
// wait equally long by default.
const byHandPause = 5 * time.Second

// measureStuck measures how long a cluster without a leader takes to elect a new leader. The agents
// first restart one member after another (round 1). If the cluster still has no leader, they
// restart all members at the same time (round 2). measureStuck measures three cases:
//   - A majority of the members is paused, and round 1 helps.
//   - A majority of the members is paused, and an operator restarts all members at the same time.
//   - The links between the members are cut, so that only round 2 helps.
func measureStuck(ctx context.Context, b *bench) error {
	for _, size := range b.sizes {
		var first, hand, stops, second []float64
		for i := range max(1, b.samples/2) {
			one, by, stop, err := b.pausedOnce(ctx, size)
			if err != nil {
				return err
			}
			two, err := b.cutOnce(ctx, size)
			if err != nil {
				return err
			}
			b.say("stuck: %d members, sample %d: time until a leader was elected: %s by agents that restart one member after another, %s by an operator (%s until all members had stopped), %s by agents that restart all members at the same time", size, i+1, one, by, stop, two)
			first, second = append(first, one.Seconds()), append(second, two.Seconds())
			hand, stops = append(hand, by.Seconds()), append(stops, stop.Seconds())
		}
		of := fmt.Sprintf("%d members, ", size)
		one := b.add("stuck", of+"a majority paused, agents restart one member after another: time until a leader is elected", "s", first)
		if size == 3 {
			one.atMost(15)
		}
		two := b.add("stuck", of+"links cut, agents restart all members at the same time: time until a leader is elected", "s", second)
		if size == 3 {
			two.atMost(12)
		}
		b.add("stuck", of+"a majority paused, operator restarts all members at the same time: time until a leader is elected", "s", hand)
		b.add("stuck", of+"a majority paused, operator restarts all members at the same time: time until all members have stopped", "s", stops)
	}
	return nil
}

// stuckFleet returns a healthy fleet whose agents force an election after 10 s without a leader
// (stuckAfter).
func (b *bench) stuckFleet(ctx context.Context, size int, links processhosts.Links) (*processhosts.Fleet, error) {
	return b.launchAs(ctx, size, func(c *processhosts.Config) {
		c.AgentEnv = append(c.AgentEnv, "QUORUMD_FORCE_ELECTION_AFTER="+stuckAfter.String())
		c.Links = links
	})
}

// pausedOnce pauses a majority of the members twice, and measures how long the cluster has no
// leader. First the agents restart the members (byAgents). This time does not include the 10 s that
// the agents wait for a leader (stuckAfter). Then an operator restarts the members (byHand).
// stopping is how long the operator waits until all members have stopped.
func (b *bench) pausedOnce(ctx context.Context, size int) (byAgents, byHand, stopping time.Duration, err error) {
	f, err := b.stuckFleet(ctx, size, processhosts.Links{})
	if err != nil {
		return 0, 0, 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	term, err := pauseMajority(ctx, f)
	if err != nil {
		return 0, 0, 0, err
	}
	began := time.Now()
	if err := awaitLeader(ctx, f, term); err != nil {
		return 0, 0, 0, err
	}
	byAgents = time.Since(began) - stuckAfter
	if err := settle(ctx, f); err != nil {
		return 0, 0, 0, err
	}
	for _, h := range f.Hosts() {
		if err := h.Machine().StopUnit(ctx, processhosts.AgentUnit); err != nil {
			return 0, 0, 0, err
		}
	}
	if term, err = pauseMajority(ctx, f); err != nil {
		return 0, 0, 0, err
	}
	began = time.Now()
	if stopping, err = restartByHand(ctx, f); err != nil {
		return 0, 0, 0, err
	}
	if err := awaitLeader(ctx, f, term); err != nil {
		return 0, 0, 0, err
	}
	return byAgents, time.Since(began), stopping, nil
}

// pauseMajority pauses the etcd of a majority of the nodes, including the leader. It returns the
// raft term, because the next leader has a higher term.
func pauseMajority(ctx context.Context, f *processhosts.Fleet) (term uint64, err error) {
	leader, err := f.Leader(ctx)
	if err != nil {
		return 0, err
	}
	if term, err = termOf(ctx, f, leader); err != nil {
		return 0, err
	}
	ids := []string{leader}
	for _, inst := range f.Instances() {
		if inst.ID != leader {
			ids = append(ids, inst.ID)
		}
	}
	for _, id := range ids[:model.Quorum(len(ids))] {
		if err := f.Host(id).Machine().KillUnit(processhosts.EtcdUnit, syscall.SIGSTOP); err != nil {
			return 0, err
		}
	}
	return term, nil
}

// restartByHand restarts all members at the same time, as an operator would. It returns how long
// the members took to stop.
func restartByHand(ctx context.Context, f *processhosts.Fleet) (stopping time.Duration, err error) {
	began := time.Now()
	all := f.Hosts()
	errs := make([]error, len(all))
	var stops sync.WaitGroup
	for i, h := range all {
		stops.Go(func() { errs[i] = h.Machine().StopUnit(ctx, processhosts.EtcdUnit) })
	}
	stops.Wait()
	stopping = time.Since(began)
	if err := errors.Join(append(errs, sleep(ctx, byHandPause))...); err != nil {
		return 0, err
	}
	for _, h := range all {
		if err := h.Machine().StartUnit(processhosts.EtcdUnit); err != nil {
			return 0, err
		}
	}
	return stopping, nil
}

// cutOnce cuts the links between the members. So it does not help that the agents restart one
// member after another (round 1). cutOnce restores the links when the agents have stopped all
// members at the same time (round 2). It returns the time from the proposal of round 2 until there
// is a leader.
func (b *bench) cutOnce(ctx context.Context, size int) (took time.Duration, err error) {
	f, err := b.stuckFleet(ctx, size, processhosts.Links{Delay: time.Millisecond})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	leader, err := f.Leader(ctx)
	if err != nil {
		return 0, err
	}
	term, err := termOf(ctx, f, leader)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 5*time.Minute, errors.New("round 2 of the restart plan elected no leader within 5 minutes"))
	defer cancel()
	// proposed reports whether an agent proposes round 2 in this log line.
	proposed := func(l processhosts.Line) bool {
		return l.Msg == processhosts.Decided && l.Reason == string(model.ProposingRestart) && strings.Contains(l.Detail, "round 2")
	}
	began := make(chan time.Time, 1)
	defer f.Follow(func(l processhosts.Line) {
		if proposed(l) {
			select {
			case began <- time.Now():
			default: // only the first proposal counts
			}
		}
	})()
	f.CutLinks(true)
	var from time.Time
	select {
	case from = <-began:
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
	for running := true; running; {
		running = false
		for _, h := range f.Hosts() {
			running = running || h.Machine().UnitPID(processhosts.EtcdUnit) != 0
		}
		if err := sleep(ctx, 5*time.Millisecond); err != nil {
			return 0, context.Cause(ctx)
		}
	}
	f.CutLinks(false)
	if err := awaitLeader(ctx, f, term); err != nil {
		return 0, err
	}
	return time.Since(from), nil
}

// termOf returns the raft term of an instance's member.
func termOf(ctx context.Context, f *processhosts.Fleet, id string) (uint64, error) {
	inst, _ := f.Cloud.Instance(id)
	term, _, err := readTerm(ctx, f, inst)
	return term, err
}

// readTerm returns the term of one member. isLeader reports whether this member is the leader and
// has no errors. The timeout is short, because a paused member does not respond.
func readTerm(ctx context.Context, f *processhosts.Fleet, inst fakeaws.Instance) (term uint64, isLeader bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	url := f.ClientURL(inst)
	client, err := f.Client(url)
	if err != nil {
		return 0, false, err
	}
	defer client.Close()
	s, err := client.Status(ctx, url)
	if err != nil {
		return 0, false, err
	}
	return s.RaftTerm, s.Leader == s.Header.MemberId && len(s.Errors) == 0, nil
}

// awaitLeader waits for a leader whose term is higher than lastTerm. It sends requests to all
// members in parallel, so that a paused member causes no delay.
func awaitLeader(ctx context.Context, f *processhosts.Fleet, lastTerm uint64) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 3*time.Minute, errors.New("no leader within 3 minutes"))
	defer cancel()
	found := make(chan struct{}, 1)
	var asking sync.WaitGroup
	defer asking.Wait()
	ask, done := context.WithCancel(ctx)
	defer done()
	for _, inst := range f.Instances() {
		asking.Go(func() {
			for ask.Err() == nil {
				if term, yes, err := readTerm(ask, f, inst); err == nil && yes && term > lastTerm {
					select {
					case found <- struct{}{}:
					default: // another goroutine has also found the leader
					}
					return
				}
				_ = sleep(ask, 30*time.Millisecond)
			}
		})
	}
	select {
	case <-found:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
