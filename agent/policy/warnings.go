package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Warning is a problem that an operator must solve, because the agent cannot.
type Warning struct {
	// Name identifies the warning in logs and metrics.
	Name   string
	Detail string
}

// The warnings. Package explain describes each one.
const (
	WarnNoLaunchHook        = "NoLaunchHook"
	WarnNoTerminateHook     = "NoTerminateHook"
	WarnShortHook           = "ShortHook"
	WarnRetained            = "Retained"
	WarnDetached            = "Detached"
	WarnImageGone           = "ImageGone"
	WarnImageOld            = "ImageOld"
	WarnTemplateOld         = "TemplateOld"
	WarnHooksUnavailable    = "HooksUnavailable"
	WarnTagConflict         = "TagConflict"
	WarnLockHeldLong        = "LockHeldLong"
	WarnNoLeader            = "NoLeader"
	WarnVoterCountMismatch  = "VoterCountMismatch"
	WarnNoSpaceAlarm        = "NoSpaceAlarm"
	WarnCorruptAlarm        = "CorruptAlarm"
	WarnCertificateInvalid  = "CertificateInvalid"
	WarnCertificateRejected = "CertificateRejected"
	WarnEtcdOutdated        = "EtcdOutdated"
	WarnUpgradeUnsafe       = "UpgradeUnsafe"
	WarnDataDir             = "DataDir"
	WarnPeerURL             = "PeerURL"
	WarnLowDiskSpace        = "LowDiskSpace"
	WarnActionFailing       = "ActionFailing"
	WarnCertificateExpiring = "CertificateExpiring"
	WarnCertificateRenewal  = "CertificateRenewal"
	WarnRebootDidNotHelp    = "RebootDidNotHelp"
	WarnScheduledEvent      = "ScheduledEvent"
	WarnBackupFailing       = "BackupFailing"
	WarnRecovered           = "Recovered"
	WarnAbandoned           = "Abandoned"
	WarnNoMemberTag         = "NoMemberTag"
	WarnNameFailing         = "NameFailing"
	WarnGroupTagFailing     = "GroupTagFailing"
	WarnImageFailing        = "ImageFailing"
)

// The agent warns about a problem only when the problem reaches one of these limits.
const (
	failureLimit      = 3                // failures of an action in a row; three attempts take about 2 s
	noLeaderAfter     = 20 * time.Second // an election takes a second or two
	lockHeldLongAfter = 30 * time.Minute
	capacityAfter     = 15 * time.Minute
)

// imageOldAfter is the age at which the agent begins to warn about an image. Flatcar and Fedora
// CoreOS delete their images after about a year.
const imageOldAfter = 180 * 24 * time.Hour

// templateOldAfter is how long the agent waits after a change of the launch template before it
// warns about instances of older versions. Some operators replace instances only in a maintenance
// window.
const templateOldAfter = 7 * 24 * time.Hour

// expiresSoon is the remaining lifetime at which the agent begins to warn about a certificate.
// Automatic renewal happens earlier, so a warning means that the renewal has failed.
const expiresSoon = 7 * 24 * time.Hour

// warnings returns the problems that only an operator can solve.
func (p *pass) warnings() []Warning {
	var out []Warning
	warn := func(name, format string, args ...any) {
		out = append(out, Warning{Name: name, Detail: fmt.Sprintf(format, args...)})
	}
	p.groupWarnings(warn)
	if since := p.next.Leader.LeaderlessSince; !since.IsZero() && p.now.Sub(since) > noLeaderAfter {
		warn(WarnNoLeader, "this node has known no leader since %s: %s: %s", since.UTC().Format(time.DateTime), p.diagnosis.Reason, p.diagnosis.Detail)
	}
	for _, h := range p.v.Lock.Value.Holders {
		// The age can be wrong, because Since is from the holder's clock. So only this warning uses it.
		if age := p.now.Sub(h.Since); !h.Since.IsZero() && age > lockHeldLongAfter {
			warn(WarnLockHeldLong, "%s has held the lock for %s (%s, %s)", h.Instance, age.Round(time.Minute), h.Reason, h.Phase)
		}
	}
	if p.listed {
		p.capacityWarning(warn)
		p.versionWarnings(warn)
		p.alarmWarnings(warn)
	}
	p.repeatedWarnings(warn)
	p.scheduledWarning(warn)
	p.rebooterWarnings(warn)
	p.machineWarnings(warn)
	p.certificateWarnings(warn)
	p.writeWarnings(warn)
	p.recoveredWarning(warn)
	return out
}

