package status_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/waits"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/status"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// TestStateOf checks the state of a cluster, and how many of its voters can fail.
func TestStateOf(t *testing.T) {
	for _, c := range []struct {
		name                     string
		voters, healthy, desired int
		want                     model.ClusterState
		mayFail                  int
	}{
		{"all voters are healthy", 3, 3, 3, model.ClusterOK, 1},
		{"the desired capacity is unknown", 3, 3, 0, model.ClusterOK, 1},
		{"more voters than desired", 4, 4, 3, model.ClusterOK, 1},
		{"one voter, as desired", 1, 1, 1, model.ClusterOK, 0},
		{"one of five is unhealthy", 5, 4, 5, model.ClusterDegraded, 1},
		{"three of five have joined", 3, 3, 5, model.ClusterDegraded, 1},
		{"one of three is unhealthy", 3, 2, 3, model.ClusterAtRisk, 0},
		{"two of three have joined", 2, 2, 3, model.ClusterAtRisk, 0},
		{"one healthy voter proves that there is a quorum", 3, 1, 3, model.ClusterAtRisk, 0},
		{"no voter is healthy", 3, 0, 3, model.ClusterDown, 0},
		{"no voter is known", 0, 0, 3, model.ClusterUnknown, 0},
	} {
		if state, mayFail := model.StateOf(c.voters, c.healthy, c.desired); state != c.want || mayFail != c.mayFail {
			t.Errorf("%s: StateOf returned %s and %d voters that can fail, want %s and %d", c.name, state, mayFail, c.want, c.mayFail)
		}
	}
}

const waitForRecovery = "Wait, because the agents continue with the data that is left"

