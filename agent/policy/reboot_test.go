package policy

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// updated returns the view of a node that must reboot for an update. Its cluster is healthy, and
// another member leads.
func updated() View {
	v := steady()
	setLeader(&v, 2)
	v.Lock.Value.LastAcquired = 3
	v.Login = Observed(Login{}, t0)
	v.RebootSignals = map[RebootSource]Fact[RebootSignal]{RebootSourceUpdateEngine: Observed(RebootSignal{Required: true, Why: "2.0"}, t0)}
	return v
}

// rebooting returns this node's slot of the lock for a reboot. The parameter boot is the machine's
// boot id when the node acquired the slot. The current boot id is "b".
func rebooting(phase LockPhase, boot string) []Holder {
	return []Holder{{Instance: "i-1", Boot: boot, Member: 1, Cluster: 9, Reason: LockForReboot, Phase: phase, Why: "update-engine: 2.0", Revision: 7}}
}

// readyToReboot changes the view so that this node has a reserved slot, and has run its pre-reboot
// scripts. Next, the node marks the lock as in progress and reboots.
func readyToReboot(v *View) {
	v.Lock.Value.Holders = rebooting(Reserved, "b")
	v.Outcomes[ScriptsKey(ScriptsBefore)] = Outcome{Ended: t0, Succeeded: t0, Detail: "7"}
	v.Record.LastReboot = &LastReboot{Boot: "b", For: []string{"update-engine"}}
}

