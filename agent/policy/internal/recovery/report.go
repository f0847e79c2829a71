package recovery

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/internal/problem"
	"github.com/quorumd/quorumd/agent/internal/say"
	"github.com/quorumd/quorumd/agent/internal/warn"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/fence"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// saveReport returns the next step to write the report about a recovery to etcd. It returns false
// if the report is already there. The node's own warning disappears when the node is replaced, but
// the report in etcd stays.
func saveReport(p *know.Pass) (model.Verdict, bool) {
	r := p.Record().Recovery
	lacksReport := isComplete(r) && !slices.Contains(p.List.Replaced, r.Lost)
	if !lacksReport || !fence.HasReplaced(p, r.Lost) || p.NoSpace() {
		return model.Verdict{}, false
	}
	return p.Step(model.SaveReport{Lost: r.Lost, Text: report(p, r).String()}, "writing the report about the recovery to etcd"), true
}

func isComplete(r *model.Recovery) bool { return r != nil && !r.Open() }

// recoveredFor is how long a node warns after it has recovered the cluster. Some writes are
// possibly missing, and operators then have to repeat them.
const recoveredFor = 7 * 24 * time.Hour

// Recovered returns this node's last recovery of a lost cluster, or nil if the node does not warn
// about it any more. A final backup contains all writes, so after its restore, nothing is missing.
func Recovered(p *know.Pass) *model.Recovery {
	r := p.Record().Recovery
	if !isComplete(r) || r.Snapshot.Final || p.Now.Sub(r.Done) > recoveredFor {
		return nil
	}
	return r
}

// RecoveredWarning warns that this node has replaced a cluster that had lost its quorum.
func RecoveredWarning(p *know.Pass, w *warn.List) {
	r := Recovered(p)
	if r == nil {
		return
	}
	// Until EC2 has shown an instance, it can be in the group of another cluster.
	unseen := func(id model.InstanceID) bool {
		return p.View.Instances.Value[id].State == "" && p.View.Instances.Err == ""
	}
	if ids := slices.DeleteFunc(StillAbandoned(p), unseen); len(ids) > 0 {
		w.Add(problem.Abandoned, say.ID(r.Lost), say.Command(model.TerminateCommand(ids...)))
	}
	w.AddAs(model.WarnRecovered, report(p, r), model.NextStep{})
}

// report describes a recovery. It names the lost instances, and the data that may be missing.
func report(p *know.Pass, r *model.Recovery) say.Text {
	found, source, of := problem.Recovered, r.Snapshot.String(), r.Snapshot.Cluster()
	switch {
	case of != 0 && of != r.Lost: // a copy, or the lost cluster had no backup of its own yet
		found = problem.BackupOfOther
	case r.Snapshot.Final:
		found = problem.FinalRestored
	case r.Snapshot.Name != "" && !r.WithoutSurvivor():
		found = problem.BackupWasNewer
	case r.Snapshot.Name != "":
		found = problem.OnlyBackupLeft
	case r.Missing() > 0:
		found, source = problem.EntriesMissing, r.End.String()
	default:
		source = r.End.String()
	}
	return found.Cause.With(say.ID(r.Lost), say.ID(p.Record().Cluster), say.ID(of), say.Name(strings.Trim(r.WithoutText(), " ()")), say.Name(source),
		say.Time(r.Done), say.Node(p.View.Self.Instance), say.Count(int64(r.Missing())), restored(r.Snapshot))
}

// restored names a backup, and what its log adds.
func restored(s model.StoredSnapshot) say.Text {
	if s.Log.Index == 0 {
		return problem.TheBackup.With(say.Name(s.String()))
	}
	alone := s
	alone.Log = model.LogPoint{}
	return problem.BackupAndLog.With(say.Name(alone.String()), say.Name(s.Until().Sub(s.Taken).Round(time.Second).String()), say.Name(s.Log.String()))
}
