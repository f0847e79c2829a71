package backups

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/backup/undelete"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/daemon"
	"github.com/quorumd/quorumd/agent/etcd/keychange"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// undeleteFlags are the flags of quorumd backup undelete. Exactly one of moment, deleted, changed and revert is set.
type undeleteFlags struct {
	job         undelete.Job
	moment      *source.Moment
	deleted     keychange.Revisions
	changed     keychange.Revisions
	revert      keychange.Run
	cluster     model.ClusterID // of deleted, changed and revert, or 0 for the running one
	history     int             // of that cluster, or 0
	url         string
	dryRun, yes bool
	output      *cli.Choice
}

func backupUndeleteCommand(a *cli.App) *cobra.Command {
	var f undeleteFlags
	var match, exclude, deleted, changed []string
	cmd := &cobra.Command{
		Use:   "undelete",
		Short: "Write deleted or overwritten keys back, while the cluster keeps running",
		Long: `Write deleted or overwritten keys back. The command shows the keys, and asks before it writes.
Run it on a member, because it uses the agent's certificate and password. Choose the keys in
one of these ways:

  --deleted             those that were deleted at these revisions. Each gets the last value that
                        it had before, without Kubernetes' mark for deletion.
                        'quorumd backup deletions' prints this command for each mistake.
  --changed             those that were changed, deleted or created at these revisions. Each gets
                        its state from before, unless a client has written or deleted it since.
                        'quorumd backup history' prints this command for the last request.
  --revision or --time  those that existed at this moment, with their values of that moment.
  --latest              those in the newest backup. Without backup.log.every, that is the newest
                        snapshot, so this undoes a delete until the next snapshot is made.
  --revert              those that an earlier run has changed. Each run prints this command.

A key with a later value of a client is named, and stays as it is, unless you add --overwrite.
Even then, a key is changed only if no client has written it since the list was shown. So you
can repeat the command after an error. At the end, it reads the keys back.

The keys get new revisions, in the order in which they were created. The command never writes
quorumd's own keys. With --leases, a key gets its old lease. If that lease has ended, it begins
again with its whole TTL.

A pattern must match the whole key. A * matches any bytes, also slashes. Write \* for a star,
\\ for a backslash, and \x0a for any byte.`,
		Example: `  quorumd backup undelete --deleted 1820-1851 --match '/app/*'
  quorumd backup undelete --deleted 1820-1851 --exclude '/app/sessions/*' --dry-run
  quorumd backup undelete --changed 2410 --match '/app/*'
  quorumd backup undelete --time 10m --match /app/password --overwrite
  quorumd backup undelete --latest --match '/app/*'`,
		Args: cobra.NoArgs,
	}
	f.output = cli.OutputFlag(cmd, "text", "json")
	moment, flags := AddMomentFlags(cmd), cmd.Flags()
	a.BackupKeyFlag(cmd)
	urlFlag(cmd, &f.url)
	flags.StringArrayVar(&deleted, "deleted", nil, "undo the deletions at these revisions, such as 1820 or 1820-1851,1860; can be repeated")
	flags.StringArrayVar(&changed, "changed", nil, "undo all changes at these revisions, such as 2410 or 2410-2415; can be repeated")
	flags.StringVar((*string)(&f.revert), "revert", "", "undo the earlier run of this command that has printed this name")
	flags.IntVar(&f.history, "history", 0, "if the cluster's data went back: the number of the history to which the revisions belong")
	flags.StringArrayVar(&match, "match", nil, "pattern for the keys; can be repeated")
	flags.StringArrayVar(&exclude, "exclude", nil, "pattern for keys to leave out; can be repeated")
	flags.BoolVar(&f.job.Overwrite, "overwrite", false, "also change the keys that other clients have written since")
	flags.BoolVar(&f.job.Leases, "leases", false, "also write the keys that had a lease, such as locks")
	flags.BoolVar(&f.dryRun, "dry-run", false, "list all keys that the command would write, and change nothing")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if flags.Changed("deleted") || flags.Changed("changed") || flags.Changed("revert") {
			err = f.selectInLog(moment, strings.Join(deleted, ","), strings.Join(changed, ","))
		} else if f.moment, err = moment.Moment(); err == nil && (f.moment == nil || len(match) == 0) {
			err = cli.Mistake("either --deleted, or a moment and a pattern are required, for example --time 10m --match '/app/*'; to get the whole command, run: quorumd backup deletions")
		}
		if err != nil {
			return err
		}
		if err := f.selectHistory(); err != nil {
			return err
		}
		if f.job.Patterns, err = parsePatterns(match); err != nil {
			return err
		}
		if f.job.Exclude, err = parsePatterns(exclude); err != nil {
			return err
		}
		return runUndelete(cmd.Context(), a, f)
	}
	return cmd
}

