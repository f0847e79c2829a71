package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/cmd/quorumd/backups"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// backupOf returns the backup that --snapshot names, or else the one of [model.History.ChooseBackup].
func backupOf(ctx context.Context, a *cli.App, cluster model.ClusterID, s peer.Status, o recoverOptions) (backup.Snapshot, error) {
	url := a.RunningConfig().Backup.URL
	if url == "" { // the agent also needs backup.url, because it downloads the backup itself
		return backup.Snapshot{}, cli.UsageError{Err: errors.New("no backup URL is configured; to restore a file, run: quorumd restore FILE")}
	}
	a.UI.Say("Looking for backups in %s.", url)
	ctx, cancel := context.WithTimeout(ctx, cli.FindTimeout)
	defer cancel()
	store, err := a.BackupStore(ctx, url)
	if err != nil {
		return backup.Snapshot{}, err
	}
	choice := model.BackupChoice{Last: cluster, Backup: model.StoredSnapshot{Name: s.Cluster.Backup, Final: s.Cluster.BackupComplete}}
	if o.snapshot == "" && !choice.Found() {
		if choice, err = chooseForAgent(ctx, store, cluster, s, o); err != nil {
			return backup.Snapshot{}, err
		}
	}
	chosen, err := store.Info(ctx, cmp.Or(o.snapshot, choice.Backup.Name))
	if err != nil {
		return chosen, err
	}
	if o.snapshot == "" {
		dispute := store.DisputeOf(ctx, chosen.Cluster)
		if dispute.Suspects(chosen) {
			return chosen, chooseCopy(dispute)
		}
		backups.SayDispute(a.UI, dispute)
	}
	chosen.Final = choice.HasAllWrites(chosen.Stored())
	own := []model.ClusterID{choice.Last}
	// Without a tag, only the agent knows the group's cluster, and checks the request.
	if cluster == 0 || !choice.NeedsOtherCluster(chosen.Stored()) {
		own = append(own, chosen.Cluster)
	}
	verdict, err := restore.JudgeBackup(ctx, store, chosen, own, o.otherCluster)
	if err != nil {
		return chosen, cli.UsageError{Err: err}
	}
	if !needsNoRecovery(s) {
		if err := store.CheckKey(ctx, chosen); backup.LacksKey(err) { // the agent retries after any other error
			return chosen, err
		}
		sayVerdict(a.UI, verdict)
	}
	return chosen, nil
}

// chooseForAgent chooses a backup with the agent's own function, if the agent's status names none.
func chooseForAgent(ctx context.Context, store *backup.Store, cluster model.ClusterID, s peer.Status, o recoverOptions) (model.BackupChoice, error) {
	// During the outage of a zone, the agent can choose a backup only after it has received --abandon. It
	// then refuses the request if another backup is newer, or if a witness is still unavailable.
	choosesLater := o.abandon != "" && awaitsWitness(s)
	if err := advice(s); err != nil && !choosesLater {
		return model.BackupChoice{}, err
	}
	h, err := store.History(ctx)
	if err != nil {
		return model.BackupChoice{}, err
	}
	switch c := h.ChooseBackup(cluster); {
	case c.Found():
		return c, nil
	case !c.EndKnown():
		return c, fmt.Errorf("%s; take the name of the right backup from 'quorumd backup list', and add --other-cluster --snapshot NAME", cli.Clean(c.Broken))
	default:
		return c, noBackup(ctx, store, c.Last)
	}
}

// tryRecovery replays the log as the agent would, and corrects its end in r. It returns an error if the result lacks
// writes that the store shows, unless the operator has accepted that.
func tryRecovery(ctx context.Context, a *cli.App, r *recoverOutput, o recoverOptions) error {
	store, err := a.BackupStore(ctx, "")
	var got source.Replayed
	if err == nil {
		got, err = source.Try(ctx, a.RunningConfig(), store, r.Snapshot, a.Step)
	}
	if err != nil {
		return fmt.Errorf("nothing was changed: %w\nTo restore the backup without the log, add: %s", err, shell.Command("--snapshot", r.Snapshot.Name))
	}
	r.Log = got.At
	switch gap := got.Unread.Err(); {
	case o.revision == got.Revision, o.revision == 0 && gap == nil:
		return nil
	case gap == nil:
		return cli.Mistake("the newest data ends at revision %d, so remove --revision; for an earlier moment, use quorumd restore", got.Revision)
	default:
		return backups.Refusal(gap, got.Revision, o.again+" "+shell.Command("--revision", strconv.FormatInt(got.Revision, 10)))
	}
}

