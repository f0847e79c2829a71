package core

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// These are the intervals between two observations of a source. An idle agent probes etcd every 5
// seconds. model.Config.StaleAfter is slightly longer than two of these intervals, so that a
// single late probe has no effect.
const (
	idleEvery         = 5 * time.Second
	fastEvery         = 500 * time.Millisecond // while a decision waits for a newer observation
	peersIdleEvery    = 2 * time.Second        // for polling the other agents, if this node has a member; see quietAfter
	peersPlanEvery    = 250 * time.Millisecond // while the agents restart etcd to force an election
	localEtcdEvery    = time.Second            // until this node's member is healthy
	unitEvery         = 30 * time.Second       // systemd also signals changes immediately
	changeEvery       = 20 * time.Second       // for what waits for a restart of etcd
	certificatesEvery = 10 * time.Second       // for warnings, and for what would keep the member out
	rebootersEvery    = 30 * time.Second       // for warnings only
	workerIdleEvery   = time.Minute            // for workers, of which there can be thousands
)

// updateTasks compares the running tasks with those that the decision lists. It adds the
// differences to w.Start and w.Stop.
func (c *Core) updateTasks(listed []model.Task, w *Work) {
	for _, d := range listed {
		switch d.(type) {
		case model.Heartbeat, model.KeepQueued, model.RunScripts, model.WatchCompaction, model.Backup, model.CompareData, model.ExtendLog, model.OutgrowLog, model.UploadLog, model.SaveCopy:
			if !slices.Contains(c.running, d) && !slices.Contains(c.ending, d) {
				c.running = append(c.running, d)
				w.Start = append(w.Start, d)
			}
		}
	}
	c.running = slices.DeleteFunc(c.running, func(d model.Task) bool {
		if slices.Contains(listed, d) {
			return false
		}
		c.ending = append(c.ending, d)
		w.Stop = append(w.Stop, Stop{d, stopCause(d, listed)})
		return true
	})
}

// TaskEnded records that a stopped task has ended. The same task starts again only after that.
func (c *Core) TaskEnded(d model.Task) {
	c.ending = slices.DeleteFunc(c.ending, func(e model.Task) bool { return e == d })
}

// stopCause returns the cause with which a task is stopped: [model.ErrStillQueued] if another task
// keeps the same queue position, otherwise nil.
func stopCause(d model.Task, listed []model.Task) error {
	old, ok := d.(model.KeepQueued)
	if ok && slices.ContainsFunc(listed, func(d model.Task) bool {
		k, keeps := d.(model.KeepQueued)
		return keeps && k.Leaves() == old.Leaves()
	}) {
		return model.ErrStillQueued
	}
	return nil
}

// FirstIntervals returns how often to observe each source before the first decision.
func (c *Core) FirstIntervals() [model.NumSources]time.Duration {
	var w Work
	c.setIntervals([]model.Task{model.PollFast{}}, &w)
	return w.Every
}

// neededIntervals has the observation intervals that the running tasks need. An interval is 0 if no
// task needs the source.
type neededIntervals struct{ etcd, peers, group, ec2, tagged, versions, store, region, volumes time.Duration }

func (r *neededIntervals) add(listed []model.Task) {
	for _, d := range listed {
		switch d := d.(type) {
		case model.PollFast:
			r.etcd, r.peers = fastEvery, min(r.peers, fastEvery)
		case model.PollFastest:
			r.etcd, r.peers = fastEvery, peersPlanEvery
		case model.WatchVersions:
			r.versions = idleEvery
		case model.WatchGroup:
			r.group = shorterInterval(r.group, d.Every)
		case model.WatchTagged:
			r.tagged = shorterInterval(r.tagged, d.Every)
		case model.WatchVolumes:
			r.volumes = shorterInterval(r.volumes, d.Every)
		case model.WatchStore:
			r.store = d.Every
		case model.WatchRegion:
			r.region = d.Every
		case model.WatchInstances:
			r.ec2 = shorterInterval(r.ec2, d.Every)
		}
	}
}

// watchInstances sets the instances to look up in EC2, and reports whether one of them is new.
func (c *Core) watchInstances(listed []model.Task) (added bool) {
	old := c.watched
	c.watched = nil
	for _, d := range listed {
		w, _ := d.(model.WatchInstances)
		for id := range strings.SplitSeq(w.IDs, ",") {
			if id != "" {
				c.watched = append(c.watched, model.InstanceID(id))
				added = added || !slices.Contains(old, model.InstanceID(id))
			}
		}
	}
	return added
}

