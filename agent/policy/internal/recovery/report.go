package recovery

import (
	"fmt"
	"slices"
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
	return p.Step(model.SaveReport{Lost: r.Lost, Text: report(p, r)}, "writing the report about the recovery to etcd"), true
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
	w.Add(problem.Recovered, say.Detail(report(p, r)))
}

// report describes a recovery. It names the lost instances, and the data that may be missing.
func report(p *know.Pass, r *model.Recovery) string {
	now := fmt.Sprintf("since %s UTC, cluster %s continues with", r.Done.UTC().Format(time.DateTime), p.Record().Cluster)
	switch of := r.Snapshot.Cluster(); {
	case of != 0 && of != r.Lost: // a copy, or the lost cluster had no backup of its own yet
		return fmt.Sprintf("%s the backup %s of cluster %s%s; all later writes are missing", now, r.Snapshot, of, r.WithoutText())
	case r.Snapshot.Final:
		return fmt.Sprintf("cluster %s ended; %s its final backup %s, which contains all writes", r.Lost, now, r.Snapshot)
	case r.Snapshot.Name != "" && !r.WithoutSurvivor():
		return fmt.Sprintf("cluster %s lost its quorum%s; %s the backup %s, which was newer than the data of the remaining members; all later writes are missing", r.Lost, r.WithoutText(), now, r.Snapshot)
	case r.Snapshot.Name != "":
		return fmt.Sprintf("cluster %s lost all members%s; %s the backup %s; all later writes are missing", r.Lost, r.WithoutText(), now, r.Snapshot)
	}
	missing := "later writes may be missing"
	if n := r.Missing(); n > 0 {
		missing = fmt.Sprintf("at least %d later entries are missing", n)
	}
	return fmt.Sprintf("cluster %s lost its quorum%s; %s the data of %s up to log entry %s; %s", r.Lost, r.WithoutText(), now, p.View.Self.Instance, r.End, missing)
}
