package sim

import (
	"crypto/sha1"
	"encoding/binary"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// etcd is etcd's unit and process on one machine.
type etcd struct {
	unit    model.Unit
	running bool
	why     string // why the process last exited
	paused  bool   // the process hangs and does not respond
	broken  bool   // the process exits at each start
	fresh   bool   // the drop-in under /run makes etcd start a new cluster
	token   string // the cluster token for the first start
	gen     int    // counts starts and stops; scheduled events of an older process are ignored
	// restarts reports whether systemd has stopped etcd for a restart, and will start it by itself.
	restarts bool
	// linked is when the process connected to the majority. It is negative while the process is not
	// connected.
	linked time.Duration
	synced bool // the member has every committed entry
}

// startUnit starts etcd, but does not wait until etcd runs.
func (m *machine) startUnit(fresh bool, token string) {
	m.etcd.restarts = false
	m.etcd.fresh, m.etcd.token = fresh, token
	m.etcd.gen++
	gen := m.etcd.gen
	m.setUnit("activating", "start")
	m.w.after(m.delays.between(200*time.Millisecond, 2*time.Second), func() {
		if m.on && m.etcd.gen == gen {
			m.runEtcd()
		}
	})
}

// restartUnit stops etcd and starts it again in one systemd job.
func (m *machine) restartUnit() {
	m.etcd.gen++
	gen := m.etcd.gen
	m.endProcess(model.Unit{Load: "loaded", Active: "deactivating", Sub: "stop-sigterm", Job: true})
	m.etcd.restarts = true
	m.w.after(m.delays.between(0, 2*time.Second), func() {
		if !m.on || m.etcd.gen != gen {
			return
		}
		m.etcd.unit = model.Unit{Load: "loaded", Active: "inactive", Sub: "dead", Job: true}
		m.touchLocal()
		m.w.after(m.delays.between(0, time.Second), func() {
			if m.on && m.etcd.gen == gen {
				m.startUnit(false, "")
			}
		})
	})
}

func (m *machine) stopUnit() {
	m.etcd.gen++
	m.change.failures = 0 // package etcdunit reports no failure for a stopped unit
	m.endProcess(model.Unit{Load: "loaded", Active: "inactive", Sub: "dead"})
}

func (m *machine) setUnit(active, sub string) {
	m.etcd.unit = model.Unit{Load: "loaded", Active: active, Sub: sub}
	m.touchLocal()
}

func (m *machine) touchLocal() {
	if m.agent != nil {
		m.agent.touch(model.SourceUnit)
		m.agent.touch(model.SourceData)
		m.agent.touch(model.SourceLocalEtcd)
	}
}

// exit simulates that etcd exits by itself. systemd restarts the process after 10 s.
func (m *machine) exit(why string) {
	sameCause, before := m.etcd.why == why, m.unit()
	if !sameCause {
		m.w.logf(m.id, "etcd exits: %s", why)
	}
	m.etcd.why = why
	m.countExit(why)
	m.change.failures++
	m.etcd.gen++
	gen := m.etcd.gen
	if waits := (model.Unit{Load: "loaded", Active: "activating", Sub: "auto-restart"}); sameCause && m.etcd.unit == waits && m.unit() == before {
		m.change.ended = m.w.now // a poll would read nothing new
	} else {
		m.endProcess(waits)
	}
	m.w.after(10*time.Second, func() {
		if m.on && m.etcd.gen == gen && m.disk.allowed {
			m.runEtcd()
		}
	})
}

// endProcess ends the etcd process if etcd runs, and sets the unit's state.
func (m *machine) endProcess(u model.Unit) {
	was := m.etcd.running
	if m.etcd.paused {
		m.lastFault = m.w.now
	}
	c := m.cluster()
	if was && c != nil {
		m.unlink(c)
	}
	m.etcd.running, m.etcd.paused, m.etcd.linked, m.etcd.synced = false, false, -1, false
	m.etcd.restarts = false
	m.wrong.starting, m.wrong.runs = false, false
	m.etcd.unit, m.change.ended = u, m.w.now
	m.touchLocal()
	m.touchChange()
	if was {
		m.w.report(EtcdEnded{Instance: m.id})
		m.w.touchEtcd()
		if c != nil {
			c.settle()
		}
	}
}

// cluster returns the cluster that the data directory belongs to.
func (m *machine) cluster() *cluster { return m.w.cluster(m.disk.data.cluster) }

// isListed reports whether the cluster of the machine's data still has the member of that data.
func (m *machine) isListed() bool {
	c := m.cluster()
	return c != nil && c.find(m.disk.data.member) != nil
}

// etcdResponds reports whether the machine's etcd runs, and does not hang.
func (m *machine) etcdResponds() bool { return m.etcd.running && !m.etcd.paused }

// talksToPeers reports whether a running etcd neither hangs nor rejects the other members.
func (m *machine) talksToPeers() bool { return !m.etcd.paused && !m.runsWith(rejectsPeers) }

// runEtcd starts etcd with the existing data. If the data directory is empty, etcd uses the
// parameters of the drop-in.
func (m *machine) runEtcd() {
	if m.suspendedUntil > m.w.now {
		gen := m.etcd.gen
		m.whenAwake(func() {
			if m.on && m.etcd.gen == gen {
				m.runEtcd()
			}
		})
		return
	}
	if !m.startsWithChange() {
		return
	}
	if m.etcd.broken {
		m.exit("broken")
		return
	}
	if m.wrong.starting {
		m.runWrongEtcd()
		return
	}
	if m.unmounted || m.awaitsVolume() {
		m.w.report(EtcdStarted{Instance: m.id, Member: m.disk.data.member, Cluster: m.disk.data.cluster, Lacks: "its volume is not mounted yet"})
		m.exit("its volume is not mounted yet")
		return
	}
	if m.noSpaceToRun() {
		m.exitWithoutSpace()
		return
	}
	if m.disk.data.empty() && !m.firstStart() {
		return
	}
	c := m.cluster()
	if c.removed[m.disk.data.member] && c.leaderReachable(m) {
		m.exit("the member has been permanently removed")
		return
	}
	if e := c.find(m.disk.data.member); e != nil {
		e.instance = m.id
		if c.refuses(m.version) != "" { // the data of a recovery still has the lost cluster's version
			c.reportSuccessor(m)
			m.exit("invalid downgrade")
			return
		}
	}
	m.etcd.running, m.etcd.linked, m.etcd.synced, m.etcd.why = true, -1, false, ""
	started := EtcdStarted{Instance: m.id, Member: m.disk.data.member, Cluster: c.id, New: m.etcd.fresh}
	if m.disk.data.restored && c.find(m.disk.data.member) != nil {
		started.Lacks = "its volume is from a snapshot"
	}
	c.reportSuccessor(m)
	c.reportOrigin()
	c.checkFirstStart()
	if !m.writtenOff && (m.w.static == nil || c == m.w.current()) { // its old cluster is allowed to start again, because no other agent can prevent that
		m.w.report(started)
	}
	m.etcd.fresh = false
	m.setUnit("active", "running")
	m.change.failures = 0
	m.awaitCalmRun()
	m.checkStaysClosed()
	m.w.logf(m.id, "etcd runs as %s of %s", m.disk.data.member, c.id)
	m.w.touchEtcd()
	c.settle()
}

// firstStart gives an empty data directory its member id and cluster id, as etcd does at its first
// start. It returns false if etcd exits instead.
func (m *machine) firstStart() bool {
	find := m.joinExisting
	if m.etcd.fresh {
		find = m.bootstrap
	}
	c, me, problem := find()
	if problem != "" {
		m.exit(problem)
		return false
	}
	m.disk.data = data{member: me.id, cluster: c.id, started: true, grown: c.contents.size}
	return true
}

// bootstrap returns the new cluster that the initial members form, and this machine's member. If
// etcd would exit instead, bootstrap returns the reason.
func (m *machine) bootstrap() (*cluster, *member, string) {
	c := m.w.form(m.disk.initial, m.etcd.token)
	me := c.byURL(m.peerURL())
	if me != nil && me.client != "" && !c.hasData() {
		// etcd refuses to bootstrap a member again if another member of the cluster reports that
		// the member has already started. If no disk has data of that cluster, no member can report
		// this. etcd then creates a new cluster with the same ids.
		m.w.deleteCluster(c)
		c = m.w.form(m.disk.initial, m.etcd.token)
		me = c.byURL(m.peerURL())
	}
	switch {
	case me == nil:
		return nil, nil, "not in the initial cluster"
	case me.client != "":
		return nil, nil, "the member has already been bootstrapped"
	}
	return c, me, ""
}

// joinExisting returns the cluster of the first initial member that responds, and this machine's
// member. If etcd would exit instead, joinExisting returns the reason.
func (m *machine) joinExisting() (*cluster, *member, string) {
	for _, o := range m.w.machines {
		if o == m || !m.reaches(o) || !o.etcdResponds() {
			continue
		}
		c := o.cluster()
		other := c.find(o.disk.data.member)
		if other == nil || !slices.ContainsFunc(m.disk.initial, func(i model.InitialMember) bool { return i.PeerURL == other.url }) {
			continue
		}
		me := c.byURL(m.peerURL())
		switch {
		case len(c.members) != len(m.disk.initial) || me == nil:
			return nil, nil, "the initial cluster does not match the members"
		case me.client != "":
			return nil, nil, "panic: the member has run before, but its log is missing"
		}
		return c, me, c.refuses(m.version)
	}
	return nil, nil, "no member of the initial cluster responds"
}

// memberID and clusterID compute ids as etcd does. They do not use the code of package rules, so
// that the simulator finds mistakes in that code.
func memberID(peerURL, token string) model.MemberID {
	sum := sha1.Sum([]byte(peerURL + token))
	return model.MemberID(binary.BigEndian.Uint64(sum[:]))
}

func clusterID(initial []model.InitialMember, token string) model.ClusterID {
	var ids []uint64
	for _, i := range initial {
		ids = append(ids, uint64(memberID(i.PeerURL, token)))
	}
	slices.Sort(ids)
	var b []byte
	for _, id := range ids {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	sum := sha1.Sum(b)
	return model.ClusterID(binary.BigEndian.Uint64(sum[:]))
}
