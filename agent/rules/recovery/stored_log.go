package recovery

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/fence"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// shortLog returns the result of this node's replay, if that has ended before the end of a backup's log. Only
// a replay shows that, because the other readers of the store see only the names of the files.
func shortLog(p *know.Pass, lost model.ClusterID, s model.StoredSnapshot) (_ model.ShortLog, found bool) {
	if s.Log.Index == 0 {
		return model.ShortLog{}, false
	}
	build := model.BuildSuccessor{Token: fence.Successor(p, &model.Recovery{Lost: lost, Snapshot: s}).Token()}
	short, found := sinceStop(p, build).Result.(model.ShortLog)
	return short, found && short.Confirmed.Index < s.Log.Index
}

// usableLog returns a backup without the part of its log at which a replay of this node has failed.
func usableLog(p *know.Pass, lost model.ClusterID, s model.StoredSnapshot) model.StoredSnapshot {
	if short, found := shortLog(p, lost, s); found {
		s.Log = short.Confirmed
	}
	return s
}

// gapInLog describes the writes that only an operator may give up, or returns false. The store shows that clients have
// made them, and a file that an operator puts back can still save them.
func gapInLog(p *know.Pass, r *model.Recovery) (say.Text, bool) {
	short, found := shortLog(p, r.Lost, r.Snapshot)
	if !found || short.Lossless || p.Config.RecoverAlways {
		return say.Text{}, false
	}
	return say.Detailf("to continue now gives up writes up to %s, because %s; if you can put that part back, do so, and restart the agent", r.Snapshot.Log, short.Error()), true
}

// afterShortLog returns the next step after a replay has ended early.
func afterShortLog(p *know.Pass, rec model.Record) (model.Verdict, bool) {
	if gap, found := gapInLog(p, rec.Recovery); found {
		return askToAllow(gap), true
	}
	return shortenLog(p, rec)
}

// shortenLog returns the step that saves how much of the log can be used, after a replay has ended early.
// A survivor then compares its own log with the backup again, because its own can now be the newer one.
func shortenLog(p *know.Pass, rec model.Record) (model.Verdict, bool) {
	r := *rec.Recovery
	usable := usableLog(p, r.Lost, r.Snapshot)
	if usable == r.Snapshot {
		return model.Verdict{}, false
	}
	if rec.Recovery, r.Snapshot = &r, usable; !r.WithoutSurvivor() && p.View.Data.Value.Cluster == r.Lost {
		r.Snapshot, r.End = model.StoredSnapshot{}, model.LogEnd{}
	}
	return p.Step(model.WriteRecord{Why: "log shortened", Record: rec}, "only a part of the stored log can be used"), true
}

// acceptedLog returns the end of a backup's log for an operator's request.
func acceptedLog(request model.Request, end model.LogPoint) model.LogPoint {
	if request.AcceptsGap && request.Snapshot.Log.Index < end.Index {
		return request.Snapshot.Log
	}
	return end
}

// endOf returns the last entry of a backup and its log. A snapshot has no term, so it gets that of the
// survivor with which it is compared.
func endOf(s model.FoundBackup, survivor model.LogEnd) model.LogEnd {
	if s.Log.Index != 0 {
		return model.LogEnd{Term: s.Log.Term, Index: s.Log.Index}
	}
	return model.LogEnd{Term: survivor.Term, Index: s.Index}
}
