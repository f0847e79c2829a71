package policy

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var t0 = time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)

// steady returns the view of instance i-1 in a healthy cluster of three. The member of this
// instance is the leader.
func steady() View {
	v := View{
		Now: t0, Started: t0.Add(-time.Hour),
		Self:      Self{Instance: "i-1", Boot: "b", PeerURL: "https://1:2380", ClientURL: "https://1:2379"},
		Lifecycle: Observed(TargetInService, t0),
		Spot:      Observed(SpotInterruption{}, t0),
		Unit:      Observed(Unit{Load: "loaded", Active: "active", Sub: "running"}, t0),
		Data:      Observed(Data{Dir: "/var/lib/etcd", Member: 1, Cluster: 9}, t0),
		Lock:      Observed(Lock{Slots: 1}, t0),
		Region:    Observed(Region{}, t0),
		Store:     Observed(History{}, t0),
		Health:    map[MemberID]Fact[Health]{},
		Peers:     map[InstanceID]Fact[Peer]{},
		Outcomes:  map[string]Outcome{AcquireLock{}.Key(): {Ended: t0.Add(-time.Minute), Succeeded: t0.Add(-time.Minute)}},
		Record:    Record{Instance: "i-1", Member: 1, Cluster: 9, EtcdStarted: true},
	}
	g := Group{Name: "g", ARN: "arn", Desired: 3, ClusterTag: ClusterID(9).String(), Hooks: []Hook{
		{Name: "in", Transition: TransitionLaunching, Timeout: time.Hour, Global: 48 * time.Hour},
		{Name: "out", Transition: TransitionTerminating, Timeout: time.Hour, Global: 48 * time.Hour},
	}}
	l := MemberList{Cluster: 9, Via: 2}
	for n := 1; n <= 3; n++ {
		id := InstanceID(fmt.Sprintf("i-%d", n))
		g.Instances = append(g.Instances, GroupInstance{ID: id, State: StateInService})
		l.Members = append(l.Members, Member{ID: MemberID(n), Name: string(id),
			PeerURLs: []string{fmt.Sprintf("https://%d:2380", n)}, ClientURLs: []string{fmt.Sprintf("https://%d:2379", n)}})
		v.Health[MemberID(n)] = Observed(Health{Cluster: 9, Member: MemberID(n), Leader: 1, Serves: true, Committed: 100, Applied: 100, Version: "3.6.16"}, t0)
		if n > 1 {
			v.Peers[id] = Observed(Peer{Instance: id, PeerURL: l.Members[n-1].PeerURLs[0], HasData: true, Member: MemberID(n), Cluster: 9}, t0)
		}
	}
	v.Group, v.Members, v.Tagged = Observed(g, t0), Observed(l, t0), membersOf(9, "i-1", "i-2", "i-3", "i-4")
	return v
}

// membersOf returns a value for View.Tagged. The tag quorumd:member of the given instances names
// the cluster c.
func membersOf(c ClusterID, ids ...InstanceID) Fact[map[InstanceID]TaggedInstance] {
	all := map[InstanceID]TaggedInstance{}
	for _, id := range ids {
		all[id] = TaggedInstance{State: InstanceRunning, Cluster: c}
	}
	return Observed(all, t0)
}

// terminatingNode returns the view of steady with two changes. The instance has been terminating
// for two minutes, and the desired capacity is two.
func terminatingNode() View {
	v := steady()
	v.Lifecycle.Value = TargetTerminated
	v.Record.Terminating = &TerminationNotice{Since: t0.Add(-2 * time.Minute), Target: "Terminated", Voters: 3}
	v.Group.Value.Desired = 2
	v.Group.Value.Instances[0].State = StateTerminatingWait
	return v
}

// heldToLeave returns the slot of the lock that this node holds while it leaves the cluster.
func heldToLeave(p LockPhase) []Holder {
	return []Holder{{Instance: "i-1", Member: 1, Cluster: 9, Reason: LockForLeave, Phase: p, Revision: 7}}
}

