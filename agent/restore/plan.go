package restore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/agent/restore/successor"
)

// Plan checks whether the snapshot can be restored on this node now.
func Plan(ctx context.Context, cfg config.Config, o Options) (*Restore, error) {
	var snapshot *source.Snapshot
	o, repeats := o.AsFirstTried(cfg)
	if !repeats { // a wrong argument is the most likely error, so report it first
		var err error
		if snapshot, err = openForPlan(ctx, cfg, o); err != nil {
			return nil, err
		}
	}
	r, err := openRestore(ctx, cfg, o)
	if err != nil {
		if snapshot != nil {
			snapshot.Close()
		}
		return nil, err
	}
	r.snapshot, r.options = snapshot, o
	if err := r.plan(ctx, o); err != nil {
		r.Close()
		return nil, err
	}
	return r.planWith(ctx, o.Command, r.checkRestore)
}

// openForPlan returns the checked snapshot that the options select.
func openForPlan(ctx context.Context, cfg config.Config, o Options) (*source.Snapshot, error) {
	dataDir := cmp.Or(o.DataDir, cfg.Etcd.DataDir)
	guard := reserve.Guard{Data: dataDir, Use: model.EssentialFile}
	if o.DryRun { // etcd runs, and needs its reserve
		guard = source.GuardOf(cfg)
		guard.Data = dataDir
	}
	snapshot, err := openSource(ctx, cfg, o, source.Options{NoChecksum: o.NoChecksum, Stdin: o.Stdin, Store: o.Store, Keys: o.Keys,
		TempDirs: source.TempDirs(dataDir), Guard: guard, Progress: o.Progress})
	if errors.Is(err, rebuild.ErrInUse) && filepath.Clean(o.Snapshot) == filepath.Clean(cfg.Etcd.DataDir) {
		return nil, fmt.Errorf("%w. To stop this node's etcd, run: %s", err, stopForRestore)
	}
	return snapshot, err
}

// resumes returns an interrupted job with the current path of its snapshot. ok is false if the job has
// other data than next.
func resumes(old *rebuild.Job, next rebuild.Job) (j rebuild.Job, ok bool) {
	if old == nil || old.Source != next.Source || old.DropLeases != next.DropLeases {
		return j, false
	}
	j = *old
	j.Snapshot, j.NoChecksum = next.Snapshot, next.NoChecksum
	return j, true
}

// plan checks everything that could prevent the restore, and prepares the job.
func (r *Restore) plan(ctx context.Context, o Options) error {
	dirs, err := r.unit.Dirs().FindForStart(ctx)
	if err != nil {
		return err
	}
	if mount, err := r.unit.Dirs().MissingMount(ctx); err != nil {
		return err
	} else if mount != "" {
		return fmt.Errorf("the volume for etcd's data is not mounted: mount it, and repeat this command; to mount it, run: %s", shell.Command("systemctl start", mount))
	}
	if err := r.checkMounted(); err != nil {
		return err
	}
	if err := r.chooseData(ctx, dirs, o); err != nil || r.Started {
		return err
	}
	isRepeat := r.saved.Data != nil && r.saved.Data.Selection == o.Selection && !o.DryRun
	if isRepeat && r.seen.serves(r.saved.Cluster) {
		return r.refuseHealthy(r.saved.Cluster) // by now, the snapshot would count as that of another cluster
	}
	if r.Continues {
		return r.checkOldCluster(ctx, o)
	}
	r.Job = successor.NewCluster(dirs, r.self, "restored-"+rand.Text(), whyRestore)
	r.Job.Snapshot, r.Job.Source, r.Job.NoChecksum = r.snapshot.Path, r.snapshot.ID(), r.snapshot.NoChecksum || r.snapshot.Private()
	r.Job.DropLeases = o.DropLeases
	return r.checkJob(ctx, o)
}

// chooseData continues the saved restore if the options mean its data. Otherwise it takes the snapshot.
func (r *Restore) chooseData(ctx context.Context, dirs datadir.Dirs, o Options) (err error) {
	if r.snapshot == nil {
		repeats := o.repeats(r.saved)
		if repeats && o.changesWithRestore() && r.continueSaved(ctx, dirs) {
			return nil
		}
		if r.snapshot, err = openForPlan(ctx, r.cfg, o); err != nil {
			if !repeats || ctx.Err() != nil || !r.continueSaved(ctx, dirs) {
				return err
			}
			o.Report("continuing with the data that the interrupted command has read, because of this error: " + err.Error())
			return nil
		}
	}
	s := r.snapshot
	r.Contents, r.Entry, r.Backup, r.Replayed = s.Contents, s.Entry, s.Backup, s.Replayed
	if r.hasChosen(s.ID(), o) && !o.DryRun {
		r.continueSaved(ctx, dirs)
	}
	return nil
}