// groupWarnings warns about faults in the configuration of the group.
func (p *pass) groupWarnings(warn func(name, format string, args ...any)) {
	g := p.v.Group
	if !g.Ever() || g.Value.Name == "" {
		return
	}
	if g.Value.HooksErr != "" {
		warn(WarnHooksUnavailable, "the lifecycle hooks of group %s cannot be read: %s", g.Value.Name, g.Value.HooksErr)
	}
	if _, ok := p.hook(TransitionLaunching); !ok {
		warn(WarnNoLaunchHook, "group %s has no launch hook for this agent: instances count as in service before they vote", g.Value.Name)
	}
	if _, ok := p.hook(TransitionTerminating); !ok {
		warn(WarnNoTerminateHook, "group %s has no terminate hook for this agent: instances end without leaving etcd", g.Value.Name)
	}
	p.hookWarnings(warn)
	p.retainedWarnings(warn)
	p.detachedWarnings(warn)
	p.templateWarnings(warn)
	if why := p.conflict(); why != "" {
		warn(WarnTagConflict, "%s", why)
	}
}

// alarmWarnings warns about members that have raised an alarm.
func (p *pass) alarmWarnings(warn func(name, format string, args ...any)) {
	for _, m := range p.list.Members {
		h := p.v.Health[m.ID]
		if h.Known() && h.Value.NoSpace {
			warn(WarnNoSpaceAlarm, "the database of member %s (%s) is full: compact etcd's history, defragment each member, then disarm the alarm; a restart does not help", m.ID, p.list.Instance(m))
		}
		if h.Known() && h.Value.Corrupt {
			warn(WarnCorruptAlarm, "the data of member %s (%s) is corrupt: remove the member and let the node join again; never copy this data", m.ID, p.list.Instance(m))
		}
	}
}

// conflict describes a contradiction between the tags of the groups, the cluster names of the
// agents, and the id of the cluster. It returns "" if there is none.
func (p *pass) conflict() string {
	g := p.v.Group.Value
	if why, conflict := g.tagConflict(); conflict {
		return why
	}
	if why, conflict := p.nameConflict(); conflict {
		return why
	}
	if g.ClusterTag != "" && p.listed && g.ClusterTag != p.list.Cluster.String() {
		return fmt.Sprintf("the tag quorumd:cluster-id names cluster %s, but the members that respond are of cluster %s", g.ClusterTag, p.list.Cluster)
	}
	return ""
}

// recoveredFor is how long a node warns after it has recovered the cluster. Some writes are
// possibly missing, and operators then have to repeat them.
const recoveredFor = 7 * 24 * time.Hour

// recovered returns this node's last recovery of a lost cluster, or nil if the node does not warn
// about it any more. A final backup contains all writes, so after its restore, nothing is missing.
func (p *pass) recovered() *Recovery {
	r := p.record().Recovery
	if r == nil || r.Open() || r.Snapshot.Final || p.now.Sub(r.Done) > recoveredFor {
		return nil
	}
	return r
}

// recoveredWarning warns that this node has replaced a cluster that had lost its quorum.
func (p *pass) recoveredWarning(warn func(name, format string, args ...any)) {
	r := p.recovered()
	if r == nil {
		return
	}
	// Until EC2 has shown an instance, it can be in the group of another cluster.
	unseen := func(id InstanceID) bool { return p.v.Instances.Value[id].State == "" && p.v.Instances.Err == "" }
	if ids := slices.DeleteFunc(p.stillAbandoned(), unseen); len(ids) > 0 {
		warn(WarnAbandoned, "clients may still write to the old cluster %s, and these writes are lost; terminate its instances as soon as EC2 can do that: %s", r.Lost, terminateCommand(ids...))
	}
	warn(WarnRecovered, "%s", p.report(r))
}

