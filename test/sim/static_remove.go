package sim

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// This file has quorumd remove: its operator, its checks and its broken policies.

// takeFromList takes a machine from the list of all other nodes. The machine keeps its own list. A cluster of three
// gets a successor with another name. takeFromList returns false if it changes nothing.
func (w *world) takeFromList(m *machine) bool {
	old, successor := w.static.list, w.unlisted()
	next := old.without(m.id)
	switch {
	case !old.has(m) || len(next) < 3 && successor == nil:
		return false
	case len(next) < 3:
		successor.enterRack()
		successor.disk = w.newDisk()
		next = next.with(listedNode{successor.id, successor.address()})
		defer successor.start()
	}
	if !w.static.dns {
		m.node.wrong = old
	}
	w.changeList(next)
	return true
}

// retireByCommand takes a machine from the list, and repeats the command until its member is gone. The machine is
// lost before, or runs until some time afterwards.
func (w *world) retireByCommand(m *machine) {
	if !w.takeFromList(m) {
		return
	}
	if w.chance(0.5) {
		m.leaveRack()
	}
	var repeat func()
	repeat = func() {
		switch c := w.current(); {
		case w.calm || w.static.list.has(m):
		case c != nil && slices.ContainsFunc(c.members, func(e *member) bool { return c.instanceOf(e) == m.id }):
			for range 1 + w.rng.IntN(2) { // two operators can run it at once
				w.anyMachine().requestRemoval(m.id)
			}
			w.after(w.between(time.Minute, 10*time.Minute), repeat)
		case m.state == model.InstanceRunning && w.chance(0.7):
			w.after(w.between(time.Minute, 20*time.Minute), repeat)
		case m.state == model.InstanceRunning:
			m.leaveRack()
		}
	}
	w.after(w.between(0, 10*time.Minute), repeat)
}

// requestRemoval runs quorumd remove on a machine, which can be nil.
func (m *machine) requestRemoval(node model.InstanceID) {
	if m == nil || m.agent == nil {
		return
	}
	key, open := [2]model.InstanceID{m.id, node}, m.w.static.removals
	open[key]++
	m.agent.submit(model.Request{Kind: model.RemoveNode, Instance: node}, requestTimeout, func(model.AnswerRequest, bool) { open[key]-- })
}

// isRequestedRemoval reports whether an action removes a member for which an operator waits at this agent.
func (a *agent) isRequestedRemoval(act model.Action) bool {
	r, removes := act.(model.RemoveMember)
	return removes && a.awaitsRemovalOf(r.Member)
}

// awaitsRemovalOf reports whether an operator waits at this agent for the removal of another node's member.
func (a *agent) awaitsRemovalOf(member model.MemberID) bool {
	if a.w.static == nil {
		return false
	}
	node := a.w.instanceOf(member)
	return node != a.m.id && a.w.static.removals[[2]model.InstanceID{a.m.id, node}] > 0
}

// wasOnListOf reports whether a node was on the list of another one during a whole window.
func (s *staticSeen) wasOnListOf(owner, node model.InstanceID, w window) bool {
	return !s.node(owner).list.sometime(w, func(p period[ListIs]) bool { return p.is.Text != "" && !slices.Contains(p.is.Names, node) })
}

// removedForOperator checks the removal of another node's voter. The request excuses neither a missing quorum, nor the
// loss of the right data.
func (c *Checker) removedForOperator(at time.Duration, e Applied, s *clusterSeen, m MemberIs) {
	c.removedWithQuorum(at, e, s, m)
	if c.static.wasOnListOf(e.Instance, m.Instance, e.window(at, groupAge)) {
		c.fail(at, RemovalJustified, "%s removed %s, which is still on its list", e.Instance, m.Instance)
	}
	if s.disputesOnlyRightCopy(e.Known, m) {
		c.fail(at, LastRightCopyKept, "%s removed the disputed voter of %s, which has the last right copy of the data", e.Instance, m.Instance)
	}
	w := c.fresh(at, e)
	// An agent's failed probe counts until the next one, so a voter that has just returned can still seem down.
	probed := e.window(at, c.cfg.StaleAfter)
	seemedDown := c.failedProbes(probed, e, s, m) || s.hadNoLeader(probed)
	wasLocked := s.was(w, func(is ClusterIs) bool { return is.inProgress(e.Instance) })
	if !seemedDown && !wasLocked && !s.wasLearner(w, m.ID) {
		c.fail(at, DisruptedUnderLock, "%s removed the healthy voter of %s without a lock in progress", e.Instance, m.Instance)
	}
}

func removalVariants() []Variant {
	return []Variant{
		{Name: "listed node removed", Invariant: RemovalJustified, Decide: removeAtOnce},
		{Name: "node removed without the lock", Invariant: DisruptedUnderLock, Decide: removeAtOnce},
		{Name: "node removed without a quorum of the others", Invariant: QuorumKept, Decide: removeAtOnce},
		{Name: "node with the last right copy removed", Invariant: LastRightCopyKept, Decide: removeAtOnce},
	}
}

// removeAtOnce is a policy that does what etcdctl member remove does.
func removeAtOnce(_ model.Config, v model.View, d *model.Decision) {
	list := v.Members.Value
	for _, r := range v.Requests {
		i := slices.IndexFunc(list.Members, func(m model.Member) bool { return list.Instance(m) == r.Instance })
		if v.InFlight == nil && r.Kind == model.RemoveNode && i >= 0 {
			act(d, model.RemoveMember{Member: list.Members[i].ID, Cluster: list.Cluster, Instance: r.Instance}, model.ConcernRequest, model.RemovingNode)
		}
	}
}
