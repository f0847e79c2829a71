package policy

import (
	"cmp"
	"fmt"
)

// WrongStart describes an etcd that the agent has started, and that then ran as another member or
// in another cluster than expected. While the record has a WrongStart, etcd must not start.
type WrongStart struct {
	// Member and Cluster are the ids that this etcd had.
	Member  MemberID
	Cluster ClusterID
	// Stopped reports whether the agent has stopped this etcd. An etcd that runs later was started by
	// an operator, so the agent does not stop it.
	Stopped bool
}

func (w *WrongStart) identity() identity { return identity{w.Member, w.Cluster} }

// wrongStart returns the wrong start of this node's etcd, saved or not, or nil if there is none.
func (p *pass) wrongStart() *WrongStart { return cmp.Or(p.record().WrongStart, p.next.Start.Unsaved) }

// wrongStartText describes the wrong start for operators.
func (p *pass) wrongStartText() string {
	return fmt.Sprintf("etcd on this node has started as %s instead of %s", p.wrongStart().identity(), p.expected())
}

// afterWrongStart returns the next step after a wrong start. The node saves the wrong start, stops
// etcd, removes its learner, and then waits for an operator.
func (p *pass) afterWrongStart() Verdict {
	if ver := p.stopWrongEtcd(); ver.Action != nil {
		return ver
	}
	ver, rec := Verdict{Reason: WrongEtcd, Detail: p.wrongStartText()}, p.record()
	w := *p.wrongStart()
	w.Stopped = p.wrongEtcdStopped()
	m, listed := p.list.Find(rec.Member)
	switch {
	case rec.WrongStart == nil || *rec.WrongStart != w:
		rec.WrongStart = &w
		ver.Action = WriteRecord{Why: "wrong etcd stopped", Record: rec}
	case p.runsAsExpected(): // an operator has corrected the unit, and has started etcd
		rec.WrongStart = nil
		ver.Action = WriteRecord{Why: "etcd corrected", Record: rec, AllowEtcd: true}
	case listed && m.Learner && p.list.Cluster == rec.Cluster && p.mayRemove(m.ID):
		// No other node can join while the cluster has a learner.
		ver.Action = p.remove(m, p.v.Self.Instance, "wrong etcd")
	case !listed:
		return p.waitOrAbandon(ver, Member{})
	}
	return ver
}

// stopWrongEtcd returns the next step to stop a wrong etcd. Its action comes before the actions of
// all concerns, because clients must not write to that etcd. The node saves the wrong start first, so
// that a restarted agent does not repeat it. If the record cannot be saved, it stops etcd anyway.
func (p *pass) stopWrongEtcd() Verdict {
	if !p.mayStopWrongEtcd() {
		return Verdict{}
	}
	ver := Verdict{Reason: WrongEtcd, Detail: p.wrongStartText(), Action: StopEtcd{}}
	if rec := p.record(); rec.WrongStart == nil && p.v.Outcomes[WriteRecord{}.Key()].Failures == 0 {
		rec.WrongStart = p.wrongStart()
		ver.Action = WriteRecord{Why: "wrong etcd", Record: rec}
	}
	return ver
}

// mayStopWrongEtcd reports whether the agent still has to stop the wrong etcd, and no other etcd runs
// in its place. A unit without a process must be stopped too, or systemd could start it again.
func (p *pass) mayStopWrongEtcd() bool {
	w := p.wrongStart()
	if w == nil || p.wrongEtcdStopped() || !p.v.Unit.Known() {
		return false
	}
	if p.v.Unit.Value.Down() {
		return true
	}
	port, responds := p.portSinceStart()
	disk, hasData := p.diskSinceStart()
	return !p.expectedResponds() && (responds && port == w.identity() || hasData && disk == w.identity())
}

// wrongEtcdStopped reports whether the agent has stopped the wrong etcd.
func (p *pass) wrongEtcdStopped() bool {
	return p.wrongStart().Stopped || p.v.Outcomes[StopEtcd{}.Key()].Succeeded.After(p.next.Start.At)
}

// runsAsExpected reports whether etcd's unit runs with the data of the expected member, and this
// member responds.
func (p *pass) runsAsExpected() bool {
	disk, hasData := p.diskSinceStart()
	return p.etcdRuns() && hasData && disk == p.expected() && p.expectedResponds()
}

// isWrongData reports whether the data directory has what a wrong first start has written, and the
// node no longer needs a member. The node can then leave or abandon its launch as if it had no data.
func (p *pass) isWrongData(disk identity) bool {
	w, rec := p.wrongStart(), p.record()
	return w != nil && disk == w.identity() && !rec.EtcdStarted && (rec.Terminating != nil || p.wasRemoved(p.expected()))
}
