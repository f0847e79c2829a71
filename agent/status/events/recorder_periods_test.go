package events

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// away keeps i-c down, and the cluster at risk.
func (n *node) away(seconds int) {
	n.health = map[model.MemberID]model.Fact[model.Health]{0xc: {Value: model.Health{Serves: true}, At: n.view.Now, Err: "timeout"}}
	n.summary = model.Summary{State: model.ClusterAtRisk, Reason: model.VotersUnhealthy, Cause: "i-c does not respond"}
	n.wait(seconds)
}

func (n *node) returns() {
	n.summary = model.Summary{State: model.ClusterOK}
	n.health = map[model.MemberID]model.Fact[model.Health]{0xc: model.Observed(model.Health{Serves: true}, n.view.Now)}
}

// crash cuts the power for four minutes.
func (n *node) crash() (from time.Time) {
	from = n.view.Now
	n.view.Now = from.Add(3 * time.Minute)
	n.restartAfter("2", Downtime{Boot: "1", From: from, Back: from.Add(4 * time.Minute), Crash: true})
	return from
}

func (n *node) learnsAbsence(member model.MemberID, from, to time.Time) {
	n.Learn(List{ended(newEvent(Absence, Beginning{Time: from, Node: model.InstanceID("i-" + member.String()), Member: member, Cause: Unplanned}), to, Done, "")})
}

func (n *node) alone() { n.view.Record.Voters, n.others = n.view.Record.Voters[:1], model.Peer{} }

var periodStories = []story{
	{"a machine is off, also across a restart of this agent", func(n *node) { n.away(100); n.restart("1"); n.wait(78); n.returns() },
		[]string{"absence on i-c (cause: unplanned), done after 4m0s", "risk (cause: VotersUnhealthy), done after 3m59s: i-c does not respond"}},
	{"a failed probe", func(n *node) { n.away(8); n.returns() }, nil},
	{"a lost instance", func(n *node) {
		n.away(59)
		n.act(model.RemoveMember{Cluster: 7, Member: 0xc, Instance: "i-c", Why: model.RemovedTerminated}, nil)
		n.without(0xc)
		n.wait(60)
		n.returns()
	}, []string{"absence on i-c (cause: unplanned), done after 1m1s: the member has not returned", "risk (cause: VotersUnhealthy), done after 2m0s", "removal on i-c"}},
	{"a node that is cut off blames no other one", func(n *node) { n.away(1); n.down(100); n.returns() }, []string{"disconnection on i-a"}},
	{"the store is away, and a new agent has no warning yet", func(n *node) {
		n.saved = n.view.Now
		n.wait(90)
		n.warnings = []model.Warning{{Name: "LogLate", Detail: "connection refused"}}
		n.wait(30)
		n.warnings = nil
		n.restart("1")
		n.wait(58)
		n.saved = n.view.Now
	}, []string{"backup-failure (cause: LogLate), done after 4m0s: connection refused"}},
	{"this machine crashes", func(n *node) {
		n.learnsAbsence(0xa, n.crash().Add(time.Second), n.view.Now.Add(time.Second))
	}, []string{"absence on i-a (cause: unplanned), done after 4m1s", "reboot on i-a (cause: crash), done after 4m0s"}},
	{"all machines crash, and one had failed before", func(n *node) {
		n.others.ServesSince = n.view.Now.Add(4*time.Minute + time.Second)
		from := n.crash()
		n.wait(3)
		n.learnsAbsence(0xb, from.Add(time.Second), n.others.ServesSince)
	}, []string{"absence on i-a", "reboot on i-a (cause: crash)", "absence on i-b", "outage (cause: machines-down), done after 4m0s"}},
	{"a wrong clock makes two absences overlap", func(n *node) {
		n.learnsAbsence(0xb, n.crash().Add(time.Minute), n.view.Now)
	}, []string{"absence on i-a", "reboot on i-a", "absence on i-b"}},
	{"the only voter is shut down", func(n *node) {
		n.alone()
		n.restartAfter("2", Downtime{Boot: "1", From: n.view.Now, Back: n.view.Now.Add(time.Minute)})
	}, []string{"absence on i-a", "outage (cause: machines-down), done after 1m1s", "reboot on i-a (cause: unknown), done after 1m0s: the machine was shut down"}},
	{"the only voter is stopped for a restore, and loses power", func(n *node) {
		n.alone()
		n.restartAfter("2", Downtime{Boot: "1", Back: n.view.Now.Add(50 * time.Second), ForRestore: true})
	}, []string{"absence on i-a (cause: operator)", "outage (cause: operator), done after 1m1s", "reboot on i-a (cause: unknown), done: no agent has seen"}},
	{"a restore after the loss of all nodes", func(n *node) {
		n.restart("1")
		n.before = Memory{}
		n.Restored(RestoredData{Cluster: 7, At: n.view.Now, StoppedAgent: true, LastWrite: n.view.Now.Add(-time.Hour)})
	}, []string{"outage (cause: all-members-lost), done after 1h0m0s", "restore"}},
	{"a node with a new disk reports its repair", func(n *node) {
		n.view.Record.Member, n.state.Memory.Member = 0, 0
		n.act(model.RemoveMember{Member: 0xa, Why: model.RemovedDataLost}, nil)
		n.without(0xa)
		n.wait(30)
		n.view.Record.Member = 0xd
		n.view.Members.Value.Members = append(n.view.Members.Value.Members, model.Member{ID: 0xd, Name: "i-a"})
	}, []string{"repair on i-a (cause: lost-data), done", "join on i-a"}},
	{"an instance ends during a change", func(n *node) {
		n.holds("i-a", model.LockForChange, "")
		n.act(model.ApplyChange{}, nil)
		n.notice("Terminated")
		n.act(model.EndRestartRequest{Result: model.RestartRequest{Instance: "i-a", State: model.RequestFailed, Err: "the node has left"}}, nil)
		n.without(0xa)
	}, []string{"change on i-a (cause: operator), unknown", "leave on i-a"}},
}