// report describes a recovery. It names the lost instances, and the data that may be missing.
func (p *pass) report(r *Recovery) string {
	now := fmt.Sprintf("since %s UTC, cluster %s continues with", r.Done.UTC().Format(time.DateTime), p.record().Cluster)
	switch of := r.Snapshot.Cluster(); {
	case of != 0 && of != r.Lost: // a copy, or the lost cluster had no backup of its own yet
		return fmt.Sprintf("%s the backup %s of cluster %s%s; all later writes are missing", now, r.Snapshot, of, r.withoutText())
	case r.Snapshot.Final:
		return fmt.Sprintf("cluster %s ended; %s its final backup %s, which contains all writes", r.Lost, now, r.Snapshot)
	case r.Snapshot.Name != "" && !r.withoutSurvivor():
		return fmt.Sprintf("cluster %s lost its quorum%s; %s the backup %s, which was newer than the data of the remaining members; all later writes are missing", r.Lost, r.withoutText(), now, r.Snapshot)
	case r.Snapshot.Name != "":
		return fmt.Sprintf("cluster %s lost all members%s; %s the backup %s; all later writes are missing", r.Lost, r.withoutText(), now, r.Snapshot)
	}
	missing := "later writes may be missing"
	if n := r.Missing(); n > 0 {
		missing = fmt.Sprintf("at least %d later entries are missing", n)
	}
	return fmt.Sprintf("cluster %s lost its quorum%s; %s the data of %s up to log entry %s; %s", r.Lost, r.withoutText(), now, p.v.Self.Instance, r.End, missing)
}

// machineWarnings warns about problems of this node's own machine.
func (p *pass) machineWarnings(warn func(name, format string, args ...any)) {
	if d := p.v.Data.Value; d.Configured != "" {
		warn(WarnDataDir, "etcd's data is in %s, but etcd.data_dir is %s: set etcd.data_dir to %s", d.Dir, d.Configured, d.Dir)
	}
	if m, ok := p.list.Find(p.own); ok && p.own == p.record().Member && !p.record().Adopted && !slices.Contains(m.PeerURLs, p.v.Self.PeerURL) {
		warn(WarnPeerURL, "this node's member has the peer URL %s, but quorumd.yaml gives %s, so etcd keeps its old settings: correct the settings in quorumd.yaml, then run: systemctl restart quorumd",
			strings.Join(m.PeerURLs, ","), p.v.Self.PeerURL)
	}
	if at := p.v.Data.Value.LowSpace; at != "" {
		warn(WarnLowDiskSpace, "%s: etcd stops when its disk is full, and cannot start until there is free space; free some space or enlarge the disk, and etcd starts again", at)
	}
	if w, ok := p.unitFault(); ok {
		warn(w.Name, "%s", w.Detail)
	}
	for _, act := range []Action{WriteRecord{}, StartEtcd{}, StopEtcd{}, ArchiveData{}} {
		if r := p.v.Outcomes[act.Key()]; r.Failures >= failureLimit {
			warn(WarnActionFailing, "%s has failed %d times in a row on this node: %s", act.Kind(), r.Failures, r.LastErr)
		}
	}
}

// certificateWarnings warns about certificates that cannot be used or renewed, or that expire soon.
func (p *pass) certificateWarnings(warn func(name, format string, args ...any)) {
	if why, _ := p.rejectedCertificate(); why != "" {
		warn(WarnCertificateRejected, "%s", why)
	}
	for _, c := range p.v.Certificates.Value {
		switch left := c.NotAfter.Sub(p.now); {
		case c.Rejected != "":
		case c.Problem != "" && c.NotAfter.IsZero():
			warn(WarnCertificateInvalid, "%s cannot be used: %s", c.File, c.Problem)
		case c.Problem != "":
			warn(WarnCertificateInvalid, "%s has changed and cannot be used (%s); the agent keeps using the old content", c.File, c.Problem)
		case c.Renewal != "":
			warn(WarnCertificateRenewal, "%s, valid until %s, cannot be renewed: %s", c.File, c.NotAfter.UTC().Format(time.DateTime), c.Renewal)
		case left < 0:
			warn(WarnCertificateExpiring, "%s expired on %s; replace it, and the agent reads it again", c.File, c.NotAfter.UTC().Format(time.DateTime))
		case left < expiresSoon:
			warn(WarnCertificateExpiring, "%s expires on %s; replace it, and the agent reads it again", c.File, c.NotAfter.UTC().Format(time.DateTime))
		}
	}
}

