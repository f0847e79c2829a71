package policy

import (
	"time"
)

// join returns the next step to add this node to the cluster, or to keep its member running. When
// the member is a healthy voter, join completes the launch hook.
func join(p *pass) Verdict {
	if p.cfg.Role == RoleWorker {
		return p.joinWorker()
	}
	var ver Verdict
	if p.wrongStart() != nil {
		ver = p.afterWrongStart()
	} else if p.v.Group.Known() && p.v.Group.Value.Weighted != "" {
		// quorumd refuses groups with weighted capacity. Do not abandon the launch, because a new
		// instance could not join either.
		ver = refuseWeights(p.v.Group.Value)
	} else {
		ver = p.joinStep()
	}
	ver.Tasks = append(ver.Tasks, p.joinTasks(ver)...)
	return ver
}

// joinWorker completes the launch hook of a worker when its configured systemd units are active. A
// worker runs no etcd.
func (p *pass) joinWorker() Verdict {
	if p.v.Record.Instance != p.v.Self.Instance {
		return p.firstRecord()
	}
	ver := Verdict{Reason: Worker}
	s, ok := p.state()
	hook, hooked := p.hook(TransitionLaunching)
	if ok && !s.Pending() {
		return ver
	}
	ver.Tasks = []Task{WatchGroup{Every: 5 * time.Second}}
	if !ok || !hooked || p.launchHookCompleted(hook) {
		return ver
	}
	ver.Tasks = append(ver.Tasks, Heartbeat{Hook: hook.Name, Every: HeartbeatInterval(hook)})
	if up, what := p.nodeHealthy(p.cfg.StaleAfter); !up {
		return Verdict{Reason: AwaitHealthy, Detail: what, Tasks: ver.Tasks}
	}
	if s == StatePendingWait && p.v.Group.Known() {
		ver.Detail, ver.Action = hook.Name, CompleteHook{Hook: hook.Name, Result: Continue}
	}
	return ver
}

// joinTasks returns the background tasks of a joining node, such as heartbeats for its launch hook
// and regular reads of the group.
func (p *pass) joinTasks(ver Verdict) []Task {
	why := ver.Reason
	tasks, settled := p.launchHeartbeat(why), p.launchComplete(ver)
	if every := p.groupInterval(why, settled); every != 0 {
		tasks = append(tasks, WatchGroup{Every: every})
	}
	if p.own != 0 {
		tasks = append(tasks, p.watchOwnTag())
	}
	if why == NotInService {
		return tasks
	}
	if !p.listed {
		// No known member responds. The group might have new nodes, so read their addresses from EC2.
		every := 5 * time.Second
		if settled {
			every = 30 * time.Second
		}
		tasks = append(tasks, p.watchOthers(every)...)
	}
	if why != Healthy {
		tasks = append(tasks, PollFast{})
	}
	if m, in := p.list.Find(p.own); p.own == 0 || in && m.Learner {
		tasks = append(tasks, WatchVersions{})
	}
	return tasks
}

// groupInterval returns how often the agent must read the group so that this node can join, or 0 if
// the agent need not read it. The parameter launched is true if the launch of the instance is
// complete. After that, the group is rarely needed.
func (p *pass) groupInterval(why Reason, launched bool) time.Duration {
	_, listed := p.state()
	switch {
	case launched && why == StartingEtcd && !p.listed:
		return 30 * time.Second
	case launched:
		return 0
	case !listed && why == Healthy && p.v.Group.Known(): // detached, but still running
		return time.Minute
	case !listed && p.v.Group.Err != "":
		return 30 * time.Second
	}
	return 5 * time.Second
}

// joinStep returns the next step of a node that should have a member.
func (p *pass) joinStep() Verdict {
	v := p.v
	if v.Record.Instance != v.Self.Instance {
		return p.replaceRecord()
	}
	if why := p.whyUnclear(); why.Reason != "" {
		return why
	}
	if p.unmounted() {
		return p.waitOrAbandon(Verdict{Reason: AwaitMount, Detail: p.notMounted()}, Member{})
	}
	if !v.Data.Value.Empty {
		return p.withData()
	}
	return p.withoutData()
}

// whyUnclear returns why the agent cannot find out whether this node has a member. For example, the
// data directory cannot be read. The Reason is empty if the agent can find this out.
func (p *pass) whyUnclear() Verdict {
	switch data, unit := p.v.Data, p.v.Unit; {
	case !data.Known():
		return Verdict{Reason: DataDirUnavailable, Detail: data.Err}
	case !unit.Known():
		return Verdict{Reason: SystemdUnavailable, Detail: unit.Err}
	case unit.Value.Load == "not-found":
		return Verdict{Reason: UnitNotFound}
	case p.memberUnclear != "":
		return Verdict{Reason: MemberUnclear, Detail: p.memberUnclear}
	}
	return Verdict{}
}

// replaceRecord saves the first record of this instance, if the disk has no record, or that of
// another instance. If the disk was copied from another instance, the node first archives the
// copied etcd data, because the same member must not run on two instances.
func (p *pass) replaceRecord() Verdict {
	if p.v.Record.Instance != "" {
		if !p.v.Data.Known() {
			return Verdict{Reason: DataDirUnavailable, Detail: p.v.Data.Err}
		}
		if why := p.foreignUnmounted(); why != "" {
			return Verdict{Reason: AwaitMount, Detail: why}
		}
		if why := p.attachedHere(); why != "" {
			return Verdict{Reason: ClonedDisk, Detail: why}
		}
		if !p.v.Data.Value.Empty && p.isCopy() {
			return p.archive(ClonedDisk, "instance-"+string(p.v.Record.Instance))
		}
	}
	return p.firstRecord()
}

// firstRecord saves the first record of this instance. The record has no member, even if the disk
// already has the record of another instance.
func (p *pass) firstRecord() Verdict {
	first := Record{Instance: p.v.Self.Instance}
	if copied := p.v.Record.Instance; copied != "" {
		return Verdict{Reason: ClonedDisk, Detail: string(copied), Action: WriteRecord{Why: "first record on a copied disk", Record: first}}
	}
	return Verdict{Reason: NewNode, Action: WriteRecord{Why: "first record", Record: first}}
}

// archive stops etcd, and then archives the data directory.
func (p *pass) archive(r Reason, why string) Verdict {
	switch u := p.v.Unit; {
	case !u.Known():
		return Verdict{Reason: SystemdUnavailable, Detail: u.Err}
	case !u.Value.Stopped():
		return Verdict{Reason: UnexpectedEtcd, Detail: why, Action: StopEtcd{}}
	}
	return Verdict{Reason: r, Detail: why, Action: ArchiveData{Why: why}}
}

// shouldBeInService reports whether the instance's target state is InService. If the state is
// unknown, it returns false.
func (p *pass) shouldBeInService() bool {
	return isFresh(p, SourceTarget, p.v.Lifecycle, lifecycleStale) && p.v.Lifecycle.Value == TargetInService
}
