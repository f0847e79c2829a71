package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// watch shows the events of the group, etcd and the agents on the screen, until the returned
// function is called.
func (d *demo) watch() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	v := &picture{demo: d, reasons: map[string]map[string]string{}, failing: map[string]bool{}}
	d.screen.block = v.block
	unsubscribe := d.fleet.Cloud.Subscribe(v.groupEvent)
	unfollow := d.fleet.Follow(v.agentLine)
	var all sync.WaitGroup
	all.Go(func() { v.followEtcd(ctx) })
	all.Go(func() { d.screen.repaint(ctx) })
	return func() {
		cancel()
		unsubscribe()
		unfollow()
		all.Wait()
	}
}

// picture is the current state of the cluster, which the live block of the screen shows.
type picture struct {
	*demo

	mu      sync.Mutex
	members fleetcheck.Members
	leader  string
	reasons map[string]map[string]string // why each agent acts or waits, by instance id and concern (such as "join" or "leave")
	failing map[string]bool              // whether an action failed at the last attempt, by instance id and action
}

// name returns the short name of an instance.
func (p *picture) name(id string) string {
	if h := p.fleet.Host(id); h != nil {
		return h.Name
	}
	return id
}

func (p *picture) groupEvent(e fakeaws.Event) {
	say := func(format string, args ...any) { p.screen.sayAt(e.At, p.name(e.Instance), format, args...) }
	switch e.Kind {
	case fakeaws.DesiredChanged:
		p.screen.sayAt(e.At, "group", "desired capacity %s", e.Note)
	case fakeaws.BecameRunning:
		say("instance %s is running", e.Instance)
	case fakeaws.Notice:
		say("is terminating (%s)", e.Note)
	case fakeaws.HookCompleted:
		say("%s completed: %s, by %s", e.Hook, e.Result, p.name(e.By))
	case fakeaws.InService:
		say("in service")
	case fakeaws.BecameTerminated:
		say("terminated")
	case fakeaws.LaunchFailed, fakeaws.StopFailed:
		say("%s: %s", e.Kind, e.Note)
	}
}

// agentLine adds an agent's actions and failures to the timeline, and its reasons to the live
// block.
func (p *picture) agentLine(l processhosts.Line) {
	switch l.Msg {
	case processhosts.Decided:
		p.mu.Lock()
		if p.reasons[l.Host.ID] == nil {
			p.reasons[l.Host.ID] = map[string]string{}
		}
		p.reasons[l.Host.ID][l.Concern] = l.Reason
		p.mu.Unlock()
	case processhosts.Acted:
		p.recordResult(l, false)
		if l.Action != "write-record" { // do not show that the agent saves its own state
			p.screen.sayAt(l.At, l.Host.Name, "%s: %s (%s, %.0f ms)", topic(l), l.Action, l.Reason, l.Seconds*1000)
		}
	case processhosts.Failed:
		if p.recordResult(l, true) {
			p.screen.sayAt(l.At, l.Host.Name, "%s: %s failed, will retry (%s): %s", topic(l), l.Action, l.Reason, gist(l.Error))
		}
	}
}

// topic returns the word in front of an action. The concern reboot handles each use of the lock, so
// its name is right only for the reboot itself.
func topic(l processhosts.Line) string {
	switch {
	case l.Concern != "reboot" || l.Action == "reboot":
		return l.Concern
	case l.Action == "defragment":
		return "defrag"
	}
	return "lock"
}

// recordResult records whether an action failed, and reports whether this is the first failure in a
// row. The agent retries every second, but the screen shows the failure only once.
func (p *picture) recordResult(l processhosts.Line, failed bool) (first bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := l.Host.ID + " " + l.Action
	first = failed && !p.failing[key]
	p.failing[key] = failed
	return first
}

// gist shortens an error of etcd's client to the server's message, such as
// "etcdserver: request timed out". The rest of the error only lists endpoints.
func gist(text string) string {
	if i := strings.LastIndex(text, "etcdserver: "); i >= 0 {
		text, _, _ = strings.Cut(text[i:], ";")
	}
	return text
}

// followEtcd polls the member list and the leader.
func (p *picture) followEtcd(ctx context.Context) {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		bounded, cancel := context.WithTimeout(ctx, time.Second)
		members, err := p.fleet.Members(bounded)
		leader := ""
		if err == nil {
			leader, _ = p.fleet.Leader(bounded) // leader is empty after an error, and if there is no leader
		}
		cancel()
		if err == nil && ctx.Err() == nil {
			p.showChanges(members, leader)
		}
	}
}

// showChanges adds the changes of the member list and the leader to the timeline.
func (p *picture) showChanges(members fleetcheck.Members, leader string) {
	p.mu.Lock()
	before, oldLeader := p.members, p.leader
	p.members = members
	if leader != "" {
		p.leader = leader
	}
	p.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(members)) {
		switch {
		case members.Votes(name) && !before.Votes(name):
			p.screen.say(p.name(name), "is a voter: %d voters now", members.Voters())
		case !members.Votes(name) && before[name] == nil && !strings.HasPrefix(name, "unstarted"):
			p.screen.say(p.name(name), "is a learner")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if members[name] == nil && before.Votes(name) {
			p.screen.say(p.name(name), "was removed: %d voters now", members.Voters())
		}
	}
	if leader != "" && leader != oldLeader {
		p.screen.say(p.name(leader), "is the leader")
	}
}

// block returns the lines of the live block.
func (p *picture) block() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	g, _ := p.fleet.Cloud.Group(processhosts.Group)
	lines := []string{fmt.Sprintf("desired %d   voters %d   writes acknowledged %d   longest stall %.2fs",
		g.Desired, p.members.Voters(), p.writer.Acked(), p.writer.LongestStall().Seconds()), "",
		fmt.Sprintf("%-5s%-16s%-21s%-9s%s", "NODE", "ADDRESS", "GROUP", "ETCD", "AGENT")}
	for _, inst := range g.Instances {
		member := "-"
		switch {
		case p.members[inst.ID] == nil:
		case p.leader == inst.ID:
			member = "leader"
		case p.members.Votes(inst.ID):
			member = "voter"
		default:
			member = "learner"
		}
		lines = append(lines, fmt.Sprintf("%-5s%-16s%-21s%-9s%s", p.name(inst.ID), inst.PrivateIP, inst.Lifecycle, member, p.agent(inst.ID)))
	}
	return lines
}

// agent returns why the agent of an instance acts or waits. It omits reasons such as Idle or Busy.
func (p *picture) agent(id string) string {
	h := p.fleet.Host(id)
	if h == nil || h.Machine() == nil {
		return "off"
	}
	if s := h.Machine().UnitState(processhosts.AgentUnit); !s.Running() {
		return "is not running (" + s.SubState + ")"
	}
	var words []string
	for _, concern := range []string{"leave", "cluster", "join"} {
		switch r := p.reasons[id][concern]; r {
		case "", "Idle", "NotCoordinator", "Busy", "Refreshing", "Blocked":
		default:
			words = append(words, concern+": "+r)
		}
	}
	return strings.Join(words, "  ")
}
