package policy

import "time"

// PortTaken is the Detail of the [Outcome] of [StartEtcd] and [RestartEtcd] if a process listened on
// this node's client port before the action.
const PortTaken = "the client port was in use"

// StartCheck is the state of the check that follows each start of etcd by the agent. A unit can keep
// the agent's settings from etcd, which then runs as another member, or creates an empty cluster.
type StartCheck struct {
	// The field At is when the last start ended, or when this agent process first saw etcd's unit.
	At time.Time
	// Open reports whether the etcd of that start has neither shown its ids nor stopped yet.
	Open bool
	// OwnPort reports whether a response on the client port can only come from the etcd of that start.
	OwnPort bool
	// PortConfirmed reports whether this node's member has ever responded on the client port.
	PortConfirmed bool
	// Unsaved is a wrong start that is not in the record yet, or nil if there is none.
	Unsaved *WrongStart
}

// trackStart checks the etcd that the agent has started last, until that etcd shows its ids.
func (p *pass) trackStart() {
	c, rec := &p.next.Start, p.record()
	if p.cfg.Role == RoleWorker {
		return
	}
	p.openStartCheck()
	if port, ok := p.portSinceStart(); ok && port == p.expected() {
		c.PortConfirmed = true
	}
	if rec.WrongStart != nil {
		c.Open, c.Unsaved = false, nil
	}
	if !c.Open {
		return
	}
	if rec.Member == 0 || p.expectedResponds() {
		c.Open = false
	} else if got, wrong := p.startedAs(); wrong {
		c.Open, c.Unsaved = false, &WrongStart{Member: got.member, Cluster: got.cluster}
	} else if p.startEnded() {
		c.Open = false
	}
}

// openStartCheck begins a new check if the agent has just started etcd. The agent also checks an
// etcd that runs when the agent itself starts, but only if the saved member has never written data.
// Then an earlier agent process has ended between the first start and the check.
func (p *pass) openStartCheck() {
	c, last := &p.next.Start, p.v.Last
	if u, rec := p.v.Unit, p.record(); c.At.IsZero() && u.Known() {
		c.At, c.Open, c.OwnPort = u.At, rec.Member != 0 && !rec.EtcdStarted && !u.Value.Stopped(), true
	}
	_, starts := last.Action.(StartEtcd)
	_, restarts := last.Action.(RestartEtcd)
	if (starts || restarts) && !last.Ended.Equal(c.At) {
		c.At, c.Open = last.Ended, true
		c.OwnPort = p.v.Outcomes[last.Action.Key()].Detail != PortTaken || restarts && c.PortConfirmed
	}
}

// expected returns the ids of the member that etcd on this node must be.
func (p *pass) expected() identity { return identity{p.record().Member, p.record().Cluster} }

// sinceStart reports whether a fact is recent, and was observed after the last start of etcd.
func sinceStart[T any](p *pass, s Source, f Fact[T]) bool {
	if f.Known() && f.At.Before(p.next.Start.At) {
		p.tooOld[s] = true
		return false
	}
	return isFresh(p, s, f, p.cfg.StaleAfter)
}

// portSinceStart returns the member that responds on the client port while etcd's unit runs.
func (p *pass) portSinceStart() (identity, bool) {
	port, ok := p.onPort()
	return port, ok && p.etcdRuns() && sinceStart(p, SourceHealth, p.v.LocalHealth)
}

// diskSinceStart returns the member whose data is in the data directory.
func (p *pass) diskSinceStart() (identity, bool) {
	d := p.v.Data
	return identity{d.Value.Member, d.Value.Cluster}, !d.Value.Empty && d.Value.Member != 0 && sinceStart(p, SourceData, d)
}

// expectedResponds reports whether the expected member has responded since the start, on the client
// port or at its own URL in the member list.
func (p *pass) expectedResponds() bool {
	want := p.expected()
	if port, ok := p.portSinceStart(); ok && port == want {
		return true
	}
	h := p.v.Health[want.member]
	return identity{h.Value.Member, h.Value.Cluster} == want && sinceStart(p, SourceHealth, h)
}

// startedAs returns the ids of the started etcd if they are certainly wrong. A proxy can respond on
// the client port, and a mount can hide the directory of a running etcd. So one source is enough only
// if the directory was empty before the start, or if the port was free.
func (p *pass) startedAs() (got identity, wrong bool) {
	want := p.expected()
	port, responds := p.portSinceStart()
	disk, hasData := p.diskSinceStart()
	switch {
	case hasData && disk != want && (!p.record().EtcdStarted || responds && port == disk):
		return disk, !p.mayBeVoter(disk, true)
	case responds && port != want && p.next.Start.OwnPort:
		return port, !p.mayBeVoter(port, false)
	}
	return identity{}, false
}

// mayBeVoter reports whether an unexpected member is possibly a real voter of the group's cluster.
// The parameter onDisk tells whether this node's data directory has that member's data.
func (p *pass) mayBeVoter(id identity, onDisk bool) bool {
	sameCluster := id.cluster == p.expected().cluster
	if !sameCluster && id.cluster.String() != p.v.Group.Value.ClusterTag {
		return false
	}
	m, listed := p.list.Find(id.member)
	switch {
	case !p.listIsFresh() || p.list.Cluster != id.cluster:
		return !onDisk || p.record().EtcdStarted // data that a first start has just created is no voter's
	case !listed:
		return !p.wasRemoved(id)
	case sameCluster && len(p.list.Members) == 1:
		// etcd computes the ids from its settings. So the old settings of a cluster's first member create
		// an empty cluster with the id of the real one.
		return false
	}
	return !onDisk || !p.belongsElsewhere(m)
}

// startEnded reports whether the started etcd has stopped, and the agent has read the data directory
// after that. An etcd that runs later is not from this start.
func (p *pass) startEnded() bool {
	u, d := p.v.Unit, p.v.Data
	if !u.Known() || u.At.Before(p.next.Start.At) || !u.Value.Stopped() {
		return false
	}
	if d.Known() && d.At.Before(lastOf(p.next.Start.At, p.next.DownSince)) {
		p.tooOld[SourceData] = true
		return false
	}
	return true
}
