package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/manual"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/peer"
)

// adviseTermination returns the report of an agent that advises to terminate i-c, whose agent has this status.
func adviseTermination(third *peer.Status) report {
	c := peer.Cluster{State: "at-risk", Text: "i-c does not respond", Reason: "VotersUnhealthy",
		Do: "replace it", Command: "aws autoscaling terminate-instance-in-auto-scaling-group --instance-id i-c"}
	return report{Self: peer.Status{Cluster: c}, Others: []remoteNode{{Instance: "i-b", Status: &peer.Status{}}, {Instance: "i-c", Status: third}}}
}

// TestCommandSituations checks that each row has its own case, which reaches it, and a section of the runbook.
func TestCommandSituations(t *testing.T) {
	cases := map[string]struct {
		report report
		want   []string // state, text, advice and command
	}{
		"AgentHangs":    {report{Warning: "stalled"}, []string{"unknown", "stalled", "Find out why the agent hangs", "journalctl -u quorumd"}},
		"MachineIsBack": {adviseTermination(&peer.Status{}), []string{"at-risk", "i-c does not respond", "Wait, because i-c responds again", ""}},
	}
	page, err := os.ReadFile("../../docs/runbook.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range commandSituations {
		if _, found := manual.Parse("runbook", string(page)).Find(row.runbook); !found {
			t.Errorf("%s refers to docs/runbook.md#%s, which does not exist", row.name, row.runbook)
		}
		if !strings.Contains(string(page), "`"+row.name+"`") {
			t.Errorf("docs/runbook.md does not name the situation %s", row.name)
		}
		c, tested := cases[row.name]
		if !tested {
			t.Fatalf("%s has no case, or another row has the same name", row.name)
		}
		delete(cases, row.name)
		if got := c.report.cluster(); !row.when(c.report) || !slices.Equal([]string{got.State, got.Text, got.Do, got.Command}, c.want) {
			t.Errorf("%s: got %+v, want %q", row.name, got, c.want)
		}
	}
}

// TestTerminationOfSilentMachine checks that the command keeps the advice to terminate an instance that does not respond.
func TestTerminationOfSilentMachine(t *testing.T) {
	r := adviseTermination(nil)
	if got := r.cluster(); got != r.Self.Cluster {
		t.Errorf("got %+v, want %+v", got, r.Self.Cluster)
	}
}

// TestLongCause checks that a long text of any agent fits the first line, and follows below the table.
func TestLongCause(t *testing.T) {
	c := peer.Cluster{State: "degraded", Since: time.Now().Add(-47*time.Hour - 59*time.Minute - 50*time.Second), Do: "Correct it",
		Text: "i-a cannot start etcd (open /" + strings.Repeat("long/", 100) + "db: permission denied)"}
	c.SetSituation("NodeCannotUseData", "a-member-is-down")
	var out strings.Builder
	if err := (&ui{out: &out}).report(report{Cluster: c}, false); err != nil {
		t.Fatal(err)
	}
	first, rest, _ := strings.Cut(out.String(), "\n")
	if len(first) > model.FirstLineLength || !strings.Contains(first, ": i-a cannot start etcd") || !strings.HasSuffix(first, "permission denied)") {
		t.Errorf("the first line has %d characters: %s", len(first), first)
	}
	if want := "\ndetails: " + c.Text + "\nrunbook: " + model.RunbookURL + "#a-member-is-down (NodeCannotUseData)\nmanual: quorumd docs runbook a-member-is-down\n"; !strings.Contains(rest, want) {
		t.Errorf("got %q, want it to contain %q", rest, want)
	}
}
