package peer

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// TestFaultOfOtherAgent checks that a fault arrives whole, unless its command could run something else.
func TestFaultOfOtherAgent(t *testing.T) {
	askThere := model.Decide("Run on this node", model.CmdStatus.With()).On("i-a")
	restart := model.Run("Restart etcd", model.CmdRestartUnit.With("etcd")).On("i-a")
	with := func(command string) model.NextStep {
		s := restart
		s.Command = command
		return s
	}
	wait := model.Wait("Wait", time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC))
	for _, c := range []struct{ sent, want model.NextStep }{
		{restart, restart},
		{wait, wait},
		{with("systemctl restart etcd; reboot"), askThere},
		{with("systemctl restart $(reboot)"), askThere},
		{with("systemctl restart etcd\nreboot"), askThere},
		{with("systemctl restarting"), askThere},
		{with("rm -r /var/lib/etcd"), askThere},
		{restart.On("i-a; reboot"), askThere},
	} {
		fault := model.Fault{Urgency: model.BlocksData, Reason: model.AwaitMount, Cause: "a cause", Step: c.sent}
		data, err := json.Marshal(BriefFromPass(model.View{Self: model.Self{Instance: "i-a"}}, model.Decision{Summary: model.Summary{Fault: fault}}, Identity{}))
		must(t, err)
		var s Status
		must(t, json.Unmarshal(data, &s))
		if fault.Step = c.want; s.Peer().Fault != fault {
			t.Errorf("sent %+v, got %+v, want %+v", c.sent, s.Peer().Fault, fault)
		}
	}
}

// TestAdviceOfOlderAgent checks advice without a kind. Nothing says on which node its command must run.
func TestAdviceOfOlderAgent(t *testing.T) {
	s := Status{Instance: "i-a", Cluster: Cluster{Do: "Run on this node", Command: model.RejoinCommand}}
	if got := s.Step().From("i-a"); got != model.Decide("Run on i-a", model.CmdStatus.With()).On("i-a") {
		t.Errorf("got %+v, want the advice to read the status on i-a", got)
	}
}
