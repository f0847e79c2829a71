package look

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// statusError returns nil only if the cluster is ok, so that scripts can wait for this state.
func statusError(c peer.Cluster) error {
	if c.State == string(model.ClusterOK) {
		return nil
	}
	return cli.StateError{Code: cli.ExitUnhealthy}
}

// cluster returns the first two lines of the status. What only the command can see comes before an agent's report.
func (r Report) cluster() peer.Cluster {
	if r.agent != agentDecides {
		return r.Cluster
	}
	if r.onlyAgentHangs() {
		return peer.AgentHangs(r.Self.Instance, r.Warning)
	}
	c := r.bestReport()
	if node := r.returnedInstance(c); node != "" {
		return peer.MachineIsBack(c, node, time.Now().Add(seenWithin))
	}
	if node := r.stoppedNode(c); node != "" {
		return peer.AgentStopped(c, node)
	}
	return c
}

// bestReport returns the state of the cluster as this node's agent reports it. If that agent is
// stalled or does not know the state, it returns the report of another agent, unless this
// node has a fault that only its own agent knows.
func (r Report) bestReport() peer.Cluster {
	c := r.Self.Cluster
	if r.Warning == "" && (knowsState(r.Self) || c.Local) {
		return c
	}
	if i := slices.IndexFunc(r.Others, RemoteNode.knowsState); i >= 0 {
		return r.Others[i].Status.ClusterFrom(r.Others[i].Instance)
	}
	c.State = string(model.ClusterUnknown)
	return c
}

func knowsState(s peer.Status) bool {
	return s.Cluster.State != "" && s.Cluster.State != string(model.ClusterUnknown)
}

func (o RemoteNode) knowsState() bool {
	return o.Status != nil && o.Error == "" && knowsState(*o.Status)
}

// onlyAgentHangs reports whether this node's agent is stalled, and no other agent knows the state.
func (r Report) onlyAgentHangs() bool {
	return r.Warning != "" && !slices.ContainsFunc(r.Others, RemoteNode.knowsState)
}

// returnedInstance returns the instance that the report c advises to terminate, if that instance has just responded to
// this command. The advising agent has not seen yet that it is back.
func (r Report) returnedInstance(c peer.Cluster) string {
	for _, o := range r.Others {
		if o.Status != nil && c.Reason == string(model.VotersUnhealthy) && slices.Contains(strings.Fields(c.Command), o.Instance) {
			return o.Instance
		}
	}
	return ""
}

// seenWithin is how long an agent needs to notice that another one responds.
const seenWithin = 15 * time.Second

// stateWords has the word for each state in the first line of `quorumd status`.
var stateWords = map[string]string{
	string(model.ClusterOK):       "OK",
	string(model.ClusterDegraded): "DEGRADED",
	string(model.ClusterAtRisk):   "AT RISK",
	string(model.ClusterDown):     "DOWN",
	string(model.ClusterUnknown):  "UNKNOWN",
}

// printHeadline prints the state of the cluster in the first line, and what to do in the second line. It returns
// a further line with the whole text of each one that it has shortened.
func printHeadline(u *cli.UI, c peer.Cluster) (whole string) {
	word, style := stateWords[c.State], cli.Bold
	if c.State != string(model.ClusterOK) {
		style = cli.Red
		if !c.Since.IsZero() {
			word += " for " + cli.AgeOf(c.Since)
		}
	}
	state := "etcd " + word
	text := c.FirstLine(model.FirstLineLength - len(state+": "))
	fmt.Fprintf(u.Out, "%s: %s\n", u.Paint(style, state), cli.Clean(text))
	if text != c.Text {
		whole = "details: " + cli.Clean(c.Text) + "\n"
	}
	do, command := c.SecondLine(), ""
	if c.Command != "" {
		command = ": " + c.Command
	}
	if do != c.Do {
		whole += "advice: " + cli.Clean(c.Do+command) + "\n"
	}
	do = cmp.Or(do, "nothing") + command
	if until := c.Advice.Until; !until.IsZero() {
		do += " (at most until " + until.UTC().Format(time.TimeOnly) + " UTC, in " + cli.Seconds(max(0, time.Until(until)).Seconds()) + ")"
	}
	fmt.Fprintf(u.Out, "do: %s\n", cli.Clean(do))
	return whole
}