// chooseCopy returns the error for a store that has only disputed data.
func chooseCopy(d backup.Dispute) error { return fmt.Errorf("%w with --snapshot", d.Err()) }

// alternatives are the backups that an operator could restore instead of the chosen one.
type alternatives struct {
	// Marked has the newer backups that were passed over because of their marks, the newest first.
	Marked []backup.Snapshot `json:"newer_marked,omitempty"`
	// Confirmed is the newest confirmed backup. It is missing if the chosen one is confirmed.
	Confirmed backup.Snapshot `json:"newest_confirmed,omitzero"`
}

// alternativesTo only warns after an error, because the recovery does not depend on the result.
func alternativesTo(ctx context.Context, a *cli.App, chosen backup.Snapshot, named bool) (found alternatives) {
	ctx, cancel := context.WithTimeout(ctx, cli.FindTimeout)
	defer cancel()
	store, err := a.BackupStore(ctx, "")
	if err == nil && !named {
		var latest backup.Latest
		latest, err = store.Latest(ctx, chosen.Cluster, nil)
		found.Marked = latest.Marked
	}
	if err == nil && !chosen.Confirmed {
		found.Confirmed, err = store.NewestConfirmed(ctx, chosen.Cluster)
	}
	if err != nil {
		a.UI.Say("warning: cannot read the other backups: %s", cli.Clean(err.Error()))
	}
	return found
}

// explainChoice says what is known about the backup that quorumd recover restores.
func explainChoice(ctx context.Context, a *cli.App, r recoverOutput, o recoverOptions) {
	if backups.SayStanding(a.UI, r.Snapshot); r.Snapshot.Marked() {
		backups.SayLaterLog(ctx, a, r.Snapshot)
	}
	if n := len(r.Marked); n > 0 {
		a.UI.Say("The command has passed over newer backups that are marked (%d). The newest one is %s: %s.", n, cli.Clean(r.Marked[0].Name), backups.WhyMarked(r.Marked[0]))
	}
	c := r.Confirmed
	if c.Name == "" {
		return
	}
	args := []string{"--snapshot", c.Name}
	if o.otherCluster || r.Cluster != 0 && r.Cluster != c.Cluster {
		args = append(args, "--other-cluster")
	}
	if o.abandon != "" {
		args = append(args, "--abandon", o.abandon)
	}
	a.UI.Say("The newest confirmed backup is from %s UTC (revision %d). To choose it instead, run: %s",
		c.Time.UTC().Format(time.DateTime), c.Revision, cli.Clean(shell.Command("quorumd recover", args...)))
}

// noBackup returns why quorumd recover chooses no backup of a cluster.
func noBackup(ctx context.Context, store *backup.Store, cluster model.ClusterID) error {
	if dispute := store.DisputeOf(ctx, cluster); dispute != nil {
		return chooseCopy(dispute)
	}
	if latest, err := store.Latest(ctx, cluster, nil); err == nil && len(latest.Marked) > 0 {
		last := latest.Marked[0]
		return fmt.Errorf("all backups of cluster %s are marked, so their data can be wrong. The newest one is marked because %s. To choose it anyway, run: %s",
			cluster, backups.WhyMarked(last), shell.Command("quorumd recover --snapshot", last.Name))
	}
	return fmt.Errorf("there is no backup of cluster %s. If it has just replaced an older cluster, run 'quorumd backup list', and choose a backup of that cluster with --snapshot NAME --other-cluster", cluster)
}
