package join_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

func decideEmpty(v model.View) model.Decision {
	cfg := rulestest.StaticConfig()
	cfg.BackupEvery = time.Hour
	_, d := rules.Next(cfg, model.State{}, v)
	return d
}

func foundingOf(v model.View, founder model.InstanceID) model.Founding {
	return model.Founding{Founder: model.ProposedMember{Instance: founder, PeerURL: v.Self.PeerURL}, Nonce: "N"}
}

func publishProposal(v *model.View, pr *model.Proposal, nodes ...model.InstanceID) {
	for _, id := range nodes {
		rulestest.ChangePeer(v, id, func(o *model.Peer) { o.Proposal = pr })
	}
}

// stepOf describes the action of a decision.
func stepOf(d model.Decision) string {
	switch a := d.Action.(type) {
	case nil:
		return "none"
	case model.WriteRecord:
		return a.Why
	case model.AnswerRequest:
		return map[bool]string{true: "accepted", false: "refused"}[a.OK]
	}
	return d.Action.Kind()
}

func TestEmptyListAdvisesBootstrap(t *testing.T) {
	d := decideEmpty(rulestest.EmptyList())
	if s := d.Summary; d.Action != nil || s.Command != "quorumd bootstrap --fresh" || s.Kind != model.StepDecide {
		t.Errorf("got the action %#v and the summary %+v, want only the advice to run the command", d.Action, s)
	}
}

func TestBackupOfAnotherNodeAdvisesRestore(t *testing.T) {
	v := rulestest.EmptyList()
	rulestest.ChangePeer(&v, "c", func(o *model.Peer) {
		o.Readiness = model.Readiness{Obstacle: model.ObstacleWitness, Words: say.Detailf("{this node} knows one"), Revision: 70}
	})
	if s := decideEmpty(v).Summary; !strings.Contains(s.Do, "If all data is lost, run 'quorumd restore --latest --others-stopped'") {
		t.Errorf("got %+v, want the advice to restore", s)
	}
}

// TestBootstrapObstacles gives each obstacle to the advice, to a new request, and to a request to which
// all nodes have agreed.
func TestBootstrapObstacles(t *testing.T) {
	onC := func(change func(*model.Peer)) func(*model.View) {
		return func(v *model.View) { rulestest.ChangePeer(v, "c", change) }
	}
	const hard, unread, witness = model.ObstacleNode, model.ObstacleUnread, model.ObstacleWitness
	for _, c := range []struct {
		cause  string
		kind   model.Obstacle
		change func(*model.View)
	}{
		{"the agent of c does not respond", hard, func(v *model.View) { v.Peers["c"] = model.Fact[model.Peer]{Err: "refused"} }},
		{"all nodes need the same CA", hard, func(v *model.View) {
			v.Peers["c"] = model.Fact[model.Peer]{Err: "tls", Value: model.Peer{AuthFailed: true}}
		}},
		{"agent of c: a node has another CA", hard, func(v *model.View) {
			v.Peers["c"] = model.Fact[model.Peer]{Err: "tls", Value: model.Peer{AuthFailed: true}}
			v.Certificates = model.Observed([]model.Certificate{{Rejected: "that node has another CA", OtherCA: true}}, rulestest.T0)
		}},
		{"c has another list", hard, onC(func(o *model.Peer) { o.ListHash = "other" })},
		{"c uses the cluster name x", hard, onC(func(o *model.Peer) { o.ClusterName = "x" })},
		{"no such host", hard, func(v *model.View) { v.Group.Value.ListErr = "no such host" }},
		{"damaged", hard, func(v *model.View) { v.Group.Err = "damaged" }},
		{"c has etcd data of cluster 7", hard, onC(func(o *model.Peer) { o.HasData, o.DataCluster = true, 7 })},
		{"c possibly has etcd data", hard, onC(func(o *model.Peer) { o.HasData = true })},
		{"c is full", hard, onC(func(o *model.Peer) {
			o.Readiness = model.Readiness{Obstacle: hard, Words: say.Detailf("{this node} is full")}
		})},
		{"c already starts cluster", hard, onC(func(o *model.Peer) { o.Proposal = &model.Proposal{Committed: true} })},
		{"has the data|b has etcd data of cluster 7", hard, func(v *model.View) { v.Data.Value.Empty, v.Data.Value.Cluster, v.Data.Value.Member = false, 7, 1 }},
		{"data.mount is not active", hard, func(v *model.View) { v.Data.Value.Mount = "data.mount" }},
		{"permission denied", hard, func(v *model.View) { v.Data.Err = "permission denied" }},
		{"b has too little disk space", hard, func(v *model.View) { v.Data.Value.LowSpace = "/var" }},
		{"UnitNotFound", hard, func(v *model.View) { v.Unit.Value.Load = "not-found" }},
		{"c has not responded yet", unread, func(v *model.View) { delete(v.Peers, "c") }},
		{"c has not read its list", unread, onC(func(o *model.Peer) { o.ListHash = "" })},
		{"needs this version of quorumd", unread, onC(func(o *model.Peer) { o.Readiness = model.Readiness{} })},
		{"b has not read the backup store", unread, func(v *model.View) { v.Store = model.Fact[model.History]{} }},
		{"has not looked for members", unread, func(v *model.View) { v.Members.Err = "" }},
		{"c has belonged to cluster 7", witness, onC(func(o *model.Peer) { o.Fence = rulestest.FenceOf(7) })},
		{"c has belonged to cluster 8", witness, onC(func(o *model.Peer) { o.Member, o.Cluster = 1, 8 })},
		{"b has belonged to cluster 7", witness, func(v *model.View) { v.Group.Value.SetFence(rulestest.FenceOf(7)) }},
		{"the backup store of b knows cluster 7", witness, func(v *model.View) { v.Store.Value = model.History{7: {Started: rulestest.T0}} }},
		{"b cannot read the backup store: denied", witness, func(v *model.View) { v.Store.Err = "denied" }},
		{"c knows one", witness, onC(func(o *model.Peer) {
			o.Readiness = model.Readiness{Obstacle: witness, Words: say.Detailf("{this node} knows one")}
		})},
	} {
		inStatus, inAnswer, differ := strings.Cut(c.cause, "|")
		if !differ {
			inAnswer = inStatus
		}
		v := rulestest.EmptyList()
		c.change(&v)
		if d := decideEmpty(v); d.Action != nil || strings.Contains(d.Summary.Command, "bootstrap") || !strings.Contains(d.Summary.Cause, inStatus) {
			t.Errorf("%s: got the action %#v and the summary %+v, want the cause, and no advice to start a cluster", c.cause, d.Action, d.Summary)
		}
		for _, discard := range []bool{false, true} {
			for _, goesOn := range []string{"cluster proposed", "cluster agreed"} {
				v := rulestest.EmptyList()
				if rulestest.RequestBootstrap(&v, discard); goesOn == "cluster agreed" {
					f := foundingOf(v, "b")
					f.Replaces = []model.ClusterID{7, 8}
					v.Record.Proposal = f.Proposal()
					publishProposal(&v, f.Proposal(), "a", "c")
				}
				c.change(&v)
				d, want := decideEmpty(v), "refused"
				if c.kind == unread {
					want = "none"
				} else if c.kind == witness && discard {
					want = goesOn
				}
				if detail := d.Verdicts[model.ConcernRequest].Detail; stepOf(d) != want || want != goesOn && !strings.Contains(detail, inAnswer) {
					t.Errorf("%s, discard %t, before %q: got %q (%s), want %q", c.cause, discard, goesOn, stepOf(d), detail, want)
				}
			}
		}
	}
}

