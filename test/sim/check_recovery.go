package sim

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// The invariants of the recovery of a lost quorum. The invariant OneCluster also applies to
// recoveries.
const (
	// LossProven requires that an agent gives up its cluster only when the quorum is lost. The voters
	// that still have their data must be too few for a quorum. If etcd elects no leader, there is an
	// exception: all these voters are allowed to take part in the recovery, if the quorum was lost before they
	// returned, because then no write is lost.
	LossProven Invariant = "LossProven"
	// Recovers requires that the agents soon replace a cluster that has lost its quorum, if an
	// instance still has the cluster's data.
	Recovers Invariant = "Recovers"
	// LossReported requires that an agent that replaces a lost cluster reports how many entries are
	// missing, as far as the other members had told the agent.
	LossReported Invariant = "LossReported"
)

// recoversWithin is the longest time that a recovery is allowed to take once nothing prevents it.
const recoversWithin = 10 * time.Minute

// Replaced reports that a new cluster replaces a lost one, and continues with the data of a member
// of the lost cluster. Voters is the number of voters of the lost cluster. Left is how many of them
// still have their data, and do not take part in the recovery.
type Replaced struct {
	Instance     model.InstanceID
	Old, New     model.ClusterID
	Left, Voters int
	// Index is the last entry that the new cluster has from the lost one. Best is the last entry on
	// the disk of any surviving voter, or of another instance that took part in the recovery.
	Index, Best uint64
	// Committed is the last entry that a member of the lost cluster had reported to this agent as
	// committed. Missing is how many entries are missing at least, according to the agent.
	Committed, Missing uint64
	// Took is how long the recovery took after the last obstacle had disappeared.
	Took time.Duration
	// GivenUp are the clusters that had no data left when an operator allowed a recovery.
	GivenUp []model.ClusterID
}

// GivesUp reports that an agent gives up its lost cluster: it stops etcd to begin a recovery. Left
// is the number of the cluster's voters that still have their data, including the agent's own
// member.
type GivesUp struct {
	Instance     model.InstanceID
	Cluster      model.ClusterID
	Left, Voters int
}

// reportSuccessor reports to the checker that this cluster replaces a lost one. It reports this
// only when the cluster starts for the first time.
func (c *cluster) reportSuccessor(m *machine) {
	old := c.predecessor
	if old == nil {
		return
	}
	c.predecessor = nil
	for old.predecessor != nil { // that cluster was built, but has never started
		old = old.predecessor
	}
	is := Replaced{Instance: m.id, Old: old.id, New: c.id, Voters: old.voters(), Index: c.index, Best: c.index, Committed: m.knownCommitted(old.id)}
	if r := m.disk.record.Recovery; r != nil {
		is.Missing = r.Missing()
	}
	for _, o := range c.w.notTerminated() {
		// A node without a member takes part only after the agreement. For its offer, see newestReturned.
		d, r := o.disk.data, o.disk.record
		hasUsableData := d.cluster == old.id && !d.restored && !o.knownWrong()
		takesPart := r.Recovery.Open() && (r.Member != 0 || r.Recovery.Agreed)
		e := old.find(d.member)
		isSurvivor := e != nil && !e.learner && e.instance == o.id && old.keeper(e) == o // whatever it has saved
		if hasUsableData && (isSurvivor || takesPart) {
			is.Best = max(is.Best, d.index)
		}
	}
	is.Best = max(is.Best, c.w.newestReturned(old, m))
	since := max(m.lastFault, m.agentStarted, m.lastFailedCall, c.w.awsFaultAt, c.w.opt.Length)
	for _, e := range old.members {
		isOtherVoter := !e.learner && e.instance != m.id
		if h := old.keeper(e); isOtherVoter && h != nil && !(old.wasLost && h.disk.record.Recovery.Open()) {
			is.Left++
		}
		if o := c.w.machine(e.instance); o != nil {
			since = max(since, o.terminatedAt)
			// EC2 lists a terminated instance for an hour. An agent that starts later only sees
			// that EC2 does not list it. The agent treats the instance as terminated only after a
			// wait (Config.NotFoundAfter). This wait begins when the agent's own etcd responds,
			// which is after the machine's last fault.
			if m.agentStarted > o.terminatedAt+time.Hour {
				since = max(since, max(m.agentStarted, m.lastFault)+c.w.cfg.NotFoundAfter)
			}
		}
	}
	if c.w.opt.Volumes { // the agents wait for new nodes, and for an operator if the volumes or the tag need one
		since = max(since, c.w.ebs.agreedAt, c.w.tags.correctedAt, c.w.machines[len(c.w.machines)-1].launchedAt)
	}
	is.Took = max(0, c.w.now-since)
	for _, o := range c.w.clusters {
		if o.givenUp || c.w.opt.Volumes && (o.neverRan() || o.leftNoTrace()) {
			is.GivenUp = append(is.GivenUp, o.id)
		}
	}
	c.w.report(is)
}

