package rules

import (
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/defrag"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/advice"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/report"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/status"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/trouble"
	"github.com/quorumd/quorumd/agent/rules/election"
	"github.com/quorumd/quorumd/agent/rules/fence"
	"github.com/quorumd/quorumd/agent/rules/join"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/leave"
	"github.com/quorumd/quorumd/agent/rules/lock"
	"github.com/quorumd/quorumd/agent/rules/maintain"
	"github.com/quorumd/quorumd/agent/rules/reboot"
	"github.com/quorumd/quorumd/agent/rules/recovery"
	"github.com/quorumd/quorumd/agent/rules/restart"
	"github.com/quorumd/quorumd/agent/rules/verify"
	"github.com/quorumd/quorumd/agent/rules/volume"
	"github.com/quorumd/quorumd/agent/rules/witness"
)

// Next returns the agent's next decision, based on the observations in v. The parameter st is the
// state that the last call returned. Next changes neither st nor v.
func Next(cfg model.Config, st model.State, v model.View) (model.State, model.Decision) {
	p := NewPass(cfg, st, &v)
	d := model.Decision{Verdicts: make(map[model.Concern]model.Verdict, 7), Coordinator: p.Coordinator}
	var blocked []model.Concern
	urgent := urgentConcern(p)
	for _, c := range [...]struct {
		name     model.Concern
		evaluate func(*know.Pass) model.Verdict
	}{
		{model.ConcernRequest, handleRequests},
		{model.ConcernElection, election.Decide},
		{model.ConcernLeave, leave.Decide},
		{model.ConcernCluster, maintain.Decide},
		{model.ConcernJoin, join.Decide},
		{model.ConcernVerify, verify.Decide},
		{model.ConcernReboot, reboot.Decide},
	} {
		ver := c.evaluate(p)
		d.Recheck = model.FirstOf(d.Recheck, ver.Recheck)
		waits := slices.Contains(blocked, c.name)
		if urgent != "" {
			waits = c.name != urgent
		}
		if waits && ver.Action != nil {
			ver.Action, ver.Reason = nil, model.Blocked
		}
		blocked = append(blocked, ver.Blocks...)
		ver, retry := passGate(p, ver)
		if d.Action == nil {
			if undo, first := reboot.UndoBeforeRelease(p, ver); first {
				ver, retry = passGate(p, undo)
			}
			if fail, first := restart.FailBeforeRelease(p, c.name, ver); first {
				ver, retry = passGate(p, fail)
			}
		}
		d.Recheck = model.FirstOf(d.Recheck, retry)
		for _, task := range ver.Tasks {
			if !slices.Contains(d.Tasks, task) {
				d.Tasks = append(d.Tasks, task)
			}
		}
		if ver.Action != nil {
			if d.Action == nil {
				d.Action, d.Concern = ver.Action, c.name
			} else {
				ver.Action = nil
			}
		}
		d.Verdicts[c.name] = ver.Saying(ver.Text().Trimmed())
	}
	var comparison []model.Task
	d.Verdicts[model.ConcernVerify], comparison = verify.Conclude(p, d.Verdicts[model.ConcernVerify])
	d.BackupRole, d.NewestBackup = maintain.BackupRole(p), maintain.NewestBackup(p)
	d.Evidence = maintain.Evidence(p, d.BackupRole)
	if d.BackupRole.Makes() && !slices.Contains(d.Tasks, model.Task(model.Backup{Final: true})) {
		d.Tasks = append(d.Tasks, model.Backup{})
	}
	if d.LogRole = maintain.LogRole(p); d.LogRole != "" {
		d.SavedUntil = maintain.SavedUntil(p)
	}
	d.SavedLocally, d.RestoreTest = maintain.SavedLocally(p), p.RestoreTest()
	if d.LogRole.Makes() {
		d.Tasks = append(d.Tasks, model.UploadLog{})
	}
	d.Readiness, d.Returns = join.Readiness(p), lock.Returns(p)
	d.NoRestart = restart.Refusal(p).From(string(v.Self.Instance)).String() // a command on another node shows it
	d.Interrupt = defrag.Interrupt(p)
	d.Writes = report.RecordWrites(p, d.Tasks)
	d.Recoveries = recovery.Known(p)
	d.Warnings, d.Recovered = report.Warnings(p, d.Verdicts[model.ConcernJoin].Question), recovery.Recovered(p, d.Recoveries)
	d.Warnings, d.QuietWarnings = report.SplitQuiet(p.Config, d.Warnings)
	d.Space, d.Spaces = p.State.Space.Report, p.Spaces
	d.Verify, d.Compared, d.Repaired = verify.Report(p), p.State.Verify.Newest, verify.LastRepair(p)
	d.Copies = verify.Copies(p)
	summary, _, lookups := status.Summarize(p, d.Verdicts, d.Warnings)
	d.Summary = summary
	for _, task := range slices.Concat(comparison, restart.Tasks(p), restart.RoundTasks(p), lookups, p.WatchTasks()) {
		if !slices.Contains(d.Tasks, task) {
			d.Tasks = append(d.Tasks, task)
		}
	}
	d.Expires, d.TooOld = p.Expires, p.TooOld
	for _, t := range p.Expires {
		d.Stale = model.FirstOf(d.Stale, t)
	}
	d.Recheck = model.FirstOf(d.Recheck, p.Recheck)
	return p.State, d
}

// urgentConcern returns the concern that stops an etcd which no client may reach, or "". All others wait for it.
func urgentConcern(p *know.Pass) model.Concern {
	if stop, _ := passGate(p, join.StopWrongEtcd(p)); stop.Action != nil {
		return model.ConcernJoin
	}
	closing, _ := restart.Close(p)
	if stop, _ := passGate(p, closing); stop.Action != nil {
		return model.ConcernReboot
	}
	return ""
}

// NewPass finds out what follows from the facts, before any concern decides. Each package of rules tracks its
// own state, after the packages that it calls, so it can use their results. Only Next and the tests of these
// packages call it.
func NewPass(cfg model.Config, st model.State, v *model.View) *know.Pass {
	if !cfg.Platform.SharedFence { // nothing could choose between two new clusters
		cfg.Recover, cfg.Restore = false, model.RestoreOff
	}
	if cfg.Platform.HasOwner {
		cfg = withoutOwnersWork(cfg)
	}
	restart.AdaptStage(cfg.TLSGoal, v)
	p := know.NewPass(cfg, st, v)
	v.Tagged, v.Region = recovery.UsableTags(p) // v is the copy that Next has made
	v.Lock = know.UsableLock(p)
	know.Track(p)
	witness.Track(p)
	fence.Track(p)
	volume.Track(p)
	lock.Track(p)
	verify.Track(p)
	defrag.Track(p)
	restart.Track(p)
	reboot.Track(p)
	maintain.Track(p)
	recovery.Track(p)
	election.Track(p)
	join.Track(p)
	leave.Track(p)
	advice.Track(p)
	trouble.Track(p)
	report.Track(p)
	return p
}
