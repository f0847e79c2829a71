package main

import (
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/peer"
)

// TestComparisonInStatus checks that a comparison that has failed does not read like a difference.
func TestComparisonInStatus(t *testing.T) {
	voters := []model.MemberID{1, 2, 3}
	for want, newest := range map[string]peer.Comparison{
		"3 of 3 voters had the same data":                                    {Voters: voters, Compared: voters, Equal: voters},
		"no majority is known to have the same data":                         {Voters: voters, Compared: voters},
		"the comparison was incomplete, so it shows no majority (timed out)": {Voters: voters, Error: "timed out"},
	} {
		var out strings.Builder
		s := peer.Status{Members: &peer.Members{List: make([]peer.Member, 3)}, Verify: &peer.Verify{Newest: &newest}}
		if (&ui{out: &out}).newestComparison(s); !strings.HasSuffix(out.String(), "; "+want+"\n") {
			t.Errorf("status prints %q, want the result %q", out.String(), want)
		}
	}
}