// TestRebootVerdicts checks the decisions of the concern reboot, from the time when a reboot is
// required until the lock is released after the reboot.
func TestRebootVerdicts(t *testing.T) {
	acquire := AcquireLock{Claim: LockClaim{Reason: LockForReboot, Phase: Reserved, Member: 1, Cluster: 9, Why: "update-engine: 2.0"}}
	release := ReleaseLock{Instance: "i-1", Revision: 7}
	saved := Record{Instance: "i-1", Member: 1, Cluster: 9, EtcdStarted: true, LastReboot: &LastReboot{Boot: "b", For: []string{"update-engine"}}}
	night := Windows{{Days: []time.Weekday{0, 1, 2, 3, 4, 5, 6}, Start: 23 * time.Hour, Length: time.Hour}} // t0 is noon
	for name, c := range map[string]struct {
		cfg    func(*Config)
		change func(*View)
		reason Reason
		action Action
	}{
		"no reboot required":                           {nil, func(v *View) { v.RebootSignals = nil }, Idle, nil},
		"acquires the lock first":                      {nil, func(*View) {}, AcquiringLock, acquire},
		"reboots are disabled":                         {func(c *Config) { c.Reboot.Strategy = StrategyOff }, func(*View) {}, RebootsDisabled, nil},
		"the reboot source fails":                      {nil, func(v *View) { v.RebootSignals[RebootSourceUpdateEngine] = Fact[RebootSignal]{Err: "no bus"} }, RebootSourceUnavailable, nil},
		"the last reboot for this source did not help": {nil, func(v *View) { v.Record.LastReboot = &LastReboot{Boot: "a", For: []string{"update-engine"}} }, RebootDidNotHelp, nil},
		"the instance is terminating":                  {nil, func(v *View) { v.Lifecycle.Value = TargetTerminated }, InstanceTerminating, nil},
		"the metadata was not read yet":                {nil, func(v *View) { v.Lifecycle = Fact[Target]{} }, MetadataUnavailable, nil},
		"outside the reboot window":                    {func(c *Config) { c.Reboot.Windows = night }, func(*View) {}, AwaitWindow, nil},
		"an operator's request outside the window":     {func(c *Config) { c.Reboot.Windows = night }, func(v *View) { v.RebootSignals, v.Record.Reboot = nil, &RebootRequest{Boot: "b"} }, AcquiringLock, AcquireLock{Claim: LockClaim{Reason: LockForReboot, Phase: Reserved, Member: 1, Cluster: 9, Why: "an operator"}}},
		"logind was not read yet":                      {nil, func(v *View) { v.Login = Fact[Login]{} }, LogindUnavailable, nil},
		"a program inhibits reboots":                   {nil, func(v *View) { v.Login.Value.Blocks = []string{"apt"} }, Inhibited, nil},
		"a user is logged in":                          {func(c *Config) { c.Reboot.UserGrace = time.Minute }, func(v *View) { v.Login.Value.Users = []string{"core"} }, UsersLoggedIn, nil},
		"a user is logged in, but user_grace is 0":     {nil, func(v *View) { v.Login.Value.Users = []string{"core"} }, AcquiringLock, acquire},
		"another voter is down":                        {nil, func(v *View) { v.Health[3] = Fact[Health]{Err: "refused"} }, VotersUnhealthy, nil},
		"the health of another voter is unknown":       {nil, func(v *View) { delete(v.Health, 3) }, HealthUnknown, nil},
		"only this node's member is down":              {nil, func(v *View) { v.Health[1] = Fact[Health]{Err: "refused"} }, AcquiringLock, acquire},
		"the health of this node's member is unknown":  {nil, func(v *View) { delete(v.Health, 1) }, HealthUnknown, nil},
		"a learner joins":                              {nil, func(v *View) { v.Members.Value.Members[2].Learner = true }, MemberJoining, nil},
		"another member leaves":                        {nil, func(v *View) { v.Group.Value.Instances[1].State = StateTerminatingWait }, MemberTerminating, nil},
		"a voter is missing":                           {nil, func(v *View) { v.Group.Value.Desired = 4 }, VotersMissing, nil},
		"another agent uses another cluster name":      {nil, func(v *View) { useName(v, 2, "other") }, TagConflict, nil},
		"AWS does not respond":                         {nil, func(v *View) { v.Group.Err = "throttled" }, GroupUnavailable, nil},
		"a member has raised the NOSPACE alarm":        {nil, func(v *View) { h := v.Health[2]; h.Value.ReadOnly = true; v.Health[2] = h }, NoSpaceAlarm, nil},
		"the cluster has only two voters":              {nil, func(v *View) { twoVoters(v) }, ClusterTooSmall, nil},
		"two voters, with allow_small_clusters":        {func(c *Config) { c.Reboot.SmallClusters = true }, func(v *View) { twoVoters(v) }, AcquiringLock, acquire},
		"two voters, this node's member is down":       {func(c *Config) { c.Reboot.SmallClusters = true }, func(v *View) { twoVoters(v); v.Health[1] = Fact[Health]{Err: "refused"} }, VotersUnhealthy, nil},
		"another node waits for the lock to leave":     {nil, func(v *View) { v.Lock.Value.LeaveQueue = []Waiter{{Instance: "i-2"}} }, AwaitLock, nil},
		"another node is ahead in the queue":           {nil, func(v *View) { v.Lock.Value.Queue = []Waiter{{Instance: "i-2"}} }, AwaitLock, nil},
		"another node holds the lock":                  {nil, func(v *View) { v.Lock.Value.Holders = []Holder{{Instance: "i-2", Reason: LockForReboot}} }, AwaitLock, nil},
		"the lock was not read yet":                    {nil, func(v *View) { v.Lock = Fact[Lock]{} }, LockUnavailable, nil},
		"a pre-reboot script has just failed": {nil, func(v *View) {
			v.Outcomes[ScriptsKey(ScriptsBefore)] = Outcome{Ended: t0.Add(-time.Minute), Failures: 1}
		}, ScriptFailed, nil},
		"lock reserved: runs the pre-reboot scripts":    {nil, func(v *View) { v.Lock.Value.Holders = rebooting(Reserved, "b") }, PreRebootScripts, nil},
		"lock reserved: saves the cause of the reboot":  {nil, func(v *View) { readyToReboot(v); v.Record.LastReboot = nil }, Rebooting, WriteRecord{Why: "last reboot", Record: saved}},
		"lock reserved: transfers the leadership first": {nil, func(v *View) { readyToReboot(v); setLeader(v, 1) }, MovingLeader, MoveLeader{To: 2}},
		"lock reserved: no healthy successor is known":  {nil, func(v *View) { readyToReboot(v); setLeader(v, 1); delete(v.Health, 2); delete(v.Health, 3) }, HealthUnknown, nil},
		"lock reserved: a voter still follows this node's member": {nil, func(v *View) {
			readyToReboot(v)
			h := v.Health[3]
			h.Value.Leader = 1
			v.Health[3] = h
		}, AwaitLeader, nil},
		"lock reserved: the voters follow two leaders": {nil, func(v *View) {
			readyToReboot(v)
			h := v.Health[3]
			h.Value.Leader = 3
			v.Health[3] = h
		}, AwaitLeader, nil},
		"lock reserved: there is no leader":            {nil, func(v *View) { readyToReboot(v); setLeader(v, 0) }, AwaitLeader, nil},
		"lock reserved: all checks pass":               {nil, readyToReboot, Rebooting, MarkInProgress{Revision: 7}},
		"lock reserved: AWS does not respond":          {nil, func(v *View) { readyToReboot(v); v.Group.Err = "throttled" }, GroupUnavailable, nil},
		"lock reserved: the metadata does not respond": {nil, func(v *View) { readyToReboot(v); v.Lifecycle.Err = "timeout" }, MetadataUnavailable, nil},
		"lock reserved: the reboot source fails": {nil, func(v *View) {
			readyToReboot(v)
			v.RebootSignals[RebootSourceUpdateEngine] = Fact[RebootSignal]{Err: "no bus"}
		}, RebootSourceUnavailable, nil},
		"lock reserved: another node must leave":           {nil, func(v *View) { readyToReboot(v); v.Lock.Value.LeaveQueue = []Waiter{{Instance: "i-2"}} }, ReleasingLock, release},
		"lock reserved: a voter fails":                     {nil, func(v *View) { readyToReboot(v); v.Health[3] = Fact[Health]{Err: "refused"} }, ReleasingLock, release},
		"lock reserved: the reboot window has ended":       {func(c *Config) { c.Reboot.Windows = night }, readyToReboot, ReleasingLock, release},
		"lock reserved: the reboot is no longer required":  {nil, func(v *View) { readyToReboot(v); v.RebootSignals = nil }, ReleasingLock, release},
		"lock reserved in an earlier boot":                 {nil, func(v *View) { v.Lock.Value.Holders = rebooting(Reserved, "a") }, ReleasingLock, release},
		"lock in progress: reboots":                        {nil, func(v *View) { readyToReboot(v); v.Lock.Value.Holders = rebooting(InProgress, "b") }, Rebooting, Reboot{Why: "update-engine: 2.0"}},
		"lock in progress: this node's member leads again": {nil, func(v *View) { readyToReboot(v); setLeader(v, 1); v.Lock.Value.Holders = rebooting(InProgress, "b") }, MovingLeader, MoveLeader{To: 2}},
		"lock in progress: there is no leader":             {nil, func(v *View) { readyToReboot(v); setLeader(v, 0); v.Lock.Value.Holders = rebooting(InProgress, "b") }, AwaitLeader, nil},
		"two voters, this node's member leads":             {func(c *Config) { c.Reboot.SmallClusters = true }, func(v *View) { twoVoters(v); readyToReboot(v); setLeader(v, 1) }, MovingLeader, MoveLeader{To: 2}},
		"two voters, the other member leads":               {func(c *Config) { c.Reboot.SmallClusters = true }, func(v *View) { twoVoters(v); readyToReboot(v) }, Rebooting, MarkInProgress{Revision: 7}},
		"the cluster has only one voter": {func(c *Config) { c.Reboot.SmallClusters = true }, func(v *View) {
			readyToReboot(v)
			setLeader(v, 1)
			v.Members.Value.Members, v.Group.Value.Desired = v.Members.Value.Members[:1], 1
		}, Rebooting, MarkInProgress{Revision: 7}},
		"lock in progress: the cause of the reboot is not saved": {nil, func(v *View) {
			v.Lock.Value.Holders = rebooting(InProgress, "b")
		}, Rebooting, WriteRecord{Why: "last reboot", Record: saved}},
		"lock in progress: another cause is saved": {nil, func(v *View) {
			v.Lock.Value.Holders = rebooting(InProgress, "b")
			v.Record.LastReboot = &LastReboot{Boot: "b", For: []string{"sentinel"}}
		}, Rebooting, WriteRecord{Why: "last reboot", Record: saved}},
		"lock in progress: the cause cannot be saved": {nil, func(v *View) {
			v.Lock.Value.Holders = rebooting(InProgress, "b")
			v.Outcomes[WriteRecord{Why: "last reboot", Record: saved}.Key()] = Outcome{Ended: t0.Add(-time.Hour), Failures: 3}
		}, Rebooting, Reboot{Why: "update-engine: 2.0"}},
		"lock in progress: an earlier release could still take effect": {nil, func(v *View) {
			readyToReboot(v)
			v.Lock.Value.Holders = rebooting(InProgress, "b")
			v.Outcomes[release.Key()] = Outcome{Ended: t0.Add(-time.Hour), Failures: 1}
		}, Rebooting, MarkInProgress{Revision: 7}},
		"lock in progress since an earlier process of the agent": {nil, func(v *View) {
			readyToReboot(v)
			v.Lock.Value.Holders = rebooting(InProgress, "b")
			delete(v.Outcomes, AcquireLock{}.Key())
		}, Rebooting, MarkInProgress{Revision: 7}},
		"lock in progress: the machine shuts down": {nil, func(v *View) { v.Lock.Value.Holders = rebooting(InProgress, "b"); v.Login.Value.ShuttingDown = true }, Rebooting, nil},
		"lock in progress: logind has accepted the reboot": {nil, func(v *View) {
			v.Lock.Value.Holders = rebooting(InProgress, "b")
			v.Outcomes["reboot"] = Outcome{Ended: t0, Succeeded: t0}
		}, Rebooting, nil},
		"lock in progress: logind accepted the reboot an hour ago": {nil, func(v *View) {
			readyToReboot(v)
			v.Lock.Value.Holders = rebooting(InProgress, "b")
			v.Outcomes["reboot"] = Outcome{Ended: t0.Add(-time.Hour), Succeeded: t0.Add(-time.Hour)}
		}, RebootStalled, Reboot{Why: "update-engine: 2.0"}},
		"lock in progress: a check fails, so the node must not reboot": {nil, func(v *View) {
			v.Lock.Value.Holders = rebooting(InProgress, "b")
			v.Health[3] = Fact[Health]{Err: "refused"}
		}, ReleasingLock, release},
		"lock in progress: a check fails, but the agent has just started": {nil, func(v *View) {
			v.Lock.Value.Holders = rebooting(InProgress, "b")
			v.Health[3] = Fact[Health]{Err: "refused"}
			v.Started = t0.Add(-time.Second)
		}, VotersUnhealthy, nil},
		"lock in progress: logind was not read yet": {nil, func(v *View) {
			v.Lock.Value.Holders = rebooting(InProgress, "b")
			v.RebootSignals = nil
			v.Login = Fact[Login]{}
		}, LogindUnavailable, nil},
		"rebooted: this node's member is not healthy": {nil, func(v *View) {
			v.Lock.Value.Holders = rebooting(InProgress, "a")
			v.Health[1] = Fact[Health]{Err: "refused"}
		}, AwaitHealthy, nil},
		"rebooted: a unit is not active": {func(c *Config) { c.Reboot.CheckUnits = true }, func(v *View) {
			v.Lock.Value.Holders = rebooting(InProgress, "a")
			v.InactiveUnits = Observed([]string{"web"}, t0)
		}, AwaitHealthy, nil},
		"rebooted: the state of the units is unknown": {func(c *Config) { c.Reboot.CheckUnits = true }, func(v *View) { v.Lock.Value.Holders = rebooting(InProgress, "a") }, AwaitHealthy, nil},
		"rebooted: runs the post-reboot scripts":      {nil, func(v *View) { v.Lock.Value.Holders = rebooting(InProgress, "a") }, PostRebootScripts, nil},
		"rebooted: a post-reboot script failed": {nil, func(v *View) {
			v.Lock.Value.Holders = rebooting(InProgress, "a")
			v.Outcomes[ScriptsKey(ScriptsAfter)] = Outcome{Ended: t0, Failures: 1, Detail: "7"}
		}, ScriptFailed, nil},
		"rebooted: keeps the lock for a pause":          {func(c *Config) { c.Reboot.PauseBetween = time.Minute }, afterReboot, PauseAfterReboot, nil},
		"rebooted: no pause if another node must leave": {func(c *Config) { c.Reboot.PauseBetween = time.Minute }, func(v *View) { afterReboot(v); v.Lock.Value.LeaveQueue = []Waiter{{Instance: "i-2"}} }, RebootDone, release},
		"rebooted: releases the lock":                   {nil, afterReboot, RebootDone, release},
		"rebooted: waits for the client's steady-state": {nil, func(v *View) { afterReboot(v); v.Lock.Value.Holders[0].Reason = LockForFleetLock }, AwaitSteadyState, nil},
		"rebooted: an operator holds the lock":          {nil, func(v *View) { afterReboot(v); v.Lock.Value.Holders[0].Reason = LockForOperator }, LockHeldByOperator, nil},
		"a FleetLock client holds the lock": {nil, func(v *View) {
			v.Lock.Value.Holders = rebooting(InProgress, "b")
			v.Lock.Value.Holders[0].Reason = LockForFleetLock
		}, LockHeldByClient, nil},
		"an operator's request from an earlier boot is deleted": {nil, func(v *View) { v.Record.Reboot = &RebootRequest{Boot: "a"} }, RebootDone, WriteRecord{Why: "last reboot", Record: Record{Instance: "i-1", Member: 1, Cluster: 9, EtcdStarted: true}}},
		"the saved cause no longer requires a reboot": {nil, func(v *View) {
			v.Record.LastReboot = &LastReboot{Boot: "a", For: []string{"sentinel"}}
		}, RebootDone, WriteRecord{Why: "last reboot", Record: Record{Instance: "i-1", Member: 1, Cluster: 9, EtcdStarted: true}}},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, v := DefaultConfig(), updated()
			cfg.Reboot.UserGrace = 0
			if c.cfg != nil {
				c.cfg(&cfg)
			}
			c.change(&v)
			ver := reboot(newPass(cfg, State{}, &v))
			if ver.Reason != c.reason {
				t.Errorf("got reason %s (%s), want %s", ver.Reason, ver.Detail, c.reason)
			}
			if d := cmp.Diff(c.action, ver.Action); d != "" {
				t.Errorf("action (-want +got):\n%s", d)
			}
		})
	}
}

