package look

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func TestStateOfListedNode(t *testing.T) {
	for platform, want := range map[string]string{peer.PlatformStatic: "listed", "aws": "InService"} {
		r := Report{Self: peer.Status{Instance: "a", Platform: platform}}
		r.Group = &groupFact{}
		r.Group.Instances = []peer.Instance{{ID: "a", State: string(model.StateInService)}}
		if _, rows := r.nodeTable(); rows[0][1] != want {
			t.Errorf("on %s, the state is %q, want %s", platform, rows[0][1], want)
		}
	}
}

// TestTurnInRound has three adopted members that need the same round.
func TestTurnInRound(t *testing.T) {
	change := &peer.Change{TLS: peer.TLS{Goal: "peers", Runs: "none", Next: "none", Manual: true, Settings: []string{"ETCD_CERT_FILE=a.pem"}}}
	members := &peer.Members{}
	for _, node := range []string{"c", "a", "b"} {
		members.List = append(members.List, peer.Member{Instance: node, Change: change})
	}
	for node, want := range map[string]string{"a": "apply them before", "b": "it is the turn of a,", "c": "it is the turn of a,"} {
		var out strings.Builder
		printRoundSettings(&cli.UI{Out: &out}, peer.Status{Instance: node, Members: members, Etcd: peer.Etcd{Change: change}})
		if got := out.String(); !strings.Contains(got, want) || strings.Contains(got, "ETCD_") != (node == "a") {
			t.Errorf("%s prints %q, want %q, and the settings only on a", node, got, want)
		}
	}
}

func TestManualForWholeRunbook(t *testing.T) {
	if got, want := docsCommands(model.RunbookURL+"#runbook"), []string{"quorumd docs runbook"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
