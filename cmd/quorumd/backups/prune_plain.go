package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/access"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// plainPruner runs quorumd backup prune --plain.
type plainPruner struct {
	present *backup.Store
	// stores are those that lose their plain backups. The present one is last.
	stores  []*backup.Store
	cluster model.ClusterID
}

func newPlainPruner(ctx context.Context, a *cli.App, f pruneFlags) (p plainPruner, err error) {
	cfg := a.RunningConfig()
	switch {
	case f.keep != backup.Retention{}:
		return p, cli.Mistake("--plain cannot be used together with the flags --keep...")
	case cfg.Backup.URL == "":
		return p, cli.Mistake("--plain needs a newer backup in backup.url: run the command on a member, or set that key")
	}
	if p.present, err = a.BackupStore(ctx, ""); err != nil {
		return p, err
	}
	urls := []string{f.url}
	if f.url == "" {
		urls = append(access.FormerStores(cfg), cfg.Backup.URL)
	}
	for _, url := range urls {
		store := p.present
		if !access.IsSameStore(url, cfg.Backup.URL) {
			store, err = a.BackupStore(ctx, url)
		} else if !store.Keys().Encrypts() {
			continue // its plain backups are the regular ones
		}
		if err != nil {
			return p, err
		}
		p.stores = append(p.stores, store)
	}
	if len(p.stores) == 0 {
		return p, cli.Mistake("this node does not encrypt the backups in %s, and knows no former store: turn encryption on (docs/backups.md, Encrypt the backups), or name a former store with --url", cfg.Backup.URL)
	}
	p.cluster, err = clusterToPrune(ctx, a, f)
	return p, err
}

// plan returns a plan for each store that has plain files. unread has the errors of the other stores, which must not
// keep the plain backups in the ones that can be read.
func (p plainPruner) plan(ctx context.Context, replacement backup.Snapshot) (plans []backup.PlainPlan, unread error) {
	plans = []backup.PlainPlan{}
	for _, store := range p.stores {
		if plan, err := p.present.PlanPlain(ctx, store, replacement); err != nil {
			unread = errors.Join(unread, err)
		} else if !plan.Empty() {
			plans = append(plans, plan)
		}
	}
	return plans, unread
}

// readReplacement returns the newest backup after it has read all of it with this node's keys.
func (p plainPruner) readReplacement(ctx context.Context) (backup.Snapshot, error) {
	b, err := p.present.Replacement(ctx, p.cluster)
	if err == nil {
		err = p.present.Download(ctx, b, io.Discard)
	}
	if err != nil {
		return b, fmt.Errorf("no plain backup is deleted without a usable newer one: %w", err)
	}
	return b, nil
}

func prunePlain(ctx context.Context, a *cli.App, f pruneFlags) error {
	p, err := newPlainPruner(ctx, a, f)
	if err != nil {
		return err
	}
	replacement, err := p.readReplacement(ctx)
	if err != nil {
		return err
	}
	plans, unread := p.plan(ctx, replacement)
	if err := printPlainPlans(a.UI, f.output.Value, plans); err != nil {
		return err
	}
	if f.dryRun && len(plans) > 0 {
		a.UI.Say("Nothing was deleted.")
		return unread
	}
	if slices.ContainsFunc(plans, backup.PlainPlan.Changes) {
		a.UI.Say("%s is complete, and stays. The moments that need a plain backup can no longer be restored.", replacement.Name)
		if err := p.remove(ctx, a, f.yes, plans, replacement); err != nil {
			return err
		}
		plans, unread = p.plan(ctx, replacement)
	}
	for _, left := range plans {
		unread = errors.Join(unread, fmt.Errorf("%s still has plain files: run 'quorumd backup now' and 'quorumd verify', and repeat this command; "+
			"for those that stay, see docs/backups.md, Remove the plain backups", left.URL))
	}
	if unread == nil {
		a.UI.Say("No plain backup is left.")
	}
	return unread
}

// remove asks, and checks again. The data can go back, or a comparison can mark the replacement, while the question waits.
func (p plainPruner) remove(ctx context.Context, a *cli.App, yes bool, plans []backup.PlainPlan, replacement backup.Snapshot) error {
	return a.AskAndRequest(ctx, yes, cli.NodeChange{
		Check: func(ctx context.Context) ([]string, error) {
			if _, err := p.present.Replacement(ctx, p.cluster); err != nil {
				return nil, err
			}
			now, err := p.present.Info(ctx, replacement.Name)
			if now.Marked() {
				return []string{replacement.Name + " is marked"}, err
			}
			return []string{replacement.Name + " is good"}, err
		},
		Ask: func(ctx context.Context) error { return a.UI.Confirm(ctx, yes) },
		Act: func(ctx context.Context) (err error) {
			for _, plan := range plans {
				err = errors.Join(err, plan.Remove(ctx))
			}
			return err
		},
	})
}

func printPlainPlans(u *cli.UI, format string, plans []backup.PlainPlan) error {
	if format == "json" {
		return u.JSON(plans)
	}
	for _, p := range plans {
		u.Say("Plain backups in %s: %d to keep, %d to delete. Plain ranges of the log: %d.", cli.Clean(p.URL), len(p.Snapshots)-len(p.Snapshots.ToDelete()), len(p.Snapshots.ToDelete()), p.Log)
		if len(p.Snapshots) == 0 {
			continue
		}
		if err := printPlan(u, format, p.Snapshots); err != nil {
			return err
		}
	}
	return nil
}