// expected has the action of a decision, and the reasons of three concerns.
type expected struct {
	Action               Action
	Leave, Cluster, Join Reason
}

// TestVerdicts checks the most important decisions about leaving, cluster maintenance and joining.
func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		name   string
		view   View
		change func(*View)
		want   expected
	}{
		{"healthy", steady(), nil, expected{nil, Idle, Idle, Healthy}},
		{"leave: acquires the lock", terminatingNode(), nil, expected{AcquireLock{Claim: LockClaim{Reason: LockForLeave, Phase: Reserved, Member: 1, Cluster: 9}}, AcquiringLock, Idle, Healthy}},
		{"leave: another node holds the lock", terminatingNode(), func(v *View) {
			v.Lock.Value.Holders = []Holder{{Instance: "i-2", Member: 2, Cluster: 9, Reason: LockForLeave, Phase: InProgress}}
		}, expected{nil, AwaitLock, Idle, Healthy}},
		{"leave: the lock is unknown", terminatingNode(), func(v *View) { v.Lock = Fact[Lock]{} }, expected{nil, LockUnavailable, Idle, Healthy}},
		{"leave: another voter is down", terminatingNode(), func(v *View) { v.Health[2] = Fact[Health]{Err: "refused"} },
			expected{nil, WouldLoseQuorum, MemberUnhealthy, Healthy}},
		{"leave: marks the lock as in progress", terminatingNode(), func(v *View) { v.Lock.Value.Holders = heldToLeave(Reserved) },
			expected{MarkInProgress{Revision: 7}, Leaving, Idle, Healthy}},
		{"leave: releases a reserved slot if a voter fails", terminatingNode(), func(v *View) {
			v.Lock.Value.Holders = heldToLeave(Reserved)
			v.Health[2] = Fact[Health]{Err: "refused"}
		}, expected{ReleaseLock{Instance: "i-1", Revision: 7}, ReleasingLock, MemberUnhealthy, Healthy}},
		{"leave: transfers the leadership", terminatingNode(), func(v *View) { v.Lock.Value.Holders = heldToLeave(InProgress) },
			expected{MoveLeader{To: 2}, MovingLeader, Idle, Healthy}},
		{"leave: the health of this node's member is unknown", terminatingNode(), func(v *View) { delete(v.Health, 1) },
			expected{nil, HealthUnknown, NotCoordinator, MemberUnhealthy}},
		{"leave: the deadline has passed", terminatingNode(), func(v *View) {
			v.Record.Terminating.Since = t0.Add(-time.Hour + 25*time.Second)
			v.Started = t0.Add(-2 * time.Hour)
			v.Lock = Fact[Lock]{}
		}, expected{MoveLeader{To: 2}, DeadlineExceeded, Idle, Healthy}},
		{"leave: only metadata shows that the termination was canceled", terminatingNode(), func(v *View) {
			v.Lifecycle.Value = TargetInService
			v.Group = Fact[Group]{Value: v.Group.Value, At: t0.Add(-time.Hour), Err: "no answer"}
			v.Group.Value.Instances[0].State = StateInService
		}, expected{nil, TerminationCanceled, GroupUnavailable, Healthy}},
		{"join: completes the launch hook when this node's member votes", steady(), func(v *View) { v.Group.Value.Instances[0].State = StatePendingWait },
			expected{CompleteHook{Hook: "in", Result: Continue}, Idle, Idle, Joining}},
		{"maintenance: removes the member of a terminated instance", steady(), func(v *View) {
			v.Health[3] = Fact[Health]{Err: "refused"}
			v.Instances = Observed(map[InstanceID]Instance{"i-3": {State: InstanceTerminated}}, t0)
		}, expected{RemoveMember{Member: 3, Cluster: 9, Instance: "i-3", Why: "instance terminated"}, Idle, RemovingDeadMember, Healthy}},
		{"maintenance: the member of a terminated instance serves", steady(), func(v *View) {
			v.Instances = Observed(map[InstanceID]Instance{"i-3": {State: InstanceTerminated}}, t0)
		}, expected{nil, Idle, TerminatedMemberResponds, Healthy}},
		{"maintenance: the tag names another cluster", steady(), func(v *View) { v.Group.Value.ClusterTag = ClusterID(8).String() },
			expected{nil, Idle, TagConflict, Healthy}},
		{"join: the tag names another cluster", steady(), func(v *View) {
			v.Group.Value.ClusterTag = ClusterID(8).String()
			v.Record, v.Data = Record{Instance: "i-1"}, Observed(Data{Empty: true}, t0)
			v.Unit = Observed(Unit{Load: "loaded", Active: "inactive", Sub: "dead"}, t0)
			v.Members.Value.Members = v.Members.Value.Members[1:]
		}, expected{nil, Idle, NotCoordinator, TagConflict}},
		{"maintenance: writes the tag", steady(), func(v *View) { v.Group.Value.ClusterTag = "" },
			expected{WriteTag{Cluster: 9}, Idle, WritingTag, Healthy}},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := c.view
			if c.change != nil {
				c.change(&v)
			}
			_, d := Next(DefaultConfig(), State{}, v)
			got := expected{d.Action, d.Verdicts[ConcernLeave].Reason, d.Verdicts[ConcernCluster].Reason, d.Verdicts[ConcernJoin].Reason}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("action and reasons (-want +got):\n%s", diff)
			}
		})
	}
}

