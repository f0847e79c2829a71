package sim

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// The invariants of the recovery of a lost quorum. The invariant OneCluster also applies to
// recoveries.
const (
	// LossProven requires that an agent gives up its cluster only when the quorum is lost. The voters
	// that still have their data must be too few for a quorum. If etcd elects no leader, there is an
	// exception: all these voters are allowed to take part in the recovery, because then no write is
	// lost.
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

var (
	errNoLog     = errors.New("no write-ahead log")
	errOlderLog  = errors.New("the log has lost entries since the recovery began")
	errOlderEtcd = errors.New("the data is from a newer etcd")
)

// Replaced reports that a new cluster replaces a lost one, and continues with the data of a member
// of the lost cluster. Voters is the number of voters of the lost cluster. Left is how many of them
// still have their data, and do not take part in the recovery.
type Replaced struct {
	Instance     model.InstanceID
	Old, New     model.ClusterID
	Left, Voters int
	// Index is the last entry that the new cluster has from the lost one. Best is the last entry on
	// the disk of any instance that took part in the recovery.
	Index, Best uint64
	// Committed is the last entry that a member of the lost cluster had reported to this agent as
	// committed. Missing is how many entries are missing at least, according to the agent.
	Committed, Missing uint64
	// Took is how long the recovery took after the last obstacle had disappeared.
	Took time.Duration
}

// GivesUp reports that an agent gives up its lost cluster: it stops etcd to begin a recovery. Left
// is the number of the cluster's voters that still have their data, including the agent's own
// member.
type GivesUp struct {
	Instance     model.InstanceID
	Cluster      model.ClusterID
	Left, Voters int
}

// instanceTag is the tag quorumd:member of an instance. EC2 shows a new value a little later.
type instanceTag struct {
	value, shown model.ClusterID
	version      int
}

// mayNotTag reports whether this machine's role lacks the permission to tag the instance. On some
// seeds, every second instance lacks this permission, for example because a newer launch template
// names another role.
func (m *machine) mayNotTag() bool {
	return m.w.opt.Seed%8 == 5 && slices.Index(m.w.machines, m)%2 == 1
}

func (m *machine) setTag(id model.ClusterID) {
	m.tag.value = id
	m.tag.version++
	version := m.tag.version
	lag := m.delays.between(0, time.Second)
	if m.delays.chance(m.w.faultRate(m.w.plan.staleAWS)) {
		lag = m.delays.between(0, 12*time.Second)
	}
	m.w.after(lag, func() {
		if m.tag.version == version {
			m.tag.shown = id
			m.w.touch(model.SourceTagged, model.SourceRegion)
		}
	})
}

func (a *agent) observeTagged(began time.Time) func() bool {
	if !a.aws() {
		return func() bool { return storeError(&a.View.Tagged, errAWS) }
	}
	if a.w.anyZoneDown() {
		return func() bool { return storeError(&a.View.Tagged, errZone) }
	}
	is, cluster := map[model.InstanceID]model.TaggedInstance{}, model.TaggedCluster(&a.View)
	for _, m := range a.w.machines {
		if m == a.m || m.state != model.InstanceNotFound && m.tag.shown != 0 && m.tag.shown == cluster {
			is[m.id] = m.tagged()
		}
	}
	return func() bool { return storeAny(&a.View.Tagged, is, began, nil) }
}

// effectRecovery applies a step of a recovery to the world. It returns the result for the agent, such
// as the end of the member's log.
func (a *agent) effectRecovery(act model.Action) (model.Result, error) {
	m := a.m
	switch act := act.(type) {
	case model.TagInstance:
		if !a.aws() || m.mayNotTag() {
			return nil, errAWS
		}
		m.setTag(act.Cluster)
	case model.ReplaceTag:
		if !a.aws() {
			return nil, errAWS
		}
		for _, g := range a.w.groups {
			if g.tag == act.Old.String() || g.tag == "" {
				g.tag, g.permit = act.New.String(), model.Permit{}
				// The AWS client adds its own instance to the tag if the instance is detached.
				if g == a.ownGroup() && g.find(m.id) == nil && !slices.Contains(g.detached, m.id) {
					g.detached = append(slices.Clone(g.detached), m.id)
				}
				g.changed()
				g.noteTag()
			}
		}
	case model.RecordCluster:
		return nil, a.recordCluster(act)
	case model.ReadLogEnd:
		if m.unmounted || m.disk.data.empty() {
			return nil, errNoLog
		}
		return model.LogEnd{Term: 1, Index: m.disk.data.index}, nil
	case model.BuildSuccessor:
		return nil, m.buildSuccessor(act)
	case model.FindBackup:
		return a.w.backups.find(act.Cluster)
	case model.ClaimData:
		v := a.w.opt.Variant
		have, err := a.w.backups.claim(act, v != nil && v.Overwrite)
		if err != nil {
			return nil, err
		}
		return have, nil
	}
	return nil, nil
}

// buildSuccessor replaces this machine's data with the data of a new cluster. The new cluster has
// the keys of the old cluster, or those of a snapshot.
func (m *machine) buildSuccessor(act model.BuildSuccessor) error {
	switch {
	case !m.etcd.unit.Stopped():
		return errRunning
	case act.Snapshot.Name != "":
		return m.restoreSnapshot(act)
	case m.unmounted || m.disk.data.empty():
		return errNoLog
	case m.disk.data.index < act.End.Index:
		return errOlderLog
	case !m.w.etcds.secret && m.cluster().refuses(m.version) != "":
		return errOlderEtcd
	}
	m.formSuccessor(m.cluster(), m.disk.data.index, act)
	return nil
}

// formSuccessor creates a new cluster with the keys of an old cluster. It replaces the data on this
// machine with that of the new cluster.
func (m *machine) formSuccessor(old *cluster, index uint64, act model.BuildSuccessor) *cluster {
	next := m.w.form([]model.InitialMember{{Name: string(m.id), PeerURL: act.PeerURL}}, act.Token)
	if old == next || m.disk.data.cluster == next.id {
		return next
	}
	next.predecessor, next.index, next.minVersion, next.rev = old, index, old.minVersion, old.rev+1e9
	next.replaced, next.electionsSince = slices.Clone(old.replaced), m.w.now
	next.lock = lock{slots: old.lock.slots, holders: slices.Clone(old.lock.holders), lastAcquired: old.lock.lastAcquired, pause: old.lock.pause}
	me := next.members[0]
	me.client, me.instance = m.clientURL(), m.id
	next.changed()
	m.disk.data = data{member: me.id, cluster: next.id, index: next.index, started: true}
	m.w.logf(m.id, "has the data of cluster %s, up to %d of %d", next.id, next.index, old.index)
	m.touchLocal()
	return next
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
		if d.cluster == old.id && !d.restored && r.Recovery.Open() && (r.Member != 0 || r.Recovery.Agreed) {
			is.Best = max(is.Best, d.index)
		}
	}
	is.Best = max(is.Best, c.w.newestReturned(old, m))
	since := max(m.lastFault, m.agentStarted, m.lastFailedCall, c.w.awsFaultAt, c.w.opt.Length)
	for _, e := range old.members {
		if h := old.keeper(e); !e.learner && e.instance != m.id && h != nil && !h.disk.record.Recovery.Open() {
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
	is.Took = max(0, c.w.now-since)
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
	c.replace(e.Old, e.New)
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
		if h != nil && h.id != e.instance && c.w.machine(e.instance) != nil && c.w.machine(e.instance).terminatedAt > 0 {
			continue // the guard never starts this copy of a terminated instance's disk
		}
		if !e.learner && (h != nil || c.mayStillStart(e)) {
			is.Left++
			others = others || h != m
			together = together && h != nil && h.disk.record.Recovery.Open()
		}
	}
	if others && !together { // if no other voter is left, no other quorum can exist
		m.w.report(is)
	}
}

// mayStillStart reports whether a member has never served, but can still start. That is impossible
// if its instance is terminated. Only that instance has saved that the member is its own.
func (c *cluster) mayStillStart(e *member) bool {
	return e.client == "" && !slices.ContainsFunc(c.w.machines, func(m *machine) bool {
		d, r := m.disk.data, m.disk.record
		return m.terminatedAt > 0 && (d.member == e.id && d.cluster == c.id || r.Instance == m.id && r.Member == e.id && r.Cluster == c.id)
	})
}

// recoverable returns a survivor that should recover a lost cluster. It returns nil if recovery is
// off, or if the desired capacity is 0. It also returns nil if an operator must decide, in one of
// these cases:
//   - An operator has added a voter that has never started, so no agent knows the voter.
//   - A survivor's IAM role does not allow it to tag its instance.
//   - The group's tag lists an instance that EC2 no longer knows, and the survivor's agent has not
//     seen its termination. The instance possibly runs in another region.
//   - A machine has data that cannot be used now. Either the data is from a snapshot and can lack
//     acknowledged entries, or the machine's agent does not run.
func (w *world) recoverable() *machine {
	c := w.current()
	if !w.cfg.Recover || c == nil || w.group.desired == 0 || !w.tagged(c.id.String()) {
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
		case e == nil || m.mayNotTag() || m.listsUnknown():
			return nil
		case !e.learner:
			survivor = m
		}
	}
	return survivor
}

