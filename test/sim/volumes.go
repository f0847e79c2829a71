package sim

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// This file has EC2's side of the data volumes, which exist with Options.Volumes.

// volumeWorld has all data volumes, and their faults.
type volumeWorld struct {
	all    []*volume // sorted by age, with the deleted ones
	delays stream
	// notInTemplate is set until an operator has added the data volume to the launch template.
	notInTemplate bool
	// deniedUntil is until when IAM denies each kind of action, or listVolumes.
	deniedUntil map[string]time.Duration
	// fullUntil is until when EC2 has no capacity in each zone.
	fullUntil [zones]time.Duration
	// kills counts how often each step of an agent has begun before killUntil, see killedAt.
	kills     map[string]int
	killUntil time.Duration
	// agreements counts the requests to recover or start over that no agent has refused, since a cluster last started or elected a leader.
	agreements int
	agreedAt   time.Duration // the time of the last such request
}

// volume is an EBS volume for etcd's data. The agent's record is on the root volume, which ends with its instance.
type volume struct {
	w     *world
	id    model.VolumeID
	zone  int
	owner *machine // the machine that was launched with it; nil if it is from another cluster
	disk  *disk    // has its data
	// holder is the machine of the attachment, or nil.
	holder *machine
	state  model.VolumeState
	tag    model.VolumeTag
	kept   bool // DeleteOnTermination is false
	// droppedByHand reports whether an operator, and no agent, was the last to set DeleteOnTermination.
	droppedByHand bool
	isCopy        bool // created from a snapshot
	mounted       bool // its agent has formatted and mounted it
	deleted       bool
	// stuckUntil is until when the volume neither attaches nor detaches, and unreadableUntil until when its file system fails.
	stuckUntil, unreadableUntil time.Duration
	// givenUp reports whether an operator has let a cluster start although no node that still ran had read this volume.
	givenUp bool
	// inDoubt reports whether a cluster has started before any node had read this volume, while another volume named an
	// unknown cluster. That one can have come later, so a quorum of the disks proves nothing. It excuses no lost write.
	inDoubt bool
	readAt  map[*machine]time.Duration // when each machine first got its log
	// shown is what EC2 shows, which lags behind. Its ID is empty while the volume is not listed.
	shown                 model.DataVolume
	shownKept             bool
	version, shownVersion int
}

func zoneName(zone int) string { return "eu-central-1" + string(rune('a'+zone)) }

func (w *world) planVolumes() {
	w.cfg.DataVolume = w.opt.Volumes
	w.ebs = volumeWorld{delays: newStream(w.opt.Seed, forVolumes, 0), deniedUntil: map[string]time.Duration{}, kills: map[string]int{}}
}

// createVolume gives a machine the data volume of the launch template.
func (m *machine) createVolume() {
	if !m.w.opt.Volumes || m.w.ebs.notInTemplate {
		return
	}
	m.disk.data = data{} // an image has only the root volume
	m.volume = m.w.addVolume(&volume{zone: m.zone, owner: m, disk: m.disk, holder: m, state: model.VolumeInUse})
	m.logf("has volume %s in %s", m.volume.id, zoneName(m.zone))
}

func (w *world) addVolume(v *volume) *volume {
	v.w, v.id, v.readAt = w, model.VolumeID(v.disk.volume), map[*machine]time.Duration{}
	w.ebs.all = append(w.ebs.all, v)
	v.changed()
	return v
}

// exchangeVolume is called when an operator has given a machine another disk. The old volume is destroyed.
func (m *machine) exchangeVolume(isCopy bool) {
	if m.volume == nil {
		return
	}
	m.volume.destroy()
	m.volume = m.w.addVolume(&volume{zone: m.zone, owner: m, disk: m.disk, holder: m, state: model.VolumeInUse, isCopy: isCopy, mounted: isCopy})
	if isCopy { // the adapter refuses such a volume, so the node never joins again
		m.w.after(m.w.between(10*time.Minute, time.Hour), func() { m.w.groupTerminates(m) })
	}
}

// existingVolumes returns the volumes that are not deleted.
func (w *world) existingVolumes() []*volume {
	return slices.DeleteFunc(slices.Clone(w.ebs.all), func(v *volume) bool { return v.deleted })
}

// orphans returns the volumes that have outlived their instances.
func (w *world) orphans() []*volume {
	return slices.DeleteFunc(w.existingVolumes(), func(v *volume) bool { return v.owner != nil && v.owner.terminatedAt == 0 })
}