func TestLateRepairExplainsRemoval(t *testing.T) {
	n := newNode()
	repair := ended(newEvent(Repair, Beginning{Time: n.view.Now, Node: "i-b", Member: 0xb, Cause: LostData}), n.view.Now, Done, "")
	n.without(0xb)
	n.wait(30)
	n.Learn(List{repair})
	if got := n.state.Shown(); len(got) != 1 || got[0].Kind != Repair {
		t.Errorf("got %v, want only the repair", got)
	}
}

func TestClockWasAhead(t *testing.T) {
	n := newNode()
	ahead := n.view.Now.Add(2 * time.Hour)
	n.Restored(RestoredData{Cluster: 8, At: ahead})
	if e := n.state.Events[0]; e.Ended.After(n.view.Now) {
		t.Errorf("the restore ends at %s, which is in the future", e.Ended)
	}
	n.Learn(List{ended(newEvent(Restore, Beginning{Time: ahead}), ahead, Done, "")})
	if n.wait(5); n.wasReplacedSince(n.view.Now.Add(-time.Second)) {
		t.Error("an event in the future would make each forced election fail")
	}
}

// The other nodes would take the removal for an operator's, and keep that if this node never joins.
func TestRepairIsSharedBeforeJoin(t *testing.T) {
	n := newNode()
	n.view.Record, n.state.Memory.Member, n.state.Memory.Cluster = model.Record{}, 0, 0
	if n.wait(1); n.state.Etcd.MayWrite {
		t.Fatal("a node may write to a cluster that it has only found")
	}
	n.act(model.RemoveMember{Cluster: 7, Member: 0xa, Why: model.RemovedDataLost}, nil)
	if !n.state.Etcd.MayWrite || len(n.state.Events) != 1 || n.state.Events[0].Member != 0xa {
		t.Errorf("got %+v with %v, want the repair of member a, and a write", n.state.Etcd, n.state.Events)
	}
}
