package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/advice"
	"github.com/quorumd/quorumd/agent/policy/internal/join"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/leave"
	"github.com/quorumd/quorumd/agent/policy/internal/reboot"
	"github.com/quorumd/quorumd/agent/policy/internal/recovery"
	"github.com/quorumd/quorumd/agent/policy/internal/trouble"
	"github.com/quorumd/quorumd/agent/policy/internal/witness"
)

const (
	noLeaderAfter = 20 * time.Second // an election takes a second or two
)

// imageOldAfter is the age at which the agent begins to warn about an image. Flatcar and Fedora
// CoreOS delete their images after about a year.
const imageOldAfter = 180 * 24 * time.Hour

// templateOldAfter is how long the agent waits after a change of the launch template before it
// warns about instances of older versions. Some operators replace instances only in a maintenance
// window.
const templateOldAfter = 7 * 24 * time.Hour

// Warnings returns the problems that only an operator can solve. The parameter question is that of the
// concern join, or nil.
func Warnings(p *know.Pass, question *model.Summary) []model.Warning {
	var out []model.Warning
	warn := func(name, format string, args ...any) {
		out = append(out, model.Warning{Name: name, Detail: fmt.Sprintf(format, args...)})
	}
	groupWarnings(p, warn, question)
	listWarnings(p, warn)
	if since := p.State.Leader.LeaderlessSince; !since.IsZero() && p.Now.Sub(since) > noLeaderAfter {
		warn(model.WarnNoLeader, "this node has known no leader since %s: %s: %s", since.UTC().Format(time.DateTime), p.Diagnosis.Reason, p.Diagnosis.Detail)
	}
	for _, h := range p.View.Lock.Value.Holders {
		if age, long := advice.HeldLong(p, h); long {
			warn(model.WarnLockHeldLong, "%s has held the lock for %s (%s, %s)", h.Instance, age.Round(time.Minute), h.Reason, h.Phase)
		}
	}
	if p.HasList {
		capacityWarning(p, warn)
		out = append(out, join.VersionWarnings(p)...)
		alarmWarnings(p, warn)
		quotaWarning(p, warn)
	}
	advice.LinkWarnings(p, warn)
	advice.UnstableWarning(p, warn)
	advice.ChangeWarning(p, warn)
	trouble.Warnings(p, warn)
	dataWarnings(p, warn)
	reboot.PauseWarnings(p, warn)
	reboot.RepeatedWarnings(p, warn)
	reboot.ScheduledWarning(p, warn)
	reboot.RebooterWarnings(p, warn)
	machineWarnings(p, warn)
	lostStateWarning(p, warn)
	recoverySpaceWarning(p, warn)
	out = append(out, certificateWarnings(p)...)
	clientCertificateWarnings(p, warn)
	gatewayWarning(p, warn)
	WriteWarnings(p, warn)
	backupWarning(p, warn)
	logWarning(p, warn)
	lostFilesWarning(p, warn)
	backupRoomWarning(p, warn)
	v2Warning(p, warn)
	recovery.RecoveredWarning(p, warn)
	return out
}

// groupWarnings warns about faults in the configuration of the group.
func groupWarnings(p *know.Pass, warn func(name, format string, args ...any), question *model.Summary) {
	g := p.View.Group
	if !g.Ever() || g.Value.Name == "" {
		return
	}
	if p.Config.Platform.Hooks {
		hookWarnings(p, warn)
	}
	if p.Config.Platform.SharedFence {
		if seesOtherCluster := question != nil && question.Reason == model.OtherCluster; p.Own != 0 || !seesOtherCluster {
			detachedWarnings(p, warn)
		}
		templateWarnings(p, warn)
		if why := join.Conflict(p); why != "" {
			warn(model.WarnTagConflict, "%s", why)
		}
	}
}

// hookWarnings warns about missing or wrong lifecycle hooks.
func hookWarnings(p *know.Pass, warn func(name, format string, args ...any)) {
	g := p.View.Group
	if g.Value.HooksErr != "" {
		warn(model.WarnHooksUnavailable, "the lifecycle hooks of group %s cannot be read: %s", g.Value.Name, g.Value.HooksErr)
	}
	if _, ok := p.Hook(model.TransitionLaunching); !ok {
		warn(model.WarnNoLaunchHook, "group %s has no launch hook for this agent: instances count as in service before they vote", g.Value.Name)
	}
	if _, ok := p.Hook(model.TransitionTerminating); !ok {
		warn(model.WarnNoTerminateHook, "group %s has no terminate hook for this agent: instances end without leaving etcd", g.Value.Name)
	}
	leave.HookWarnings(p, warn)
	retainedWarnings(p, warn)
}

