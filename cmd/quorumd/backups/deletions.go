package backups

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/backup/undelete"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/keychange"
	"github.com/quorumd/quorumd/agent/host/paths"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func backupDeletionsCommand(a *cli.App) *cobra.Command {
	var from, cluster string
	var since time.Duration
	var least int64
	var leases bool
	cmd := &cobra.Command{
		Use:   "deletions",
		Short: "Show when and by which user many keys were deleted, and how to get them back",
		Long: `Replay the stored log, and list each group of deletions that has removed many keys. A group is
one request, or the deletions that one user has made in related directories without a pause
of ten seconds. For Kubernetes, a group also has all that was deleted with a namespace, a
definition or an owner. Below the list, the command prints the 'quorumd backup undelete' for
each of the largest groups. It names exactly the deletions of that group.

TIME and REVISION are those of the first deletion. A ~ marks a time that is only an estimate.
Such a time groups no deletions. The command sums these up below the list, so that you can choose.
KEY is the key or the prefix in the request, or has patterns for the keys of several requests.
USER is the login, or else the name in the client's certificate. etcd's HTTP gateway can forward
requests with the name of etcd's own certificate, so such a name is followed by "or gateway".

If the command cannot read the whole period, it lists what it has found, names the missing
parts, and exits with 6. It needs backup.log.every, and changes neither the cluster nor the store.`,
		Example: `  quorumd backup deletions
  quorumd backup deletions --since 48h --min-keys 1`,
		Args: cobra.NoArgs,
	}
	output := cli.OutputFlag(cmd, "table", "json")
	a.BackupKeyFlag(cmd)
	urlFlag(cmd, &from)
	cmd.Flags().StringVar(&cluster, "cluster", "", "read only the cluster with this id (default: the newest one, and those that it has replaced)")
	cmd.Flags().DurationVar(&since, "since", 2*time.Hour, "how far to look back")
	cmd.Flags().Int64Var(&least, "min-keys", 10, "list only groups that have deleted at least this many keys")
	cmd.Flags().BoolVar(&leases, "leases", false, "also list the keys that have ended with their lease")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		ctx := cmd.Context()
		if since <= 0 || least < 1 {
			return cli.UsageError{Err: errors.New("--since and --min-keys must be positive, for example --since 2h --min-keys 10")}
		}
		id, err := parseCluster(cluster)
		if err != nil {
			return err
		}
		store, err := a.BackupStore(ctx, from)
		if err != nil {
			return err
		}
		seen := witnessFor(ctx, a, from)
		all, unread, err := undelete.Mistakes(ctx, a.RunningConfig(), store, id, time.Now().Add(-since), seen.Witness, a.Step)
		if err != nil {
			return seen.WithOtherNodes(err)
		}
		found, hidden, shared := []deletionRow{}, 0, gatewayNames(a.RunningConfig().Etcd)
		for _, m := range all {
			switch {
			case m.Keys < least:
			case m.Lease != "" && !leases:
				hidden++
			default:
				found = append(found, deletionRow{m, undeleteCommand(m, placeOfLog(a, from, seen.Cluster)), slices.Contains(shared, m.User)})
			}
		}
		late := lateDeletions(all, least)
		switch {
		case output.Value == "json":
			err = a.UI.JSON(found)
		case len(found) > 0:
			err = printDeletions(a.UI, found)
		case len(unread) == 0 && (len(late) == 0 || int64(late[0].Keys) < least):
			a.UI.Say("In the last %s, no group of deletions has removed %s or more. To see more, use --since or --min-keys.", since, countKeys(int(least)))
		}
		sayLateDeletions(a.UI, late, shared, placeOfLog(a, from, seen.Cluster))
		if n := hiddenNear(found, all, least); n > 0 {
			a.UI.Say("\nAt about the same time, smaller groups have removed %s. They can be part of the same mistake. To list them, add --min-keys 1.", countKeys(int(n)))
		}
		if hidden > 0 {
			a.UI.Say("Leases that have ended with that many keys: %d. To list them, add --leases.", hidden)
		}
		return cmp.Or(err, unread.Err())
	}
	return cmd
}

// hiddenNear returns the number of keys in the groups that are too small for the list, but close to a listed one.
func hiddenNear(listed []deletionRow, all []replay.Mistake, least int64) (keys int64) {
	for _, m := range all {
		near := func(d deletionRow) bool { return d.Cluster == m.Cluster && d.History == m.History && d.Near(m.Mistake) }
		isSummedUp := len(undelete.Ungrouped([]replay.Mistake{m})) > 0
		if m.Keys < least && m.Lease == "" && !isSummedUp && slices.ContainsFunc(listed, near) {
			keys += m.Keys
		}
	}
	return keys
}

// deletionRow is a row of quorumd backup deletions.
type deletionRow struct {
	replay.Mistake
	Undo string `json:"undo"`
	// MaybeGateway reports whether a client of etcd's HTTP gateway can have got the name in User.
	MaybeGateway bool `json:"maybe_gateway,omitempty"`
}

// gatewayNames returns the names with which etcd's HTTP gateway forwards requests, or has done so earlier. The
// log has no other sign of the gateway.
func gatewayNames(e config.Etcd) []string {
	names := []string{issuer.NodeName}
	cert, key := e.ServerPair()
	for cert, key := range map[string]string{cert: key, e.Environment["ETCD_CLIENT_CERT_FILE"]: e.Environment["ETCD_CLIENT_KEY_FILE"]} {
		if pair, err := certs.ReadPair(cert, key); err == nil && pair.Leaf.Subject.CommonName != "" {
			names = append(names, pair.Leaf.Subject.CommonName)
		}
	}
	return names
}

// user returns the column USER.
func (d deletionRow) user() string { return userColumn(d.User, d.MaybeGateway) }

