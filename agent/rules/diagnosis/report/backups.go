package report

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/model/warn"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// backupLateAfter is the number of intervals after which the agents warn. Each healthy voter's node has
// tried to make a backup by then.
const backupLateAfter = 3

// backupWarning warns if the newest backup has possibly lacked data for too long. It needs no report of
// a failure, so it also works if the agent that makes the backups is down. Without a quorum, no backup
// is expected.
func backupWarning(p *know.Pass, w *warn.List) {
	t, every := p.State.Backups, p.Config.BackupEvery
	if every == 0 || !isMemberWithQuorum(p) || lacksAges(p) {
		return
	}
	if limit := backupLateAfter*every + turnWait(p); !expectsUploads(p) || p.Now.Sub(t.Unconfirmed()) <= limit {
		if id, age := storeBehind(p, snapshotsOf); age > limit {
			w.Add(problem.BackupLateOn, say.Node(id), minutes(age))
		}
		return
	}
	if t.Newest.Taken.IsZero() {
		w.Add(problem.NoBackupSeen, minutes(p.Now.Sub(t.SeenSince)))
		return
	}
	w.Add(problem.BackupLate, minutes(p.Now.Sub(t.Newest.Taken)))
}

func minutes(d time.Duration) say.Text { return say.Count(d / time.Minute) }

func isMemberWithQuorum(p *know.Pass) bool { return p.HasList && p.Own != 0 }

// agesKnownAfter is how long a new agent needs to ask the others, and to read the store.
const agesKnownAfter = 15 * time.Second

// lacksAges reports whether the agent possibly knows only the age that a former uploader reports.
func lacksAges(p *know.Pass) bool {
	return !p.View.Examines && p.Now.Sub(p.View.Started) < agesKnownAfter
}

// logLateAfter is added to three intervals of the log. Each healthy voter's node has tried by then.
const logLateAfter = time.Minute

// logWarning is like backupWarning, for the log.
func logWarning(p *know.Pass, w *warn.List) {
	late := p.Now.Sub(p.State.Log.Unconfirmed())
	if p.Config.LogEvery == 0 || !isMemberWithQuorum(p) || lacksAges(p) {
		return
	}
	limit, forBase := backupLateAfter*p.Config.LogEvery+logLateAfter, time.Duration(0)
	if p.State.Log.Newest.Current.IsZero() {
		forBase = turnWait(p)
	}
	if !expectsUploads(p) || late <= limit+forBase {
		if id, age := storeBehind(p, logOf); age > limit {
			w.Add(problem.LogLateOn, say.Node(id), minutes(age))
		}
		return
	}
	why, values := problem.LogLate, []say.Text{}
	if l, found := recentlyLost(p); found && l.Newest && p.View.SharesStore(l.By) {
		why, values = problem.LogLacks, []say.Text{say.Name(l.What)}
	}
	uploads := !p.State.Log.MakingSince.IsZero()
	for _, m := range p.List.Members {
		id := p.List.Instance(m)
		err := p.View.Peers[id].Value.Log.Err
		if last := p.View.Outcomes[model.LogKey]; m.ID == p.Own && uploads && last.Failures > 0 {
			err = last.LastErr
		}
		if err != "" && p.View.SharesStore(id) {
			why, values = problem.UploadFails, []say.Text{say.Node(id), say.Error(err)}
		}
	}
	w.Add(why, append(values, minutes(late))...)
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
func lostFilesWarning(p *know.Pass, w *warn.List) {
	l, found := recentlyLost(p)
	if !found {
		return
	}
	lost := problem.BackupsLost
	if l.Newest && p.View.SharesStore(l.By) && !model.LastOf(p.State.Log.Newest.Current, p.State.Backups.Newest.Current).After(l.At) {
		lost = problem.NewestLost
	}
	w.Add(lost, minutes(p.Now.Sub(l.At)), say.Node(l.By), say.Name(l.What))
}

// v2Warning warns if a member has keys of the v2 API. All members have the same keys, but possibly only
// some of them serve that API.
func v2Warning(p *know.Pass, w *warn.List) {
	for _, m := range p.List.Members {
		if p.View.Health[m.ID].Value.V2Keys {
			w.Add(problem.V2Keys)
			return
		}
	}
}

// backupRoomWarning warns on all nodes if the backups of any node have reached etcd's reserve. That also holds
// while another node makes the backups, because its disk is usually as large, and will be next.
func backupRoomWarning(p *know.Pass, w *warn.List) {
	var full []say.Text
	if dir := p.View.NoBackupRoom; dir != "" {
		full = append(full, problem.OnNode.With(say.File(dir), say.Node(p.View.Self.Instance)))
	}
	for id, f := range p.View.Peers {
		if dir := f.Value.NoBackupRoom; dir != "" && p.List.HasInstance(id) && !p.AgentUnresponsive(id) {
			full = append(full, problem.OnNode.With(say.File(dir), say.Node(id)))
		}
	}
	if len(full) == 0 {
		return
	}
	slices.SortFunc(full, func(a, b say.Text) int { return strings.Compare(a.String(), b.String()) })
	found := problem.NoBackupRoom
	if p.Config.Platform.HasOwner {
		found = problem.NoRoomNextToKubelet
	}
	w.Add(found, say.JoinBy(" and ", full...))
}

// expectsUploads reports whether any agent can upload to this node's store. If only this one could, and its member
// does not serve, the status already names that cause.
func expectsUploads(p *know.Pass) bool {
	me, listed := p.List.Find(p.Own)
	return !p.View.HasOwnStore() || listed && p.IsHealthy(me, p.Config.StaleAfter)
}

// turnWait returns how long a snapshot of this node can wait for those of the nodes with other stores.
func turnWait(p *know.Pass) time.Duration {
	return backuprules.TurnWait(p.View, p.View.Health[p.Own].Value.DBSize, p.Config.BackupRate)
}

// uploadsOf selects one kind of uploads from an agent's report.
type uploadsOf func(model.Peer) (model.BackupRole, model.BackupAge)

func snapshotsOf(o model.Peer) (model.BackupRole, model.BackupAge) { return o.BackupRole, o.Backup }
func logOf(o model.Peer) (model.BackupRole, model.BackupAge)       { return o.Log.Role, o.Log.Uploaded }

// storeBehind returns the uploader of the store that is furthest behind, apart from this node's store, and for
// how long that store possibly lacks writes. It returns zero if no such uploader reports an age.
func storeBehind(p *know.Pass, of uploadsOf) (node model.InstanceID, late time.Duration) {
	for _, m := range p.List.Members {
		id := p.List.Instance(m)
		f := p.View.Peers[id]
		role, age := of(f.Value)
		if p.View.SharesStore(id) || !f.Known() || !role.Makes() || age.Cluster != p.List.Cluster {
			continue
		}
		for _, o := range p.View.Peers {
			if _, other := of(o.Value); o.Known() && o.Value.StoreUse.ID == f.Value.StoreUse.ID && other.Cluster == age.Cluster {
				age.Current = min(age.Current, other.Current)
			}
		}
		if age.Current > late {
			node, late = id, age.Current
		}
	}
	return node, late
}
