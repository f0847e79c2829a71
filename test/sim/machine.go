package sim

import (
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// machine is one EC2 instance, from launch to the end of the simulation.
type machine struct {
	// launchedAt is when the instance was launched. agreedAt is when its agent last saved that all
	// survivors take part in a recovery, or began a restore.
	launchedAt, agreedAt time.Duration
	// agreedWith has the instances that the agent saw in the group at agreedAt.
	agreedWith []model.InstanceID

	w              *world
	group          *group // the group that launched the machine
	delays         stream // the stream for the delays and the failed calls of this machine
	id             model.InstanceID
	ip             int       // the number from which the machine's address is computed
	urls           [3]string // peer URL, client URL and IP address
	name           string    // the machine's DNS name; empty if it has none
	state          model.InstanceState
	terminatedAt   time.Duration // when the machine was terminated
	on             bool          // powered and booted
	boot           int           // how often the machine has booted
	skew           time.Duration // how far the machine's clock is ahead
	lowestSkew     time.Duration // the lowest skew since the termination began
	side           int           // the side of a network partition; 0 without a partition
	noAWS          bool          // cannot reach AWS's endpoints
	writtenOff     bool          // an operator has abandoned the machine (quorumd recover --abandon)
	unhealthy      bool          // the instance has failed the health check of its group
	unhealthyAt    time.Duration // when that happened first
	slow           bool          // the machine's disk and calls are slow
	onlyVoterUntil time.Duration // when the machine's member last stopped being the only voter
	disk           *disk
	volume         *volume // nil without a data volume
	zone           int     // the availability zone
	// unmounted is true until the volume with etcd's data is mounted.
	unmounted bool
	// bindMissing reports whether the missing mount is a bind mount that a script makes.
	bindMissing bool
	wrong       wrongEtcd
	offline     offlineDefrag
	change      etcdChange
	tls         tlsNode
	etcd        etcd
	// version is the etcd version that the machine's unit starts.
	version          model.Version
	agent            *agent        // nil while no agent runs
	lastFault        time.Duration // when a fault of the machine last began or ended
	lastFailedCall   time.Duration // when a call of the agent last failed or was slow
	bootedAt         time.Duration // when the machine last booted
	defragUntil      time.Duration // when the defragmentation of the member ends
	suspendedUntil   time.Duration // when the suspension of the machine ends
	terminatingSince time.Duration // when the termination began; 0 if the machine is not terminating
	lastObstacle     time.Duration // when the terminating node last had a reason to wait
	versionFailedAt  time.Duration // when its learner was last removed after a failure that its version can explain
	blockedUntil     obstacles     // see noteObstacle
	agentStarted     time.Duration // when the agent last started
	agentEnded       time.Duration // when the agent last ended
	// installedAt is when the operator installs the agent; 0 if the agent is part of the image.
	installedAt time.Duration
	spot        time.Time // when EC2 ends the Spot instance; zero without a notice
	// target is the target lifecycle state in instance metadata, which lags behind the group.
	target  model.Target
	targets int  // how often the target state changed
	noIMDS  bool // cannot reach instance metadata
	sys     system
	cut     map[*machine]bool // the machines to which the link is cut
	tag     instanceTag
	// certRejected reports whether the agent cannot connect to the machine's own etcd because of
	// certificate errors. unreadablePeers contains the instances whose status the agent cannot
	// read.
	certRejected    bool
	unreadablePeers map[model.InstanceID]bool
	hidden          hiddenFact
	hashes          hashFaults
	node            node
	dataGivenUp     bool // by quorumd accept-loss
}

// disk is the part of a machine's state that survives a reboot.
type disk struct {
	record model.Record // the agent's saved state
	data   data
	// allowed reports whether the agent has allowed etcd to start at boot.
	allowed bool
	initial []model.InitialMember // the initial cluster in etcd's drop-in
	volume  string                // the id of the volume with the data
	// rebootRequests counts the reboots that operators have requested from the agent with this disk.
	rebootRequests int
	files          nodeFiles
	breaks         savedBreaks
	// evidence has the differences that the agent of the instance evidenceOf has had the time to save.
	evidence   evidence
	evidenceOf model.InstanceID
	// drained is the instance that its scripts have drained, or empty.
	drained model.InstanceID
	space   space
	// crashes counts the crashes of etcd since it last ran for some minutes (crashes.go).
	crashes int
	// ranInBoot is the boot in which an agent has last seen etcd run.
	ranInBoot string
	// returns are the last ones that an agent has saved.
	returns []model.Return
}

// data is etcd's data directory.
type data struct {
	// returned reports whether the data is on the volume of a terminated instance. Its member never
	// starts again.
	returned bool

	member  model.MemberID
	cluster model.ClusterID
	// index is the index of the last log entry in the directory. While the process reaches the
	// majority, index is outdated, so use cluster.applied.
	index   uint64
	started bool   // etcd has started with this directory
	name    string // the member's name; empty if the name is the instance id
	// restored reports whether the data is from a snapshot. Such data lacks entries that the member
	// has acknowledged.
	restored bool
	// replaced counts how often the database has got another file.
	replaced int
	// halfFree reports whether half of the database file is free space.
	halfFree bool
	// grown is the size of the file in bytes if it has been full, otherwise 0.
	grown int64
	// moreWALFiles is how many files the log has gained since the first start. It grows only on small disks.
	moreWALFiles int64
}

func (d data) empty() bool { return !d.started }

func (m *machine) peerURL() string   { return m.urls[0] }
func (m *machine) clientURL() string { return m.urls[1] }
func (m *machine) address() string   { return m.urls[2] }

// clock returns the time on the machine's own clock.
func (m *machine) clock() time.Time { return epoch.Add(m.w.now + m.skew) }

// stillInBoot reports whether the machine is on, and has not rebooted since the boot with this number.
func (m *machine) stillInBoot(boot int) bool { return m.on && m.boot == boot }

// launch creates a machine, which boots a while later.
func (w *world) launch(g *group, d *disk) *machine {
	n := len(w.machines) + 1
	m := &machine{w: w, group: g, id: model.InstanceID(fmt.Sprintf("i-%02d", n)), state: model.InstancePending, disk: d, version: w.etcds.template}
	m.delays = newStream(w.opt.Seed, forMachine, uint64(n))
	m.ip = w.newAddress()
	ip := fmt.Sprintf("10.0.%d.%d", m.ip/250, m.ip%250)
	m.urls = [3]string{"https://" + ip + ":2380", "https://" + ip + ":2379", ip}
	if w.opt.TLS {
		m.launchWithoutTLS()
	}
	if w.plan.skewed {
		m.skew = m.delays.between(-10*time.Minute, 10*time.Minute)
	}
	m.zone, m.launchedAt = w.emptiestZone(), w.now
	w.machines = append(w.machines, m)
	w.logf(m.id, "launched")
	m.createVolume()
	boot := m.delays.between(5*time.Second, 40*time.Second)
	if m.delays.chance(w.plan.lateNodes) {
		boot = m.delays.between(time.Minute, 8*time.Minute)
	}
	w.after(boot, func() {
		if m.state == model.InstancePending {
			m.state = model.InstanceRunning
			w.touch(model.SourceInstances)
			m.start()
		}
	})
	return m
}

// start boots the machine.
func (m *machine) start() {
	if m.on || m.state != model.InstanceRunning || m.w.now < m.node.offUntil {
		return
	}
	m.on, m.bootedAt = true, m.w.now
	m.boot++
	m.w.logf(m.id, "boots")
	m.w.report(Booted{Instance: m.id, Boot: m.bootID()})
	m.etcd.unit = model.Unit{Load: "loaded", Active: "inactive", Sub: "dead"}
	if !m.guarded() {
		m.startUnit(false, "")
	}
	m.startAgent()
	m.booted()
}

// powerOff ends everything on the machine at once.
func (m *machine) powerOff() {
	if !m.on {
		return
	}
	m.on = false
	m.sys.shuttingDown = false
	m.crashAgent()
	m.stopUnit()
	m.w.touch(model.SourcePeers)
	m.w.checkQuorum()
}

// reboot powers the machine off, and on again after a pause.
func (m *machine) reboot(pause time.Duration) {
	m.w.logf(m.id, "reboots")
	m.powerOff()
	m.w.after(pause, m.start)
}

// terminate simulates the termination by EC2, which is final.
func (m *machine) terminate() {
	if m.state == model.InstanceShuttingDown || m.state == model.InstanceTerminated || m.state == model.InstanceNotFound {
		return
	}
	m.w.logf(m.id, "EC2 terminates it")
	m.state = model.InstanceShuttingDown
	m.reportDeadline()
	m.w.after(m.delays.between(0, 10*time.Second), m.powerOff)
	m.w.touch(model.SourceInstances, model.SourceTagged, model.SourceRegion)
	m.w.after(m.delays.between(10*time.Second, time.Minute), func() {
		m.powerOff()
		m.state, m.terminatedAt = model.InstanceTerminated, m.w.now
		m.watchRemoval()
		m.w.report(InstanceIs{ID: m.id, Terminating: m.target.Terminates(), Terminated: true})
		m.w.logf(m.id, "terminated")
		m.endVolumes()
		m.w.touch(model.SourceInstances, model.SourceTagged, model.SourceRegion)
		m.group.instanceTerminated(m)
		listed := time.Hour
		if m.w.plan.forgetsSoon {
			listed = time.Minute
		}
		m.w.after(listed, func() {
			m.state = model.InstanceNotFound
			m.w.touch(model.SourceInstances, model.SourceTagged, model.SourceRegion)
		})
	})
}

// setTerminating records when the instance began to terminate, or that its termination was
// canceled.
func (m *machine) setTerminating(on bool) {
	switch {
	case !on:
		m.terminatingSince = 0
		if _, e := m.voter(); e != nil {
			e.removable = false
		}
	case m.terminatingSince == 0:
		m.terminatingSince, m.lowestSkew = m.w.now, m.skew
		m.blockedUntil = obstacles{notice: m.w.now, skew: m.skew}
		m.watchRemoval()
	}
	m.reportDeadline()
}

// setTarget changes the target state. Instance metadata shows the new state a moment later.
func (m *machine) setTarget(t model.Target) {
	m.w.report(InstanceIs{ID: m.id, Terminating: t.Terminates() || !m.spot.IsZero()})
	m.targets++
	m.setTerminating(t.Terminates() || !m.spot.IsZero())
	n := m.targets
	m.w.after(m.delays.between(0, 2*time.Second), func() {
		if n != m.targets {
			return
		}
		m.target = t
		if m.agent != nil {
			m.agent.touch(model.SourceTarget)
		}
	})
}

// reaches reports whether a machine can reach the processes of another machine.
func (m *machine) reaches(o *machine) bool {
	return m.on && o.on && m.linked(o) && max(m.suspendedUntil, o.suspendedUntil) <= m.w.now
}

// linked reports whether the network connects two machines.
func (m *machine) linked(o *machine) bool { return m == o || m.side == o.side && !m.cut[o] }