// templateWarnings warns if the image of the group's launch template is missing or old, or if
// running instances still have an older version of the template.
func (p *pass) templateWarnings(warn func(name, format string, args ...any)) {
	g, t := p.v.Group.Value.ownGroup(), p.v.Group.Value.Template
	switch age := p.now.Sub(t.Image.Created); {
	case t.Image.Gone:
		warn(WarnImageGone, "image %s of launch template %s no longer exists, so group %s cannot replace an instance; create a version of the template with a current image",
			t.Image.ID, g.LaunchTemplate, g.Name)
	case !t.Image.Created.IsZero() && age > imageOldAfter:
		warn(WarnImageOld, "image %s of launch template %s is %d days old, and distributions delete images after about a year; create a version of the template with a current image",
			t.Image.ID, g.LaunchTemplate, int(age.Hours()/24))
	}
	if t.Created.IsZero() || p.now.Sub(t.Created) < templateOldAfter {
		return // operators possibly still replace the old instances
	}
	old := 0
	for _, i := range g.Instances {
		if i.TemplateVersion != 0 && i.TemplateVersion < t.Version {
			old++
		}
	}
	if old > 0 {
		warn(WarnTemplateOld, "%d of %d instances of group %s were launched from old versions of launch template %s, but new instances use version %d; to replace the old instances one after another: %s",
			old, len(g.Instances), g.Name, g.LaunchTemplate, t.Version, refreshCommand(g.Name, p.cfg.ImageAfter == 0)) // AWS refuses skip matching with image.parameter
	}
}

// retainedWarnings warns about instances that the group keeps running after their terminate hook
// has expired. It warns only after the node has left etcd, because the node's agent must run until
// then.
func (p *pass) retainedWarnings(warn func(name, format string, args ...any)) {
	hook, _ := p.hook(TransitionTerminating)
	for _, i := range p.v.Group.Value.Instances {
		if i.State.Retained() && (p.listed && !p.list.HasInstance(i.ID) || !p.listed && p.isSpare(i)) {
			warn(WarnRetained, "instance %s has no member, but its terminate hook has expired, so AWS keeps the instance and charges for it; terminate the instance: "+
				"%s; if its agent does not run, then complete its hook: %s",
				i.ID, replaceCommand(i.ID), completeHookCommand(i.ID, p.v.Group.Value.groupOf(i.ID), cmp.Or(hook.Name, "HOOK")))
		}
	}
}

// detachedWarnings warns if neither the group nor its tag lists an instance with a voter. New nodes
// then cannot find the cluster.
func (p *pass) detachedWarnings(warn func(name, format string, args ...any)) {
	var detached []string
	for _, v := range VotersOf(p.list) {
		if v.Instance == "" || slices.Contains(p.v.Group.Value.Fleet(), v.Instance) {
			return
		}
		detached = append(detached, string(v.Instance))
	}
	if !p.listed || len(detached) == 0 || p.own == 0 && p.decision.Reason == OtherCluster {
		return
	}
	if _, read := p.region(time.Time{}); !read || slices.ContainsFunc(detached, func(id string) bool { return p.otherGroupOf(InstanceID(id)) != "" }) {
		return
	}
	warn(WarnDetached, "group %s does not list the instances with voters (%s), so new nodes cannot find the cluster; attach one of them: %s",
		p.v.Group.Value.Name, strings.Join(detached, ", "), attachCommand(p.v.Group.Value.Name, detached[0]))
}

// capacityWarning warns if the number of voters has differed from the desired capacity for 15
// minutes (capacityAfter). If voters are missing and the group cannot launch instances, it warns
// immediately.
func (p *pass) capacityWarning(warn func(name, format string, args ...any)) {
	since, voters, g := p.next.CapacitySince, len(p.list.Voters()), p.v.Group.Value
	suspended := g.suspendedGroup()
	switch {
	case since.IsZero():
	case voters < g.Desired && suspended != "":
		warn(WarnVoterCountMismatch, "%d voters, desired capacity %d, because the process Launch of group %s is suspended: %s", voters, g.Desired, suspended, ResumeLaunch(suspended))
	case p.now.Sub(since) > capacityAfter:
		warn(WarnVoterCountMismatch, "%d voters, desired capacity %d", voters, g.Desired)
	}
}

// trackCapacity records since when the number of voters has differed from the desired capacity.
// Only the coordinator does this, because no other agent reads the group regularly.
func (p *pass) trackCapacity() {
	g := p.v.Group
	p.next.CapacitySince = trackSince(p.next.CapacitySince, p.now, p.coordinator && g.Known() && len(p.list.Voters()) != g.Value.Desired)
}
