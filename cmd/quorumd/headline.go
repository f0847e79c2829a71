package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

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
			node := model.InstanceID(o.Instance)
			c.Text, c.Local = model.Naming(node, c.Text)+" (reported by "+o.Instance+")", false
			c.SetStep(o.Status.Step().From(node))
			return c
		}
	}
	c := r.Self.Cluster
	if r.Warning != "" {
		c = peer.Cluster{Text: r.Warning}
		c.SetStep(model.Decide("Find out why the agent hangs", model.CmdJournal.With("quorumd")).On(model.InstanceID(r.Self.Instance)))
	}
	c.State = string(model.ClusterUnknown)
	return c
}

// withoutTermination replaces the advice to terminate an instance whose agent has just responded to
// this command. The agent that gave the advice has not seen yet that the instance is back.
func (r report) withoutTermination(c peer.Cluster) peer.Cluster {
	for _, o := range r.Others {
		if o.Status != nil && c.Reason == string(model.VotersUnhealthy) && slices.Contains(strings.Fields(c.Command), o.Instance) {
			c.SetStep(model.Wait("Wait, because "+o.Instance+" responds again", time.Now().Add(seenWithin)))
		}
	}
	return c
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
	if until := c.Advice.Until; !until.IsZero() {
		do += " (at most until " + until.UTC().Format(time.TimeOnly) + " UTC, in " + seconds(max(0, time.Until(until)).Seconds()) + ")"
	}
	fmt.Fprintf(u.out, "do: %s\n", clean(do))
}