// TestProposalHasAllEarlierClusters checks what a founder takes from the other nodes.
func TestProposalHasAllEarlierClusters(t *testing.T) {
	v := rulestest.EmptyList()
	rulestest.RequestBootstrap(&v, true)
	v.Store.Value = model.History{5: {Revision: 50}}
	rulestest.ChangePeer(&v, "a", func(o *model.Peer) { o.Fence, o.Cluster, o.Readiness.Revision = rulestest.FenceOf(8), 7, 70 })
	want := foundingOf(v, "b")
	want.Above, want.Replaces = 70, []model.ClusterID{7, 8}
	w, _ := decideEmpty(v).Action.(model.WriteRecord)
	got, _ := w.Record.Proposal.Founding()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the proposal (-want +got):\n%s", diff)
	}
}

// TestFoundingSteps checks the next action of node b in single situations.
func TestFoundingSteps(t *testing.T) {
	own, ofA, ofC := foundingOf(rulestest.EmptyList(), "b"), foundingOf(rulestest.EmptyList(), "a"), foundingOf(rulestest.EmptyList(), "c")
	proposed := func(v *model.View) { rulestest.RequestBootstrap(v, false); v.Record.Proposal = own.Proposal() }
	committed := func(v *model.View) {
		v.Record.Proposal = own.Proposal()
		v.Record.Proposal.Committed, v.Record.Member, v.Record.Cluster = true, own.Proposal().MemberID("b"), own.Cluster()
	}
	fenced := func(v *model.View, nodes ...model.InstanceID) {
		committed(v)
		v.Group.Value.SetFence(rulestest.FenceOf(own.Cluster()))
		for _, id := range nodes {
			rulestest.PublishFence(v, id, rulestest.FenceOf(own.Cluster()))
		}
	}
	agreed := func(v *model.View) { v.Record.Proposal = ofA.Proposal(); publishProposal(v, ofA.Proposal(), "a") }
	silent := model.Fact[model.Peer]{Err: "timeout"}
	for name, c := range map[string]struct {
		change func(*model.View)
		want   string
	}{
		"a request without a random value": {func(v *model.View) { rulestest.RequestBootstrap(v, false); v.Requests[0].Nonce = "" }, "refused"},
		"a majority is not enough":         {func(v *model.View) { proposed(v); publishProposal(v, own.Proposal(), "a") }, "none"},
		"a rival with a lower name wins":   {func(v *model.View) { proposed(v); publishProposal(v, ofA.Proposal(), "a") }, "refused"},
		"one with a higher name does not":  {func(v *model.View) { proposed(v); publishProposal(v, ofC.Proposal(), "c") }, "none"},
		"a later request waits":            {func(v *model.View) { agreed(v); rulestest.RequestBootstrap(v, false) }, "none"},
		"a cluster appears during --discard": {func(v *model.View) {
			proposed(v)
			v.Requests[0].Discard = true
			rulestest.PublishFence(v, "a", rulestest.FenceOf(7))
		}, "refused"},
		"nothing continues without the request": {func(v *model.View) {
			v.Record.Proposal = own.Proposal()
			publishProposal(v, own.Proposal(), "a", "c")
		}, "proposal ended"},
		"the answer follows the commitment": {func(v *model.View) { committed(v); rulestest.RequestBootstrap(v, false) }, "accepted"},
		"a second request is refused":       {func(v *model.View) { committed(v); rulestest.RequestBootstrap(v, true); v.Requests[0].Nonce = "M" }, "refused"},
		"the fence comes first":             {committed, "write-fence"},
		"on each node":                      {func(v *model.View) { fenced(v, "a") }, "none"},
		"then the data":                     {func(v *model.View) { fenced(v, "a", "c") }, "build-empty"},
		"not while DNS fails":               {func(v *model.View) { fenced(v, "a", "c"); v.Group.Value.ListErr = "timeout" }, "none"},
		"not next to another cluster":       {func(v *model.View) { fenced(v, "a"); rulestest.PublishFence(v, "c", rulestest.FenceOf(7)) }, "cluster given up"},
		"nor next to its data": {func(v *model.View) {
			fenced(v, "a", "c")
			rulestest.ChangePeer(v, "c", func(o *model.Peer) { o.HasData, o.DataCluster = true, 7 })
		}, "cluster given up"},
		"never a second time": {func(v *model.View) {
			fenced(v, "a", "c")
			rulestest.ChangePeer(v, "c", func(o *model.Peer) { o.HasData, o.DataCluster = true, own.Cluster() })
		}, "cluster built"},
		"the data is saved before etcd starts": {func(v *model.View) {
			fenced(v, "a", "c")
			v.Data.Value = model.Data{Member: v.Record.Member, Cluster: own.Cluster()}
		}, "cluster built"},
		"a node agrees to a founder": {func(v *model.View) { publishProposal(v, ofA.Proposal(), "a") }, "agreement"},
		"not at second hand":         {func(v *model.View) { publishProposal(v, ofA.Proposal(), "c") }, "none"},
		"not with a cluster": {func(v *model.View) {
			publishProposal(v, ofA.Proposal(), "a")
			v.Group.Value.SetFence(rulestest.FenceOf(7))
		}, "none"},
		"not to a second founder":      {func(v *model.View) { agreed(v); publishProposal(v, ofC.Proposal(), "c") }, "none"},
		"not even if the first is off": {func(v *model.View) { agreed(v); publishProposal(v, ofC.Proposal(), "c"); v.Peers["a"] = silent }, "none"},
		"the founder has withdrawn":    {func(v *model.View) { agreed(v); publishProposal(v, nil, "a") }, "proposal ended"},
		"the founder has committed":    {func(v *model.View) { agreed(v); rulestest.PublishFence(v, "a", rulestest.FenceOf(ofA.Cluster())) }, "write-fence"},
	} {
		v := rulestest.EmptyList()
		c.change(&v)
		if d := decideEmpty(v); stepOf(d) != c.want {
			t.Errorf("%s: got %q, want %q: %+v", name, stepOf(d), c.want, d.Verdicts)
		}
	}
}