// checkRestore is the check that a restore repeats after its question.
func (r *Restore) checkRestore(ctx context.Context) ([]string, error) {
	if r.options.DryRun || r.Started || r.Gap != nil {
		return nil, nil
	}
	if err := cmp.Or(r.checkMounted(), r.checkNoRival(0)); err != nil {
		return nil, err
	}
	facts := r.otherClusters(0)
	if !r.Continues && !r.snapshot.Private() {
		info, err := os.Stat(r.snapshot.Path)
		if err != nil {
			return nil, err
		}
		facts = append(facts, fmt.Sprintf("%s has %d bytes, and was written at %s", r.snapshot.Path, info.Size(), info.ModTime().UTC().Format(time.RFC3339Nano)))
	}
	return facts, r.checkOthers(ctx, r.options)
}

// checkJob returns an error if the job must not run now. It replaces the job with an interrupted one
// that has the same snapshot. That job can be months old, so its checks of the old cluster no longer
// prove anything.
func (r *Restore) checkJob(ctx context.Context, o Options) error {
	old, err := rebuild.Interrupted(r.Job.Dirs)
	if err != nil {
		return err
	}
	job, resumed := resumes(old, r.Job)
	if resumed = resumed && (r.saved.Data == nil || o.hasLeasesOf(r.saved.Data)); resumed {
		r.Job = job
	}
	o.OtherCluster = o.OtherCluster || resumed || r.hasChosen(r.Job.Source, o)
	if o.Lacks != nil {
		r.Gap = o.Lacks(r.Replayed)
	}
	// The advice in the verdict depends on this.
	r.MustStop = r.Gap != nil && !o.DryRun && (r.checkOldCluster(ctx, o) != nil || r.checkOthers(ctx, o) != nil)
	if err := r.judgeData(ctx, o); err != nil {
		return err
	}
	if isOtherData := r.saved.Data != nil && r.saved.Data.Content != r.Job.Source; isOtherData && r.saved.Phase.Holds() {
		r.Verdict.Warnings = append(r.Verdict.Warnings, fmt.Sprintf("this is not the data of the unfinished restore on this node, which has read revision %d from %s; this command replaces that restore",
			r.saved.Data.Revision, r.saved.Data.Selection))
	}
	if r.Gap != nil && !o.DryRun {
		return context.Cause(ctx)
	}
	if err := r.checkOldCluster(ctx, o); err != nil || resumed { // an interrupted job can already use its disk space
		return err
	}
	return r.Job.CheckSpace()
}

// checkMounted returns an error if a mount of this node's member is missing. The mount would later
// hide restored data, or bring back data that should be archived. So would the end of a mount that hides the data.
func (r *Restore) checkMounted() error {
	rec, err := r.store.Load()
	if err != nil || !r.Managed || rec.Instance != r.self.Instance {
		return err
	}
	path, err := datadir.Unmounted(rec.Volume.Mounts.Paths())
	if err != nil {
		return err
	}
	if path != "" {
		return notMounted(path)
	}
	return CheckDataInReach(r.store.Dir)
}

// checkOldCluster returns an error if the old cluster still serves.
func (r *Restore) checkOldCluster(ctx context.Context, o Options) error {
	if o.DryRun {
		return nil
	}
	o.Report("checking that the old cluster is lost")
	if !r.Managed {
		if err := r.findOldMembers(ctx); err != nil {
			return err
		}
	}
	if err := r.checkLost(ctx); err != nil {
		return err
	}
	// A member that has returned during that wait has not had the time for an election.
	return r.checkStillAlone(ctx, 0)
}

// electionTime is longer than an election of etcd.
const electionTime = 10 * time.Second

// checkLost returns an error if a member responds, or if requests fail because of certificates or
// the password. The cluster may then be healthy. checkLost retries for 10 seconds (electionTime),
// because even a healthy cluster does not respond during an election.
func (r *Restore) checkLost(ctx context.Context) error {
	client, err := r.client()
	if err != nil {
		return err
	}
	defer client.Close()
	client.SetEndpoints(r.clientURLs())
	for until := time.Now().Add(electionTime); ; {
		list, err := client.Members(ctx)
		switch {
		case err == nil:
			return r.refuseHealthy(list.Cluster)
		case etcd.Classify(err) == etcd.Inconclusive:
			return fmt.Errorf("the cluster may be healthy, because its members reject this request: %w. Correct the certificates or the password in %s. If the cluster is lost, run this on all nodes first: %s",
				err, config.DefaultPath, r.stopCommand())
		case time.Now().After(until):
			return nil
		}
		if !sleep.For(ctx, time.Second) {
			return ctx.Err()
		}
	}
}
