package main

import (
	"os"
	"slices"
	"strings"
	"testing"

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
		if !strings.Contains(strings.ToLower(string(page)), "# "+strings.ReplaceAll(row.runbook, "-", " ")+"\n") {
			t.Errorf("%s refers to docs/runbook.md#%s, which does not exist", row.name, row.runbook)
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