// selectInLog reads --deleted, --changed or --revert.
func (f *undeleteFlags) selectInLog(m *MomentFlags, deleted, changed string) (err error) {
	set := m.cmd.Flags().Changed
	selections := slices.DeleteFunc([]string{"deleted", "changed", "revert", "revision", "time", "latest"}, func(name string) bool { return !set(name) })
	switch {
	case len(selections) > 1:
		return cli.Mistake("only one of --deleted, --changed, --revert, --revision, --time and --latest is allowed")
	case set("revert") && f.revert.After() < 1:
		return cli.Mistake("invalid --revert %q: must be the name that the earlier run has printed, such as 1902-k3j5", f.revert)
	case set("changed"):
		if err := f.changed.UnmarshalText([]byte(changed)); err != nil {
			return cli.Mistake("invalid --changed: %w; to get the whole command, run quorumd backup history with the key", err)
		}
	case set("deleted"):
		if err := f.deleted.UnmarshalText([]byte(deleted)); err != nil {
			return cli.Mistake("invalid --deleted: %w; to get the whole command, run: quorumd backup deletions", err)
		}
	}
	f.job.Leases = f.job.Leases || set("revert") // the run has changed these keys, whatever their leases were
	f.cluster, err = parseCluster(m.cluster)
	return err
}

// selectHistory checks --history, and applies it to the moment.
func (f *undeleteFlags) selectHistory() error {
	switch {
	case f.history < 0:
		return cli.Mistake("invalid --history %d: the first history has the number 1", f.history)
	case f.history == 0 || f.moment == nil:
	case f.moment.Revision == 0:
		return cli.Mistake("--history says to which history a revision belongs: remove it, or use --revision")
	default:
		f.moment.History = f.history
	}
	return nil
}

// runningHistory returns the value of --history for the writes of the running cluster. It returns 0 if the cluster has
// only one, and after an error, because the command then asks for the flag if it needs it.
func runningHistory(ctx context.Context, a *cli.App, running model.ClusterID) int {
	ctx, cancel := context.WithTimeout(ctx, cli.FindTimeout)
	defer cancel()
	store, err := a.BackupStore(ctx, "")
	if err != nil {
		return 0
	}
	if breaks, _ := store.Breaks(ctx, running); len(breaks) > 0 {
		return len(breaks) + 1
	}
	return 0
}

func parsePatterns(texts []string) (all []keychange.Pattern, _ error) {
	for _, text := range texts {
		p, err := keychange.ParsePattern(text)
		if err != nil {
			return nil, cli.UsageError{Err: err}
		}
		all = append(all, p)
	}
	return all, nil
}

func runUndelete(ctx context.Context, a *cli.App, f undeleteFlags) error {
	cfg := a.RunningConfig()
	unwritten := func(err error) error { return fmt.Errorf("no key was written: %w", err) }
	canRevert := cfg.Backup.Log.Every > 0
	if f.job.Overwrite && !canRevert {
		return cli.Mistake("--overwrite needs backup.log.every, because only the stored log keeps the values that it replaces; without the log, delete these keys yourself, and repeat the command without that flag")
	}
	store, err := a.BackupStore(ctx, f.url)
	if err != nil {
		return err
	}
	if f.job.Client, err = daemon.CommandClient(cfg); err != nil {
		return unwritten(err)
	}
	defer f.job.Client.Close()
	f.job.User = etcdUser(cfg.Etcd)
	running, revision, err := f.job.Client.Revision(ctx)
	if err != nil {
		return unwritten(fmt.Errorf("%w; the command needs a cluster that serves, and a user (now %q) that may read the keys below /quorumd/", err, f.job.User))
	}
	seen := witnessFor(ctx, a, f.url)
	source, err := openKeys(ctx, a, &f, store, seen, running)
	if err != nil {
		return unwritten(seen.WithOtherNodes(err))
	}
	defer source.close()
	plan, err := f.job.Plan(ctx)
	if err != nil {
		return unwritten(err)
	}
	if losesValues := len(plan.Replace)+len(plan.Remove) > 0; f.changed != nil && losesValues && !canRevert && !f.dryRun {
		return unwritten(errors.New("--changed would replace values, and only the stored log can keep them: set backup.log.every, and repeat the command"))
	}
	r := newUndeleteReport(a.UI, f, source, plan)
	r.sayPlan(running)
	if f.dryRun || plan.Steps() == 0 {
		return cmp.Or(r.print(), source.unread)
	}
	WarnOf(a.UI, source.unread)
	return a.AskAndRequest(ctx, f.yes, cli.NodeChange{
		// The keys are no facts, because each write itself checks that no client has changed its key.
		Check: func(ctx context.Context) ([]string, error) { return nil, checkSameData(ctx, f.job, running, revision) },
		Ask:   func(ctx context.Context) error { return a.UI.Confirm(ctx, f.yes) },
		Act: func(ctx context.Context) error {
			done, err := plan.Write(ctx, keyProgress(a.UI, plan.Steps()))
			if canRevert && (done.Changed() > 0 || done.Unsure) {
				r.Revert = placeOfLog(a, "", 0).undelete(0, runningHistory(ctx, a, running), "--revert", string(plan.Run))
			}
			return cmp.Or(r.finish(done, err), source.unread)
		},
	})
}

