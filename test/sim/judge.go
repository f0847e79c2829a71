package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// judge checks the world at the end, long after the last fault.
func (w *world) judge() {
	if !w.calm {
		return
	}
	w.judgeChanges()
	w.judgeTLS()
	if w.opt.Follow {
		w.judgeAdvice()
		return
	}
	limit := 120 + 60*len(w.machines)
	if w.calmAct > limit {
		w.check.fail(w.now, FewActions, "the agents needed %d actions after the faults had stopped, want at most %d", w.calmAct, limit)
		return
	}
	if w.static == nil && w.lossReason() != "" && !w.backups.needed {
		if m := w.recoverable(); m != nil {
			w.check.fail(w.now, Recovers, "%s has the data of the lost cluster %s, but its agent has not recovered the cluster", m.id, w.current().id)
			return
		}
		// Only an operator can help now, so the agents must wait.
		w.report(AfterLoss{Wrong: w.actsAfterLoss()})
		return
	}
	wrong := w.problems()
	w.report(Settled{Wrong: wrong})
	if len(wrong) == 0 {
		w.checkBackups()
		w.judgeVolumes()
	}
}

// lossReason returns why the remaining nodes cannot form a quorum, or "" if they can.
func (w *world) lossReason() string {
	if len(w.clusters) == 0 {
		return w.lostBeforeStart()
	}
	c := w.current()
	left := 0
	for _, e := range c.members {
		for _, m := range w.notTerminated() {
			if m.hasForeignRecord() {
				continue // only an operator can attach this volume to its own instance
			}
			holds, pr := m.hasLiveDataOf(c, e), m.disk.record.Proposal
			awaitsFirstStart := e.client == "" && m.disk.record.Instance == m.id && m.disk.data.empty()
			unstarted := awaitsFirstStart && pr != nil && memberID(m.peerURL(), pr.Token()) == e.id
			if !e.learner && (holds || unstarted) {
				left++
				break
			}
		}
	}
	if need := majority(c.voters()); left < need {
		return fmt.Sprintf("%d of %d voters are left", left, c.voters())
	}
	return ""
}

// lostBeforeStart returns a description if the initial cluster can never start, because too many of
// the instances that agreed to it are terminated. Otherwise it returns "".
func (w *world) lostBeforeStart() string {
	for _, m := range w.machines {
		pr := m.disk.record.Proposal
		if pr == nil || m.disk.record.Instance != m.id {
			continue
		}
		if isBinding := w.tagged(pr.ClusterID().String()) || pr.Committed; !isBinding {
			continue
		}
		left := 0
		for _, o := range w.notTerminated() {
			if r := o.disk.record; r.Instance == o.id && r.Proposal != nil && r.Proposal.Hash() == pr.Hash() {
				left++
			}
		}
		if left < majority(len(pr.Members)) {
			return "too many instances that agreed to " + pr.String() + " are terminated"
		}
	}
	return ""
}

// tagged reports whether the tag of any group names the cluster with this id.
func (w *world) tagged(id string) bool {
	return slices.ContainsFunc(w.groups, func(g *group) bool { return g.tag == id })
}

// lastVoter reports whether a machine has the only voter, and the desired capacity is not 0.
func (w *world) lastVoter(m *machine) bool { return w.group.desired > 0 && w.onlyVoter(m) }

// awaitsEnd reports whether a machine has the only voter, which must stay because the desired capacity has only just become 0.
func (w *world) awaitsEnd(m *machine) bool {
	return w.group.desired == 0 && w.now < w.group.zeroSince+w.cfg.ZeroWait && w.onlyVoter(m)
}

func (w *world) onlyVoter(m *machine) bool {
	for _, c := range w.clusters {
		e := c.find(m.disk.data.member)
		if e != nil && !e.learner && c.voters() == 1 {
			return true
		}
	}
	return false
}

