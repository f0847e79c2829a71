package report

import (
	"github.com/quorumd/quorumd/agent/internal/problem"
	"github.com/quorumd/quorumd/agent/internal/say"
	"github.com/quorumd/quorumd/agent/internal/warn"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// quotaWarning warns about the database that is nearest to its quota, from 80 % on. etcd compares the
// size of the file with the quota, even if most of the file is free.
func quotaWarning(p *know.Pass, w *warn.List) {
	if p.NoSpace() {
		return
	}
	var fullest model.Member
	var share float64
	for _, m := range p.List.Members {
		// Use the last known size, so that the warning and its alert continue while a member restarts.
		if h := p.View.Health[m.ID].Value; h.Quota > 0 && float64(h.DBSize)/float64(h.Quota) > share {
			fullest, share = m, float64(h.DBSize)/float64(h.Quota)
		}
	}
	if share < nearQuota {
		return
	}
	h := p.View.Health[fullest.ID].Value
	found := problem.NearQuota
	if float64(h.DBInUse) < nearQuota*float64(h.Quota) {
		found = problem.FreePages
	}
	w.Add(found, say.Node(p.MemberName(fullest.ID)), say.Count(int(100*share)), say.Size(h.Quota), say.Size(h.DBInUse))
}

// nearQuota is the share of the quota at which the agents begin to warn.
const nearQuota = 0.8

// recoverySpaceWarning warns while there is still time to enlarge the disk.
func recoverySpaceWarning(p *know.Pass, w *warn.List) {
	if d := p.View.Data.Value; d.NoRecoverySpace != "" && d.LowSpace == "" {
		w.Add(problem.NoRecoverySpace, say.Detail(d.NoRecoverySpace))
	}
}