// twoVoters reduces the view to two voters, with a desired capacity of two.
func twoVoters(v *View) {
	v.Members.Value.Members, v.Group.Value.Desired = v.Members.Value.Members[:2], 2
}

// setLeader makes all members report the same leader, or no leader if id is 0.
func setLeader(v *View, id MemberID) {
	for i, h := range v.Health {
		h.Value.Leader = id
		v.Health[i] = h
	}
}

// afterReboot changes the view so that this node has rebooted and has run its post-reboot scripts.
// The node still holds the lock.
func afterReboot(v *View) {
	v.Lock.Value.Holders = rebooting(InProgress, "a")
	v.Outcomes[ScriptsKey(ScriptsAfter)] = Outcome{Ended: t0, Succeeded: t0, Detail: "7"}
}

// TestLockMovesLeader checks a FleetLock client's request for the lock, depending on which member
// leads. The client must receive the lock only while another member leads and the voters follow it.
// The agent must check that before it accepts the request, because the client then reboots the
// machine itself.
func TestLockMovesLeader(t *testing.T) {
	acquire := AcquireLock{Claim: LockClaim{Reason: LockForFleetLock, Phase: Reserved, Member: 1, Cluster: 9, Client: "z"}}
	for name, c := range map[string]struct {
		leaders [3]MemberID // the leader that each member reports
		held    []Holder    // the slot of this node, for this client
		reason  Reason
		action  Action
	}{
		"this node's member leads":                           {[3]MemberID{1, 1, 1}, nil, AcquiringLock, acquire},
		"this node's member leads, and the slot is reserved": {[3]MemberID{1, 1, 1}, rebooting(Reserved, "b"), MovingLeader, MoveLeader{To: 2}},
		"one voter still follows this node's member":         {[3]MemberID{2, 2, 1}, nil, AwaitLeader, nil},
		"one voter has no leader":                            {[3]MemberID{2, 2, 0}, rebooting(Reserved, "b"), AwaitLeader, nil},
		"another member leads":                               {[3]MemberID{2, 2, 2}, nil, AcquiringLock, acquire},
		"another member leads, and the slot is reserved":     {[3]MemberID{3, 3, 3}, rebooting(Reserved, "b"), AcquiringLock, MarkInProgress{Revision: 7, Answers: "1"}},
		// The client already holds the lock and requests it again. This node's member might have become
		// the leader since then.
		"this node's member leads, and the client has the lock":                               {[3]MemberID{1, 1, 1}, rebooting(InProgress, "b"), MovingLeader, MoveLeader{To: 2}},
		"another member leads, and the client has the lock":                                   {[3]MemberID{2, 2, 2}, rebooting(InProgress, "b"), RequestAccepted, AnswerRequest{ID: "1", OK: true, Answer: "this node has held the lock since 0001-01-01 00:00:00"}},
		"this node's member leads, and the client got the lock before the reboot":             {[3]MemberID{1, 1, 1}, rebooting(InProgress, "a"), MovingLeader, MoveLeader{To: 2}},
		"one voter follows this node's member, and the client got the lock before the reboot": {[3]MemberID{2, 2, 1}, rebooting(InProgress, "a"), AwaitLeader, nil},
		"another member leads, and the client got the lock before the reboot":                 {[3]MemberID{2, 2, 2}, rebooting(InProgress, "a"), AcquiringLock, AcquireLock{Answers: "1", Claim: LockClaim{Reason: LockForFleetLock, Phase: InProgress, Member: 1, Cluster: 9, Client: "z", Revision: 7}}},
	} {
		t.Run(name, func(t *testing.T) {
			v := updated()
			v.RebootSignals = nil
			v.Requests = []Request{{ID: "1", Kind: PreReboot, Client: "z", Group: "g"}}
			for i, to := range c.leaders {
				h := v.Health[MemberID(i+1)]
				h.Value.Leader = to
				v.Health[MemberID(i+1)] = h
			}
			for i, h := range c.held {
				c.held[i].Reason, c.held[i].Client = LockForFleetLock, "z"
				if h.Boot != v.Self.Boot {
					v.Outcomes = nil // the agent has restarted with the machine
				}
			}
			v.Lock.Value.Holders = c.held
			p := newPass(DefaultConfig(), State{ClearSince: t0.Add(-time.Minute), LockAcquired: 3}, &v)
			ver := handleRequests(p)
			if d := cmp.Diff(c.action, ver.Action); ver.Reason != c.reason || d != "" {
				t.Errorf("got reason %s (%s), want %s; action (-want +got):\n%s", ver.Reason, ver.Detail, c.reason, d)
			}
		})
	}
}