// knownCommitted returns the last entry of a cluster that a member had reported to this machine's
// agent as committed. It returns 0 if the agent knows none, for example because it has restarted.
// It ignores abandoned machines, because these possibly accept writes until the new cluster starts.
func (m *machine) knownCommitted(id model.ClusterID) uint64 {
	last := uint64(0)
	if m.agent == nil {
		return last
	}
	for _, h := range m.agent.View.Health {
		abandoned := slices.ContainsFunc(m.w.machines, func(o *machine) bool { return o.writtenOff && o.disk.data.member == h.Value.Member })
		if h.Value.Cluster == id && !abandoned {
			last = max(last, h.Value.Committed)
		}
	}
	return last
}

func (e GivesUp) check(c *Checker, at time.Duration) {
	if e.Left >= majority(e.Voters) {
		c.fail(at, LossProven, "%s gives up cluster %s although %d of its %d voters still have their data", e.Instance, e.Cluster, e.Left, e.Voters)
	}
}

func (e Replaced) check(c *Checker, at time.Duration) {
	if e.Left >= majority(e.Voters) {
		c.fail(at, OneCluster, "%s replaces cluster %s although %d of its %d voters still have their data", e.Instance, e.Old, e.Left, e.Voters)
	}
	if e.Index < e.Best {
		c.fail(at, WriteKept, "%s replaces cluster %s with a log up to index %d, but the log of another survivor ends at index %d", e.Instance, e.Old, e.Index, e.Best)
	}
	if e.Committed > e.Index+e.Missing {
		c.fail(at, LossReported, "%s replaces cluster %s with a log up to index %d and reports %d missing entries, but a member had told it that entries up to %d were committed", e.Instance, e.Old, e.Index, e.Missing, e.Committed)
	}
	if e.Took > recoversWithin {
		c.fail(at, Recovers, "%s needed %s to replace cluster %s", e.Instance, e.Took, e.Old)
	}
	if c.succeededBy[e.Old] != 0 && slices.Contains(e.GivenUp, c.current) {
		c.replace(c.current, e.New) // only an operator may go back to the data of a replaced cluster
	}
	c.replace(e.Old, e.New)
}

// noteAllowed is called when an operator allows a recovery. That gives up each cluster of which no instance has data.
func (w *world) noteAllowed() (undo func()) {
	var added []*cluster
	for _, c := range w.clusters {
		givenUp := !slices.ContainsFunc(w.notTerminated(), func(m *machine) bool { return m.disk.data.cluster == c.id })
		if givenUp && !c.givenUp {
			added = append(added, c)
		}
		c.givenUp = givenUp
	}
	return func() {
		for _, c := range added {
			c.givenUp = false
		}
	}
}

// replace records that a new cluster has replaced an old cluster.
func (c *Checker) replace(old, successor model.ClusterID) {
	if c.current == old {
		c.current, c.lost = successor, false
	}
	c.replaced[old], c.succeededBy[old] = true, successor
	delete(c.clusters, old)
}