// TestFoundingHidesLostCluster checks that no node advises a restore while another one starts a cluster.
func TestFoundingHidesLostCluster(t *testing.T) {
	v := rulestest.EmptyList()
	f := foundingOf(v, "a")
	f.Replaces = []model.ClusterID{7}
	v.Record.Member, v.Record.Cluster, v.Record.EtcdStarted, v.Record.Proposal = 2, 7, true, f.Proposal()
	v.Record.Voters = []model.Voter{{Member: 1, Instance: "a"}, {Member: 2, Instance: "b"}, {Member: 3, Instance: "c"}}
	v.Group.Value.SetFence(rulestest.FenceOf(7))
	publishProposal(&v, f.Proposal(), "a")
	if s := decideEmpty(v).Summary; s.State != model.ClusterUnknown || s.Kind != model.StepWait || !strings.Contains(s.Cause, "a starts cluster") {
		t.Errorf("got %+v, want to wait for the cluster of a", s)
	}
}

func TestWorkerStartsNoCluster(t *testing.T) {
	cfg, v := rulestest.StaticConfig(), rulestest.EmptyList()
	cfg.Role = model.RoleWorker
	rulestest.RequestBootstrap(&v, true)
	if _, d := rules.Next(cfg, model.State{}, v); stepOf(d) != "refused" {
		t.Errorf("got %#v, want a refusal", d.Action)
	}
}
