package sim

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// cluster is one etcd cluster, as the majority of its members sees it.
type cluster struct {
	w        *world
	id       model.ClusterID
	members  []*member // sorted by id
	removed  map[model.MemberID]bool
	joins    map[string]model.InstanceID         // the instance that wants to join, by peer URL
	links    map[model.MemberID]model.InstanceID // the instance of each member, as recorded in etcd
	lock     lock
	round    string // the last one that an agent has requested
	noSpace  bool
	contents contents
	corrupt  corruptAlarm
	// copies has the data of each member, also after its removal.
	copies map[model.MemberID]Copy
	// unsaved has the peer URLs in joins whose key etcd has refused, because of the alarm.
	unsaved map[string]bool
	secured bool // etcd requires a password that the agents do not have
	lost    bool // the quorum is lost permanently
	// wentBack is when all members last got older data, or 0.
	wentBack     time.Duration
	lossAccepted bool
	givenUp      bool // see world.noteAllowed
	// wasLost reports whether the cluster has ever lacked the data of a majority.
	wasLost bool
	// replaced are the lost clusters in the reports that agents have saved in etcd.
	replaced []model.ClusterID
	reports  []model.RecoveryReport
	// lossOf is the lost cluster in the report about this cluster's own start. It stays 0 if fromFinal is set, because a final backup lacks nothing.
	lossOf    model.ClusterID
	fromFinal bool
	// If wedged is true, etcd elects no leader until all voters have been down at the same time. If
	// hopeless is also true, even a stop of all voters does not help.
	wedged, hopeless bool
	electionsSince   time.Duration    // since when elections have been possible again
	removedLearners  []model.MemberID // the members that were learners when they were removed
	stuckRemovedAt   time.Duration    // when a learner that could not catch up was last removed
	// unsound has the times at which faulty voters were removed, see noteRemoval.
	unsound []time.Duration

	// minVersion is the cluster version. It is zero until the versions of all members are known.
	minVersion model.Version
	// Until oldLogUntil, an etcd that is newer than minVersion cannot read the log.
	oldLogUntil time.Duration

	leader         model.MemberID
	previousLeader model.MemberID             // the leader before the last transfer of leadership
	learnedAt      map[*machine]time.Duration // when each machine learns about the new leader
	electing       bool                       // an election is in progress
	term           uint64                     // raft's term
	rev            int64                      // the revision of etcd's keys
	origin         origin
	// index is the number of committed log entries at the time indexAt. While the cluster has a
	// leader, the log grows by writeRate entries per second.
	index     uint64
	indexAt   time.Duration
	writeRate float64
	side      int // the side of a partition that has the majority

	list    model.MemberList // the member list, as agents read it
	version int              // raised after each change of the members or the lock
	// predecessor is the lost cluster that this cluster replaces. It is nil once this cluster has
	// started.
	predecessor *cluster
	// parent is the cluster whose data this one has begun with, up to origin.index.
	parent *cluster
	// hasStarted, lostByAgreement and voterChanges are only for Options.Volumes. lostByAgreement reports whether an
	// operator has given up writes of this cluster.
	hasStarted, lostByAgreement bool
	voterChanges                []voterChange
}

// member is one entry of the member list.
type member struct {
	id       model.MemberID
	name     string           // empty until the member has started
	instance model.InstanceID // the instance where the member last ran
	url      string           // the peer URL
	client   string           // the client URL; empty until the member has started
	learner  bool
	addedAt  time.Duration // when the member was added as a learner
	// A learner has caught up when it has been connected for catchUpTime in total. connectedFor is
	// the total of its earlier connections. A learner that is stuck never catches up.
	catchUpTime, connectedFor time.Duration
	stuck                     bool
	// version is the etcd version that this member last ran. version is zero until the member has
	// started. initial reports whether the member belongs to the initial cluster, whose members can
	// have different versions.
	version model.Version
	initial bool
	// removable reports whether the agents could have removed the member since its instance began
	// to terminate. kept is for the transcript. It says why the member was still a voter when its
	// instance was terminated.
	removable bool
	kept      string
}

