package policy

import (
	"slices"
	"testing"
	"time"
)

// TestRemoveAbandoned checks when the coordinator removes the voter of a terminating instance whose
// agent does not respond.
func TestRemoveAbandoned(t *testing.T) {
	unresponsiveFor := func(d time.Duration) func(*View) {
		return func(v *View) {
			v.Peers["i-3"] = Fact[Peer]{Value: v.Peers["i-3"].Value, At: t0.Add(-d), Err: "timeout"}
		}
	}
	remove := RemoveMember{Member: 3, Cluster: 9, Instance: "i-3", Why: "leaving without its agent"}
	for _, c := range []struct {
		name    string
		changes []func(*View)
		reason  Reason
		action  Action
	}{
		{"the agent responds", nil, Idle, nil},
		{"the agent has not responded for 30 seconds", []func(*View){unresponsiveFor(30 * time.Second)}, Idle, nil},
		{"the agent has not responded for a minute", []func(*View){unresponsiveFor(time.Minute)}, MemberTerminating, remove},
		{"the hook expires soon", []func(*View){unresponsiveFor(30 * time.Second), func(v *View) { v.Group.Value.Hooks[1].Timeout = time.Minute }}, DeadlineExceeded, remove},
		{"the instance is being detached", []func(*View){unresponsiveFor(time.Hour), func(v *View) { v.Group.Value.Instances[2].State = "Detaching" }}, Idle, nil},
		{"the group was last read a minute ago", []func(*View){unresponsiveFor(time.Hour), func(v *View) { v.Group.At = t0.Add(-time.Minute) }}, Idle, nil},
		{"another voter is down", []func(*View){unresponsiveFor(time.Minute), func(v *View) { v.Health[2] = Fact[Health]{Err: "refused"} }}, MemberUnhealthy, nil},
		{"another node holds the lock", []func(*View){unresponsiveFor(time.Minute), func(v *View) {
			v.Lock.Value.Holders = []Holder{{Instance: "i-2", Member: 2, Cluster: 9, Reason: LockForReboot, Phase: InProgress}}
		}}, AwaitLock, nil},
		{"another node holds the lock, but the hook expires soon", []func(*View){unresponsiveFor(time.Hour), func(v *View) {
			v.Lock.Value.Holders = []Holder{{Instance: "i-2", Member: 2, Cluster: 9, Reason: LockForReboot, Phase: InProgress}}
		}}, DeadlineExceeded, remove},
		{"the terminating node holds the lock to leave", []func(*View){unresponsiveFor(time.Minute), func(v *View) {
			v.Lock.Value.Holders = []Holder{{Instance: "i-3", Member: 3, Cluster: 9, Reason: LockForLeave, Phase: InProgress}}
		}}, MemberTerminating, remove},
	} {
		v := steady()
		v.Group.Value.Desired = 2
		v.Group.Value.Instances[2].State = StateTerminatingWait
		for _, change := range c.changes {
			change(&v)
		}
		_, d := Next(DefaultConfig(), State{TerminatingSince: map[InstanceID]time.Time{"i-3": t0.Add(-time.Hour)}}, v)
		if ver := d.Verdicts[ConcernCluster]; ver.Reason != c.reason || d.Action != c.action {
			t.Errorf("case %q: got reason %s (%s) and action %+v, want %s and %+v", c.name, ver.Reason, ver.Detail, d.Action, c.reason, c.action)
		}
	}
}

// TestLeaderAbandoned checks a leader whose agent does not respond. When the leader's instance
// terminates, another agent must remove this member. The terminate hook expires after one minute,
// so the other agent must read the group often.
func TestLeaderAbandoned(t *testing.T) {
	v := steady()
	v.Group.Value.Hooks[1].Timeout = time.Minute
	setLeader(&v, 3)
	v.Peers["i-3"] = Fact[Peer]{Value: v.Peers["i-3"].Value, At: t0.Add(-30 * time.Second), Err: "timeout"}
	if _, d := Next(DefaultConfig(), State{}, v); !slices.Contains(d.Tasks, Task(WatchGroup{Every: agentDownInterval})) {
		t.Errorf("while the leader's agent does not respond: got tasks %+v, want WatchGroup every %s among them", d.Tasks, agentDownInterval)
	}
	v.Group.Value.Instances[2].State = StateTerminatingWait
	want := RemoveMember{Member: 3, Cluster: 9, Instance: "i-3", Why: "leaving without its agent"}
	if _, d := Next(DefaultConfig(), State{}, v); d.Action != want {
		t.Errorf("while the leader's instance terminates: got action %+v, want %+v", d.Action, want)
	}
}