// TestScriptsBeforeClientReboots checks the pre-reboot scripts for a FleetLock client. They must
// run while the slot is reserved, and continue between two requests of the client. They must run
// only once for each slot.
func TestScriptsBeforeClientReboots(t *testing.T) {
	v := updated()
	v.RebootSignals = nil
	for id, h := range v.Health {
		h.Value.Leader = 2
		v.Health[id] = h
	}
	request := []Request{{ID: "1", Kind: PreReboot, Client: "z", Group: "g", Scripts: true}}
	s := State{ClearSince: t0.Add(-time.Minute), LockAcquired: 3}
	run := func(rev int64) Task { return RunScripts{When: ScriptsBefore, Revision: rev} }
	step := func(what string, c Concern, reason Reason, action Action, task Task) {
		t.Helper()
		var d Decision
		s, d = Next(DefaultConfig(), s, v)
		if diff := cmp.Diff(action, d.Action); d.Verdicts[c].Reason != reason || diff != "" {
			t.Fatalf("%s: got reason %s (%s), want %s; action (-want +got):\n%s", what, d.Verdicts[c].Reason, d.Verdicts[c].Detail, reason, diff)
		}
		if got := slices.ContainsFunc(d.Tasks, func(d Task) bool { _, ok := d.(RunScripts); return ok }); got != (task != nil) ||
			task != nil && !slices.Contains(d.Tasks, task) {
			t.Fatalf("%s: got tasks %v, want among them the task %v (nil: no scripts)", what, d.Tasks, task)
		}
	}
	v.Requests = request
	step("the client requests the lock", ConcernRequest, AcquiringLock, AcquireLock{Claim: LockClaim{Reason: LockForFleetLock, Phase: Reserved, Member: 1, Cluster: 9, Client: "z"}}, nil)
	v.Lock.Value.Holders = rebooting(Reserved, "b")
	v.Lock.Value.Holders[0].Reason, v.Lock.Value.Holders[0].Client = LockForFleetLock, "z"
	v.Requests = nil
	step("the slot is reserved", ConcernReboot, LockReserved, nil, nil)
	v.Requests = request
	step("the client repeats its request", ConcernRequest, PreRebootScripts, nil, run(7))
	v.Requests = nil
	step("between two requests of the client", ConcernReboot, PreRebootScripts, nil, run(7))
	key := ScriptsKey(ScriptsBefore)
	v.Outcomes[key] = Outcome{Ended: t0, Succeeded: t0, Detail: "7"}
	step("the scripts have run", ConcernReboot, LockReserved, nil, nil)
	v.Requests = request
	step("the client repeats its request after the scripts", ConcernRequest, AcquiringLock, MarkInProgress{Revision: 7, Answers: "1"}, nil)

	// If the scripts fail, the client is refused, the slot is released, and the next attempt must
	// wait.
	v.Outcomes[key] = Outcome{Ended: t0, Failures: 1, LastErr: "drain: exit status 1"}
	step("the scripts have failed", ConcernRequest, ScriptFailed, AnswerRequest{ID: "1", Reason: ScriptFailed, Answer: "drain: exit status 1"}, nil)
	v.Requests = nil
	step("after the refusal", ConcernReboot, ReleasingLock, ReleaseLock{Instance: "i-1", Revision: 7}, nil)
	v.Lock.Value.Holders = nil
	step("after the release", ConcernReboot, ScriptFailed, nil, nil)
}

