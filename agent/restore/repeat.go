package restore

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/restore/successor"
)

// This file lets a repeated command continue with the data that it has chosen the first time.

// reportsWithin is how long a repeated command reports the success that its first run could not print. Later, the
// operator more likely wants a new restore, and must not take the present data for that of the snapshot.
const reportsWithin = time.Hour

// awaitsRepeat reports whether the command that has chosen the saved data has not reported its success.
func awaitsRepeat(s record.Restore, now time.Time) bool {
	isRecent := s.Phase == record.PhaseServing && now.Sub(s.Since) < reportsWithin
	return s.Data != nil && (s.Phase == record.PhaseBuilding || founds(s.Phase) || isRecent)
}

// repeats reports whether the options name the data in the same words as an interrupted command, or as its advice.
func (o Options) repeats(s record.Restore) bool {
	if !awaitsRepeat(s, time.Now()) || o.DryRun || o.Selection == "" || !o.hasLeasesOf(s.Data) {
		return false
	}
	return o.Selection == s.Data.Selection || o.Command == s.Command
}

// AsFirstTried reports whether the options repeat an interrupted command. The result then has the time of that
// command, because an age such as 10m would now select a later moment.
func (o Options) AsFirstTried(cfg config.Config) (_ Options, repeats bool) {
	saved, _ := record.Store{Dir: cfg.StateDir}.LoadRestore() // the plan returns the error
	if !o.repeats(saved) {
		return o, false
	}
	if o.Moment != nil && !saved.Data.Time.IsZero() {
		same := *o.Moment
		same.Time = saved.Data.Time
		o.Moment, o.Selection, o.Command = &same, saved.Data.Selection, saved.Command
	}
	return o, true
}

// hasChosen reports whether an interrupted command has chosen data with this content.
func (r *Restore) hasChosen(content string, o Options) bool {
	return awaitsRepeat(r.saved, time.Now()) && r.saved.Data.Content == content && o.hasLeasesOf(r.saved.Data)
}

func (o Options) hasLeasesOf(d *record.RestoredData) bool {
	return o.DropLeases == d.DropLeases && o.KeepLeases == d.KeepLeases
}

// changesWithRestore reports whether the same options can select other data once a restore has begun.
func (o Options) changesWithRestore() bool {
	info, err := os.Stat(o.Snapshot)
	return o.Moment != nil || err == nil && info.IsDir()
}

// chosenData describes the snapshot for the saved phase.
func (r *Restore) chosenData(ctx context.Context) *record.RestoredData {
	d := &record.RestoredData{Selection: r.options.Selection, Content: r.Job.Source, Revision: r.Contents.Revision, DropLeases: r.Job.DropLeases, KeepLeases: r.options.KeepLeases}
	d.Until = model.LastOf(r.Backup.Time, model.LastOf(r.Replayed.Base.Time, r.Replayed.At.Time))
	if m := r.options.Moment; m != nil {
		d.Time = m.Time
	}
	if r.onStatic() {
		d.Replaces = r.ownSource(ctx)
	}
	for _, m := range r.Contents.Members {
		d.Members = append(d.Members, record.RestoredMember{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs})
	}
	return d
}

// continueSaved takes over the job of the saved restore if its data is still complete, and reports whether it has.
// The snapshot is then not needed. It can be gone, for example with /tmp after a reboot.
func (r *Restore) continueSaved(ctx context.Context, dirs datadir.Dirs) bool {
	d := r.saved.Data
	if d == nil || d.Token == "" {
		return false
	}
	job := successor.NewCluster(dirs, r.self, d.Token, whyRestore)
	if cluster, _, err := job.IDs(); err != nil || cluster != r.saved.Cluster { // the node has another address
		return false
	}
	built, _ := rebuild.Interrupted(dirs) // after these errors, the restore begins again
	data, _ := datadir.Inspect(dirs)
	etcdRuns, _ := datadir.InUse(dirs.Data)
	switch isHeld := r.Managed && r.saved.Phase.Holds(); {
	case built != nil && built.Token == d.Token:
		job = *built
	case data.Cluster != r.saved.Cluster:
		return false
	case isHeld && r.hasStoredSuccessor(ctx, r.saved.Cluster): // the chain of clusters never goes back, so take a new id
		return false
	case isHeld:
	case etcdRuns, r.agentRuns(ctx):
		r.Started = true
	default: // etcd can have changed the data
		return false
	}
	r.Job, r.Continues, r.Contents = job, true, rebuild.Contents{Revision: d.Revision}
	for _, m := range d.Members {
		r.Contents.Members = append(r.Contents.Members, model.Member{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs})
	}
	if r.snapshot == nil {
		r.snapshot = &source.Snapshot{}
	}
	return true
}

// DescribeRepeat says what a command continues, if [Restore.Continues] is set.
func (r *Restore) DescribeRepeat() string {
	if r.Started {
		return fmt.Sprintf("This node has already restored the data of revision %d, on %s, so this command changes nothing. The writes since then stay.", r.Contents.Revision, utc(r.saved.Since))
	}
	return fmt.Sprintf("An interrupted restore has the data of revision %d: %s. If you continue, that data starts as a new cluster. Everything that was written after it is lost.",
		r.Contents.Revision, describePhase(r.saved))
}
