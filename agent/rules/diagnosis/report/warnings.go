package report

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/model/waits"
	"github.com/quorumd/quorumd/agent/model/warn"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/advice"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/trouble"
	"github.com/quorumd/quorumd/agent/rules/join"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/reboot"
	"github.com/quorumd/quorumd/agent/rules/recovery"
	"github.com/quorumd/quorumd/agent/rules/restart"
	"github.com/quorumd/quorumd/agent/rules/volume"
	"github.com/quorumd/quorumd/agent/rules/witness"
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
	w := &warn.List{Config: p.Config}
	groupWarnings(p, w, question)
	listWarnings(p, w)
	if since := p.State.Leader.LeaderlessSince; !since.IsZero() && p.Now.Sub(since) > noLeaderAfter {
		w.Add(problem.NoLeader, say.Time(since), say.Reason(p.Diagnosis.Reason), p.Diagnosis.Detail)
	}
	for _, h := range p.View.Lock.Value.Holders {
		if age, long := advice.HeldLong(p, h); long {
			w.Add(problem.LockHeldLong, say.Node(h.Instance), say.Duration(age.Round(time.Minute)), say.Reason(h.Reason), say.Name(h.Phase.String()))
		}
	}
	if p.HasList {
		capacityWarning(p, w)
		join.VersionWarnings(p, w)
		alarmWarnings(p, w)
		quotaWarning(p, w)
		learnerWarning(p, w)
		settingsWarning(p, w)
	}
	advice.LinkWarnings(p, w)
	advice.UnstableWarning(p, w)
	advice.TLSLostWarning(p, w)
	advice.RollbackWarning(p, w)
	advice.ChangeWarning(p, w)
	trouble.Warnings(p, w)
	advice.BreakWarning(p, w)
	dataWarnings(p, w)
	reboot.PauseWarnings(p, w)
	reboot.RepeatedWarnings(p, w)
	reboot.ScheduledWarning(p, w)
	reboot.RebooterWarnings(p, w)
	machineWarnings(p, w)
	lostStateWarning(p, w)
	w.AddManifest(p.View.Manifest.Value)
	recoverySpaceWarning(p, w)
	certificateWarnings(p, w)
	clientCertificateWarnings(p, w)
	gatewayWarning(p, w)
	WriteWarnings(p, w)
	backupWarning(p, w)
	logWarning(p, w)
	lostFilesWarning(p, w)
	restoreTestWarning(p, w)
	backupKeyWarnings(p, w)
	backupRoomWarning(p, w)
	v2Warning(p, w)
	recovery.RecoveredWarning(p, w)
	volume.Warnings(p, w)
	restart.RoundWarning(p, w)
	trouble.LogWarnings(p, w) // etcd's own words come last, because they are often the effect of another warning
	return w.All
}

// groupWarnings warns about faults in the configuration of the group.
func groupWarnings(p *know.Pass, w *warn.List, question *model.Summary) {
	g := p.View.Group
	if !g.Ever() || g.Value.Name == "" {
		return
	}
	if p.Config.Platform.Hooks {
		hookWarnings(p, w)
		suspensionWarnings(p, w)
	}
	if p.Config.Platform.SharedFence {
		if seesOtherCluster := question != nil && question.Reason == model.OtherCluster; p.Own != 0 || !seesOtherCluster {
			detachedWarnings(p, w)
		}
		templateWarnings(p, w)
		if why := join.Conflict(p); why != "" && !followsRecovery(p) {
			w.Add(problem.TagConflict, say.Detail(why))
		}
	}
}

// followsRecovery reports whether this node has no member yet, and another one has replaced the cluster in the tag.
// A new node finds the new cluster before it reads the new tag. If the tag stays wrong, the members warn.
func followsRecovery(p *know.Pass) bool {
	for _, f := range p.View.Peers {
		if r := f.Value.Recovery; p.Own == 0 && r != nil && r.Lost.String() == p.View.Group.Value.ClusterTag {
			return true
		}
	}
	return false
}

// alarmWarnings warns about members that have raised the alarm NOSPACE.
func alarmWarnings(p *know.Pass, w *warn.List) {
	for _, m := range p.List.Members {
		h := p.View.Health[m.ID]
		if h.Known() && h.Value.NoSpace {
			w.Add(problem.NoSpaceAlarm, say.ID(m.ID), say.Node(p.List.Instance(m)))
		}
	}
}