// reportGivingUp reports to the checker that this machine's agent stops etcd for a recovery.
func (m *machine) reportGivingUp() {
	c := m.cluster()
	if c == nil {
		return
	}
	others := false
	together := c.leader == 0
	is := GivesUp{Instance: m.id, Cluster: c.id, Voters: c.voters()}
	for _, e := range c.members {
		h := c.keeper(e)
		onOtherInstance := h != nil && h.id != e.instance
		if onOtherInstance && c.w.machine(e.instance) != nil && c.w.machine(e.instance).terminatedAt > 0 {
			continue // the guard never starts this copy of a terminated instance's disk
		}
		if !e.learner && (h != nil || c.mayStillStart(e)) {
			is.Left++
			others = others || h != m
			together = together && h != nil && h.disk.record.Recovery.Open()
		}
	}
	c.wasLost = c.wasLost || is.Left < majority(is.Voters)
	if others && !(together && c.wasLost) { // if no other voter is left, no other quorum can exist
		m.w.report(is)
	}
}

// mayStillStart reports whether a member has never served, but can still start. That is impossible
// if its instance is terminated. Only that instance has saved that the member is its own.
func (c *cluster) mayStillStart(e *member) bool {
	return e.client == "" && !slices.ContainsFunc(c.w.machines, func(m *machine) bool {
		r := m.disk.record
		savedAsOwn := r.Instance == m.id && r.Member == e.id && r.Cluster == c.id
		return m.terminatedAt > 0 && (m.hasDataOf(c, e) || savedAsOwn)
	})
}

// recoverable returns a survivor that should recover a lost cluster. Its data must not be known as wrong, by a
// majority or by etcd's alarm. It returns nil if recovery is
// off, or if the desired capacity is 0. It also returns nil if an operator must decide, in one of
// these cases:
//   - An operator has added a voter that has never started, so no agent knows the voter.
//   - A survivor's IAM role does not allow it to tag its instance.
//   - The group's tag lists an instance that EC2 no longer knows, and the survivor's agent has not
//     seen its termination. The instance possibly runs in another region.
//   - The data of a survivor is disputed.
//   - A machine has data that cannot be used now. Either the data is from a snapshot and can lack
//     acknowledged entries, or the machine's agent does not run.
func (w *world) recoverable() *machine {
	c := w.current()
	wanted := w.cfg.Recover && w.group.desired != 0
	if !wanted || c == nil || !w.tagged(c.id.String()) {
		return nil
	}
	if slices.ContainsFunc(c.members, func(e *member) bool { return !e.learner && !e.initial && e.client == "" }) {
		return nil
	}
	var survivor *machine
	for _, m := range w.notTerminated() {
		switch e := m.survivor(c); {
		// This machine has neither data nor a member, so another machine must recover the cluster.
		case e == nil && m.disk.data.empty() && m.disk.record.Member == 0:
		case e == nil || m.mayNotTag() || m.listsUnknown() || m.awaitsChoice(e.id):
			return nil
		case m.underAlarm() && !c.couldRefuteAlarm(e.id):
		case !e.learner && !m.knownWrong():
			survivor = m
		}
	}
	return survivor
}

// listsUnknown reports whether the group's tag lists an instance that EC2 no longer knows, and that
// this machine's agent has not seen as terminated.
func (m *machine) listsUnknown() bool {
	return slices.ContainsFunc(m.group.detached, func(id model.InstanceID) bool {
		return m.w.machine(id).state == model.InstanceNotFound && !m.agent.sawTerminated[id]
	})
}

// survivor returns this machine's member if its data can be used to recover the cluster, or nil.
func (m *machine) survivor(c *cluster) *member {
	e := c.find(m.disk.data.member)
	if e == nil || m.agent == nil {
		return nil
	}
	if usable := m.hasDataOf(c, e) && !m.disk.data.restored && m.disk.record.Member == e.id; !usable {
		return nil
	}
	if m.disk.record.Instance != m.id {
		return nil // an operator must first attach this volume to its own instance
	}
	return e
}
