package defrag_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// fullNode is the agent of member 1 during the alarm. Member 3 leads.
type fullNode struct {
	cfg model.Config
	st  model.State
	v   model.View
}

func newFullNode(sizes ...int64) *fullNode {
	n := &fullNode{cfg: rulestest.WithoutComparisons(), v: rulestest.Steady()}
	n.cfg.Defrag.FreePercent = 50
	rulestest.SetLeader(&n.v, 3)
	rulestest.FillDatabases(&n.v, sizes...)
	return n
}

// decide returns the second of two decisions, because the first one only publishes the turn.
func (n *fullNode) decide() (d model.Decision) {
	n.st, _ = rules.Next(n.cfg, n.st, n.v)
	n.st, d = nextAfterCompaction(n.cfg, n.st, n.v)
	return d
}

// defragment lets the agent defragment its member to a size in MiB.
func (n *fullNode) defragment(t *testing.T, size int64) {
	t.Helper()
	if d := n.decide(); !cmp.Equal(d.Action, defragmentsFull) {
		t.Fatalf("the verdict is %+v, want a defragmentation", d.Verdicts[model.ConcernReboot])
	}
	n.v.Outcomes[defragmentsFull.Key()] = model.Outcome{}.After(n.v.Now, n.v.Now.Add(time.Millisecond), nil)
	n.v.Now = n.v.Now.Add(2 * time.Millisecond)
	for _, s := range []model.Source{model.SourceHealth, model.SourcePeers} {
		n.v.Observed(s).Stamp(n.v.Now)
	}
	rulestest.ChangeHealth(&n.v, func(h *model.Health) { h.DBSize, h.DBInUse = size<<20, size<<20 }, 1)
	n.decide()
}

var defragmentsFull model.Action = model.Defragment{ClientURL: "https://1:2379"}

// TestFullTurn checks when an agent defragments its member during the alarm, without the lock.
func TestFullTurn(t *testing.T) {
	manual := func(n *fullNode) { n.cfg.Defrag.FreePercent = 0 }
	for name, c := range map[string]struct {
		change func(*fullNode)
		want   model.Action
	}{
		"all databases are full":         {func(*fullNode) {}, defragmentsFull},
		"this member has room":           {func(n *fullNode) { rulestest.FillDatabases(&n.v, 90) }, nil},
		"this member has a higher quota": {func(n *fullNode) { rulestest.ChangeHealth(&n.v, func(h *model.Health) { h.Quota *= 2 }, 1) }, nil},
		"this member leads":              {func(n *fullNode) { rulestest.SetLeader(&n.v, 1) }, model.MoveLeader{To: 2}},
		"another agent has its turn":     {func(n *fullNode) { rulestest.PublishSpace(&n.v, model.SpaceReport{Turn: true}, "i-3") }, nil},
		"a report is older than this turn": {func(n *fullNode) {
			n.v.Peers["i-2"] = model.Observed(n.v.Peers["i-2"].Value, rulestest.T0.Add(-time.Second))
		}, nil},
		"an agent does not respond": {func(n *fullNode) { n.v.Peers["i-2"] = model.Fact[model.Peer]{Err: "timeout"} }, nil},
		"the agent of a member with room does not respond": {func(n *fullNode) {
			rulestest.FillDatabases(&n.v, 100, 50)
			n.v.Peers["i-2"] = model.Fact[model.Peer]{Err: "timeout"}
		}, defragmentsFull},
		"another member does not serve": {func(n *fullNode) { n.v.Health[2] = model.Fact[model.Health]{Err: "timeout"} }, nil},
		"another node leaves":           {func(n *fullNode) { n.v.Group.Value.Instances[1].State = model.StateTerminatingWait }, nil},
		"another node reboots": {func(n *fullNode) {
			n.v.Lock.Value.Holders = []model.Holder{{Instance: "i-3", Reason: model.LockForReboot, Phase: model.InProgress}}
		}, nil},
		"the copy does not fit":           {func(n *fullNode) { n.v.Data.Value.Free = 50 << 20 }, nil},
		"defrag.free_percent is not set":  {manual, nil},
		"a request on another node":       {func(n *fullNode) { manual(n); rulestest.PublishSpace(&n.v, model.SpaceReport{Requested: true}, "i-2") }, defragmentsFull},
		"a request for only this member":  {func(n *fullNode) { manual(n); n.st.DefragRequestedAt = rulestest.T0 }, defragmentsFull},
		"a request from before the alarm": {func(n *fullNode) { manual(n); n.v.Lock.Value.Defrags = []model.DefragRequest{{Instance: "i-1"}} }, defragmentsFull},
		"a request on this node": {func(n *fullNode) {
			manual(n)
			n.v.Requests = []model.Request{{ID: "r", Kind: model.RequestDefragAll}}
			n.decide()
			n.v.Requests = nil
		}, defragmentsFull},
	} {
		n := newFullNode(100, 100, 100)
		c.change(n)
		if d := n.decide(); !cmp.Equal(d.Action, c.want) {
			t.Errorf("%s: the action is %+v, want %+v; verdict %+v", name, d.Action, c.want, d.Verdicts[model.ConcernReboot])
		}
	}
}

