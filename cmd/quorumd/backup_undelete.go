package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/assemble"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/restore"
)

// undeleteFlags are the flags of quorumd backup undelete.
type undeleteFlags struct {
	job         restore.Undelete
	moment      restore.Moment
	url         string
	dryRun, yes bool
	output      *choice
}

func (a *app) backupUndeleteCommand() *cobra.Command {
	var f undeleteFlags
	var patterns []string
	cmd := &cobra.Command{
		Use:   "undelete",
		Short: "Write deleted keys back, while the cluster keeps running",
		Long: `Write back the keys that existed at a moment, match a pattern, and are missing now. The command
shows these keys, and asks before it writes. 'quorumd backup deletions' prints the flags for
each mistake. Run the command on a member, because it uses the agent's certificate and password.

The keys get their old values and new revisions, in the order in which they were created. The
command never changes a key that exists, so you can repeat it after an error. It never writes
quorumd's own keys. With --leases, a key gets its old lease. If that lease has ended, it begins
again with its whole TTL.

A pattern must match the whole key. A * matches any bytes, also slashes. Write \* for a star,
\\ for a backslash, and \x0a for any byte.`,
		Example: `  quorumd backup undelete --revision 1819 --match '/app/*'
  quorumd backup undelete --time 10m --match '/registry/*/shop/*' --match /registry/namespaces/shop
  quorumd backup undelete --time 10m --match '*' --dry-run`,
		Args: cobra.NoArgs,
	}
	f.output = outputFlag(cmd, "text", "json")
	moment := addMomentFlags(cmd)
	urlFlag(cmd, &f.url)
	cmd.Flags().StringArrayVar(&patterns, "match", nil, "pattern for the keys; can be repeated")
	cmd.Flags().BoolVar(&f.job.Leases, "leases", false, "also write the keys that had a lease, such as locks")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "list all keys that the command would write, and change nothing")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		m, err := moment.moment()
		if err != nil {
			return err
		}
		if m == nil || len(patterns) == 0 {
			return mistake("a moment and a pattern are required, for example --time 10m --match '/app/*'; to find both, run: quorumd backup deletions")
		}
		for _, text := range patterns {
			p, err := restore.ParsePattern(text)
			if err != nil {
				return usageError{err}
			}
			f.job.Patterns = append(f.job.Patterns, p)
		}
		f.moment = *m
		return a.undelete(cmd.Context(), f)
	}
	return cmd
}

// undeleteResult is the result of quorumd backup undelete as JSON.
type undeleteResult struct {
	Cluster  model.ClusterID `json:"cluster"`
	Revision int64           `json:"revision"`
	// Missing has each key that the command would write, as the pattern that matches only this key.
	Missing  []restore.Pattern `json:"missing"`
	Written  int               `json:"written"`
	Existing int               `json:"existing"`
	Leased   int               `json:"left_out_with_lease"`
}

func (a *app) undelete(ctx context.Context, f undeleteFlags) error {
	cfg := a.runningConfig()
	unwritten := func(err error) error { return fmt.Errorf("no key was written: %w", err) }
	store, err := a.backupStore(ctx, f.url)
	if err != nil {
		return err
	}
	if f.job.Client, err = assemble.CommandClient(cfg); err != nil {
		return unwritten(err)
	}
	defer f.job.Client.Close()
	f.job.User = etcdUser(cfg.Etcd)
	running, _, err := f.job.Client.Revision(ctx)
	if err != nil {
		return unwritten(fmt.Errorf("%w; the command needs a cluster that serves, and a user (now %q) that may read the keys below /quorumd/", err, f.job.User))
	}
	seen := a.witness(ctx, f.url)
	unread := seen.unreadFor(ctx, store, f.moment)
	data, err := restore.OpenFor(ctx, cfg, store, f.moment, running, a.step)
	if err != nil {
		return unwritten(seen.withOtherNodes(err))
	}
	defer data.Close()
	f.job.Snapshot, unread = data.Path, errors.Join(data.Replayed.Unread.Err(), unread)
	plan, err := f.job.Plan(ctx)
	if err != nil {
		return unwritten(err)
	}
	r := undeleteResult{Cluster: data.Cluster, Revision: data.Contents.Revision, Missing: []restore.Pattern{}, Existing: plan.Existing, Leased: plan.Leased}
	for _, k := range plan.Missing {
		r.Missing = append(r.Missing, restore.Pattern{k.Name})
	}
	a.ui.sayUndelete(r, plan.Size(), running)
	if f.dryRun || len(r.Missing) == 0 {
		return cmp.Or(a.ui.undeleted(f, r), unread)
	}
	a.ui.sayFirstKeys(r.Missing)
	a.ui.warnOf(unread)
	if err := a.ui.confirm(ctx, f.yes); err != nil {
		return err
	}
	done, err := plan.Write(ctx, a.ui.keyProgress(len(r.Missing)))
	r.Written, r.Existing = done.Written, r.Existing+done.Existing
	if err != nil {
		err = stoppedAfter(err, done, len(r.Missing))
	}
	return cmp.Or(errors.Join(err, a.ui.undeleted(f, r)), unread)
}

// stoppedAfter adds to an error how far the command has come.
func stoppedAfter(err error, done restore.Undeleted, total int) error {
	more := ""
	if done.Unsure {
		more = ", and possibly one more"
	}
	return fmt.Errorf("%w\nthe command has written %d of %s%s, and has overwritten none; to write the rest, repeat it", err, done.Written, countKeys(total), more)
}

// etcdUser returns the name under which etcd knows the agent.
func etcdUser(c config.Etcd) string {
	if pair, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile); err == nil && c.Username == "" {
		return pair.Leaf.Subject.CommonName
	}
	return c.Username
}

// sayUndelete compares the moment with the running cluster.
func (u *ui) sayUndelete(r undeleteResult, size int64, running model.ClusterID) {
	u.say("Keys that match at revision %d: %d", r.Revision, len(r.Missing)+r.Existing+r.Leased)
	u.say("  missing now, to be written: %d (%s)", len(r.Missing), model.Megabytes(size))
	if r.Existing > 0 {
		u.say("  present now, left as they are: %d", r.Existing)
	}
	if r.Leased > 0 {
		u.say("  missing now, but left out because of their leases: %d (to write them, add --leases)", r.Leased)
	}
	if r.Cluster != running {
		u.say("The keys are from cluster %s, and the running cluster is %s.", r.Cluster, running)
	}
}

// shownKeys is how many keys the question shows.
const shownKeys = 50

func (u *ui) sayFirstKeys(keys []restore.Pattern) {
	u.say("The command writes these keys, in this order:")
	for _, key := range keys[:min(len(keys), shownKeys)] {
		u.say("  %.200s", key)
	}
	if more := len(keys) - shownKeys; more > 0 {
		u.say("  and %d more; to list all, add --dry-run", more)
	}
}

// keyProgress returns a function that reports the progress of a long run.
func (u *ui) keyProgress(total int) func(restore.Undeleted) {
	last := time.Now()
	return func(done restore.Undeleted) {
		if time.Since(last) >= transferEvery {
			last = time.Now()
			u.say("written %d of %d keys", done.Written, total)
		}
	}
}

// undeleted prints the result.
func (u *ui) undeleted(f undeleteFlags, r undeleteResult) error {
	if f.output.value == "json" {
		return u.json(r)
	}
	if !f.dryRun {
		_, err := fmt.Fprintf(u.out, "Wrote %s.\n", countKeys(r.Written))
		return err
	}
	for _, key := range r.Missing {
		if _, err := fmt.Fprintln(u.out, key); err != nil {
			return err
		}
	}
	return nil
}