// TestSteadyStateWhileLeaving checks a FleetLock client that releases its lock (steady-state),
// while its node already uses the same slot to leave. If the termination is canceled later, the
// node must release the slot, and not return it to the client.
func TestSteadyStateWhileLeaving(t *testing.T) {
	v := terminatingNode()
	v.Lock.Value.Holders = rebooting(InProgress, "b")
	v.Lock.Value.Holders[0].Reason, v.Lock.Value.Holders[0].Client = LockForLeave, "z"
	v.Requests = []Request{{ID: "1", Kind: SteadyState, Client: "y", Group: "g"}}
	cfg := DefaultConfig()
	if _, d := Next(cfg, State{}, v); d.Verdicts[ConcernRequest].Reason != RequestAccepted {
		t.Errorf("for the request of another client: got reason %s, want RequestAccepted", d.Verdicts[ConcernRequest].Reason)
	}
	v.Requests[0].Client = "z"
	_, d := Next(cfg, State{}, v)
	want := AcquireLock{Answers: "1", Claim: LockClaim{Reason: LockForLeave, Phase: InProgress, Member: 1, Cluster: 9, Why: "update-engine: 2.0", Revision: 7}}
	if diff := cmp.Diff(Action(want), d.Action); diff != "" {
		t.Errorf("for the request of client z, which has the lock: action (-want +got):\n%s", diff)
	}
	v = steady()
	v.Lock.Value.Holders = rebooting(InProgress, "b")
	v.Lock.Value.Holders[0].Reason = LockForLeave
	v.Login = Observed(Login{}, t0)
	if _, d := Next(cfg, State{}, v); d.Verdicts[ConcernLeave].Reason != ReleasingLock {
		t.Errorf("after the termination is canceled: got reason %s, want ReleasingLock", d.Verdicts[ConcernLeave].Reason)
	}
}

