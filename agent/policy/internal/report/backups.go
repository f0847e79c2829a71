package report

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// backupLateAfter is the number of intervals after which the agents warn. Each healthy voter's node has
// tried to make a backup by then.
const backupLateAfter = 3

// backupWarning warns if the newest backup has possibly lacked data for too long. It needs no report of
// a failure, so it also works if the agent that makes the backups is down. Without a quorum, no backup
// is expected.
func backupWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	t, every := p.State.Backups, p.Config.BackupEvery
	if every == 0 || !isMemberWithQuorum(p) || p.Now.Sub(t.Unconfirmed()) <= backupLateAfter*every {
		return
	}
	const advice = "; to see why, run: quorumd backup now"
	if t.Newest.Taken.IsZero() {
		warn(model.WarnBackupLate, "no agent has made or found a backup of this cluster for %d min"+advice, p.Now.Sub(t.SeenSince)/time.Minute)
		return
	}
	warn(model.WarnBackupLate, "the newest backup is %d min old, and possibly lacks later writes"+advice, p.Now.Sub(t.Newest.Taken)/time.Minute)
}

func isMemberWithQuorum(p *know.Pass) bool { return p.HasList && p.Own != 0 }

// logLateAfter is added to three intervals of the log. Each healthy voter's node has tried by then.
const logLateAfter = time.Minute

// logWarning is like backupWarning, for the log.
func logWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	late := p.Now.Sub(p.State.Log.Unconfirmed())
	if p.Config.LogEvery == 0 || !isMemberWithQuorum(p) || late <= backupLateAfter*p.Config.LogEvery+logLateAfter {
		return
	}
	why := "no agent reports an error"
	for _, m := range p.List.Members {
		id := p.List.Instance(m)
		err := p.View.Peers[id].Value.Log.Err
		if last := p.View.Outcomes[model.LogKey]; m.ID == p.Own && last.Failures > 0 {
			err = last.LastErr
		}
		if err != "" {
			why = string(id) + " reports: " + err
		}
	}
	warn(model.WarnLogLate, "the stored log possibly lacks the writes of the last %d min; %s", late/time.Minute, why)
}

// v2Warning warns if a member has keys of the v2 API. All members have the same keys, but possibly only
// some of them serve that API.
func v2Warning(p *know.Pass, warn func(name, format string, args ...any)) {
	for _, m := range p.List.Members {
		if p.View.Health[m.ID].Value.V2Keys {
			warn(model.WarnV2Keys, "etcd has keys of the v2 API: no backup contains them, a recovery loses them, and etcd 3.6 does not start with them; "+
				"move their clients to the v3 API, then delete the keys")
			return
		}
	}
}