func (w *world) cluster(id model.ClusterID) *cluster {
	for _, c := range w.clusters {
		if c.id == id {
			return c
		}
	}
	return nil
}

// form returns the cluster with this initial member list. It creates the cluster when the first
// member starts.
func (w *world) form(initial []model.InitialMember, token string) *cluster {
	id := clusterID(initial, token)
	if c := w.cluster(id); c != nil {
		return c
	}
	c := &cluster{w: w, id: id, removed: map[model.MemberID]bool{}, joins: map[string]model.InstanceID{}, links: map[model.MemberID]model.InstanceID{}, writeRate: w.plan.writeRate}
	c.lock.slots, c.copies = 1, map[model.MemberID]Copy{}
	for _, i := range initial {
		// In an initial cluster, every member has a name from the beginning. So only the client URL shows
		// that a member has started.
		c.members = append(c.members, &member{id: memberID(i.PeerURL, token), url: i.PeerURL, name: i.Name, initial: true})
	}
	c.changed()
	w.clusters = append(w.clusters, c)
	return c
}

// hasData reports whether any disk still has data of the cluster.
func (c *cluster) hasData() bool {
	return slices.ContainsFunc(c.w.machines, func(m *machine) bool { return m.disk.data.started && m.disk.data.cluster == c.id })
}

// deleteCluster deletes a cluster that has no data on any disk.
func (w *world) deleteCluster(c *cluster) {
	w.clusters = slices.DeleteFunc(w.clusters, func(o *cluster) bool { return o == c })
}

// changed updates the member list that agents read. Call it after every change of the members.
func (c *cluster) changed() {
	slices.SortFunc(c.members, func(a, b *member) int {
		if a.id < b.id {
			return -1
		}
		return 1
	})
	c.version++
	if c.w.opt.Volumes {
		c.noteVoters()
	}
	c.list = model.MemberList{Cluster: c.id, Joins: make(map[string]model.InstanceID, len(c.joins))}
	for u, i := range c.joins {
		if !c.unsaved[u] {
			c.list.Joins[u] = i
		}
	}
	c.list.Instances, c.list.Replaced, c.list.Reports = maps.Clone(c.links), slices.Clone(c.replaced), slices.Clone(c.reports)
	for _, m := range c.members {
		e := model.Member{ID: m.id, Name: m.name, PeerURLs: []string{m.url}, Learner: m.learner}
		if m.client != "" {
			e.ClientURLs = []string{m.client}
		}
		c.list.Members = append(c.list.Members, e)
	}
	c.w.touch(model.SourceMembers)
}

func (c *cluster) find(id model.MemberID) *member {
	for _, m := range c.members {
		if m.id == id {
			return m
		}
	}
	return nil
}

func (c *cluster) byURL(url string) *member {
	for _, m := range c.members {
		if c.w.isSamePeer(m.url, url) {
			return m
		}
	}
	return nil
}

// host returns the machine that runs a member's process, or nil.
func (c *cluster) host(id model.MemberID) *machine {
	for _, m := range c.w.machines {
		if m.etcd.running && m.disk.data.member == id && m.disk.data.cluster == c.id {
			return m
		}
	}
	return nil
}

func (c *cluster) voters() int {
	n := 0
	for _, m := range c.members {
		if !m.learner {
			n++
		}
	}
	return n
}

// committed returns the index of the last log entry that was committed by a given time.
func (c *cluster) committed(now time.Duration) uint64 {
	if c.leader == 0 {
		return c.index
	}
	return c.index + uint64(c.writeRate*max(0, now-c.indexAt).Seconds())
}

// saveIndex saves the committed index before the leader changes, because the log does not grow
// without a leader.
func (c *cluster) saveIndex() {
	c.index, c.indexAt = c.committed(c.w.now), max(c.indexAt, c.w.now)
}