// TestCrashLoopLeaves checks a leaving node whose member crashes repeatedly. Each time the member
// serves, the node must wait for the lock. After the member has been down for a total of 12 seconds
// (Config.StaleAfter), the node must leave without the lock. The total must start at zero again
// after the member has served for 12 seconds without a break.
func TestCrashLoopLeaves(t *testing.T) {
	var st State
	at := func(s int, serves bool) Reason {
		v := terminatingNode()
		v.Now = t0.Add(time.Duration(s) * time.Second)
		v.Lock.Value.Holders = []Holder{{Instance: "i-2", Member: 2, Cluster: 9, Reason: LockForLeave, Phase: InProgress}}
		v.Members.At, v.Lock.At, v.Group.At, v.Lifecycle.At = v.Now, v.Now, v.Now, v.Now
		for id, h := range v.Health {
			h.At = v.Now
			v.Health[id] = h
		}
		if !serves {
			v.Health[1] = Fact[Health]{Err: "refused"}
		}
		next, d := Next(DefaultConfig(), st, v)
		st = next
		return d.Verdicts[ConcernLeave].Reason
	}
	var got []Reason
	for s := 0; s < 40; s += 4 { // 4 s down, then 4 s up
		got = append(got, at(s, s%8 != 0))
	}
	got = append(got, at(40, true), at(53, true), at(54, false))
	want := []Reason{
		MemberUnhealthy, AwaitLock, MemberUnhealthy, AwaitLock, MemberUnhealthy, AwaitLock, Leaving, AwaitLock, Leaving, AwaitLock,
		AwaitLock, AwaitLock, MemberUnhealthy,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("reasons, one every few seconds (-want +got):\n%s", diff)
	}
}

// TestIdleAgentPollsRarely checks that an idle agent needs a new observation of each source at most
// once in 10 s.
func TestIdleAgentPollsRarely(t *testing.T) {
	_, d := Next(DefaultConfig(), State{}, steady())
	for s := range NumSources {
		if e := d.Expires[s]; !e.IsZero() && e.Before(t0.Add(10*time.Second)) {
			t.Errorf("%s must be observed again after only %s, want at least 10 seconds", s, e.Sub(t0))
		}
	}
	if want := []Task{WatchGroup{Every: time.Minute}, WatchTagged{Every: memberTagInterval}}; cmp.Diff(want, d.Tasks) != "" {
		t.Errorf("tasks (-want +got)\n%s", cmp.Diff(want, d.Tasks))
	}
}