// TestSummary checks the summary that operators read about a cluster of three voters.
func TestSummary(t *testing.T) {
	explain := model.Explain[model.Reason]
	changed := func(change func(*model.View)) model.View {
		v := rulestest.Steady()
		change(&v)
		return v
	}
	unresponsiveVoter := func(v *model.View) {
		v.Health[3] = model.Fact[model.Health]{Value: v.Health[3].Value, At: rulestest.T0.Add(-5 * time.Second), Err: "timed out"}
		delete(v.Peers, "i-3")
	}
	missingVoter := func(v *model.View) { v.Members.Value.Members = v.Members.Value.Members[:2] }
	for _, c := range []struct {
		name string
		view model.View
		st   model.State
		want model.Summary
	}{
		{"healthy", rulestest.Steady(), model.State{}, model.Summary{State: model.ClusterOK, Voters: 3, Healthy: 3, MayFail: 1}},
		{"a machine does not respond", changed(unresponsiveVoter), model.State{}, model.Summary{State: model.ClusterAtRisk, Voters: 3, Healthy: 2,
			Reason: model.VotersUnhealthy, Cause: "i-3 does not respond",
			NextStep: model.Wait("Wait, because i-3 may be rebooting. The group replaces an instance that fails its health checks", rulestest.T0.Add(5*time.Minute))}},
		{"the certificate of this node has expired", changed(func(v *model.View) {
			for id, h := range v.Health {
				v.Health[id] = model.Fact[model.Health]{Value: h.Value, At: rulestest.T0.Add(-time.Minute), Err: "expired"}
			}
			for i, id := range []model.InstanceID{"i-2", "i-3"} {
				v.Peers[id] = model.Observed(model.Peer{Instance: id, Member: model.MemberID(i + 2), Cluster: 9, Etcd: rulestest.ReportFor[know.Serving]}, rulestest.T0)
			}
			v.LocalEtcd = model.Observed(rulestest.ReportFor[know.Inconclusive].LocalEtcd, rulestest.T0)
		}), model.State{}, model.Summary{State: model.ClusterUnknown, Voters: 3, Healthy: 2, Reason: model.VotersUnhealthy, Cause: "this node cannot check the members of etcd",
			NextStep: model.Decide("Check the certificates, the clock and the network of this node", model.CmdDoctor.With()).On("i-1")}},
		{"a machine is terminated", changed(unresponsiveVoter), model.State{KnowState: model.KnowState{Terminated: map[model.InstanceID]bool{"i-3": true}}}, model.Summary{State: model.ClusterAtRisk, Voters: 3, Healthy: 2,
			Reason: model.VotersUnhealthy, Cause: "i-3 is terminated", NextStep: model.Wait("Wait. The agents remove the dead member, and the group replaces the instance", rulestest.T0.Add(waits.JoinsWithin))}},
		{"a machine reboots", changed(func(v *model.View) {
			unresponsiveVoter(v)
			v.Lock.Value.Holders = []model.Holder{{Instance: "i-3", Reason: model.LockForReboot, Phase: model.InProgress}}
		}), model.State{}, model.Summary{State: model.ClusterAtRisk, Voters: 3, Healthy: 2,
			Reason: model.VotersUnhealthy, Cause: "i-3 holds the lock (rebooting)", NextStep: model.Wait("Wait until i-3 has released the lock", rulestest.T0.Add(10*time.Minute))}},
		{"launching is suspended", changed(func(v *model.View) {
			missingVoter(v)
			v.Group.Value.Instances = v.Group.Value.Instances[:2]
			v.Group.Value.Suspended = model.ProcessLaunch
		}), model.State{}, model.Summary{State: model.ClusterAtRisk, Voters: 2, Healthy: 2, Reason: model.VotersMissing,
			Cause:    "a voter is missing, because the process Launch of group g is suspended",
			NextStep: model.Run("Let the group launch instances", model.CmdResumeProcesses.With("Launch", "--auto-scaling-group-name", "g"))}},
		{"launching is suspended in two groups, and only the second one lacks an instance", changed(func(v *model.View) {
			missingVoter(v)
			g := v.Group.Value
			g.Suspended = model.ProcessLaunch
			full, lacks := g, g
			full.Desired, full.Instances = 2, g.Instances[:2]
			lacks.Name, lacks.Desired, lacks.Instances = "h", 1, nil
			v.Group.Value = model.Together(full, lacks)
		}), model.State{}, model.Summary{State: model.ClusterAtRisk, Voters: 2, Healthy: 2, Reason: model.VotersMissing,
			Cause:    "a voter is missing, because the process Launch of group h is suspended",
			NextStep: model.Run("Let the group launch instances", model.CmdResumeProcesses.With("Launch", "--auto-scaling-group-name", "h"))}},
		{"another agent has read a newer desired capacity", changed(func(v *model.View) {
			v.Group.At = rulestest.T0.Add(-time.Minute)
			v.Peers = map[model.InstanceID]model.Fact[model.Peer]{
				"i-2": model.Observed(model.Peer{Instance: "i-2", Capacity: &model.Capacity{Desired: 5, Age: time.Second}}, rulestest.T0),
				"i-3": model.Observed(model.Peer{Instance: "i-3", Capacity: &model.Capacity{Desired: 4, Age: time.Hour}}, rulestest.T0),
			}
		}), model.State{}, model.Summary{State: model.ClusterDegraded, Voters: 3, Healthy: 3, Desired: 5, MayFail: 1, Reason: model.VotersMissing, Cause: "2 voters are missing",
			NextStep: model.Wait("Wait, because the group launches an instance", rulestest.T0.Add(waits.JoinsWithin))}},
		{"a restored cluster has its first voter", changed(func(v *model.View) { v.Members.Value.Members = v.Members.Value.Members[:1] }), model.State{},
			model.Summary{State: model.ClusterAtRisk, Voters: 1, Healthy: 1, Desired: 3, Reason: model.VotersMissing, Cause: "2 voters are missing",
				NextStep: model.Wait("Wait until the other nodes join. Their agents must run, and after a restore they can need 'quorumd restore --join'", rulestest.T0.Add(waits.JoinsWithin))}},
		{"the database is full", changed(func(v *model.View) {
			rulestest.FillDatabases(v, 100, 100, 100)
		}), model.State{}, model.Summary{State: model.ClusterDown, Voters: 3, Healthy: 3, Reason: model.Reason(model.WarnNoSpaceAlarm),
			Cause: "the database of i-2 is full", NextStep: model.Decide("Compact etcd's history (ETCDCTL_ENDPOINTS=https://1:2379 quorumd etcdctl compaction 50), unless that has just happened. Then defragment the members", model.CmdDefragAll.With())}},
		{"two machines are terminated", rulestest.StuckView(know.Leaderless, know.NoReport, know.NoReport), model.State{KnowState: model.KnowState{Terminated: map[model.InstanceID]bool{"i-2": true, "i-3": true}}},
			model.Summary{State: model.ClusterDown, Voters: 3, Reason: model.QuorumLost, Cause: "2 of 3 voters are terminated or have no data; not terminated: i-4",
				NextStep: model.Wait(waitForRecovery, rulestest.T0.Add(3*time.Minute))}},
		{"all voters are terminated, and this node has a learner", changed(func(v *model.View) {
			*v = rulestest.StuckView(know.Leaderless, know.NoReport)
			v.Members.Value.Members[0].Learner, v.LocalEtcd.Value.Learner = true, true
		}), model.State{KnowState: model.KnowState{Terminated: map[model.InstanceID]bool{"i-2": true}}}, model.Summary{State: model.ClusterDown, Voters: 1, Reason: model.QuorumLost,
			Cause:    "all voters are terminated, and the learner on this node can lack most of the data",
			NextStep: model.Decide("If any node has an archive (/var/lib/etcd.archive or /var/lib/etcd/.archive) that is newer than your backup, restore it there. If not, terminate this instance, then restore the backup on another node", model.Command{}).On("i-1")}},
		{"two machines do not respond", rulestest.StuckView(know.Leaderless, know.NoReport, know.NoReport), model.State{}, model.Summary{State: model.ClusterDown, Voters: 3, MayBeCutOff: true, Reason: model.AgentsUnreachable,
			Cause: "no report from i-2, i-3", NextStep: model.Decide("Check the other machines and the network", explain(model.AgentsUnreachable))}},
		{"no member has a leader", rulestest.StuckView(know.Leaderless, know.Leaderless, know.Leaderless), model.State{}, model.Summary{State: model.ClusterDown, Voters: 3, Reason: model.NoLeader,
			Cause: "3 of 3 voters know no leader", NextStep: model.Wait("Wait, because the agents restart etcd", rulestest.T0.Add(395*time.Second))}},
		{"the agents restart etcd", changed(func(v *model.View) {
			*v = rulestest.StuckView(know.Leaderless, know.NoReport, know.NoReport)
			v.Record.Restart = &model.RestartAttempt{Plan: model.RestartPlan{Attempt: 1, Round: 1, Order: []model.MemberID{2, 1, 3}}, Since: rulestest.T0, Attempts: 1}
		}), model.State{}, model.Summary{State: model.ClusterDown, Voters: 3, MayBeCutOff: true, Reason: model.RestartingEtcd,
			Cause: "no report from i-2, i-3", NextStep: model.Wait("Wait, because the agents restart etcd", rulestest.T0.Add(395*time.Second))}},
		{"the leader does not commit", changed(func(v *model.View) {
			*v = rulestest.StuckView(know.KnowsLeader, know.KnowsLeader, know.KnowsLeader)
			for id := model.MemberID(1); id <= 3; id++ {
				v.Health[id] = model.Fact[model.Health]{Err: "timed out"}
			}
		}), model.State{}, model.Summary{State: model.ClusterDown, Voters: 3, Reason: model.VotersUnhealthy, Cause: "no voter responds to this node",
			NextStep: model.Wait("Wait, and terminate no instance: the agents check the members again", rulestest.T0.Add(3*time.Minute))}},
		{"certificates prevent the check", rulestest.StuckView(know.Inconclusive, know.NoReport, know.NoReport), model.State{}, model.Summary{State: model.ClusterUnknown, Voters: 3, Reason: model.LeaderUnknown,
			Cause: "i-1: certificates, passwords or an unknown response prevent the check for a leader", NextStep: model.Decide("Find the cause", explain(model.LeaderUnknown))}},
		{"only the agents reach etcd", rulestest.StuckView(know.Serving, know.Serving, know.Unresponsive), model.State{}, model.Summary{State: model.ClusterAtRisk, Voters: 3, Healthy: 2, Reason: model.VotersUnhealthy,
			Cause: "i-3 has an etcd that does not respond", NextStep: model.Wait("Wait, because the agent on i-3 restarts etcd", rulestest.T0.Add(3*time.Minute))}},
		{"this node lost its member, and the other nodes have a new voter since then", changed(func(v *model.View) {
			v.Self.Instance, v.Data.Value = "i-4", model.Data{Empty: true}
			v.Record = model.Record{Instance: "i-4", Voters: []model.Voter{{Member: 1, Instance: "i-1"}, {Member: 2, Instance: "i-2"}}}
		}), model.State{}, model.Summary{State: model.ClusterOK, Voters: 3, Healthy: 3, MayFail: 1}},
		{"a new node", model.View{Now: rulestest.T0, Self: model.Self{Instance: "i-9"}}, model.State{}, model.Summary{State: model.ClusterUnknown, Reason: model.NewNode,
			Cause: "this node has not found a cluster yet (NewNode)", NextStep: model.Wait("Wait, because the agents look for the cluster, or start it", rulestest.T0.Add(waits.JoinsWithin))}},
	} {
		_, d := rules.Next(model.DefaultConfig(), c.st, c.view)
		c.want.Since, c.want.Situation, c.want.Runbook = rulestest.T0, d.Summary.Situation, d.Summary.Runbook // see TestSituations
		if c.want.Desired == 0 && c.want.Voters != 0 {
			c.want.Desired = 3
		}
		if diff := cmp.Diff(c.want, d.Summary, rulestest.OnlyTexts); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}

// TestSummaryOfRecovery checks the advice to operators after EC2 has terminated a majority of the
// voters.
func TestSummaryOfRecovery(t *testing.T) {
	for _, c := range []struct {
		name       string
		off        bool // the agents are not allowed to continue with the data
		voters     []know.MemberState
		terminated map[model.InstanceID]bool
		want       string
	}{
		{"recoveries are off", true, []know.MemberState{know.Leaderless, know.NoReport, know.NoReport}, map[model.InstanceID]bool{"i-2": true, "i-3": true},
			"Bring a lost machine back, or let the agents continue with the data that is left"},
		{"all others are terminated", false, []know.MemberState{know.Leaderless, know.NoReport, know.NoReport}, map[model.InstanceID]bool{"i-2": true, "i-3": true},
			waitForRecovery},
		{"one voter does not respond", false, []know.MemberState{know.Leaderless, know.NoReport, know.NoReport, know.NoReport, know.NoReport}, map[model.InstanceID]bool{"i-2": true, "i-3": true, "i-4": true},
			"Terminate instances that cannot return. The agents then continue with the data that is left"},
	} {
		cfg := model.DefaultConfig()
		cfg.Recover = !c.off
		_, d := rules.Next(cfg, model.State{KnowState: model.KnowState{Terminated: c.terminated}}, rulestest.StuckView(c.voters...))
		if d.Summary.Reason != model.QuorumLost || d.Summary.Do != c.want {
			t.Errorf("%s: the summary has the reason %s and the advice %q, want %s and %q", c.name, d.Summary.Reason, d.Summary.Do, model.QuorumLost, c.want)
		}
	}
}

// TestSummaryWhileRecovering checks the summary while an action of the recovery runs. It must
// describe the loss to operators, and not the action.
func TestSummaryWhileRecovering(t *testing.T) {
	v := rulestest.StuckView(know.Leaderless, know.NoReport, know.NoReport)
	p := rules.NewPass(model.DefaultConfig(), model.State{KnowState: model.KnowState{Terminated: map[model.InstanceID]bool{"i-2": true, "i-3": true}}}, &v)
	busy := model.Verdict{Reason: model.Busy, Detail: "Recovering, stop-etcd: stopping etcd"}
	s, _, _ := status.Summarize(p, map[model.Concern]model.Verdict{model.ConcernElection: busy}, nil)
	if want := "2 of 3 voters are terminated or have no data"; s.Reason != model.QuorumLost || s.Cause != want {
		t.Errorf("got reason %s and cause %q, want %s and %q", s.Reason, s.Cause, model.QuorumLost, want)
	}
}

// TestSummaryOfFailedStep checks the summary after a step of the recovery has failed. The next
// attempt is not due yet, but operators must see the error, because it says what they can do.
func TestSummaryOfFailedStep(t *testing.T) {
	cfg, st, v := rulestest.LostView()
	v.Record.Recovery = &model.Recovery{Lost: 9, Agreed: true, End: model.LogEnd{Term: 5, Index: 100}}
	v.Unit.Value, v.LocalEtcd = model.Unit{Load: "loaded", Active: "inactive", Sub: "dead"}, model.Fact[model.LocalEtcd]{}
	_, d := rules.Next(cfg, st, v)
	if _, builds := d.Action.(model.BuildSuccessor); !builds {
		t.Fatalf("got action %v, want build-successor", d.Action)
	}
	v.Outcomes[d.Action.Key()] = model.Outcome{Ended: rulestest.T0, Failures: 4, LastErr: "enlarge the volume"}
	_, d = rules.Next(cfg, st, v)
	if s := d.Summary; s.Reason != model.QuorumLost || !strings.HasSuffix(s.Cause, ": enlarge the volume") || !strings.Contains(s.Do, "correct the error") {
		t.Errorf("got summary %+v, want the reason %s, the error as the cause, and the advice to correct it", s, model.QuorumLost)
	}
}

// TestSummaryUsesNewest checks a voter that this node's last probe did not reach. The voter counts
// as unhealthy until its own agent sends a newer report.
func TestSummaryUsesNewest(t *testing.T) {
	v := rulestest.StuckView(know.Serving, know.Serving, know.Serving)
	v.Health[3] = model.Fact[model.Health]{At: rulestest.T0.Add(-time.Second), Err: "timed out"}
	_, d := rules.Next(model.DefaultConfig(), model.State{}, v)
	if d.Summary.Healthy != 2 {
		t.Errorf("got %d healthy voters, want 2, because the failed probe is newer than the agent's report", d.Summary.Healthy)
	}
	v.Health[3] = model.Fact[model.Health]{At: rulestest.T0.Add(-10 * time.Second), Err: "timed out"}
	if _, d = rules.Next(model.DefaultConfig(), model.State{}, v); d.Summary.Healthy != 3 {
		t.Errorf("got %d healthy voters, want 3, because the agent's report is newer than the failed probe", d.Summary.Healthy)
	}
}

// TestSummarySince checks that the summary has the time at which the cluster entered its state. The
// summary must contain a command for the operator only if a voter has been missing for longer than
// 5 minutes (waits.JoinsWithin).
func TestSummarySince(t *testing.T) {
	v := rulestest.Steady()
	st, _ := rules.Next(model.DefaultConfig(), model.State{}, v)
	rulestest.Advance(&v, 2*time.Second)
	st, d := rules.Next(model.DefaultConfig(), st, v)
	if !d.Summary.Since.Equal(rulestest.T0) {
		t.Errorf("the state ok is shown since %s, want %s", d.Summary.Since, rulestest.T0)
	}
	v.Members.Value.Members = v.Members.Value.Members[:2]
	if st, d = rules.Next(model.DefaultConfig(), st, v); !d.Summary.Since.Equal(v.Now) || d.Summary.Command != "" {
		t.Errorf("just after a voter was removed: got %+v, want the state since %s, and no command", d.Summary, v.Now)
	}
	if want := (model.WatchGroup{Every: 5 * time.Second}); !slices.Contains(d.Tasks, model.Task(want)) {
		t.Errorf("while a voter is missing: got tasks %+v, want %+v among them, because the summary shows whether the group launches an instance", d.Tasks, want)
	}
	rulestest.Advance(&v, waits.JoinsWithin+time.Second)
	if _, d = rules.Next(model.DefaultConfig(), st, v); d.Summary.Command == "" {
		t.Errorf("after a voter was missing for more than %s: got %+v, want a command", waits.JoinsWithin, d.Summary)
	}
}

func TestSummaryText(t *testing.T) {
	for _, c := range []struct {
		summary model.Summary
		want    string
	}{
		{model.Summary{State: model.ClusterOK, Voters: 3, Healthy: 3, Desired: 3, MayFail: 1}, "3 of 3 voters are healthy, 1 can fail without an outage"},
		{model.Summary{State: model.ClusterOK, Voters: 1, Healthy: 1, Desired: 1}, "1 of 1 voters are healthy, and etcd stops if one fails"},
		{model.Summary{State: model.ClusterDegraded, Voters: 3, Healthy: 3, Desired: 5, MayFail: 1, Cause: "2 voters are missing"}, "the cluster has 3 of 5 voters, 1 more can fail without an outage: 2 voters are missing"},
		{model.Summary{State: model.ClusterAtRisk, Voters: 3, Healthy: 2, Desired: 3, Cause: "i-3 is terminated"}, "2 of 3 voters are healthy, and etcd stops if one more fails: i-3 is terminated"},
		{model.Summary{State: model.ClusterDown, Voters: 3, Cause: "no report from i-2"}, "etcd accepts no writes: no report from i-2"},
		{model.Summary{State: model.ClusterDown}, "etcd accepts no writes"},
		{model.Summary{State: model.ClusterUnknown, Cause: "this node has not found a cluster yet"}, "this node has not found a cluster yet"},
	} {
		if got := c.summary.Text(); got != c.want {
			t.Errorf("Text() = %q, want %q", got, c.want)
		}
	}
}