func (w *world) findVolume(id model.VolumeID) *volume {
	for _, v := range w.ebs.all {
		if v.id == id && !v.deleted {
			return v
		}
	}
	return nil
}

// changed schedules an update of what EC2 shows.
func (v *volume) changed() {
	w, kept := v.w, v.kept
	is := model.DataVolume{ID: v.id, Zone: zoneName(v.zone), State: v.state, VolumeTag: v.tag}
	if v.holder != nil {
		is.AttachedTo = v.holder.id
	}
	if v.deleted || v.isCopy || v.holder != nil && v.tag == (model.VolumeTag{}) {
		is = model.DataVolume{}
	}
	v.version++
	version, lag := v.version, w.ebs.delays.between(0, time.Second)
	if w.ebs.delays.chance(w.faultRate(w.plan.staleAWS)) {
		lag = w.ebs.delays.between(0, 40*time.Second)
	}
	w.after(lag, func() {
		if version > v.shownVersion {
			v.shown, v.shownKept, v.shownVersion = is, kept, version
			w.touch(model.SourceVolumes, model.SourceTagged)
		}
	})
}

// attach begins an attachment, and detach ends one.
func (v *volume) attach(m *machine) {
	v.holder = m
	v.move(model.VolumeAttaching, v.w.ebs.delays.between(time.Second, 5*time.Second), func() { v.state = model.VolumeInUse })
}

func (v *volume) detach() {
	v.move(model.VolumeDetaching, v.w.ebs.delays.between(time.Second, 10*time.Second), func() { v.state, v.holder = model.VolumeAvailable, nil })
}

// move keeps the volume in a state for a while, and then calls done. It takes longer if the volume is stuck, or its zone is down.
func (v *volume) move(through model.VolumeState, takes time.Duration, done func()) {
	w, holder := v.w, v.holder
	if stays := through == model.VolumeDetaching && v.isStuck(); !stays {
		v.state = through
		v.changed()
	}
	var end func()
	end = func() {
		switch superseded := v.holder != holder || through == model.VolumeAttaching && v.state != through; {
		case v.deleted || superseded:
		case v.isStuck():
			w.after(5*time.Second, end)
		default:
			done()
			w.logf("", "volume %s is %s", v.id, v.state)
			v.changed()
		}
	}
	w.after(takes, end)
}

func (v *volume) isStuck() bool { return v.w.now < v.stuckUntil || v.w.zoneDown(v.zone) }

// endVolumes deletes or detaches the volumes of a terminated instance.
func (m *machine) endVolumes() {
	for _, v := range m.w.existingVolumes() {
		switch {
		case v.holder != m:
		case v.owner != m || v.kept:
			v.detach()
		case v.droppedByHand:
			v.destroy()
		default:
			v.delete("ends with " + string(m.id))
		}
	}
}

// delete deletes a volume because of what the agents have done, or have not done.
func (v *volume) delete(how string) {
	v.w.logf("", "volume %s %s", v.id, how)
	v.deleted = true
	v.changed()
	v.checkDeleted(how)
}

// destroy deletes a volume by a fault.
func (v *volume) destroy() {
	v.w.logf("", "volume %s is destroyed", v.id)
	v.deleted = true
	v.changed()
}

// dropsData reports whether EC2 shows that the machine's data volume would end with it.
func (m *machine) dropsData() bool {
	return m.volume != nil && m.terminatedAt == 0 && !m.volume.shownKept
}

// voterChange is a change of a cluster's voters, and its position in the log.
type voterChange struct {
	index  uint64
	voters model.MemberSet
}

// noteVoters records the voters of the member list, if they have changed.
func (c *cluster) noteVoters() {
	var ids []model.MemberID
	for _, e := range c.members {
		if !e.learner {
			ids = append(ids, e.id)
		}
	}
	if is := model.MemberSetOf(ids...); len(c.voterChanges) == 0 || c.voterChanges[len(c.voterChanges)-1].voters != is {
		c.voterChanges = append(c.voterChanges, voterChange{c.committed(c.w.now), is})
	}
}

// votersAt returns the voters that a log shows as committed. Only a later entry shows that for the last change.
func (c *cluster) votersAt(index uint64) model.MemberSet {
	n := 0
	for i, change := range c.voterChanges {
		if change.index <= index {
			n = i
		}
	}
	if n > 0 && c.voterChanges[n].index == index {
		n--
	}
	return c.voterChanges[n].voters
}