func userColumn(user string, maybeGateway bool) string {
	if maybeGateway {
		return user + " or gateway"
	}
	return cmp.Or(user, "-")
}

// undeleteCommand returns the command that undoes a mistake.
func undeleteCommand(m replay.Mistake, place logPlace) string {
	words := []string{"--deleted", m.Deleted.String()}
	for _, p := range m.Patterns {
		words = append(words, "--match", p.String())
	}
	if m.Lease != "" {
		words = append(words, "--leases")
	}
	return place.undelete(m.Cluster, m.History, words...)
}

// logPlace says where a command has found the log: with which values of --config, --url and --backup-key, and next to which cluster.
type logPlace struct {
	config, url, key string
	running          model.ClusterID
}

// undelete returns a quorumd backup undelete that reads the log of a cluster in the same place.
func (p logPlace) undelete(cluster model.ClusterID, history int, words ...string) string {
	if history != 0 {
		words = append(words, "--history", strconv.Itoa(history))
	}
	if cluster != p.running {
		words = append(words, "--cluster", cluster.String())
	}
	if p.key != "" {
		words = append(words, "--backup-key", p.key)
	}
	if p.url != "" {
		words = append(words, "--url", p.url)
	}
	if p.config != "" {
		words = append(words, "--config", p.config)
	}
	return shell.Command("quorumd backup undelete", words...)
}

// maxUndos is for how many rows the table gets a command.
const maxUndos = 5

func printDeletions(u *cli.UI, found []deletionRow) error {
	rows := make([][]string, len(found))
	for i, d := range found {
		when := d.Time.Format(time.RFC3339)
		if !d.NotBefore.IsZero() {
			when = "~" + when
		}
		rows[i] = []string{when, strconv.FormatInt(d.Revision, 10), strconv.FormatInt(d.Keys, 10), d.user(), deletedKeys(d.Mistake)}
	}
	err := cli.Table(u.Out, []string{"TIME", "REVISION", "KEYS", "USER", "KEY"}, rows)
	if slices.ContainsFunc(found, func(d deletionRow) bool { return d.MaybeGateway }) {
		u.Say("\nA row with \"or gateway\" has the name in etcd's own certificate. It can be from etcdctl with that certificate, or from any client of etcd's HTTP gateway, such as Patroni.")
	}
	largest := slices.Clone(found)
	slices.SortStableFunc(largest, func(a, b deletionRow) int { return cmp.Compare(b.Keys, a.Keys) })
	for _, d := range largest[:min(len(largest), maxUndos)] {
		u.Say("\nTo undo the deletion of %s at revision %d, run:\n  %s", countKeys(int(d.Keys)), d.Revision, d.Undo)
		if !d.NotBefore.IsZero() {
			u.Say("The time is only an estimate: the deletion was between %s and %s.", d.NotBefore.UTC().Format(time.RFC3339), d.Time.Format(time.RFC3339))
		}
	}
	if len(found) > maxUndos {
		u.Say("\nTo get the commands for all rows, add --output json.")
	}
	return err
}

// deletedKeys returns the column KEY.
func deletedKeys(m replay.Mistake) string {
	switch {
	case m.Lease != "":
		return "lease " + m.Lease
	case m.Requests == 1:
		return fmt.Sprintf("%.100q", m.Key)
	}
	patterns := make([]string, len(m.Patterns))
	for i, p := range m.Patterns {
		patterns[i] = shell.Quote(fmt.Sprintf("%.100s", p))
	}
	return strings.Join(patterns, " ")
}

func countKeys(n int) string {
	if n == 1 {
		return "1 key"
	}
	return fmt.Sprintf("%d keys", n)
}

// placeOfLog returns the flags with which an advised command reads the same log as this one.
func placeOfLog(a *cli.App, url string, running model.ClusterID) logPlace {
	return logPlace{paths.Whole(a.ConfigPath), url, paths.Whole(a.BackupKeyPath), running}
}

// lateDeletions returns the ungrouped deletions that the list does not show as one row, the most keys first.
func lateDeletions(all []replay.Mistake, least int64) []undelete.LateDeletions {
	late := slices.DeleteFunc(undelete.Ungrouped(all), func(s undelete.LateDeletions) bool { return s.Groups == 1 && int64(s.Keys) >= least })
	slices.SortStableFunc(late, func(a, b undelete.LateDeletions) int { return cmp.Compare(b.Keys, a.Keys) })
	return late
}

// sayLateDeletions says how to choose among them. Its commands change nothing, because some of the deletions can be intended.
func sayLateDeletions(u *cli.UI, late []undelete.LateDeletions, gatewayNames []string, p logPlace) {
	if len(late) == 0 {
		return
	}
	u.Say("\nThese deletions are not grouped, because their times are only estimates. Some of them can be intended.")
	for _, s := range late[:min(len(late), maxUndos)] {
		words := []string{"--deleted", keychange.Revisions{s.Revisions}.String()}
		for _, pattern := range s.Patterns {
			words = append(words, "--match", pattern.String())
		}
		what := countKeys(s.Keys)
		if s.User != "" {
			what += " by " + userColumn(cli.Clean(s.User), slices.Contains(gatewayNames, s.User))
		}
		u.Say("%s, between %s and %s. To see the keys, run:\n  %s --dry-run", what,
			s.NotBefore.UTC().Format(time.RFC3339), s.NotAfter.UTC().Format(time.RFC3339), p.undelete(s.Cluster, s.History, words...))
	}
	if more := len(late) - maxUndos; more > 0 {
		u.Say("Smaller series that are not shown: %d.", more)
	}
	u.Say("With --min-keys 1, the list has each deletion with its revision. To undo a mistake, give only its revisions to --deleted, or add --exclude. Then remove --dry-run.")
}