// TestFullAfterEachCompaction checks that a useless defragmentation is not repeated, and does not
// delay the one after a compaction. The size in use does not show the compaction.
func TestFullAfterEachCompaction(t *testing.T) {
	n := newFullNode(100, 100, 100)
	n.defragment(t, 99)
	if d, want := n.decide(), (model.SpaceReport{Defragmented: 1, StillFull: true}); d.Action != nil || d.Space != want {
		t.Errorf("without a compaction, the action is %+v and the report %+v; want none and %+v", d.Action, d.Space, want)
	}
	rulestest.ChangeHealth(&n.v, func(h *model.Health) { h.Compacted = 50 })
	n.defragment(t, 60)
	if d, want := n.decide(), (model.SpaceReport{Defragmented: 50}); d.Action != nil || d.Space != want {
		t.Errorf("with 60 %% of live data, the action is %+v and the report %+v; want none and %+v", d.Action, d.Space, want)
	}
}

// TestEndAlarm checks a coordinator that has just started, so it does not know the earlier sizes.
func TestEndAlarm(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*model.View)
		ends   bool
	}{
		"more than half of the quota is live": {func(v *model.View) { rulestest.FillDatabases(v, 60, 90, 60) }, true},
		"one member is near its quota":        {func(v *model.View) { rulestest.FillDatabases(v, 60, 91, 60) }, false},
		"all quotas were raised":              {func(v *model.View) { rulestest.ChangeHealth(v, func(h *model.Health) { h.Quota = 1 << 30 }) }, true},
		"one quota was not raised":            {func(v *model.View) { rulestest.ChangeHealth(v, func(h *model.Health) { h.Quota = 1 << 30 }, 1, 2) }, false},
		"one member does not respond": {func(v *model.View) {
			rulestest.FillDatabases(v, 60, 60)
			v.Health[3] = model.Fact[model.Health]{Err: "timeout"}
		}, false},
		"one probe is from before the alarm": {func(v *model.View) {
			rulestest.FillDatabases(v, 60, 60, 60)
			rulestest.ChangeHealth(v, func(h *model.Health) { h.ReadOnly = false }, 3)
		}, false},
		"no quota is known": {func(v *model.View) {
			rulestest.FillDatabases(v, 60, 60, 60)
			rulestest.ChangeHealth(v, func(h *model.Health) { h.Quota = 0 })
		}, false},
	} {
		v := rulestest.Steady()
		rulestest.FillDatabases(&v, 100, 100, 100)
		c.change(&v)
		if _, d := rules.Next(rulestest.WithoutComparisons(), model.State{}, v); (d.Action == model.EndNoSpace{}) != c.ends {
			t.Errorf("%s: the action is %+v, want the end of the alarm: %t", name, d.Action, c.ends)
		}
	}
}