// TestWorker checks a worker, which has no etcd member and uses the lock of its own group. Workers
// have no coordinator, so the first node in the queue must remove the locks of terminated
// instances.
func TestWorker(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Role, cfg.LockGroup = RoleWorker, "web"
	worker := func() View {
		v := updated()
		v.Record = Record{Instance: "i-1"}
		v.Self.Address, v.Self.PeerURL, v.Self.ClientURL = "1", "", ""
		v.Members.Value.Members = v.Members.Value.Members[1:]
		v.Unit, v.Data = Fact[Unit]{}, Fact[Data]{}
		v.Health = nil
		v.Lock.Value.Group = "web"
		return v
	}
	for name, c := range map[string]struct {
		change func(*View)
		action Action
		reason map[Concern]Reason
	}{
		"acquires the lock": {func(*View) {}, AcquireLock{Claim: LockClaim{Reason: LockForReboot, Phase: Reserved, Cluster: 9, Why: "update-engine: 2.0"}},
			map[Concern]Reason{ConcernJoin: Worker, ConcernReboot: AcquiringLock, ConcernLeave: Idle, ConcernCluster: NotCoordinator}},
		"another node holds one of two slots": {func(v *View) { v.Lock.Value.Slots = 2; v.Lock.Value.Holders = []Holder{{Instance: "i-2"}} },
			AcquireLock{Claim: LockClaim{Reason: LockForReboot, Phase: Reserved, Cluster: 9, Why: "update-engine: 2.0"}}, nil},
		"fewer slots than holders": {func(v *View) { v.Lock.Value.Holders = []Holder{{Instance: "i-2"}, {Instance: "i-3", Slot: 1}} },
			nil, map[Concern]Reason{ConcernReboot: AwaitLock}},
		"the holder is terminated": {func(v *View) {
			v.Lock.Value.Holders = []Holder{{Instance: "i-9", Reason: LockForReboot, Phase: InProgress, Revision: 7}}
			v.Lock.Value.Queue = []Waiter{{Instance: "i-1"}}
			v.Instances = Observed(map[InstanceID]Instance{"i-9": {State: InstanceTerminated}}, t0)
		}, ReleaseLock{Instance: "i-9", Revision: 7}, map[Concern]Reason{ConcernReboot: RemovingStaleLock}},
		"the holder is stopped": {func(v *View) {
			v.Lock.Value.Holders = []Holder{{Instance: "i-9", Reason: LockForReboot, Phase: InProgress, Revision: 7}}
			v.Lock.Value.Queue = []Waiter{{Instance: "i-1"}}
			v.Instances = Observed(map[InstanceID]Instance{"i-9": {State: InstanceStopped}}, t0)
		}, nil, map[Concern]Reason{ConcernReboot: AwaitLock}},
		"the instance terminates": {func(v *View) {
			v.Lifecycle.Value = TargetTerminated
			v.Record.Terminating = &TerminationNotice{Since: t0.Add(-time.Minute)}
			v.Group.Value.Instances[0].State = StateTerminatingWait
		}, CompleteHook{Hook: "out", Result: Continue}, map[Concern]Reason{ConcernLeave: Left, ConcernReboot: InstanceTerminating}},
		"the instance terminates while its node holds the lock": {func(v *View) {
			v.Lifecycle.Value = TargetTerminated
			v.Record.Terminating = &TerminationNotice{Since: t0.Add(-time.Minute)}
			v.Group.Value.Instances[0].State = StateTerminatingWait
			v.Lock.Value.Holders = rebooting(InProgress, "b")
		}, ReleaseLock{Instance: "i-1", Revision: 7}, map[Concern]Reason{ConcernLeave: ReleasingLock}},
		"the instance terminates, but the worker runs a voter": {func(v *View) {
			v.Lifecycle.Value = TargetTerminated
			v.Record.Terminating = &TerminationNotice{Since: t0.Add(-time.Minute)}
			v.Group.Value.Instances[0].State = StateTerminatingWait
			v.Members.Value = steady().Members.Value
		}, nil, map[Concern]Reason{ConcernLeave: StillVoter}},
		"an update requires a reboot, but the worker runs a voter that was installed before quorumd": {func(v *View) {
			v.Members.Value = steady().Members.Value
			v.Members.Value.Members[0].Name = "etcd0"
		}, nil, map[Concern]Reason{ConcernReboot: MemberUnclear}},
		"the instance launches": {func(v *View) { v.RebootSignals = nil; v.Group.Value.Instances[0].State = StatePendingWait },
			CompleteHook{Hook: "in", Result: Continue}, map[Concern]Reason{ConcernJoin: Worker}},
		"a client with another group": {func(v *View) {
			v.RebootSignals = nil
			v.Requests = []Request{{ID: "1", Kind: PreReboot, Client: "z", Group: "db"}}
		},
			AnswerRequest{ID: "1", Reason: WrongGroup, Answer: `this node is in reboot group "web", not in "db"`}, nil},
		"a client with the right group": {func(v *View) {
			v.RebootSignals = nil
			v.Requests = []Request{{ID: "1", Kind: PreReboot, Client: "z", Group: "web"}}
		},
			AcquireLock{Claim: LockClaim{Reason: LockForFleetLock, Phase: Reserved, Cluster: 9, Client: "z"}}, nil},
		"an operator sets the slots": {func(v *View) { v.RebootSignals = nil; v.Requests = []Request{{ID: "1", Kind: LockSlots, Slots: 3}} },
			SetSlots{Slots: 3, Answers: "1"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			v := worker()
			c.change(&v)
			_, d := Next(cfg, State{}, v)
			if diff := cmp.Diff(c.action, d.Action); diff != "" {
				t.Errorf("action (-want +got):\n%s", diff)
			}
			for concern, want := range c.reason {
				if got := d.Verdicts[concern]; got.Reason != want {
					t.Errorf("concern %s: got reason %s (%s), want %s", concern, got.Reason, got.Detail, want)
				}
			}
		})
	}
}