// listsUnknown reports whether the group's tag lists an instance that EC2 no longer knows, and that
// this machine's agent has not seen as terminated.
func (m *machine) listsUnknown() bool {
	return slices.ContainsFunc(m.group.detached, func(id model.InstanceID) bool {
		return m.w.machine(id).state == model.InstanceNotFound && !m.agent.State.Terminated[id]
	})
}

// survivor returns this machine's member if its data can be used to recover the cluster, or nil.
func (m *machine) survivor(c *cluster) *member {
	e := c.find(m.disk.data.member)
	if e == nil || m.disk.data.cluster != c.id || m.disk.data.restored || m.agent == nil || m.disk.record.Member != e.id {
		return nil
	}
	if m.disk.record.Instance != m.id {
		return nil // an operator must first attach this volume to its own instance
	}
	return e
}

// scheduleLosses causes losses of the quorum in runs with recovery. An operator then allows the
// recoveries that need a permission.
func (w *world) scheduleLosses() {
	if !w.cfg.Recover {
		return
	}
	rng := rand.New(rand.NewPCG(w.opt.Seed, 0x7265636f766572))
	w.after(time.Duration(rng.Int64N(int64(3*time.Minute))), w.allowRecoveries)
	if !w.opt.Recover {
		return
	}
	for range 1 + rng.IntN(3) {
		at := 30*time.Minute + time.Duration(rng.Int64N(int64(w.opt.Length-time.Hour)))
		switch stay := 1 + rng.IntN(3); rng.IntN(3) {
		case 0:
			w.at(at, func() { w.loseAllBut(1) })
		case 1:
			w.at(at, func() { w.loseAllBut(stay) })
		case 2:
			w.at(at, w.replaceOthers)
		}
	}
}

