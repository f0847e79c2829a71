package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Next returns the agent's next decision, based on the observations in v. The parameter st is the
// state that the last call returned. Next changes neither st nor v.
func Next(cfg Config, st State, v View) (State, Decision) {
	p := newPass(cfg, st, &v)
	d := Decision{Verdicts: make(map[Concern]Verdict, 6), Coordinator: p.coordinator}
	var blocked []Concern
	urgent := p.stopWrongEtcd()
	if urgent.Action != nil {
		urgent, _ = p.gate(urgent, time.Time{})
	}
	for _, c := range [...]struct {
		name     Concern
		evaluate func(*pass) Verdict
	}{
		{ConcernRequest, handleRequests},
		{ConcernElection, election},
		{ConcernLeave, leave},
		{ConcernCluster, maintainCluster},
		{ConcernJoin, join},
		{ConcernReboot, reboot},
	} {
		ver := c.evaluate(p)
		d.Recheck = firstOf(d.Recheck, ver.Recheck)
		waits := slices.Contains(blocked, c.name)
		if urgent.Action != nil { // join returns this action
			waits = c.name != ConcernJoin
		}
		if waits && ver.Action != nil {
			ver.Action, ver.Reason = nil, Blocked
		}
		blocked = append(blocked, ver.Blocks...)
		if ver.Action != nil {
			ver, d.Recheck = p.gate(ver, d.Recheck)
		}
		for _, task := range ver.Tasks {
			if !slices.Contains(d.Tasks, task) {
				d.Tasks = append(d.Tasks, task)
			}
		}
		if ver.Action != nil {
			if d.Action == nil {
				d.Action, d.Concern = ver.Action, c.name
			} else {
				ver.Action = nil
			}
		}
		ver.Detail = strings.TrimSuffix(ver.Detail, ": ") // some details end with an error, which can be empty
		d.Verdicts[c.name] = ver
	}
	if p.backups && !slices.Contains(d.Tasks, Task(Backup{Final: true})) {
		d.Tasks = append(d.Tasks, Backup{})
	}
	p.trackWaiting()
	d.Writes = p.trackWrites(d.Tasks)
	d.Warnings, d.Recovered = p.warnings(), p.recovered()
	d.Summary = p.summarize(d.Verdicts)
	d.Tasks = append(d.Tasks, p.watchTasks()...)
	d.Expires, d.TooOld = p.expires, p.tooOld
	for _, t := range p.expires {
		d.Stale = firstOf(d.Stale, t)
	}
	d.Recheck = firstOf(d.Recheck, p.recheck)
	return p.next, d
}

// trackWaiting records since when isBlocked, isWaiting, mustQueue and isUntagged have been true.
// Call it after all concerns, because they set these fields.
func (p *pass) trackWaiting() {
	n := &p.next
	n.BlockedSince = trackSince(n.BlockedSince, p.now, p.isBlocked)
	n.WaitingSince = trackSince(n.WaitingSince, p.now, p.isWaiting)
	n.QueuedSince = trackSince(n.QueuedSince, p.now, p.mustQueue)
	n.UntaggedSince = trackSince(n.UntaggedSince, p.now, p.isUntagged)
}