// unlink records that an etcd process has lost its connection to the majority. It also saves the
// index of the last entry that the process has received.
func (m *machine) unlink(c *cluster) {
	if m.etcd.linked < 0 {
		return
	}
	if me := c.find(m.disk.data.member); me != nil && me.learner {
		if m.disk.data.index = c.applied(m, me); !me.caughtUp(c.w.now, m.etcd.linked) {
			me.connectedFor += c.w.now - m.etcd.linked
		} else {
			me.connectedFor = me.catchUpTime
		}
	} else if m.etcd.synced {
		m.disk.data.index = c.committed(c.w.now)
	}
	m.etcd.linked, m.etcd.synced = -1, false
}

// caughtUp reports whether a learner has caught up. The parameter linked is when the learner's
// current connection began. It is negative if the learner is not connected.
func (m *member) caughtUp(now, linked time.Duration) bool {
	return !m.stuck && linked >= 0 && m.connectedFor+now-linked >= m.catchUpTime
}

// applied returns the index up to which a process has applied the log.
func (c *cluster) applied(host *machine, m *member) uint64 {
	switch {
	case host.etcd.linked < 0:
		return host.disk.data.index
	case !m.learner && host.etcd.synced, m.learner && m.caughtUp(c.w.now, host.etcd.linked):
		return c.committed(c.w.now)
	case !m.learner || m.stuck:
		return host.disk.data.index
	}
	share := float64(m.connectedFor+c.w.now-host.etcd.linked) / float64(m.catchUpTime)
	return max(host.disk.data.index, uint64(share*float64(c.committed(c.w.now))))
}

// report sends the cluster's state to the checker.
func (c *cluster) report() {
	e := ClusterIs{ID: c.id, Leader: c.leader, NoSpace: c.noSpace, AtQuota: c.noSpace && c.atQuota(), Version: c.minVersion, CorruptAlarm: c.corrupt.active}
	for _, m := range c.members {
		is := MemberIs{ID: m.id, Instance: c.instanceOf(m), Learner: m.learner, Version: m.version, Copy: c.copies[m.id]}
		is.Behind = c.committed(c.w.now)
		if h := c.host(m.id); h != nil {
			is.Up, is.RefusesClients = h.etcd.linked >= 0, h.runsWith(refusesClients)
			is.Behind -= min(is.Behind, c.applied(h, m))
		}
		e.Members = append(e.Members, is)
	}
	e.Holders = append(e.Holders, c.lock.holders...)
	for _, p := range c.lock.queue {
		e.Waiting = append(e.Waiting, p.instance)
	}
	c.w.report(e)
	c.watchIdle()
}

// instanceOf returns the instance on which a member last ran. If the member has never run, it
// returns the instance that has added the member, or whose id is the name of an initial member.
func (c *cluster) instanceOf(m *member) model.InstanceID {
	if m.instance == "" && c.w.machine(model.InstanceID(m.name)) != nil {
		return model.InstanceID(m.name)
	}
	return cmp.Or(m.instance, c.joins[m.url])
}

// leaderReachable reports whether there is a leader that this machine reaches.
func (c *cluster) leaderReachable(m *machine) bool {
	h := c.host(c.leader)
	return h != nil && m.linked(h)
}

// serves reports whether a machine's member answers linearizable reads.
func (c *cluster) serves(h *machine) bool {
	m := c.find(h.disk.data.member)
	if isVoter := m != nil && !m.learner; !isVoter || c.leader == 0 {
		return false
	}
	inSync := h.etcd.running && h.etcd.linked >= 0 && h.etcd.synced
	return inSync && !h.runsWith(refusesClients)
}

var (
	errUnhealthy = errors.New("etcdserver: unhealthy cluster")
	errNoServer  = errors.New("no member serves")
	errLearners  = errors.New("etcdserver: too many learner members in cluster")
	errNotFound  = errors.New("etcdserver: member not found")
	errNotReady  = errors.New("etcdserver: can only promote a learner member which is in sync with leader")
	errExists    = errors.New("etcdserver: Peer URLs already exists")
	errNoSpace   = errors.New("etcdserver: mvcc: database space exceeded")
)
