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
	if l, found := recentlyLost(p); found && l.Newest {
		why = "the store lacks " + l.What
	}
	uploads := !p.State.Log.MakingSince.IsZero()
	for _, m := range p.List.Members {
		id := p.List.Instance(m)
		err := p.View.Peers[id].Value.Log.Err
		if last := p.View.Outcomes[model.LogKey]; m.ID == p.Own && uploads && last.Failures > 0 {
			err = last.LastErr
		}
		if err != "" {
			why = string(id) + " reports: " + err
		}
	}
	warn(model.WarnLogLate, "the stored log possibly lacks the writes of the last %d min; %s", late/time.Minute, why)
}

// lostFilesKeptFor is long enough for an alert, although a new range usually ends the danger within a minute.
const lostFilesKeptFor = time.Hour

// recentlyLost returns the newest finding of any agent, unless it is too old for a warning.
func recentlyLost(p *know.Pass) (_ know.LostFiles, found bool) {
	if all := p.LostFiles(); len(all) > 0 && p.Now.Sub(all[0].At) < lostFilesKeptFor {
		return all[0], true
	}
	return know.LostFiles{}, false
}

// lostFilesWarning warns if the store has lost files, because no new range brings the earlier moments back.
func lostFilesWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	l, found := recentlyLost(p)
	if !found {
		return
	}
	const what = "%d min ago, the agent of %s found that the backup store lacks %s; "
	ago := p.Now.Sub(l.At) / time.Minute
	if l.Newest && !p.State.Log.Newest.Current.After(l.At) {
		warn(model.WarnBackupsLost, what+"the newest writes cannot be restored until the next snapshot; to make one, run: quorumd backup now", ago, l.By, l.What)
		return
	}
	warn(model.WarnBackupsLost, what+"the newest writes are saved, but earlier moments can be lost; to see what is left, run: quorumd backup verify", ago, l.By, l.What)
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