// gate removes the action from a verdict if the action must not run now. That is the case if
//   - another action still runs,
//   - the cluster could lose this node's vote (see protectVoter),
//   - the agent has not yet observed the effects of the last action,
//   - the same action failed recently, or
//   - the action starts etcd, but etcd's volume was replaced, or the last start was less than 10 s
//     ago (startAgain).
func (p *pass) gate(ver Verdict, recheck time.Time) (Verdict, time.Time) {
	noAction := func(r Reason) Verdict {
		ver.Detail = fmt.Sprintf("%s, %s: %s", ver.Reason, ver.Action.Kind(), ver.Detail)
		ver.Reason, ver.Action = r, nil
		return ver
	}
	if p.v.InFlight != nil {
		return noAction(Busy), recheck
	}
	if why := p.protectVoter(ver); why != "" {
		ver.Detail = strings.TrimPrefix(ver.Detail+"; "+why, "; ")
		return noAction(StillVoter), recheck
	}
	if last := p.v.Last; last.Action != nil && !p.observedSince(p.unseenSources(last.Action), last.Ended) {
		// Usually, the agent reads the group and the tags only rarely, or not at all.
		ver.Tasks = append(ver.Tasks, PollFast{})
		if last.Action.changedSources().Has(SourceTagged) {
			ver.Tasks = append(ver.Tasks, WatchTagged{Every: 2 * time.Second})
		}
		if last.Action.changedSources().Has(SourceGroup) {
			ver.Tasks = append(ver.Tasks, WatchGroup{Every: 2 * time.Second})
		}
		return noAction(Refreshing), recheck
	}
	if at := p.retryAt(ver.Action); p.now.Before(at) {
		return noAction(BackOff), firstOf(recheck, at)
	}
	if _, ok := ver.Action.(StartEtcd); ok {
		if p.volumeReplaced() {
			return noAction(VolumeReplaced), recheck
		}
		// If etcd exits after a successful start, systemd restarts it. So the agent need not start it
		// again immediately.
		if r, ok := p.v.Outcomes[ver.Action.Key()]; ok && p.v.Now.Before(r.Ended.Add(startAgain)) {
			return noAction(BackOff), firstOf(recheck, r.Ended.Add(startAgain))
		}
	}
	return ver, recheck
}

// startAgain is the pause between two starts of etcd by the agent. It is as long as RestartSec in
// the etcd units of quorumd and of Flatcar.
const startAgain = 10 * time.Second

// retryAt returns when an action that failed can run again. It returns the zero time if the action
// did not fail.
func (p *pass) retryAt(a Action) time.Time {
	if r := p.v.Outcomes[a.Key()]; r.Failures > 0 {
		return r.Ended.Add(p.backoff(a, r.Failures))
	}
	return time.Time{}
}

// backoff returns the pause after n failures of an action in a row. It begins at 0.5 s, and doubles
// with each failure up to 30 s. Some actions have another maximum:
//   - 1 s for changes of the member list, because etcd usually refuses a second change for only
//     some seconds. If a voter is unhealthy, etcd refuses a new learner for longer, so AddLearner
//     then has the usual maximum.
//   - 10 minutes for the tag of this instance, because a missing permission usually stays missing.
func (p *pass) backoff(a Action, n int) time.Duration {
	longest := 30 * time.Second
	switch a.(type) {
	case AddLearner:
		if total, healthy := p.countVoters(p.cfg.StaleAfter, nil); healthy == total {
			longest = time.Second
		}
	case RemoveMember:
		longest = time.Second
	case TagInstance:
		longest = 10 * time.Minute
	}
	d := 500 * time.Millisecond
	for i := 1; i < n && d < longest; i++ {
		d *= 2
	}
	return min(d, longest)
}

// unseenSources returns the sources that the agent must observe again after an action, because the
// action might have changed them. It leaves out the lock if the last observation already shows the
// action's effect.
func (p *pass) unseenSources(a Action) Sources {
	s := a.changedSources()
	if p.v.Lock.Known() && ReflectsAction(a, p.v.Self, p.v.Lock.Value) {
		s &^= SetOf(SourceLock)
	}
	return s
}

// ReflectsAction reports whether the observed lock already shows the effect of an action of this
// node.
func ReflectsAction(a Action, self Self, l Lock) bool {
	own := slices.IndexFunc(l.Holders, func(h Holder) bool { return h.Instance == self.Instance })
	switch a := a.(type) {
	case AcquireLock:
		if own < 0 {
			return false
		}
		h, t := l.Holders[own], a.Claim
		return h.Boot == self.Boot && h.Revision > t.Revision && h.Reason == t.Reason && h.Phase == t.Phase && h.Client == t.Client
	case MarkInProgress:
		return own >= 0 && l.Holders[own].Phase == InProgress && l.Holders[own].Revision > a.Revision
	case ReleaseLock:
		return l.Revision > a.Revision && !slices.ContainsFunc(l.Holders, func(h Holder) bool { return h.Slot == a.Slot && h.Revision <= a.Revision })
	}
	return false
}

// observedSince reports whether every source in the set was observed at t or later. It accepts a
// failed observation, because every concern handles unknown facts.
func (p *pass) observedSince(set Sources, t time.Time) bool {
	for s := range NumSources {
		if set.Has(s) && !p.v.Observed(s).Since(t) {
			return false
		}
	}
	return true
}

