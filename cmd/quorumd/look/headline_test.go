package look

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/status/manual"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// adviseTermination returns the report of an agent that advises to terminate i-c, whose agent has this status.
func adviseTermination(third *peer.Status) Report {
	c := peer.Cluster{State: "at-risk", Text: "i-c does not respond", Reason: "VotersUnhealthy",
		Do: "replace it", Command: "aws autoscaling terminate-instance-in-auto-scaling-group --instance-id i-c"}
	return Report{Self: peer.Status{Cluster: c}, Others: []RemoteNode{{Instance: "i-b", Status: &peer.Status{}}, {Instance: "i-c", Status: third}}}
}

// TestCommandSituations checks the lines of each situation that only the command sees, and its section of the runbook.
func TestCommandSituations(t *testing.T) {
	page, err := os.ReadFile("../../../docs/runbook.md")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		got  peer.Cluster
		want []string // state, text, advice and command
	}{
		"AgentHangs":    {Report{Warning: "stalled"}.cluster(), []string{"unknown", "stalled", "Find out why the agent hangs", "journalctl -u quorumd"}},
		"MachineIsBack": {adviseTermination(&peer.Status{}).cluster(), []string{"at-risk", "i-c does not respond", "Wait, because i-c responds again", ""}},
		"AgentWaits":    {peer.AgentWaits(peer.Cluster{State: "unknown", Text: "it starts", Do: "Wait"}), []string{"unknown", "it starts", "Wait", ""}},
		"AgentFails": {peer.AgentFails("no file"),
			[]string{"unknown", "no file", "Correct that error, and systemd starts the agent again. To read its log, run", "journalctl -u quorumd"}},
	} {
		if got := c.got; got.Situation != name || !slices.Equal([]string{got.State, got.Text, got.Do, got.Command}, c.want) {
			t.Errorf("%s: got %+v, want %q", name, got, c.want)
		}
		if _, found := manual.Parse("runbook", string(page)).Find(strings.TrimPrefix(c.got.Runbook, model.RunbookURL+"#")); !found {
			t.Errorf("%s refers to %s, which does not exist", name, c.got.Runbook)
		}
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("docs/runbook.md does not name the situation %s", name)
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
	if err := printReport(&cli.UI{Out: &out}, Report{Cluster: c}, false); err != nil {
		t.Fatal(err)
	}
	first, rest, _ := strings.Cut(out.String(), "\n")
	if len(first) > model.FirstLineLength || !strings.HasSuffix(first, ": i-a cannot start etcd") {
		t.Errorf("the first line has %d characters: %s", len(first), first)
	}
	if want := "\ndetails: " + c.Text + "\nrunbook: " + model.RunbookURL + "#a-member-is-down (NodeCannotUseData)\nmanual: quorumd docs runbook a-member-is-down\n"; !strings.Contains(rest, want) {
		t.Errorf("got %q, want it to contain %q", rest, want)
	}
}

// TestLongAdvice checks that a short second line keeps its command, and that the whole advice follows below the table.
func TestLongAdvice(t *testing.T) {
	const node = "etcd-payments-01.eu-central-1.prod.example.com"
	c := peer.Cluster{State: "down", Text: "etcd keeps failing"}
	c.SetStep(model.Config{EtcdUnit: "etcd.service"}.Advise(problem.FailsWithLastData.Step, say.File("/var/lib/etcd/member")).From(node))
	var out strings.Builder
	if err := printReport(&cli.UI{Out: &out}, Report{Cluster: c}, false); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(out.String(), "\n")
	if words, ends := strings.CutSuffix(lines[1], ": "+c.Command); !ends || len(words) > model.FirstLineLength || !strings.Contains(words, node) {
		t.Errorf("the second line is too long, or lacks its node or its command: %s", lines[1])
	}
	if want := "advice: " + c.Do + ": " + c.Command; !slices.Contains(lines, want) {
		t.Errorf("got %q, want the line %q", lines, want)
	}
}