// setIntervals sets w.Every, which is how often the driver must observe each source.
func (c *Core) setIntervals(listed []model.Task, w *Work) {
	v := &c.View
	r := neededIntervals{etcd: idleEvery, peers: idleEvery}
	if v.Record.Member != 0 && v.Record.Instance == v.Self.Instance && !w.Quiet {
		r.peers = peersIdleEvery
	}
	r.add(listed)
	if c.watchInstances(listed) {
		w.Now |= model.SetOf(model.SourceInstances)
	}
	if c.cfg.Platform.HasOwner { // see Complete
		r.group, r.ec2 = 0, 0
	}
	etcd, units, local := r.etcd, r.etcd, localEtcdEvery
	if v.LocalEtcd.Known() && v.LocalEtcd.Value.Serves {
		local = idleEvery
	}
	// After a reboot, a worker possibly still holds the lock, and must release it soon. So it polls
	// slowly only after it has read the lock once.
	if c.cfg.Role == model.RoleWorker && etcd == idleEvery && v.Lock.Known() {
		etcd = workerIdleEvery
	}
	change := changeEvery
	if r.etcd == fastEvery {
		change = 2 * fastEvery
	}
	w.Every = [model.NumSources]time.Duration{
		model.SourceTarget: c.poll, model.SourceSpot: idleEvery, model.SourceGroup: r.group, model.SourceInstances: r.ec2,
		model.SourceMembers: etcd, model.SourceHealth: etcd, model.SourceLock: etcd, model.SourceData: etcd,
		model.SourcePeers: r.peers, model.SourceVersions: r.versions, model.SourceLocalEtcd: local,
		model.SourceUnit: unitEvery, model.SourceUnits: units, model.SourceLogin: idleEvery, model.SourceRebootSignals: idleEvery,
		model.SourceCertificates: certificatesEvery, model.SourceTagged: r.tagged, model.SourceStore: r.store, model.SourceRegion: r.region,
		model.SourceRebooters: rebootersEvery, model.SourceLinks: idleEvery, model.SourceManifest: idleEvery,
		model.SourceLostState: idleEvery, model.SourceChange: change, model.SourceVitals: idleEvery, model.SourceGateway: idleEvery,
		model.SourceVolumes: r.volumes,
	}
}

// shorterInterval returns the shorter of two intervals. The first one is 0 if no interval is set
// yet.
func shorterInterval(a, b time.Duration) time.Duration {
	if a == 0 || b < a {
		return b
	}
	return a
}

// WatchedInstances returns the instances to look up in EC2.
func (c *Core) WatchedInstances() []model.InstanceID { return c.watched }

// HeartbeatPause returns the pause after a heartbeat. The pause is shorter after a failure.
func HeartbeatPause(d model.Heartbeat, r model.Outcome) time.Duration {
	if r.Failures == 0 {
		return d.Every
	}
	return min(d.Every, time.Duration(r.Failures)*time.Second)
}

// BackupPause returns the pause before the agent checks again whether a backup is due. The
// parameter newest is the time of the newest backup, even if another node has made it.
func BackupPause(d model.Backup, r model.Outcome, newest time.Time, every time.Duration) time.Duration {
	if r.Failures > 0 {
		first := time.Minute
		if d.Once() { // the node cannot leave before this backup
			first = 5 * time.Second
		}
		return min(every, first<<min(r.Failures-1, 10))
	}
	if left := newest.Add(every).Sub(r.Ended); left > 0 {
		return min(left, every)
	}
	return every // the newest backup is old, but the data has not changed since then
}

// CopyPause returns the pause after an attempt of a [model.SaveCopy]. After a success, the next attempt only checks
// that the store still has the backup.
func CopyPause(failures int, every time.Duration) time.Duration {
	if failures == 0 {
		return every
	}
	return min(every, 5*time.Second<<min(failures-1, 10))
}

// LogPause returns the pause after an upload of the log has failed.
func LogPause(r model.Outcome) time.Duration {
	return time.Duration(min(r.Failures, 5)) * 2 * time.Second
}

// ObserveNext returns the sources that must be observed immediately after another source has
// changed. For example, if there is a new member, its health must be checked.
func ObserveNext(s model.Source) model.Sources {
	switch s {
	case model.SourceInstances: // a new address possibly belongs to another agent
		return model.SetOf(model.SourcePeers, model.SourceMembers)
	case model.SourceUnit:
		return model.SetOf(model.SourceData, model.SourceChange)
	case model.SourceMembers: // the state of new members is not known yet
		return model.SetOf(model.SourceHealth, model.SourceVersions)
	}
	return 0
}