// TestLeaveKeepsTheLock checks an instance that begins to terminate while its node holds the lock
// for a reboot. The node must keep the slot and its phase, and change only the reason.
func TestLeaveKeepsTheLock(t *testing.T) {
	for _, phase := range []LockPhase{Reserved, InProgress} {
		v := terminatingNode()
		v.Lock.Value.Holders = rebooting(phase, "b")
		_, d := Next(DefaultConfig(), State{}, v)
		want := AcquireLock{Claim: LockClaim{Reason: LockForLeave, Phase: phase, Member: 1, Cluster: 9, Why: "update-engine: 2.0", Revision: 7}}
		if diff := cmp.Diff(Action(want), d.Action); diff != "" {
			t.Errorf("for a slot that is %s: action (-want +got):\n%s", phase, diff)
		}
	}
}

// TestStaleLockOfReboot checks a lock that another node holds for a reboot. The coordinator must
// remove it only if EC2 reports the instance of that node as terminated.
func TestStaleLockOfReboot(t *testing.T) {
	for state, want := range map[InstanceState]Reason{InstanceTerminated: RemovingStaleLock, InstanceStopped: Idle, InstanceShuttingDown: Idle, InstanceNotFound: Idle} {
		v := steady()
		v.Lock.Value.Holders = []Holder{{Instance: "i-9", Member: 5, Cluster: 9, Reason: LockForReboot, Phase: InProgress, Revision: 7, Since: t0.Add(-48 * time.Hour)}}
		v.Instances = Observed(map[InstanceID]Instance{"i-9": {State: state}}, t0)
		_, d := Next(DefaultConfig(), State{}, v)
		if got := d.Verdicts[ConcernCluster].Reason; got != want {
			t.Errorf("if the holder's instance is %s: got reason %s, want %s", state, got, want)
		}
	}
}