// TestHookChoice checks which terminate hook the agent completes.
func TestHookChoice(t *testing.T) {
	h := func(name string) Hook { return Hook{Name: name, Transition: TransitionTerminating} }
	for _, c := range []struct {
		configured string
		hooks      []Hook
		want       string
	}{
		{"", nil, ""},
		{"", []Hook{h("a")}, "a"},
		{"", []Hook{h("a"), h("b")}, ""},
		{"", []Hook{h("a"), h("quorumd-out")}, "quorumd-out"},
		{"", []Hook{h("quorumd-1"), h("quorumd-2")}, ""},
		{"b", []Hook{h("a"), h("b")}, "b"},
		{"c", []Hook{h("a")}, ""},
		{"", []Hook{{Name: "in", Transition: TransitionLaunching}}, ""},
	} {
		v := View{Group: Observed(Group{Hooks: c.hooks}, t0)}
		p := &pass{cfg: Config{TerminateHook: c.configured}, v: &v}
		got, ok := p.hook(TransitionTerminating)
		if got.Name != c.want || ok != (c.want != "") {
			t.Errorf("terminate_hook %q, hooks %v: got hook %q (found: %t), want %q", c.configured, c.hooks, got.Name, ok, c.want)
		}
	}
}

// TestProposalHash compares the hash of a proposal with a fixed value. The hash must never change,
// because it is saved on disks and determines the ids in tags.
func TestProposalHash(t *testing.T) {
	p := Proposal{GroupARN: "arn:g", Members: []ProposedMember{{"i-1", "https://1:2380"}, {"i-2", "https://2:2380"}}}
	q := p
	q.Withdrawn, q.Committed = true, true
	if p.Hash() != q.Hash() {
		t.Error("Withdrawn or Committed changes the hash")
	}
	if got, want := p.Hash(), "d5341c96b189128f0f9fc792acb922cb"; got != want {
		t.Errorf("Hash() = %q, want %q", got, want)
	}
	q.GroupARN = "arn:h"
	if p.Hash() == q.Hash() || p.ClusterID() == q.ClusterID() {
		t.Error("the proposals of two groups have the same hash or the same cluster id")
	}
}

// TestGroupReadAfterTag checks a node that usually does not read the group, but has just written
// the group's tag. The agent must read the group again, because its next action waits for that.
func TestGroupReadAfterTag(t *testing.T) {
	v := steady()
	v.Members.Value.Members = slices.Clone(v.Members.Value.Members)
	v.Members.Value.Members[0].Name = "etcd0" // so the agent must save in etcd on which instance the member runs
	v.Last, v.Group.At = LastAction{Action: WriteTag{Cluster: 9}, Ended: t0}, t0.Add(-time.Minute)
	_, d := Next(DefaultConfig(), State{}, v)
	if d.Verdicts[ConcernJoin].Reason != Refreshing || !slices.Contains(d.Tasks, Task(WatchGroup{Every: 2 * time.Second})) {
		t.Errorf("before the group was read: got verdict %+v and tasks %v, want the reason Refreshing, and the task WatchGroup", d.Verdicts[ConcernJoin], d.Tasks)
	}
	v.Group.At = t0
	if _, d = Next(DefaultConfig(), State{}, v); d.Action != (LinkInstance{Member: 1, Instance: "i-1"}) {
		t.Errorf("after the group was read: got action %+v, want LinkInstance", d.Action)
	}
}

func BenchmarkNext(b *testing.B) {
	v, cfg := steady(), DefaultConfig()
	b.ReportAllocs()
	for b.Loop() {
		Next(cfg, State{}, v)
	}
}
