package sim

import (
	"math/rand/v2"
	"slices"
	"sort"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// group is an auto scaling group, both its true state and what AWS shows.
type group struct {
	w       *world
	delays  stream
	name    string
	ends    bool // the group is being deleted
	desired int
	// zeroSince is when the desired capacity last became 0.
	zeroSince time.Duration
	tag       string // the cluster id in the tag quorumd:cluster-id
	// detached are the instances that the tag names in addition to the cluster's id.
	detached []model.InstanceID
	permit   model.Permit // what the tag has in place of an id, after quorumd bootstrap --fresh
	items    []*item
	// shown is the response of DescribeAutoScalingGroups, which lags behind the true state.
	shown         model.Group
	shownVersion  int  // the version of the state that AWS shows
	version       int  // raised with each change of the true state
	tickScheduled bool // a call of the method tick is scheduled
	suspended     bool // the group launches no instances
	// keeps are the other suspended processes. With any of them, the group keeps a failed instance in service.
	keeps model.Processes
	hooks []model.Hook
}

// item is one instance in the group.
type item struct {
	m     *machine
	state model.LifecycleState
	// opened is when the current hook began, and expiresAt is when the hook expires. expiresAt is 0
	// if the instance waits for no hook.
	opened, expiresAt time.Duration
	gen               int // changes with each hook; the expiry of an older hook is ignored
}

const stateRetained model.LifecycleState = "Terminating:Retained"

const groupARN = "arn:aws:autoscaling:eu-central-1:1:autoScalingGroup:1:autoScalingGroupName/"

func newGroup(w *world, name string, desired int) *group {
	g := &group{w: w, name: name, desired: desired, delays: newStream(w.opt.Seed, forGroup, uint64(len(name)))}
	w.groups = append(w.groups, g)
	hook := func(name string, t model.Transition, timeout time.Duration) {
		if timeout > 0 {
			g.hooks = append(g.hooks, model.Hook{Name: name, Transition: t, Timeout: timeout, Global: min(48*time.Hour, 100*timeout)})
		}
	}
	hook("quorumd-launch", model.TransitionLaunching, w.plan.launchHook)
	hook("quorumd-terminate", model.TransitionTerminating, w.plan.terminateHook)
	g.shown = model.Group{Name: name, ARN: groupARN + name, ClusterName: clusterName, Desired: desired, Hooks: g.hooks}
	w.after(0, g.tick)
	return g
}

// changed schedules an update of what AWS shows.
func (g *group) changed() {
	s := model.Group{
		Name: g.name, ARN: groupARN + g.name, Desired: g.desired, Deleting: g.ends, ClusterTag: g.tag, Hooks: g.hooks, Suspended: g.keeps,
		ClusterName: clusterName, NewCluster: g.permit != model.Permit{}, Permit: g.permit,
		Instances: make([]model.GroupInstance, 0, len(g.items)),
	}
	for _, i := range g.items {
		s.Instances = append(s.Instances, model.GroupInstance{ID: i.m.id, State: i.state, Unhealthy: i.m.unhealthy})
	}
	if g.suspended {
		s.Suspended |= model.ProcessLaunch
	}
	if g.tag != "" {
		s.Detached = g.detached
	}
	sort.Slice(s.Instances, func(a, b int) bool { return s.Instances[a].ID < s.Instances[b].ID })
	g.version++
	v := g.version
	lag := g.delays.between(0, time.Second)
	if g.delays.chance(g.w.faultRate(g.w.plan.staleAWS)) {
		lag = g.delays.between(0, 40*time.Second)
	}
	g.w.after(lag+g.w.plan.groupLag, func() {
		if v <= g.shownVersion {
			return
		}
		g.shown, g.shownVersion = s, v
		if g.ends && len(s.Instances) == 0 {
			g.w.groups = slices.DeleteFunc(g.w.groups, func(o *group) bool { return o == g })
			g.w.logf("", "group %s no longer exists", g.name)
		}
		g.w.groupUpdates++
		all := g.w.group.together()
		is := GroupIs{Desired: all.Desired}
		for _, i := range all.Instances {
			if i.State.Terminating() {
				is.Terminating = append(is.Terminating, i.ID)
			}
		}
		g.w.report(is)
		g.w.touch(model.SourceGroup)
	})
	if !g.tickScheduled {
		g.tickScheduled = true
		g.w.after(g.delays.between(time.Second, 15*time.Second), g.tick)
	}
}

func (g *group) find(id model.InstanceID) *item {
	for _, i := range g.items {
		if i.m.id == id {
			return i
		}
	}
	return nil
}

func (g *group) hook(t model.Transition) (model.Hook, bool) {
	for _, h := range g.hooks {
		if h.Transition == t {
			return h, true
		}
	}
	return model.Hook{}, false
}

// tick brings the group one step closer to its desired capacity. It launches or terminates one
// instance.
func (g *group) tick() {
	g.tickScheduled = false
	staying, leaving := 0, 0
	var in, unhealthy []*item
	for _, i := range g.items {
		switch {
		case i.state == stateRetained:
		case i.state == model.StateInService && i.m.unhealthy && !g.keepsFailed(i):
			unhealthy = append(unhealthy, i)
		case i.state.Terminating():
			if !g.w.plan.launchBefore {
				leaving++
			}
		case i.state == model.StateStandby: // does not count towards the desired capacity
		case i.state == model.StateInService:
			in = append(in, i)
			staying++
		default:
			staying++
		}
	}
	keepsUnhealthy := g.w.plan.launchBeforeTerminate && !g.w.plan.terminatesFirst
	switch {
	case len(unhealthy) > 0 && !keepsUnhealthy:
		g.terminate(unhealthy[0])
	case staying+leaving < g.desired && !g.suspended:
		g.launch()
	case len(unhealthy) > 0 && len(in) >= g.desired:
		g.terminate(unhealthy[0])
	case staying > g.desired && len(in) > 0:
		g.terminate(in[g.delays.IntN(len(in))])
	default:
		return
	}
	g.changed()
}

func (g *group) launch() {
	if len(g.w.old.disks) > 0 {
		g.launchOld()
		return
	}
	m := g.w.launch(g, g.nextDisk())
	i := &item{m: m}
	g.items = append(g.items, i)
	g.enter(i)
}

// nextDisk returns the disk of a new instance. It is empty, or a copy of another instance's disk.
func (g *group) nextDisk() *disk {
	if d := g.returnedDisk(); d != nil {
		return d
	}
	d := g.w.newDisk()
	if !g.delays.chance(g.w.faultRate(g.w.plan.cloned)) || len(g.items) == 0 {
		return d
	}
	from := g.items[g.delays.IntN(len(g.items))].m
	c := *from.disk
	// Do not copy a member whose disk no agent has used yet. Nothing on this disk names its machine,
	// so the copy looks exactly like a volume that an operator has moved.
	if c.record.Instance == "" && !c.data.empty() {
		return d
	}
	// etcd's unit starts before the agent. The unit's guard drop-in recognizes that the disk is from
	// another machine, and prevents etcd from starting.
	c.allowed, c.volume = false, d.volume
	g.w.logf("", "the next instance has a copy of the disk of %s", from.id)
	return &c
}

// enter puts an instance into service, through the launch hook if there is one.
func (g *group) enter(i *item) {
	i.state = model.StatePending
	i.m.setTarget(model.TargetInService)
	g.w.after(g.delays.between(time.Second, 10*time.Second), func() {
		if i.state != model.StatePending {
			return
		}
		if h, ok := g.hook(model.TransitionLaunching); ok {
			g.open(i, model.StatePendingWait, h)
		} else {
			i.state = model.StateInService
		}
		g.changed()
	})
}

// open starts a lifecycle hook.
func (g *group) open(i *item, s model.LifecycleState, h model.Hook) {
	i.state, i.opened, i.expiresAt = s, g.w.now, g.w.now+h.Timeout
	i.gen++
	g.w.logf(i.m.id, "%s, for %s", s, h.Timeout)
	g.scheduleExpiry(i, h)
}

// scheduleExpiry lets a hook expire at its deadline, unless a heartbeat moves the deadline.
func (g *group) scheduleExpiry(i *item, h model.Hook) {
	gen := i.gen
	until := i.expiresAt
	i.m.reportDeadline()
	g.w.at(until, func() {
		if i.gen != gen || i.expiresAt != until {
			return
		}
		m := i.m
		// The hook of the only voter is allowed to expire, because this voter can leave only after
		// another node has become a voter. This also applies in the 5 seconds after that, because
		// leaving takes several actions. The hook is also allowed to expire while the node takes
		// part in a recovery, or if its disk belongs to another instance. Only an operator can
		// decide what happens to such a disk.
		unclear := m.disk.record.Member == 0 && !m.w.hasLeader() // no member can say whose data it is
		foreign := (m.disk.record.Instance != m.id || unclear) && !m.disk.data.empty()
		justGotSuccessor := m.onlyVoterUntil > 0 && m.w.now-m.onlyVoterUntil < 5*time.Second
		onlyVoter := m.w.lastVoter(m) || m.w.awaitsEnd(m) || justGotSuccessor
		last := onlyVoter || m.disk.record.Recovery.Open() || foreign
		able := m.w.hadTimeForHook(m, i.opened, h.Timeout)
		g.w.logf(m.id, "hook %s expires (the agent had time to complete it: %t, last voter: %t)", h.Name, able, last)
		g.w.report(HookEnded{Instance: m.id, Transition: h.Transition, Expired: true, Able: able, Last: last})
		g.ended(i, g.w.plan.expiresTo)
		g.changed()
	})
}

// heartbeat simulates RecordLifecycleActionHeartbeat.
func (g *group) heartbeat(m *machine) error {
	i := g.find(m.id)
	if i == nil || i.expiresAt == 0 {
		return errNoAction
	}
	h, _ := g.hook(transition(i.state))
	i.expiresAt = min(g.w.now+h.Timeout, i.opened+h.Global)
	g.scheduleExpiry(i, h)
	return nil
}

// transition returns whether an instance in this state waits for its launch hook or for its
// terminate hook.
func transition(s model.LifecycleState) model.Transition {
	if s == model.StatePendingWait {
		return model.TransitionLaunching
	}
	return model.TransitionTerminating
}

// hookWaits reports whether the machine still waits for the hook that the action names.
func (g *group) hookWaits(m *machine, a model.CompleteHook) bool {
	i := g.find(m.id)
	if i == nil || i.expiresAt == 0 {
		return false
	}
	h, ok := g.hook(transition(i.state))
	return ok && h.Name == a.Hook
}

// complete simulates CompleteLifecycleAction.
func (g *group) complete(m *machine, a model.CompleteHook) {
	i := g.find(m.id)
	g.w.report(HookEnded{Instance: m.id, Transition: transition(i.state)})
	g.ended(i, a.Result)
	g.changed()
}

// ended moves an instance to its next lifecycle state after its hook was completed or has expired.
func (g *group) ended(i *item, result model.HookResult) {
	was, early := i.state, i.expiresAt-g.w.now
	i.expiresAt = 0
	i.gen++
	if was == model.StatePendingWait && result == model.Continue {
		i.state = model.StateInService
		g.w.logf(i.m.id, "in service")
		return
	}
	i.state = model.StateTerminatingProceed
	i.m.setTarget(model.TargetTerminated)
	if g.w.plan.retains && result == model.Abandon {
		i.state = stateRetained
		return
	}
	i.m.end(early)
	if i.m.state == model.InstanceTerminated || i.m.state == model.InstanceNotFound {
		g.instanceTerminated(i.m)
	}
}

// terminate begins the termination of an instance by the group.
func (g *group) terminate(i *item) {
	if i.state.Terminating() {
		return
	}
	i.m.setTarget(model.TargetTerminated)
	if h, ok := g.hook(model.TransitionTerminating); ok && i.state != model.StatePending {
		g.open(i, model.StateTerminatingWait, h)
	} else {
		i.expiresAt = 0
		i.gen++
		i.state = model.StateTerminating
		i.m.terminate()
	}
	g.w.logf(i.m.id, "the group terminates it")
	g.changed()
}

// instanceTerminated notifies the group that EC2 has terminated an instance. If the group did not
// cause the termination, the group's health checks detect the termination later.
func (g *group) instanceTerminated(m *machine) {
	i := g.find(m.id)
	if i == nil {
		return
	}
	switch {
	case i.state == model.StateTerminatingProceed || i.state == model.StateTerminating:
		g.w.after(g.delays.between(0, 20*time.Second), func() {
			g.items = slices.DeleteFunc(g.items, func(o *item) bool { return o == i })
			g.changed()
		})
	case !i.state.Terminating():
		g.w.after(g.delays.between(20*time.Second, 3*time.Minute), func() {
			if g.keepsFailed(i) {
				g.markUnhealthy(i.m)
				return
			}
			g.terminate(i)
			if i.state == model.StateTerminating {
				g.instanceTerminated(m)
			}
		})
	}
}

// together returns what agents see of this group and of the cluster's other groups.
func (g *group) together() model.Group {
	all := []model.Group{g.shown}
	for _, o := range g.w.groups {
		if o != g {
			all = append(all, o.shown)
		}
	}
	return model.Together(all...)
}

// replaceGroup creates a second group and deletes the first one later, as Terraform does with
// create_before_destroy. AWS terminates all instances of a deleted group at once.
func (w *world) replaceGroup() {
	old := w.group
	if w.calm || len(w.groups) > 1 || old.desired == 0 || w.old.unfinished(w.now) {
		return
	}
	w.group = newGroup(w, old.name+"+", old.desired)
	w.logf("", "group %s is created", w.group.name)
	w.after(w.between(0, 40*time.Minute), old.delete)
}

// delete simulates DeleteAutoScalingGroup.
func (g *group) delete() {
	// The tag is the only place that names a detached voter whose role cannot tag its instance.
	if g.w.awsDown || g.w.group.tag == "" && slices.ContainsFunc(g.detached, func(id model.InstanceID) bool { return g.w.machine(id).mayNotTag() }) {
		g.w.after(10*time.Minute, g.delete)
		return
	}
	g.w.logf("", "group %s is deleted", g.name)
	if g.w.group.tag == "" {
		g.w.noteLostTag()
	}
	g.ends = true
	g.setDesired(0)
	for _, i := range slices.Clone(g.items) {
		g.terminate(i)
	}
	g.changed()
}

// scheduleGroups replaces the group on some seeds. It uses its own random numbers, so that it does
// not affect the other seeds.
func (w *world) scheduleGroups() {
	rng := rand.New(rand.NewPCG(w.opt.Seed, 0x67726f757073))
	if rng.Float64() < 0.1 {
		w.at(time.Duration(rng.Int64N(int64(w.opt.Length))), w.replaceGroup)
	}
}

// resize simulates SetDesiredCapacity.
func (g *group) resize(n int) {
	g.w.logf("", "desired %d -> %d", g.desired, n)
	g.setDesired(n)
	g.changed()
}

func (g *group) setDesired(n int) {
	if n == 0 && g.desired > 0 {
		g.zeroSince = g.w.now
	}
	g.desired = n
}