// TestLockOfRejoiningNode checks a lock from before a recovery, while the holder's agent does not
// respond. If the holder has a learner in the new cluster, it was not abandoned, and keeps the lock.
func TestLockOfRejoiningNode(t *testing.T) {
	for learner, want := range map[bool]bool{false: true, true: false} {
		v := steady()
		v.Members.Value.Replaced = []ClusterID{8}
		if learner {
			v.Members.Value.Members = append(v.Members.Value.Members, Member{ID: 6, Name: "i-9", Learner: true})
		}
		v.Lock.Value.Holders = []Holder{{Instance: "i-9", Member: 5, Cluster: 8, Reason: LockForReboot, Phase: InProgress, Revision: 7}}
		v.Instances = Observed(map[InstanceID]Instance{"i-9": {State: InstanceRunning}}, t0)
		_, d := Next(DefaultConfig(), State{}, v)
		if _, got := d.Action.(ReleaseLock); got != want {
			t.Errorf("the holder has a learner: %t; got action %+v, want a release: %t", learner, d.Action, want)
		}
	}
}

// TestStaleHolderOfOldCluster checks a cluster that was restored from a snapshot. When the snapshot
// was taken, a node of the old cluster held the lock to leave. So the new cluster has this lock,
// too. The coordinator must remove it as soon as that node's instance is terminated.
func TestStaleHolderOfOldCluster(t *testing.T) {
	old := Holder{Instance: "i-gone", Member: 0x999, Cluster: 0xdead, Reason: LockForLeave, Phase: InProgress, Revision: 7}
	for state, want := range map[InstanceState]Action{
		InstanceTerminated: ReleaseLock{Instance: "i-gone", Revision: 7},
		InstanceRunning:    nil,
	} {
		v := steady()
		v.Lock.Value.Holders = []Holder{old}
		v.Instances = Observed(map[InstanceID]Instance{"i-gone": {State: state}}, t0)
		_, d := Next(DefaultConfig(), State{}, v)
		if diff := cmp.Diff(want, d.Action); diff != "" {
			t.Errorf("if the holder's instance is %s: got reason %s; action (-want +got):\n%s", state, d.Verdicts[ConcernCluster].Reason, diff)
		}
	}
}

// TestRefusalHasPurpose checks a client that requests the lock while its node already holds the
// lock for another purpose, such as a reboot. The reason of the refusal must show that purpose.
func TestRefusalHasPurpose(t *testing.T) {
	for use, want := range map[LockReason]Reason{
		LockForLeave: InstanceTerminating, LockForReboot: Rebooting, LockForDefrag: Defragmenting, LockForRestart: EtcdUnresponsive,
		LockForOperator: LockHeldByOperator, LockForFleetLock: LockHeldByClient,
	} {
		v := updated()
		v.Lock.Value.Holders = []Holder{{Instance: "i-1", Boot: "b", Member: 1, Cluster: 9, Reason: use, Client: "a", Phase: InProgress, Revision: 7}}
		v.Requests = []Request{{ID: "1", Kind: PreReboot, Client: "b"}}
		_, d := Next(DefaultConfig(), State{}, v)
		if ans, _ := d.Action.(AnswerRequest); ans.OK || ans.Reason != want {
			t.Errorf("while the node holds the lock for %s: got action %+v, want a refusal with reason %s", use, d.Action, want)
		}
	}
}

// TestPositionKeptAfterRestart checks an agent that restarts while a FleetLock client waits for the
// lock. The client must keep its position in the queue, and another client of the same node must
// wait. The agent must ignore a queue entry from an earlier boot, and an entry that appears only
// after the agent has first read the queue.
func TestPositionKeptAfterRestart(t *testing.T) {
	position := Waiter{Instance: "i-1", Reason: LockForFleetLock, Boot: "b", Client: "a"}
	v := updated()
	v.RebootSignals, v.Started = nil, t0.Add(-time.Second)
	v.Lock.Value.Holders = []Holder{{Instance: "i-2", Boot: "x", Member: 2, Cluster: 9, Reason: LockForReboot, Phase: InProgress, Revision: 7}}
	none := v
	v.Lock.Value.Queue = []Waiter{position, {Instance: "i-3"}}
	v.Requests = []Request{{ID: "1", Kind: PreReboot, Client: "b"}}
	st, d := Next(DefaultConfig(), State{}, v)
	if !slices.Contains(d.Tasks, Task(KeepQueued{Reason: LockForFleetLock, Client: "a"})) {
		t.Errorf("got tasks %v, want KeepQueued for client a among them", d.Tasks)
	}
	if ans, _ := d.Action.(AnswerRequest); ans.Reason != LockHeldByClient {
		t.Errorf("got action %v, want a refusal with %s", d.Action, LockHeldByClient)
	}
	v.Now = v.Started.Add(positionKept)
	v.Requests = nil
	if _, d := nextAt(v.Now, st, v); hasTask[KeepQueued](d) {
		t.Errorf("after %s without a request: got tasks %v, want no KeepQueued", positionKept, d.Tasks)
	}

	st, _ = Next(DefaultConfig(), State{}, none)
	v.Now = t0
	if _, d := Next(DefaultConfig(), st, v); hasTask[KeepQueued](d) {
		t.Errorf("for an entry that appeared after the first read: got tasks %v, want no KeepQueued", d.Tasks)
	}
	v.Lock.Value.Queue[0].Boot = "before"
	if _, d := Next(DefaultConfig(), State{}, v); hasTask[KeepQueued](d) {
		t.Errorf("for an entry from an earlier boot: got tasks %v, want no KeepQueued", d.Tasks)
	}
}