// allowRecoveries lets an operator allow the recovery every three minutes while an agent reports
// that the quorum is lost. The agents need this permission if a voter has lost its data, but its
// instance still exists.
func (w *world) allowRecoveries() {
	for _, m := range w.notTerminated() {
		if m.agent != nil && m.agent.Reason(model.ConcernElection) == model.QuorumLost {
			m.agent.submit(model.Request{Kind: model.AllowRecovery}, requestTimeout, nil)
			break
		}
	}
	w.after(3*time.Minute, w.allowRecoveries)
}

// loseAllBut terminates all instances except n, within seconds.
func (w *world) loseAllBut(n int) {
	all := w.notTerminated()
	if w.calm || len(all) <= n || w.old.unfinished(w.now) {
		return
	}
	w.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	w.logf("", "FAULT: EC2 terminates all instances except %d", n)
	at := time.Duration(0)
	if old := all[0]; n > 1 && old.side == 0 && w.rng.IntN(2) == 0 {
		// First cut off one of the survivors, so that this survivor lacks the last writes.
		old.side, at = 1, w.between(10*time.Second, 5*time.Minute)
		w.sidesChanged()
		w.after(at+w.between(0, 5*time.Minute), func() { w.rejoin(old) })
	} else if n == 1 && w.rng.IntN(3) == 0 {
		// First the survivor's etcd hangs. Its agent then learns about writes that its log lacks.
		w.pauseEtcd(old)
		at = w.between(2*time.Second, 20*time.Second)
	}
	for _, m := range all[n:] {
		w.after(at+w.between(0, 20*time.Second), m.terminate)
		m.keepVolume()
	}
	w.changeTagSoon(at + 2*time.Minute)
}

// replaceOthers cuts off one member from all others, but not from AWS. While this member is cut
// off, the group replaces the others. When the member is connected again, every other member that
// it knows is terminated.
func (w *world) replaceOthers() {
	all := w.notTerminated()
	if w.calm || len(all) < 2 || w.old.unfinished(w.now) {
		return
	}
	alone := all[w.rng.IntN(len(all))]
	if alone.side != 0 {
		return
	}
	w.logf(alone.id, "FAULT: is cut off while all others are replaced")
	alone.side = 1
	w.sidesChanged()
	for i, m := range all {
		if m != alone {
			w.after(time.Duration(i)*w.between(3*time.Minute, 8*time.Minute), func() { w.groupTerminates(m) })
		}
	}
	w.after(w.between(time.Hour, 3*time.Hour), func() { w.rejoin(alone) })
}

// recoveryVariants are the broken policies for the recovery of a lost quorum.
func recoveryVariants() []Variant {
	return []Variant{
		{Name: "recovery trusts its own member list", Invariant: LossProven, Recover: true, View: ownListOnly},
		{Name: "unresponsive agents treated as terminated", Invariant: LossProven, Recover: true, View: unresponsiveTerminated},
		{Name: "shutting down treated as terminated", Invariant: RemovalJustified, Recover: true, View: shuttingDownTerminated},
		{Name: "recovery from the survivor with the lowest instance id", Invariant: WriteKept, Recover: true, View: sameEnds},
		{Name: "survivors ignored", Invariant: OneCluster, Recover: true, View: aloneInRecovery},
		{Name: "recovery forgotten", Invariant: OneCluster, Recover: true, View: forgetRecovery},
		{Name: "data of other instances ignored", Invariant: LossProven, Restore: true, View: ignoreForeignData},
		{Name: "missing entries not reported", Invariant: LossReported, Recover: true, Decide: reportNoLoss},
		{Name: "never recovers", Invariant: Recovers, Recover: true, Decide: neverRecover},
	}
}

