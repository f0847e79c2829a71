package trouble

import (
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/advice"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// This file has the symptoms that have many causes: a lag, elections and crashes.

const (
	lagsAfter = 15 * time.Second
	// often is how many elections or crashes within [model.EventsCountFor] are no coincidence.
	often = 3
	// calmAfter is when elections no longer fill the first line. Their warning stays.
	calmAfter = 5 * time.Minute
)

func isBehind(n *node) bool { return n.Lag.Known && n.Lag.Value.Time >= lagsAfter }

// lags ignores a member that still starts, and one without a connection, because both are behind for that reason.
func lags(s *survey, n *node) string {
	isConnected := n.etcd.Active && !reachesNone(n)
	if !isBehind(n) || !isConnected || s.others(n, func(o *node) bool { return o.serves || o.reports }) == 0 {
		return ""
	}
	return fmt.Sprintf("etcd on %s lags about %s behind the leader", n.name, about(n.Lag.Value.Time))
}

var findLag = explain("The cause is unknown. Check the bandwidth between {1} and the leader, and the load on {1}", model.WarnMemberLagging)

func hasJustLost(n *node) bool { return n.Elections.Lost > 0 && n.Elections.LostAgo < calmAfter }

// elections returns the number of unplanned elections, and the nodes that have lost them.
func elections(all []node) (count int, losers []model.InstanceID) {
	for i := range all {
		if n := &all[i]; n.Elections.Lost > 0 {
			count, losers = count+n.Elections.Lost, append(losers, n.id)
		}
	}
	return count, losers
}

func electionsText(count int, losers []model.InstanceID) string {
	return fmt.Sprintf("the leader keeps changing: %s lost %d elections within an hour", model.ListOf(losers), count)
}

// flaps describes all elections, but only for the node that has lost most of them.
func flaps(s *survey, n *node) string {
	count, losers := elections(s.nodes)
	if count < often {
		return ""
	}
	comesFirst := func(o *node) bool {
		return o.Elections.Lost > n.Elections.Lost || o.Elections.Lost == n.Elections.Lost && o.name < n.name
	}
	if s.others(n, comesFirst) > 0 || s.others(nil, hasJustLost) == 0 {
		return ""
	}
	return electionsText(count, losers)
}

var findStalls = explain("Find out why the leader stalls, and begin on {1}", model.WarnLeaderFlapping)

// Warnings warns about the troubles of this decision, and about the events of the last hour.
func Warnings(p *know.Pass, warn func(name, format string, args ...any)) {
	hasOwnSpaceWarning := p.View.Data.Value.LowSpace != ""
	for _, t := range p.Troubles {
		isOwn := len(t.Nodes) == 1 && t.Nodes[0] == p.View.Self.Instance
		isRepeated := t.Reason == model.WarnLowDiskSpace && isOwn && hasOwnSpaceWarning
		if t.Warns && !isRepeated {
			warn(string(t.Reason), "%s; for the steps, run: %s", t.Cause, model.Explain(t.Reason))
		}
	}
	all := voters(p)
	if count, losers := elections(all); count >= often {
		warn(model.WarnLeaderFlapping, "%s; for the steps, run: %s", electionsText(count, losers), model.Explain(model.WarnLeaderFlapping))
	}
	var crashes []model.Statement
	for i := range all {
		if n := &all[i]; n.Exits.Crashes >= often {
			crashes = append(crashes, model.Statement{Node: n.id,
				Text: fmt.Sprintf("etcd on %s has crashed %d times within an hour (last: %s)", n.name, n.Exits.Crashes, advice.ExitText(n.Exits.Last))})
		}
	}
	if crashes != nil {
		warn(model.WarnRepeatedCrashes, "%s", model.SayOnce(crashes, "; "))
	}
}
