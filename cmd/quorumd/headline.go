package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/peer"
)

// stateError sets the exit code if the cluster is not ok. The command has already printed the
// state, so the error itself is not printed.
type stateError struct{ code int }

func (stateError) Error() string { return "the cluster is not ok" }

// statusError returns nil only if the cluster is ok, so that scripts can wait for this state.
func statusError(c peer.Cluster) error {
	if c.State == string(model.ClusterOK) {
		return nil
	}
	return stateError{exitUnhealthy}
}

// cluster returns the state of the cluster as this node's agent reports it. If that agent is
// stalled or does not know the state, cluster returns the report of another agent, unless this
// node has a fault that only its own agent knows.
func (r report) cluster() peer.Cluster {
	known := func(s peer.Status) bool {
		return s.Cluster.State != "" && s.Cluster.State != string(model.ClusterUnknown)
	}
	if r.Warning == "" && (known(r.Self) || r.Self.Cluster.Local) {
		return r.Self.Cluster
	}
	for _, o := range r.Others {
		if o.Status != nil && o.Error == "" && known(*o.Status) {
			c := o.Status.Cluster
			c.Text += " (reported by " + o.Instance + ")"
			if c.Local { // its advice is for the other node
				c.Do, c.Command = "Run on "+o.Instance, "quorumd status"
			}
			return c
		}
	}
	c := r.Self.Cluster
	if r.Warning != "" {
		c = peer.Cluster{Text: r.Warning, Do: "Find out why the agent hangs", Command: "journalctl -u quorumd"}
	}
	c.State = string(model.ClusterUnknown)
	return c
}

// withoutTermination replaces the advice to terminate an instance whose agent has just responded to
// this command. The agent that gave the advice has not seen yet that the instance is back.
func (r report) withoutTermination(c peer.Cluster) peer.Cluster {
	for _, o := range r.Others {
		if o.Status != nil && c.Reason == string(model.VotersUnhealthy) && slices.Contains(strings.Fields(c.Command), o.Instance) {
			c.Do, c.Command = "Wait some seconds, because "+o.Instance+" responds again", ""
		}
	}
	return c
}

// stateWords has the word for each state in the first line of `quorumd status`.
var stateWords = map[string]string{
	string(model.ClusterOK):       "OK",
	string(model.ClusterDegraded): "DEGRADED",
	string(model.ClusterAtRisk):   "AT RISK",
	string(model.ClusterDown):     "DOWN",
	string(model.ClusterUnknown):  "UNKNOWN",
}

// headline prints the state of the cluster in the first line, and what to do in the second line.
func (u *ui) headline(c peer.Cluster) {
	word, style := stateWords[c.State], bold
	if c.State != string(model.ClusterOK) {
		style = red
		if !c.Since.IsZero() {
			word += " for " + ageOf(c.Since)
		}
	}
	fmt.Fprintf(u.out, "%s: %s\n", u.paint(style, "etcd "+word), clean(c.Text))
	do := "nothing"
	if c.Do != "" {
		do = c.Do
	}
	if c.Command != "" {
		do += ": " + c.Command
	}
	fmt.Fprintf(u.out, "do: %s\n", clean(do))
}