// ownListOnly hides all other instances in the tags and in the group, so that the node finds other
// voters only in its own member list.
func ownListOnly(_ model.Config, v *model.View) {
	if v.Members.Known() || !v.Tagged.Ever() {
		return
	}
	self := v.Self.Instance
	v.Tagged.Value = map[model.InstanceID]model.TaggedInstance{self: v.Tagged.Value[self]}
	v.Group.Value.Instances = slices.DeleteFunc(slices.Clone(v.Group.Value.Instances), func(i model.GroupInstance) bool { return i.ID != self })
}

// unresponsiveTerminated treats every instance without a response from its agent as terminated.
func unresponsiveTerminated(_ model.Config, v *model.View) {
	terminatedIf(v, func(id model.InstanceID, _ model.InstanceState) bool { return !v.Peers[id].Known() })
}

func shuttingDownTerminated(_ model.Config, v *model.View) {
	terminatedIf(v, func(_ model.InstanceID, s model.InstanceState) bool { return s == model.InstanceShuttingDown })
}

// terminatedIf makes other instances look terminated to a node without a leader, if the function
// terminated returns true for them.
func terminatedIf(v *model.View, terminated func(model.InstanceID, model.InstanceState) bool) {
	if v.Members.Known() || v.Record.Member == 0 {
		return
	}
	all := map[model.InstanceID]model.Instance{}
	for id, i := range v.Instances.Value {
		if id != v.Self.Instance && terminated(id, i.State) {
			i.State = model.InstanceTerminated
		}
		all[id] = i
	}
	v.Instances.Value = all
}

// sameEnds makes the logs of all survivors look equally long.
func sameEnds(_ model.Config, v *model.View) {
	same := model.LogEnd{Term: 1, Index: 1}
	hide := func(r *model.Recovery) *model.Recovery {
		if r == nil || r.End == (model.LogEnd{}) {
			return r
		}
		changed := *r
		changed.End = same
		return &changed
	}
	v.Record.Recovery = hide(v.Record.Recovery)
	v.Peers = maps.Clone(v.Peers)
	for id, f := range v.Peers {
		f.Value.Recovery = hide(f.Value.Recovery)
		v.Peers[id] = f
	}
}

// aloneInRecovery makes each survivor recover the cluster alone. It changes the reports of the
// other survivors, so that they seem to leave the recovery to this node. It also makes the group's
// tag name this node's new cluster.
func aloneInRecovery(_ model.Config, v *model.View) {
	if r, d := v.Record.Recovery, v.Data.Value; r.Open() && d.Cluster != 0 && d.Cluster != r.Lost {
		v.Group.Value.ClusterTag = d.Cluster.String()
	}
	v.Peers = maps.Clone(v.Peers)
	for id, f := range v.Peers {
		if r := f.Value.Recovery; r.Open() {
			changed := *r
			changed.Agreed, changed.End, changed.LeftTo = true, model.LogEnd{Term: 1, Index: 1}, v.Self.Instance
			f.Value.Recovery = &changed
			v.Peers[id] = f
		}
	}
}

// forgetRecovery hides the saved recovery from an agent that has just restarted, or that has left the
// recovery to a node that has changed the group's tag. So this node starts its old data again.
func forgetRecovery(_ model.Config, v *model.View) {
	r := v.Record.Recovery
	if r.Open() && (v.Now.Sub(v.Started) < time.Minute || r.LeftTo != "" && v.Group.Value.ClusterTag != r.Lost.String()) {
		v.Record.Recovery = nil
	}
}

// ignoreForeignData hides the data on an instance that has no member of its own. This is the data
// of another instance, for example because two volumes were exchanged.
func ignoreForeignData(_ model.Config, v *model.View) {
	v.Peers = maps.Clone(v.Peers)
	for id, f := range v.Peers {
		f.Value.HasData = f.Value.HasData && f.Value.Member != 0
		v.Peers[id] = f
	}
}

// reportNoLoss saves a recovery without the index that other members had reported.
func reportNoLoss(_ model.Config, _ model.View, d *model.Decision) {
	if w, ok := d.Action.(model.WriteRecord); ok && w.Record.Recovery != nil {
		r := *w.Record.Recovery
		r.Committed = 0
		w.Record.Recovery = &r
		d.Action = w
	}
}

func neverRecover(_ model.Config, _ model.View, d *model.Decision) {
	if d.Verdicts[model.ConcernElection].Reason == model.Recovering {
		d.Action, d.Concern = nil, ""
	}
}
