package look

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// printReport prints the state of the cluster, the nodes and all problems. If verbose is true, it also
// prints everything that this node's agent observes and decides.
func printReport(u *cli.UI, r Report, verbose bool) error {
	whole := printHeadline(u, r.Cluster)
	fmt.Fprintln(u.Out)
	if r.agent != agentDecides {
		printSituation(u, r.Cluster, whole)
		return nil
	}
	titles, rows := r.nodeTable()
	if err := cli.Table(u.Out, titles, rows); err != nil {
		return err
	}
	printSituation(u, r.Cluster, whole)
	printPending(u, r)
	printNewestComparison(u, r.Self)
	printCopies(u, copiesIn(r.Self))
	printNewestBackup(u, r.Self)
	for _, o := range r.Others {
		if o.Error != "" && r.Self.HasOwner() { // a member needs no agent there
			fmt.Fprintf(u.Out, "no agent responds on %s: %s\n", cli.Clean(o.Instance), cli.Clean(o.Error))
		} else if o.Error != "" {
			fmt.Fprintf(u.Out, "%s: the agent of %s: %s\n", u.Paint(cli.Red, "no response"), cli.Clean(o.Instance), cli.Clean(o.Error))
		}
	}
	PrintPause(u, r.Self.Lock)
	printInhibited(u, r)
	printReturns(u, r)
	for _, w := range r.Self.Decision.Warnings {
		if w.Command != "" && w.Command == r.Cluster.Command && !r.Cluster.OnlyWarns() {
			continue // the headline already shows this problem and its command
		}
		fmt.Fprintf(u.Out, "%s: %s: %s\n", u.Paint(cli.Red, "warning"), cli.Clean(w.Name), cli.Clean(w.Detail))
		printJournal(u, r.journals[w.Name])
	}
	printFailedActions(u, r.Self)
	if verbose {
		return printDetails(u, r)
	}
	return nil
}

// printSituation prints what the first two lines had no room for, and where to read more.
func printSituation(u *cli.UI, c peer.Cluster, whole string) {
	fmt.Fprint(u.Out, whole)
	if c.Runbook != "" {
		fmt.Fprintf(u.Out, "runbook: %s (%s)\n", cli.Clean(c.Runbook), cli.Clean(c.Situation))
	}
	for _, command := range docsCommands(c.Do + " " + c.Runbook) {
		fmt.Fprintf(u.Out, "manual: %s\n", command)
	}
}

// printFailedActions lists the actions that failed in their last attempt.
func printFailedActions(u *cli.UI, s peer.Status) {
	for _, r := range s.Decision.Outcomes {
		if r.Failures > 0 {
			fmt.Fprintf(u.Out, "%s: %s (consecutive failures: %d): %s\n", u.Paint(cli.Red, "failing"), cli.Clean(r.Key), r.Failures, cli.Clean(r.Error))
		}
	}
}

// line returns the status in one line, for --watch without a terminal.
func (r Report) line() string {
	if r.agent != agentDecides {
		return fmt.Sprintf("%s state=%s %s", time.Now().Format(time.RFC3339), r.Cluster.State, r.Cluster.Text)
	}
	s := r.Self
	var reasons []string
	for _, v := range s.Decision.Concerns {
		reasons = append(reasons, v.Concern+"="+v.Reason)
	}
	return fmt.Sprintf("%s node=%s state=%s healthy=%d/%d leader=%s pass=%d action=%s %s",
		s.Decision.Time.Format(time.RFC3339), s.Instance, r.Cluster.State, r.Cluster.Healthy, r.Cluster.Voters, r.leader(),
		s.Decision.Sequence, cmp.Or(s.Decision.Action, "none"), strings.Join(reasons, " "))
}
