package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file has the summary of a cluster in which some voters are healthy, and others are not.

// trackUnhealthy records since when each voter has been unhealthy, and since when the healthy voters
// have been fewer than a quorum. The time in which a voter's node holds the lock does not count.
func (p *pass) trackUnhealthy(s Summary, unhealthy []memberReport) {
	t := &p.next.Cluster
	t.MinoritySince = trackSince(t.MinoritySince, p.now, s.Voters > 0 && s.Healthy < Quorum(s.Voters))
	was := t.UnhealthySince
	t.UnhealthySince = nil
	for _, v := range unhealthy {
		if t.UnhealthySince == nil {
			t.UnhealthySince = map[MemberID]time.Time{}
		}
		_, holds := p.disruptionOf(v)
		t.UnhealthySince[v.Member] = trackSince(was[v.Member], p.now, !holds)
	}
}

// quorumUnproven reports whether the healthy voters are fewer than a quorum, and all their successful
// reads are older than that. Such a read does not prove that the quorum still exists.
func (p *pass) quorumUnproven() bool {
	since := p.next.Cluster.MinoritySince
	return !since.IsZero() && !slices.ContainsFunc(p.summaryVoters(), func(v memberReport) bool {
		at, serves := p.lastServed(v)
		return serves && !at.Before(since)
	})
}

// disruptionOf returns the slot of the lock with which a voter's node can be down now.
func (p *pass) disruptionOf(v memberReport) (Holder, bool) {
	for _, h := range p.v.Lock.Value.Holders {
		if h.Instance == v.Instance && h.Phase == InProgress {
			return h, true
		}
	}
	return Holder{}, false
}

// cannotCheck reports whether this agent reaches no voter, although the other agents report no
// fault. Then the cause is on this node, for example an expired certificate.
func (p *pass) cannotCheck(unhealthy []memberReport) bool {
	reached := func(v memberReport) bool { return p.probedNow(p.v.Health[v.Member]) }
	return !slices.ContainsFunc(p.summaryVoters(), reached) && !slices.ContainsFunc(unhealthy, func(v memberReport) bool {
		return !v.vetoesRestart() && v.state != inconclusive && !p.next.Terminated[v.Instance]
	})
}

// summarizeUnhealthy names the unhealthy voters. It describes what an operator should do about the
// first voter that needs a command.
func (p *pass) summarizeUnhealthy(s *Summary, unhealthy []memberReport) {
	s.Reason = VotersUnhealthy
	var causes []string
	for _, v := range unhealthy {
		cause, do, command := p.explainUnhealthy(v)
		causes = append(causes, v.name()+" "+cause)
		if s.Do == "" || s.Command == "" && command != "" {
			s.Do, s.Command = do, command
		}
	}
	s.Cause = strings.Join(causes, ", ")
}

// explainUnhealthy returns why a voter is unhealthy, what an operator should do, and the command
// for that.
func (p *pass) explainUnhealthy(v memberReport) (cause, do, command string) {
	if p.next.Terminated[v.Instance] {
		return "is terminated", "Wait. The agents remove the dead member, and the group replaces the instance", ""
	}
	if h, ok := p.disruptionOf(v); ok {
		return fmt.Sprintf("holds the lock (%s)", h.Reason), "Wait until " + v.name() + " has released the lock", ""
	}
	journal := "journalctl -u etcd-member"
	switch v.state {
	case noReport:
		return p.explainNoReport(v)
	case unresponsive:
		return "has an etcd that does not respond", "Wait a minute: its agent restarts etcd. If that does not help, run on " + v.name(), journal
	case starting:
		return "has an etcd that is starting or stopped", "Wait a minute. If etcd does not start, run on " + v.name(), journal
	case leaderless:
		return "has an etcd without a leader", "Check its network to port 2380 of the other members. Run on " + v.name(), journal
	}
	return "has an etcd that does not respond to this node", "Wait some seconds. If that does not help, run on " + v.name(), journal
}

// explainNoReport is like explainUnhealthy, for a voter whose agent reports nothing about its etcd.
// It suggests a termination only if the machine has been away for longer than a reboot takes. A
// shorter failure can also be an old observation of a node that is back already.
func (p *pass) explainNoReport(v memberReport) (cause, do, command string) {
	switch since := p.next.Cluster.UnhealthySince[v.Member]; {
	case v.authFailed:
		return "has an agent with which no TLS connection is possible", "Check the certificates of this node and of " + v.name() + ". Run on both", "quorumd doctor"
	case v.Member == p.own || p.v.Peers[v.Instance].Fresh(p.now, p.cfg.StaleAfter):
		return "runs, but its etcd does not respond", "Wait a minute. If that does not help, run on " + v.name(), "quorumd doctor"
	case p.now.Sub(since) < rebootWithin:
		return "does not respond", "Wait some minutes, because " + v.name() + " may be rebooting. The group replaces an instance that fails its health checks", ""
	case v.Instance == "":
		return "does not respond", "Check that the machine of " + v.name() + " runs. To see its address, run", "etcdctl member list"
	}
	return "does not respond", "Check that " + v.name() + " runs. If it is lost, replace it", replaceCommand(v.Instance)
}