// checkSameData returns an error if etcd's data was replaced since a cluster had a revision.
func checkSameData(ctx context.Context, job undelete.Job, cluster model.ClusterID, revision int64) error {
	return cli.AgentWait{}.Until(ctx, func() error {
		clusterNow, revisionNow, err := job.Client.Revision(ctx)
		switch {
		case err != nil:
			return cli.Absent{Err: fmt.Errorf("%w; repeat the command when the cluster serves", err)}
		case clusterNow != cluster || revisionNow < revision:
			return fmt.Errorf("etcd's data was replaced: the list is for cluster %s at revision %d, but cluster %s now serves revision %d; to get a new list, repeat the command",
				cluster, revision, clusterNow, revisionNow)
		}
		return nil
	})
}

// keySource is where the earlier states of the keys are from.
type keySource struct {
	cluster model.ClusterID
	// revision is that of the moment, or the last one before the changes to undo.
	revision int64
	// unread names what the command was asked for, and could not read.
	unread error
	close  func()
}

// openKeys reads the states that the flags select, and adds them to their job.
func openKeys(ctx context.Context, a *cli.App, f *undeleteFlags, store *backup.Store, seen witness, running model.ClusterID) (s keySource, err error) {
	ctx, end := backup.AsJob(ctx)
	defer end()
	cfg := a.RunningConfig()
	log := undelete.Log{Replayer: source.Replayer(cfg, store, a.Step), Cluster: cmp.Or(f.cluster, running), Witness: seen.Witness,
		Number: f.history, Match: f.job.Patterns, Exclude: f.job.Exclude}
	if log.History, err = store.History(ctx); err != nil {
		return s, err
	}
	if f.moment != nil {
		return openMoment(ctx, a, f, store, seen, log)
	}
	switch {
	case f.revert != "":
		s.revision = f.revert.After()
		f.job.Logged, err = log.Written(ctx, f.revert)
	case f.changed != nil:
		s.revision = f.changed[0].First - 1
		f.job.Logged, err = log.Changed(ctx, f.changed)
	default:
		s.revision = f.deleted[0].First - 1
		f.job.Logged, err = log.Deleted(ctx, f.deleted)
	}
	if err != nil {
		return s, err
	}
	return keySource{log.Cluster, s.revision, f.job.Logged.Unread.Err(), f.job.Logged.Close}, nil
}

// openMoment gets the log of the running cluster.
func openMoment(ctx context.Context, a *cli.App, f *undeleteFlags, store *backup.Store, seen witness, log undelete.Log) (keySource, error) {
	unread := seen.unreadFor(ctx, store, *f.moment)
	data, err := undelete.OpenFor(ctx, a.RunningConfig(), store, *f.moment, log.Cluster, a.Step)
	if err != nil {
		return keySource{}, err
	}
	f.job.Snapshot, log.Cluster, log.Base = data.Path, data.Cluster, data.Backup.Name
	if isLatest := f.moment.Revision == 0 && f.moment.Time.IsZero(); !isLatest {
		a.Step("looking for changes after that moment")
		later, gaps, err := log.After(ctx, data.Contents.Revision)
		// The moment itself is whole, so this changes no exit code.
		if f.job.Later = later; cmp.Or(err, gaps.Err()) != nil {
			WarnOf(a.UI, fmt.Errorf("the command cannot name all keys that have changed after that moment: %w", cmp.Or(err, gaps.Err())))
		}
	}
	return keySource{data.Cluster, data.Contents.Revision, errors.Join(data.Replayed.Unread.Err(), unread), data.Close}, nil
}

// etcdUser returns the name under which etcd knows the agent.
func etcdUser(c config.Etcd) string {
	if pair, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile); err == nil && c.Username == "" {
		return pair.Leaf.Subject.CommonName
	}
	return c.Username
}