// TestFullSummary checks that quorumd status names the step that the alarm waits for.
func TestFullSummary(t *testing.T) {
	defragmented := func(n *fullNode, compacted int64) {
		rulestest.ChangeHealth(&n.v, func(h *model.Health) { h.Compacted = compacted })
		n.defragment(t, 97)
		rulestest.PublishSpace(&n.v, model.SpaceReport{Defragmented: compacted, StillFull: true}, "i-2", "i-3")
	}
	for want, prepare := range map[string]func(*fullNode){
		"Wait until the agents have defragmented":                                         func(n *fullNode) { rulestest.ChangeHealth(&n.v, func(h *model.Health) { h.DBInUse /= 2 }) },
		"older revisions: ETCDCTL_ENDPOINTS=https://1:2379 quorumd etcdctl compaction 50": func(n *fullNode) { defragmented(n, 1) },
		"live data fills the quota: after a compaction and a defragmentation, ":           func(n *fullNode) { defragmented(n, 50) },
		"of i-2 has 104.9 MB of 104.9 MB; Delete keys":                                    func(n *fullNode) { defragmented(n, 50) },
		"i-3 cannot be defragmented: no room":                                             func(n *fullNode) { rulestest.PublishSpace(&n.v, model.SpaceReport{Err: "no room"}, "i-3") },
		"on i-3, the agent does not respond":                                              func(n *fullNode) { delete(n.v.Peers, "i-3") },
		"no database is full any more":                                                    func(n *fullNode) { rulestest.FillDatabases(&n.v, 60, 60, 60) },
		"the agents end the alarm: quorumd defrag --all": func(n *fullNode) {
			n.cfg.Defrag.FreePercent = 0
			rulestest.ChangeHealth(&n.v, func(h *model.Health) { h.Compacted = 50 })
		},
	} {
		n := newFullNode(100, 100, 100)
		prepare(n)
		s := n.decide().Summary
		if got := s.Cause + "; " + s.Do + ": " + s.Command; !strings.Contains(got, want) || s.State != model.ClusterDown {
			t.Errorf("the summary is %s: %q, want %q in it", s.State, got, want)
		}
	}
}

func TestSpaceWarnings(t *testing.T) {
	for _, c := range []struct {
		size, inUse, quota int64 // of member 2, in MiB
		disk, want         string
	}{
		{79, 79, 100, "", ""},
		{80, 80, 100, "", "NearQuota: the database of i-2 has 80 % of its quota of 104.9 MB; 83.9 MB are in use; compact"},
		{90, 20, 100, "", "21.0 MB are in use; to free the rest, run: quorumd defrag --all"},
		{90, 90, 0, "", ""},
		{10, 10, 100, "/d has too little", "NoRecoverySpace: /d has too little; after a loss of the quorum"},
	} {
		v := rulestest.Steady()
		rulestest.ChangeHealth(&v, func(h *model.Health) { h.DBSize, h.Quota = 500<<20, 1<<30 })
		rulestest.ChangeHealth(&v, func(h *model.Health) { h.DBSize, h.DBInUse, h.Quota = c.size<<20, c.inUse<<20, c.quota<<20 }, 2)
		v.Data.Value.NoRecoverySpace = c.disk
		_, d := rules.Next(rulestest.WithoutComparisons(), model.State{}, v)
		got := ""
		for _, w := range d.Warnings {
			got += w.Name + ": " + w.Detail
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("with %+v, the warnings are %q", c, got)
		}
	}
}

// TestLeaveWaitsForTurn checks that a node does not remove its voter while another one is defragmented.
func TestLeaveWaitsForTurn(t *testing.T) {
	for _, turn := range []bool{false, true} {
		n := newFullNode(100, 100, 100)
		n.v.Lifecycle.Value, n.v.Group.Value.Desired = model.TargetTerminated, 2
		n.v.Group.Value.Instances[0].State = model.StateTerminatingWait
		n.v.Record.Terminating = &model.TerminationNotice{Since: rulestest.T0, Target: string(model.TargetTerminated), Voters: 3}
		rulestest.PublishSpace(&n.v, model.SpaceReport{Turn: turn}, "i-2")
		d := n.decide()
		if _, removes := d.Action.(model.RemoveMember); removes == turn {
			t.Errorf("another agent has its turn: %t; the verdict is %+v", turn, d.Verdicts[model.ConcernLeave])
		}
	}
}
