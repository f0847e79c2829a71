package report

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// quotaWarning warns about the database that is nearest to its quota, from 80 % on. etcd compares the
// size of the file with the quota, even if most of the file is free.
func quotaWarning(p *know.Pass, warn func(name, format string, args ...any)) {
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
	advice := "compact etcd's history or delete keys, or raise the quota"
	if float64(h.DBInUse) < nearQuota*float64(h.Quota) {
		advice = "to free the rest, run: " + model.DefragAllCommand
	}
	warn(model.WarnNearQuota, "the database of member %s (%s) has %d %% of its quota of %s, and etcd refuses writes at 100 %%; %s are in use; %s",
		fullest.ID, p.List.Instance(fullest), int(100*share), model.Megabytes(h.Quota), model.Megabytes(h.DBInUse), advice)
}

// nearQuota is the share of the quota at which the agents begin to warn.
const nearQuota = 0.8

// recoverySpaceWarning warns while there is still time to enlarge the disk.
func recoverySpaceWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	if d := p.View.Data.Value; d.NoRecoverySpace != "" && d.LowSpace == "" {
		warn(model.WarnNoRecoverySpace, "%s; after a loss of the quorum, etcd would stay down: free some space or enlarge the disk", d.NoRecoverySpace)
	}
}
