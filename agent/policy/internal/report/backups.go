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
	t, every := p.Next.Backups, p.Config.BackupEvery
	if every == 0 || !p.Listed || p.Own == 0 || p.Now.Sub(t.Unconfirmed()) <= backupLateAfter*every {
		return
	}
	const advice = "; to see why, run: quorumd backup now"
	if t.Newest.Taken.IsZero() {
		warn(model.WarnBackupLate, "no agent has made or found a backup of this cluster for %d min"+advice, p.Now.Sub(t.SeenSince)/time.Minute)
		return
	}
	warn(model.WarnBackupLate, "the newest backup is %d min old, and possibly lacks later writes"+advice, p.Now.Sub(t.Newest.Taken)/time.Minute)
}