// alarmWarnings warns about members that have raised the alarm NOSPACE.
func alarmWarnings(p *know.Pass, warn func(name, format string, args ...any)) {
	for _, m := range p.List.Members {
		h := p.View.Health[m.ID]
		if h.Known() && h.Value.NoSpace {
			warn(model.WarnNoSpaceAlarm, "the database of member %s (%s) is full, so etcd refuses writes; for the next step, run: quorumd status", m.ID, p.List.Instance(m))
		}
	}
}

// machineWarnings warns about problems of this node's own machine.
func machineWarnings(p *know.Pass, warn func(name, format string, args ...any)) {
	if d := p.View.Data.Value; d.Configured != "" {
		warn(model.WarnDataDir, "etcd's data is in %s, but etcd.data_dir is %s: set etcd.data_dir to %s", d.Dir, d.Configured, d.Dir)
	}
	hasMoved := p.View.WrongPeerURL != model.WrongPeerURL{} // advice.LinkWarnings has the advice for that
	m, listed := p.List.Find(p.Own)
	hasOtherURL := listed && !slices.Contains(m.PeerURLs, p.View.Self.PeerURL)
	getsAgentsSettings := p.Own == p.Record().Member && !p.Record().Adopted && !p.View.Self.OwnSettings
	if hasOtherURL && getsAgentsSettings && !hasMoved {
		warn(model.WarnPeerURL, "this node's member has the peer URL %s, but quorumd.yaml gives %s, so etcd keeps its old settings: correct the settings in quorumd.yaml, then run: systemctl restart quorumd",
			strings.Join(m.PeerURLs, ","), p.View.Self.PeerURL)
	}
	if at := p.View.Data.Value.LowSpace; at != "" {
		warn(model.WarnLowDiskSpace, "%s: etcd stops when its disk is full, and cannot start until there is free space; free some space or enlarge the disk, and etcd starts again", at)
	}
	if f := advice.UnitFault(p); f.Urgency != model.NoFault {
		warn(string(f.Reason), "%s", f.Cause)
	}
	for _, act := range []model.Action{model.WriteRecord{}, model.StartEtcd{}, model.StopEtcd{}, model.ArchiveData{}} {
		if r := p.View.Outcomes[act.Key()]; r.Failures >= know.FailureLimit {
			warn(model.WarnActionFailing, "%s has failed %d times in a row on this node: %s", act.Kind(), r.Failures, r.LastErr)
		}
	}
}

// certificateWarnings warns about certificates that cannot be used or renewed, or that expire soon.
func certificateWarnings(p *know.Pass) (out []model.Warning) {
	if why, _ := advice.RejectedCertificate(p); why != "" {
		out = append(out, model.Warning{Name: model.WarnCertificateRejected, Detail: why})
	}
	for _, c := range p.View.Certificates.Value {
		warn := func(name, format string, args ...any) {
			out = append(out, model.Warning{Name: name, File: c.File, Detail: fmt.Sprintf(format, args...)})
		}
		switch left := c.NotAfter.Sub(p.Now); {
		case c.Rejected != "":
		case c.Problem != "" && c.NotAfter.IsZero():
			warn(model.WarnCertificateInvalid, "%s cannot be used: %s", c.File, c.Problem)
		case c.Problem != "":
			warn(model.WarnCertificateInvalid, "%s has changed and cannot be used (%s); the agent keeps using the old content", c.File, c.Problem)
		case c.NotIssued():
			warn(model.WarnCertificateRenewal, "%s cannot be issued: %s", c.File, c.Renewal)
		case c.Renewal != "":
			warn(model.WarnCertificateRenewal, "%s, valid until %s, cannot be renewed: %s", c.File, c.NotAfter.UTC().Format(time.DateTime), c.Renewal)
		case left < 0:
			warn(model.WarnCertificateExpiring, "%s", describeExpiry(c, "expired"))
		case c.OldCA != "":
			warn(model.WarnOldCAAccepted, "%s", c.OldCA)
		case c.Issues && left < model.CAExpiresSoon:
			warn(model.WarnCAExpiring, "%s", describeExpiry(c, "expires"))
		case c.StoredCA != "":
			warn(model.WarnOldCAStored, "%s", c.StoredCA)
		case left < model.ExpiresSoon:
			warn(model.WarnCertificateExpiring, "%s", describeExpiry(c, "expires"))
		}
	}
	return out
}

// describeExpiry returns when a certificate expires or expired, and what to replace.
func describeExpiry(c model.Certificate, verb string) string {
	date := c.NotAfter.UTC().Format(time.DateTime)
	if c.Issues {
		return fmt.Sprintf("the CA in %s %s on %s, and all certificates end with it; for the steps, run: quorumd ca --help", c.File, verb, date)
	}
	if c.Setting != "" {
		return fmt.Sprintf("the certificate that etcd presents at %s %s on %s; replace the file in etcd's setting %s", c.File, verb, date, c.Setting)
	}
	return fmt.Sprintf("%s %s on %s; replace it, and the agent reads it again", c.File, verb, date)
}