// machineWarnings warns about problems of this node's own machine.
func machineWarnings(p *know.Pass, w *warn.List) {
	if d := p.View.Data.Value; d.Configured != "" {
		w.Add(problem.DataDir, say.File(d.Dir), say.File(d.Configured))
	}
	hasMoved := p.View.WrongPeerURL != model.WrongPeerURL{} // advice.LinkWarnings has the advice for that
	m, listed := p.List.Find(p.Own)
	hasOtherURL := listed && !slices.Contains(m.PeerURLs, p.View.Self.PeerURL)
	getsAgentsSettings := p.Own == p.Record().Member && !p.Record().Adopted && !p.View.Self.OwnSettings
	if hasOtherURL && getsAgentsSettings && !hasMoved {
		w.Add(problem.PeerURL, say.Name(strings.Join(m.PeerURLs, ",")), say.Name(p.View.Self.PeerURL))
	}
	if at := p.View.Data.Value.LowSpace; at != "" {
		w.Add(problem.LowDiskSpace, say.Detail(at))
	}
	if f := advice.UnitFault(p); f.Urgency != model.NoFault {
		w.AddAs(string(f.Reason), f.Words, model.NextStep{})
	}
	for _, act := range []model.Action{model.WriteRecord{}, model.StartEtcd{}, model.StopEtcd{}, model.ArchiveData{}} {
		if r := p.View.Outcomes[act.Key()]; r.Failures >= know.FailureLimit {
			w.Add(problem.ActionFailing, say.Name(act.Kind()), say.Count(r.Failures), say.Error(r.LastErr))
		}
	}
}

// templateWarnings warns if the image of the group's launch template is missing or old, or if
// running instances still have an older version of the template.
func templateWarnings(p *know.Pass, w *warn.List) {
	g, t := p.View.Group.Value.OwnGroup(), p.View.Group.Value.Template
	switch age := p.Now.Sub(t.Image.Created); {
	case t.Image.Gone:
		w.Add(problem.ImageGone, say.Name(t.Image.ID), say.Name(g.LaunchTemplate), say.Group(g.Name))
	case !t.Image.Created.IsZero() && age > imageOldAfter:
		w.Add(problem.ImageOld, say.Name(t.Image.ID), say.Name(g.LaunchTemplate), say.Count(int(age.Hours()/24)))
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
		w.Add(problem.TemplateOld, say.Count(old), say.Count(len(g.Instances)), say.Count(t.Version), say.Group(g.Name), say.Name(g.LaunchTemplate),
			say.Command(model.RefreshCommand(g.Name, p.Config.ImageAfter == 0))) // AWS refuses skip matching with image.parameter
	}
}

// detachedWarnings warns if neither the group nor its tag lists an instance with a voter. New nodes
// then cannot find the cluster.
func detachedWarnings(p *know.Pass, w *warn.List) {
	if p.Config.Role == model.RoleWorker { // the voters must not be attached to its group
		return
	}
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
	w.Add(problem.Detached, say.Group(p.View.Group.Value.Name), say.Commas(detached), say.Command(model.AttachCommand(p.View.Group.Value.Name, detached[0])))
}

// suspensionWarnings names the processes that would prevent the replacement of a member. An operator can have
// suspended them on purpose, so the status names them only when a voter is lost.
func suspensionWarnings(p *know.Pass, w *warn.List) {
	for _, g := range p.View.Group.Value.AllGroups() {
		if g.Suspended == 0 || g.Deleting || p.Config.Role == model.RoleWorker {
			continue
		}
		s := model.Suspension{Group: g.Name, Processes: g.Suspended}
		w.AddAs(problem.ProcessSuspended.Name, problem.ProcessSuspended.Cause.With(advice.Suspended(s)), advice.Resume(p.Config, s))
		w.Last().Dormant = true
	}
}

// capacityWarning warns if the number of voters has differed from the desired capacity for 15
// minutes (waits.CapacityAfter). If voters are missing and the group cannot launch instances, it warns
// immediately.
func capacityWarning(p *know.Pass, w *warn.List) {
	since, voters, g := p.State.CapacitySince, len(p.List.Voters()), p.View.Group.Value
	blocked := p.View.Capacity().Blocked
	switch {
	case since.IsZero():
	case voters < g.Desired && blocked.Processes != 0:
		cause := problem.TooFewLaunched.Cause.With(say.Count(voters), say.Count(g.Desired), advice.Suspended(blocked))
		w.AddAs(problem.TooFewLaunched.Name, cause, advice.Resume(p.Config, blocked))
	case p.Now.Sub(since) > waits.CapacityAfter:
		w.Add(problem.VoterCountMismatch, p.VoterCount(voters, g.Desired))
	}
}

// Track records since when the members' settings differ, and since when the number of voters has differed from the
// desired capacity. Only the coordinator does the latter, because no other agent reads the group regularly.
func Track(p *know.Pass) {
	trackSettings(p)
	g := p.View.Group
	p.State.CapacitySince = know.TrackSince(p.State.CapacitySince, p.Now, p.Coordinator && g.Known() && len(p.List.Voters()) != g.Value.Desired)
}

// SplitQuiet separates the warnings that only quorumd doctor shows from all others. The status, the
// page, the journal and the metrics get only the first result, so none of them needs a filter.
func SplitQuiet(cfg model.Config, all []model.Warning) (shown, quiet []model.Warning) {
	for _, w := range all {
		if w.Dormant || warn.Accepts(cfg.AcceptedWarnings, w) {
			quiet = append(quiet, w)
		} else {
			shown = append(shown, w)
		}
	}
	return shown, quiet
}
