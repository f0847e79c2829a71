package status_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// TestFullNamesMemberWithAlarm fills all databases. The table shows the alarm only for i-2.
func TestFullNamesMemberWithAlarm(t *testing.T) {
	for _, by := range []model.Growth{{}, {By: model.FillingLive}, {By: model.FillingHistory}} {
		s := rulestest.NewScene(rulestest.Steady())
		s.Full(model.SpaceReport{})
		rulestest.FillDatabases(&s.View, 100, 100, 100)
		s.AllGrow(by)
		if got := s.Decide().Summary; !strings.HasPrefix(got.Cause, "the database of i-2 is full") {
			t.Errorf("%s has the cause %q, want the database of i-2", got.Situation, got.Cause)
		}
	}
}

// TestDisputeOfAllVoters has the names of EC2 instances.
func TestDisputeOfAllVoters(t *testing.T) {
	s := rulestest.NewScene(rulestest.Steady())
	s.Confirm("ABC")
	whole := renamed(s.Decide().Summary.Line(), 19)
	want := regexp.MustCompile(`^etcd still serves, but the data of i-0+1, i-0+2, i-0+3 differs, and no majority shows which copy is right$`)
	if !want.MatchString(whole.Fit(room)) || !want.MatchString(whole.String()) {
		t.Errorf("the first line is %q, and the whole text %q; want both to match %s", whole.Fit(room), whole, want)
	}
}

// TestLostDisksOfNewCluster loses two disks before the agents have recorded which member belongs to which node.
func TestLostDisksOfNewCluster(t *testing.T) {
	s := rulestest.NewScene(rulestest.Steady())
	s.TwoSilent()
	s.View.Members = model.Fact[model.MemberList]{Err: "no member responds"}
	s.View.Record.Voters = []model.Voter{{Member: 1, Instance: "i-1", PeerURL: "https://1:2380"}, {Member: 2, Instance: "i-2", PeerURL: "https://2:2380"}, {Member: 3, PeerURL: "https://3:2380"}}
	for _, id := range []model.InstanceID{"i-2", "i-3"} {
		s.View.Peers[id] = model.Observed(model.Peer{Instance: id, PeerURL: "https://" + string(id[2:]) + ":2380"}, rulestest.T0)
	}
	got := s.Decide().Summary
	if !strings.HasPrefix(got.Text(), "etcd accepts no writes: the data of i-2, i-3 is lost") || strings.Contains(got.Do, "no known node") {
		t.Errorf("the lines are %q and %q, want the lost data of both nodes", got.Text(), got.Do)
	}
}
