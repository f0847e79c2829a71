package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// This file has the summary of a cluster in which some voters are healthy, and others are not.

// trackUnhealthy records since when each voter has been unhealthy, and since when the healthy voters
// have been fewer than a quorum. The time in which a voter's node holds the lock does not count.
func trackUnhealthy(p *know.Pass, s model.Summary, unhealthy []know.MemberReport) {
	t := &p.State.Cluster
	t.MinoritySince = know.TrackSince(t.MinoritySince, p.Now, s.Voters > 0 && s.Healthy < model.Quorum(s.Voters))
	was := t.UnhealthySince
	t.UnhealthySince = nil
	for _, v := range unhealthy {
		if t.UnhealthySince == nil {
			t.UnhealthySince = map[model.MemberID]time.Time{}
		}
		_, holds := disruptionOf(p, v)
		t.UnhealthySince[v.Member] = know.TrackSince(was[v.Member], p.Now, !holds)
	}
}

// quorumUnproven reports whether the healthy voters are fewer than a quorum, and all their successful
// reads are older than that. Such a read does not prove that the quorum still exists.
func quorumUnproven(p *know.Pass) bool {
	since := p.State.Cluster.MinoritySince
	return !since.IsZero() && !slices.ContainsFunc(summaryVoters(p), func(v know.MemberReport) bool {
		at, serves := lastServed(p, v)
		return serves && !at.Before(since)
	})
}

// disruptionOf returns the slot of the lock with which a voter's node can be down now.
func disruptionOf(p *know.Pass, v know.MemberReport) (model.Holder, bool) {
	for _, h := range p.View.Lock.Value.Holders {
		if h.Instance == v.Instance && h.Phase == model.InProgress {
			return h, true
		}
	}
	return model.Holder{}, false
}

// cannotCheck reports whether this agent reaches no voter, although the other agents report no
// fault. Then the cause is on this node, for example an expired certificate.
func cannotCheck(p *know.Pass, unhealthy []know.MemberReport) bool {
	reached := func(v know.MemberReport) bool { return probedNow(p, p.View.Health[v.Member]) }
	return !slices.ContainsFunc(summaryVoters(p), reached) && !slices.ContainsFunc(unhealthy, func(v know.MemberReport) bool {
		return !v.VetoesRestart() && v.State != know.Inconclusive && !p.State.Terminated[v.Instance]
	})
}

// summarizeUnhealthy names the unhealthy voters. It describes what an operator should do about the
// first voter that needs a command.
func summarizeUnhealthy(p *know.Pass, s *model.Summary, unhealthy []know.MemberReport) {
	s.Reason = model.VotersUnhealthy
	var causes []string
	for _, v := range unhealthy {
		cause, do, command := explainUnhealthy(p, v)
		causes = append(causes, v.Name()+" "+cause)
		if s.Do == "" || s.Command == "" && command != "" {
			s.Do, s.Command = do, command
		}
	}
	s.Cause = strings.Join(causes, ", ")
}

// explainUnhealthy returns why a voter is unhealthy, what an operator should do, and the command
// for that.
func explainUnhealthy(p *know.Pass, v know.MemberReport) (cause, do, command string) {
	if p.State.Terminated[v.Instance] {
		return "is terminated", "Wait. The agents remove the dead member, and the group replaces the instance", ""
	}
	if h, ok := disruptionOf(p, v); ok {
		return fmt.Sprintf("holds the lock (%s)", h.Reason), "Wait until " + v.Name() + " has released the lock", ""
	}
	journal := p.Config.EtcdJournal()
	switch v.State {
	case know.NoReport:
		return explainNoReport(p, v)
	case know.Unresponsive:
		return "has an etcd that does not respond", "Wait a minute: its agent restarts etcd. If that does not help, run on " + v.Name(), journal
	case know.Starting:
		return "has an etcd that is starting or stopped", "Wait a minute. If etcd does not start, run on " + v.Name(), journal
	case know.Leaderless:
		return "has an etcd without a leader", "Check its network to port 2380 of the other members. Run on " + v.Name(), journal
	}
	return "has an etcd that does not respond to this node", "Wait some seconds. If that does not help, run on " + v.Name(), journal
}

// explainNoReport is like explainUnhealthy, for a voter whose agent reports nothing about its etcd.
// It suggests a termination only if the machine has been away for longer than a reboot takes. A
// shorter failure can also be an old observation of a node that is back already.
func explainNoReport(p *know.Pass, v know.MemberReport) (cause, do, command string) {
	advice := p.Config.Platform.Advice
	switch since := p.State.Cluster.UnhealthySince[v.Member]; {
	case v.AuthFailed:
		return "has an agent with which no TLS connection is possible", "Check the certificates of this node and of " + v.Name() + ". Run on both", "quorumd doctor"
	case v.Member == p.Own || p.View.Peers[v.Instance].Fresh(p.Now, p.Config.StaleAfter):
		return "runs, but its etcd does not respond", "Wait a minute. If that does not help, run on " + v.Name(), "quorumd doctor"
	case p.Now.Sub(since) < know.RebootWithin:
		return "does not respond", advice.MayReboot.With(v.Name()), ""
	case v.Instance == "":
		return "does not respond", "Check that the machine of " + v.Name() + " runs. To see its address, run", "etcdctl member list"
	}
	return "does not respond", advice.Unresponsive.With(v.Name()), advice.UnresponsiveCommand.Command(string(v.Instance))
}