// firstOf returns the earlier of two times. It ignores a zero time.
func firstOf(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// lastOf returns the later of two times.
func lastOf(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// pass has the data of one call of [Next], and intermediate results that several concerns use.
type pass struct {
	cfg  Config
	v    *View
	next State
	now  time.Time

	list   MemberList
	listed bool // the member list is known and at most StaleAfter old
	// id has the ids of this node's member and its cluster, and own is only the member's id. If the
	// agent cannot find out which member belongs to this node, memberUnclear has the reason.
	id            identity
	own           MemberID
	memberUnclear string
	coordinator   bool
	backups       bool      // this node uploads the cluster's snapshots
	recheck       time.Time // when to decide again, in addition to the times in the verdicts
	// These two fields become Decision.Expires and Decision.TooOld.
	expires [NumSources]time.Time
	tooOld  [NumSources]bool

	// isBlocked reports whether something prevents this node from using or acquiring the lock.
	isBlocked bool
	// isWaiting reports whether this node waits for the lock.
	isWaiting bool
	// mustQueue reports whether this node could leave the cluster now, and only waits for other nodes
	// to release the lock. This wait ends after lifecycle.lock_timeout.
	mustQueue bool
	// isUntagged reports whether this instance lacks the tag quorumd:member, although its member votes
	// or will vote soon.
	isUntagged bool

	// recovering describes the current step of a recovery of a lost quorum, or why the recovery waits.
	// It is empty if there is no recovery.
	recovering string
	// recoveryFails reports whether this step probably does not succeed without an operator.
	recoveryFails bool
	// allowed reports whether an operator requests the recovery now, see allowRecovery.
	allowed bool
	// undecided describes the loss of the quorum if only an operator can decide how to continue.
	undecided string
	// decision is what an operator must decide before this node can get a member, or zero. nextBackup
	// is the backup that quorumd recover would restore, or zero.
	decision   Summary
	nextBackup StoredSnapshot
	// watch is how often the agent must read the sources that it reads only on demand, see watched.
	watch [NumSources]time.Duration

	collected []memberReport // the result of allReports, or nil before its first call
	diagnosis diagnosis      // whether etcd has a leader, see diagnose
}

// listIsFresh reports whether the member list is recent enough to act on. Call it only if an action
// depends on the list, because each call makes the agent read the list more often.
func (p *pass) listIsFresh() bool { return isFresh(p, SourceMembers, p.v.Members, p.cfg.FreshWithin) }

// isFresh reports whether a fact is known and at most maxAge old. It also records when the fact
// becomes too old, because the decision can change then.
func isFresh[T any](p *pass, s Source, f Fact[T], maxAge time.Duration) bool {
	switch {
	case !f.Known():
		return false
	case p.now.Sub(f.At) > maxAge:
		p.tooOld[s] = true
		return false
	}
	p.expires[s] = firstOf(p.expires[s], f.At.Add(maxAge+1))
	return true
}

func newPass(cfg Config, st State, v *View) *pass {
	p := &pass{cfg: cfg, v: v, next: st, now: v.Now}
	p.list = v.Members.Value
	p.listed = isFresh(p, SourceMembers, v.Members, cfg.StaleAfter)
	p.id, p.memberUnclear = p.identify()
	p.own = p.id.member
	p.coordinator = p.isCoordinator()
	p.readByID()
	p.trackDown()
	p.trackStart()
	p.trackLock()
	p.trackClientLock()
	p.restoreQueue()
	p.trackSources()
	p.trackTerminated()
	p.trackTerminating()
	p.trackNotFound()
	p.trackReplaced()
	p.trackZero()
	p.trackTag()
	p.trackSpot()
	p.trackTarget()
	p.trackLearners()
	p.trackNotServing()
	p.trackFull()
	p.trackRelease()
	p.next.CoordinatorSince = trackSince(p.next.CoordinatorSince, p.now, p.coordinator)
	p.trackLeader()
	p.trackLoss()
	p.trackNoVoters()
	p.trackServing()
	p.trackJoin()
	p.trackReboot()
	p.trackCapacity()
	p.backups = p.makesBackups()
	return p
}

// isHealthy reports whether a member is a voter that serves this cluster, according to a probe that
// is at most maxAge old.
func (p *pass) isHealthy(m Member, maxAge time.Duration) bool {
	h := p.v.Health[m.ID]
	return !m.Learner && isFresh(p, SourceHealth, h, maxAge) && h.Value.Serves && !h.Value.Learner &&
		h.Value.Member == m.ID && h.Value.Cluster == p.list.Cluster && !h.Value.Corrupt
}

// isFailing reports whether a voter is known not to serve. Either the voter has never started, or
// its newest probe failed or showed a fault.
func (p *pass) isFailing(m Member) bool {
	h := p.v.Health[m.ID]
	return len(m.ClientURLs) == 0 || h.Err != "" ||
		(isFresh(p, SourceHealth, h, p.cfg.StaleAfter) && !p.isHealthy(m, p.cfg.StaleAfter))
}

// countVoters returns the number of all voters in the list, and the number of healthy voters for
// which keep returns true. If keep is nil, it counts all healthy voters.
func (p *pass) countVoters(maxAge time.Duration, keep func(Member) bool) (total, healthy int) {
	for _, m := range p.list.Members {
		if m.Learner {
			continue
		}
		total++
		if (keep == nil || keep(m)) && p.isHealthy(m, maxAge) {
			healthy++
		}
	}
	return total, healthy
}

// mayRemove reports whether a healthy majority remains if a member is removed now. Removing a
// learner never affects the quorum.
func (p *pass) mayRemove(id MemberID) bool {
	m, ok := p.list.Find(id)
	if !ok || !p.listIsFresh() {
		return false
	}
	if m.Learner {
		return true
	}
	total, rest := p.countVoters(p.cfg.FreshWithin, func(m Member) bool { return m.ID != id })
	return RemovalKeepsQuorum(total, rest)
}

// remove returns the action that removes a member of this cluster.
func (p *pass) remove(m Member, of InstanceID, why string) RemoveMember {
	return RemoveMember{Member: m.ID, Cluster: p.list.Cluster, Instance: of, Learner: m.Learner, Why: why}
}

// ownMember returns this node's member in the member list. If no member id is known on this node,
// it returns the member that is linked to this instance.
func (p *pass) ownMember() (Member, bool) {
	if m, ok := p.list.Find(p.own); ok || p.memberUnclear != "" {
		return m, ok
	}
	for _, m := range p.list.Members {
		if p.list.Instance(m) == p.v.Self.Instance {
			return m, true
		}
	}
	return Member{}, false
}

// state returns this instance's last known state in the group.
func (p *pass) state() (LifecycleState, bool) {
	g, ok := p.v.Group.Value.Find(p.v.Self.Instance)
	return g.State, ok && p.v.Group.Ever()
}

// hook returns the lifecycle hook that this agent completes for a transition, see [ChooseHook].
func (p *pass) hook(t Transition) (Hook, bool) {
	name := p.cfg.TerminateHook
	if t == TransitionLaunching {
		name = p.cfg.LaunchHook
	}
	h, err := ChooseHook(p.v.Group.Value.Hooks, t, name)
	return h, err == nil
}

// terminatingInstance reports whether the group shows that an instance is leaving the group, or the
// instance's agent reports a termination notice.
func (p *pass) terminatingInstance(id InstanceID) bool {
	if g, ok := p.v.Group.Value.Find(id); ok && g.State.Terminating() {
		return true
	}
	f := p.v.Peers[id]
	return f.Ever() && f.Value.Terminating
}

// ownLock returns the slot of the lock that this instance holds.
func (p *pass) ownLock() (Holder, bool) {
	for _, h := range p.v.Lock.Value.Holders {
		if h.Instance == p.v.Self.Instance {
			return h, true
		}
	}
	return Holder{}, false
}

// record returns a copy of this node's saved record. It is empty if the disk has the record of
// another instance.
func (p *pass) record() Record {
	r := p.v.Record
	if r.Instance != p.v.Self.Instance {
		return Record{Instance: p.v.Self.Instance}
	}
	// A member has client URLs only after it has started. So the member list shows that etcd has
	// started, even if the agent could not save that.
	m, ok := p.list.Find(r.Member)
	r.EtcdStarted = r.EtcdStarted || ok && p.list.Cluster == r.Cluster && len(m.ClientURLs) > 0
	return r
}