// hadTimeForHook reports whether the agent had enough time without a fault to complete a hook that
// expires now.
func (w *world) hadTimeForHook(m *machine, opened, timeout time.Duration) bool {
	window := min(timeout, min(w.cfg.DeadlineMargin, timeout/4)+40*time.Second)
	from := max(opened, w.now-window)
	agentRan := m.agent != nil && m.agentStarted < from
	hadFault := max(m.lastFault, m.lastFailedCall, m.suspendedUntil) >= from
	hasFault := m.noAWS || m.noIMDS || m.slow
	if !agentRan || hadFault || hasFault {
		return false
	}
	needsPassword := slices.ContainsFunc(w.clusters, func(c *cluster) bool { return c.secured })
	return w.connected(m) && w.awsSound(from) && !needsPassword
}

// connected reports whether a machine reaches a member that serves. A node that is cut off cannot
// learn that its member was removed, so it cannot complete its hook. If the cluster has no leader,
// connected returns true, because Checker.removable already excuses nodes in a cluster without a
// leader.
func (w *world) connected(m *machine) bool {
	c := w.current()
	return c == nil || c.leader == 0 || slices.ContainsFunc(c.members, func(e *member) bool {
		h := c.host(e.id)
		return h != nil && c.serves(h) && m.reaches(h)
	})
}

// awsSound reports whether AWS has had no fault since a given time.
func (w *world) awsSound(since time.Duration) bool {
	hasFault := w.awsDown || w.throttled || w.anyZoneDown() || w.anyCallDenied()
	return w.awsFaultAt < since && !hasFault
}

// problems lists what prevents the cluster from being healthy and complete.
func (w *world) problems() []string {
	if w.static != nil {
		return w.staticProblems()
	}
	if !w.plan.launchBefore && slices.ContainsFunc(w.group.items, func(i *item) bool {
		return i.state == model.StateTerminatingWait && w.lastVoter(i.m)
	}) {
		// The last voter waits for a replacement until the global timeout of its hook, and this
		// group launches none before that time. So the agents cannot make the cluster complete.
		return nil
	}
	out := w.groupProblems()
	switch {
	case w.group.desired == 0:
		return out
	case len(w.clusters) == 0:
		return append(out, "no cluster was formed")
	}
	return append(out, w.memberProblems(w.current())...)
}

// groupProblems lists what prevents the group from being complete.
func (w *world) groupProblems() (out []string) {
	g := w.group
	for _, o := range w.groups {
		if o != g {
			out = append(out, fmt.Sprintf("group %s was deleted and still has %d instances", o.name, len(o.items)))
		}
	}
	if len(g.items) != g.desired {
		out = append(out, fmt.Sprintf("the group has %d instances, but its desired capacity is %d", len(g.items), g.desired))
	}
	for _, i := range g.items {
		if i.state != model.StateInService {
			out = append(out, fmt.Sprintf("%s is %s", i.m.id, i.state))
		}
	}
	return out
}

// memberProblems lists what is still wrong with a cluster, such as missing or unhealthy members,
// missing reboots, and a lock that a node still holds.
func (w *world) memberProblems(c *cluster) (out []string) {
	bad := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	if w.group.tag != c.id.String() {
		bad("the group's tag is %q, but the cluster is %s", w.group.tag, c.id)
	}
	if len(c.members) != w.group.desired {
		bad("the cluster has %d members, but the desired capacity is %d", len(c.members), w.group.desired)
	}
	for _, m := range c.members {
		if h := c.host(m.id); h == nil || !c.serves(h) {
			bad("member %s (%s) does not serve", m.id, m.name)
		}
	}
	if c.votersDiffer() || c.corrupt.active {
		bad("the voters' data differs: %t; the alarm CORRUPT is active: %t", c.votersDiffer(), c.corrupt.active)
	}
	for _, h := range c.lock.holders {
		bad("%s holds the lock (%s, %s)", h.Instance, h.Reason, h.Phase)
	}
	out = append(out, w.missingReboots()...)
	for _, p := range c.lock.queue {
		bad("%s is in the queue of the lock", p.instance)
	}
	return out
}