// templateWarnings warns if the image of the group's launch template is missing or old, or if
// running instances still have an older version of the template.
func templateWarnings(p *know.Pass, warn func(name, format string, args ...any)) {
	g, t := p.View.Group.Value.OwnGroup(), p.View.Group.Value.Template
	switch age := p.Now.Sub(t.Image.Created); {
	case t.Image.Gone:
		warn(model.WarnImageGone, "image %s of launch template %s no longer exists, so group %s cannot replace an instance; create a version of the template with a current image",
			t.Image.ID, g.LaunchTemplate, g.Name)
	case !t.Image.Created.IsZero() && age > imageOldAfter:
		warn(model.WarnImageOld, "image %s of launch template %s is %d days old, and distributions delete images after about a year; create a version of the template with a current image",
			t.Image.ID, g.LaunchTemplate, int(age.Hours()/24))
	}
	if t.Created.IsZero() || p.Now.Sub(t.Created) < templateOldAfter {
		return // operators possibly still replace the old instances
	}
	old := 0
	for _, i := range g.Instances {
		if i.TemplateVersion != 0 && i.TemplateVersion < t.Version {
			old++
		}
	}
	if old > 0 {
		warn(model.WarnTemplateOld, "%d of %d instances of group %s were launched from old versions of launch template %s, but new instances use version %d; to replace the old instances one after another: %s",
			old, len(g.Instances), g.Name, g.LaunchTemplate, t.Version, model.RefreshCommand(g.Name, p.Config.ImageAfter == 0)) // AWS refuses skip matching with image.parameter
	}
}

// retainedWarnings warns about instances that the group keeps running after their terminate hook
// has expired. It warns only after the node has left etcd, because the node's agent must run until
// then.
func retainedWarnings(p *know.Pass, warn func(name, format string, args ...any)) {
	hook, _ := p.Hook(model.TransitionTerminating)
	for _, i := range p.View.Group.Value.Instances {
		if i.State.Retained() && hasNoMember(p, i) {
			warn(model.WarnRetained, "instance %s has no member, but its terminate hook has expired, so AWS keeps the instance and charges for it; terminate the instance: "+
				"%s; if its agent does not run, then complete its hook: %s",
				i.ID, model.ReplaceCommand(i.ID), model.CompleteHookCommand(i.ID, p.View.Group.Value.GroupOf(i.ID), cmp.Or(hook.Name, "HOOK")))
		}
	}
}

func hasNoMember(p *know.Pass, i model.GroupInstance) bool {
	if p.HasList {
		return !p.List.HasInstance(i.ID)
	}
	return p.IsSpare(i)
}

// detachedWarnings warns if neither the group nor its tag lists an instance with a voter. New nodes
// then cannot find the cluster.
func detachedWarnings(p *know.Pass, warn func(name, format string, args ...any)) {
	var detached []string
	for _, v := range model.VotersOf(p.List) {
		if v.Instance == "" || slices.Contains(p.View.Group.Value.Fleet(), v.Instance) {
			return
		}
		detached = append(detached, string(v.Instance))
	}
	if !p.HasList || len(detached) == 0 {
		return
	}
	if _, read := p.Region(time.Time{}); !read || slices.ContainsFunc(detached, func(id string) bool { return witness.OtherGroupOf(p.View, model.InstanceID(id)) != "" }) {
		return
	}
	warn(model.WarnDetached, "group %s does not list the instances with voters (%s), so new nodes cannot find the cluster; attach one of them: %s",
		p.View.Group.Value.Name, strings.Join(detached, ", "), model.AttachCommand(p.View.Group.Value.Name, detached[0]))
}

// capacityWarning warns if the number of voters has differed from the desired capacity for 15
// minutes (waits.CapacityAfter). If voters are missing and the group cannot launch instances, it warns
// immediately.
func capacityWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	since, voters, g := p.State.CapacitySince, len(p.List.Voters()), p.View.Group.Value
	suspended := g.SuspendedGroup()
	switch {
	case since.IsZero():
	case voters < g.Desired && suspended != "":
		warn(model.WarnVoterCountMismatch, "%d voters, desired capacity %d, because the process Launch of group %s is suspended: %s", voters, g.Desired, suspended, model.ResumeLaunch(suspended))
	case p.Now.Sub(since) > waits.CapacityAfter:
		warn(model.WarnVoterCountMismatch, "%s", p.Config.Platform.Advice.Voters(voters, g.Desired))
	}
}

// Track records since when the number of voters has differed from the desired capacity.
// Only the coordinator does this, because no other agent reads the group regularly.
func Track(p *know.Pass) {
	g := p.View.Group
	p.State.CapacitySince = know.TrackSince(p.State.CapacitySince, p.Now, p.Coordinator && g.Known() && len(p.List.Voters()) != g.Value.Desired)
}
