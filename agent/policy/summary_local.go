package policy

import "time"

// summarizeLocalFault puts a fault first that keeps this node out until an operator acts.
// The other agents only see that a voter is missing, so their advice is to wait.
func (p *pass) summarizeLocalFault(s *Summary) {
	var cause string
	unit, unitFails := p.unitFault()
	certificate := p.certificateFault(*s)
	switch start := p.v.Outcomes[StartEtcd{}.Key()]; {
	case p.wrongStart() != nil:
		s.Reason, cause = WrongEtcd, p.wrongStartText()+", so the agent keeps it stopped"
		s.Do = "Correct etcd's unit on this node, so that etcd gets quorumd's settings and data directory. Then allow the next start with the steps in"
		s.Command = "quorumd explain " + string(WrongEtcd)
	case p.unmounted():
		path := p.v.Data.Value.Unmounted
		s.Reason, cause = AwaitMount, "etcd's data on this node is behind "+path+", which is not mounted"
		s.Do = "Mount " + path + " on this node. If you have moved etcd's data on purpose, follow the steps in"
		s.Command = "quorumd explain " + string(AwaitMount)
	case certificate.Cause != "" && !unitFails:
		s.Reason, cause, s.Do, s.Command = certificate.Reason, certificate.Cause, certificate.Do, certificate.Command
	case unitFails && s.Reason != QuorumLost: // the advice for a lost quorum is more important
		s.Reason, cause = Reason(unit.Name), unit.Detail
		s.Do, s.Command = unitAdvice(unit)
	case p.startFails(start):
		s.Reason, cause = StartingEtcd, "the agent cannot start etcd on this node ("+start.LastErr+")"
		s.Do, s.Command = "Correct this error, and the agent starts etcd. To read the agent's log, run on this node", "journalctl -u quorumd"
	default:
		return
	}
	if s.Cause != "" {
		cause += "; " + s.Cause
	}
	s.Cause, s.Local = cause, true
}

// startFails reports whether the agent keeps failing to start etcd, for example because etcd's unit
// would ignore quorumd's settings. A single failure is often temporary.
func (p *pass) startFails(start Outcome) bool {
	u := p.v.Unit
	return start.Failures > 1 && u.Known() && u.Value.Stopped() && p.now.Sub(start.Ended) < time.Minute
}
