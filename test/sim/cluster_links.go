package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// This file decides which members reach each other, and which one leads.

// linkable returns the machine on which a member's process responds, if that machine is on the
// given side of the network. Otherwise it returns nil.
func (c *cluster) linkable(m *member, side int) *machine {
	if h := c.host(m.id); h != nil && h.talksToPeers() && h.side == side {
		return h
	}
	return nil
}

// reach counts the voters that a machine can reach, including the machine's own voter. If filter is
// not nil, reach only counts voters for which filter returns true.
func (c *cluster) reach(h *machine, filter func(*machine, *member) bool) int {
	n := 0
	for _, m := range c.members {
		o := c.linkable(m, h.side)
		reachesVoter := !m.learner && o != nil && h.linked(o)
		if reachesVoter && (filter == nil || filter(o, m)) {
			n++
		}
	}
	return n
}

// electable reports whether a member can become the leader. It must be a voter, and reach a
// majority of the voters.
func (c *cluster) electable(m *member, side int) bool {
	h := c.linkable(m, side)
	return !m.learner && h != nil && c.reach(h, nil) >= majority(c.voters())
}

// settle updates which side of a network partition has the majority, and whether there is a leader.
// Call it after every change of processes or links.
func (c *cluster) settle() {
	c.unwedgeIfAllDown()
	need := majority(c.voters())
	best, side := c.largestSide()
	enoughVoters := best >= need && need > 0
	quorum := enoughVoters && !c.wedged &&
		slices.ContainsFunc(c.members, func(m *member) bool { return c.electable(m, side) })
	lm := c.find(c.leader)
	leads := quorum && lm != nil && side == c.side && c.electable(lm, side)
	if !leads && c.leader != 0 {
		c.saveIndex()
		c.leader = 0
		c.w.logf("", "no leader: %d of %d voters are connected", best, c.voters())
	}
	c.side = side
	c.link(quorum)
	if quorum && c.leader == 0 && !c.electing {
		c.electing = true
		c.w.after(c.w.etcdDelays.between(time.Second, 2500*time.Millisecond), c.elect)
	}
	c.report()
	c.w.touchEtcd()
}

// largestSide returns the side of the network with the most running voters, and their number.
func (c *cluster) largestSide() (voters, side int) {
	for s := 0; s <= 2; s++ {
		n := 0
		for _, m := range c.members {
			if !m.learner && c.linkable(m, s) != nil {
				n++
			}
		}
		if n > voters {
			voters, side = n, s
		}
	}
	return voters, side
}

// link records which processes reach the majority, and since when.
func (c *cluster) link(quorum bool) {
	lead := c.host(c.leader)
	for _, m := range c.w.machines {
		if !m.etcd.running || m.disk.data.cluster != c.id {
			continue
		}
		id := m.disk.data.member
		me := c.find(id)
		reachesQuorum := quorum && m.side == c.side && m.talksToPeers()
		on := reachesQuorum && (lead == nil || m.linked(lead))
		switch {
		case me == nil && on && c.removed[id]:
			m.stopRemoved(c)
		case me == nil || !on:
			m.unlink(c)
		case m.etcd.linked < 0:
			m.etcd.linked = c.w.now
			m.join(c, me)
		}
	}
}

// stopRemoved ends an etcd process soon after the member of that process was removed.
func (m *machine) stopRemoved(c *cluster) {
	m.unlink(c)
	gen := m.etcd.gen
	c.w.after(c.w.etcdDelays.between(0, time.Second), func() {
		if m.etcd.gen == gen && m.etcd.running {
			m.exit("removed")
		}
	})
}

// joinsWithin is the longest time that an etcd process needs to follow the leader after it has
// connected to the majority.
const joinsWithin = 1500 * time.Millisecond

// join makes a process follow the leader soon after it has connected to the majority. A new member
// also publishes its name then.
func (m *machine) join(c *cluster, me *member) {
	gen, linked := m.etcd.gen, m.etcd.linked
	var step func()
	step = func() {
		if m.etcd.gen != gen || m.etcd.linked != linked || c.find(me.id) != me {
			return
		}
		if c.leader == 0 {
			c.w.after(500*time.Millisecond, step)
			return
		}
		c.receiveSnapshot(m, me)
		if name := cmp.Or(m.disk.data.name, string(m.id)); me.name != name || me.client == "" {
			me.name, me.client = name, m.clientURL()
			c.changed()
		}
		me.version = m.version
		c.raiseVersion()
		if why := c.panicCause(m.version); why != "" && !me.initial {
			m.lastFault = c.w.now
			m.exit(why)
			return
		}
		m.etcd.synced = !me.learner
		if me.learner && !me.stuck {
			c.w.after(max(0, me.catchUpTime-me.connectedFor-(c.w.now-linked)), func() { c.w.touch(model.SourceHealth); c.report() })
		}
		c.report()
		c.w.touchEtcd()
	}
	c.w.after(c.w.etcdDelays.between(50*time.Millisecond, joinsWithin), step)
}
