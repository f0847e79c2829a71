package backups

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/backup/undelete"
	"github.com/quorumd/quorumd/agent/etcd/keychange"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func backupHistoryCommand(a *cli.App) *cobra.Command {
	var q undelete.HistoryQuery
	var from, cluster string
	var since time.Duration
	cmd := &cobra.Command{
		Use:   "history KEY...",
		Short: "Show who has changed a key and when, and its earlier values",
		Long: `Replay the stored log, and list each change of some keys, the oldest first. This also works after
etcd has compacted its own history. KEY is a key, or a pattern as for 'quorumd backup undelete'.

CHANGE is one of these:
  existed  the version that the next row replaces; its write is not in the period
  created  the key did not exist before
  changed  the key got a new value
  marked   the same, for an object that Kubernetes has begun to delete
  deleted  a client has deleted the key
  expired  the key has ended with its lease

TIME and USER are as in 'quorumd backup deletions'. SIZE is that of the value, in bytes. The
values themselves can be secret, so the command prints them only with --values: quoted in
the table, and in base64 in JSON. Below the table is the command that undoes the last change.

If the command cannot read the whole period, it lists what it has found, names the missing
parts, and exits with 6. It needs backup.log.every, and changes neither the cluster nor the store.`,
		Example: `  quorumd backup history /app/password
  quorumd backup history '/app/*' --since 2h --values
  quorumd backup history '/registry/*/shop/web' --output json`,
	}
	output := cli.OutputFlag(cmd, "table", "json")
	a.BackupKeyFlag(cmd)
	urlFlag(cmd, &from)
	cmd.Flags().StringVar(&cluster, "cluster", "", "read only the cluster with this id (default: the newest one, and those that it has replaced)")
	cmd.Flags().DurationVar(&since, "since", 0, "how far to look back; 0 is the whole log, which takes longest")
	cmd.Flags().BoolVar(&q.Values, "values", false, "also print each value")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		ctx, cfg := cmd.Context(), a.RunningConfig()
		if len(args) == 0 {
			return cli.Mistake("a key or a pattern is required, for example: quorumd backup history '/app/*'")
		}
		if since != 0 {
			if q.Since = time.Now().Add(-since); since < 0 {
				return cli.Mistake("--since must be positive, for example --since 2h")
			}
		}
		id, errCluster := parseCluster(cluster)
		if q.Patterns, err = parsePatterns(args); cmp.Or(errCluster, err) != nil {
			return cmp.Or(errCluster, err)
		}
		store, err := a.BackupStore(ctx, from)
		if err != nil {
			return err
		}
		seen := witnessFor(ctx, a, from)
		h := &historyPrinter{out: newPromptWriter(a.UI.Out), asJSON: output.Value == "json", shared: gatewayNames(cfg.Etcd),
			last: undelete.Last{Patterns: q.Patterns}}
		began, unread, err := undelete.KeyHistory(ctx, cfg, store, id, q, seen.Witness, a.Step, h.print)
		if err != nil {
			return errors.Join(seen.WithOtherNodes(err), h.out.Flush())
		}
		if err := h.end(); err != nil {
			return err
		}
		sayLastChange(a.UI, h, began, unread, placeOfLog(a, from, seen.Cluster))
		return unread.Err()
	}
	return cmd
}

// historyPrinter prints each row at once, so its columns have fixed widths.
type historyPrinter struct {
	out    *promptWriter
	asJSON bool
	shared []string // see gatewayNames
	rows   int
	// heading names the history of the last row. It is empty unless the data of a cluster went back.
	heading string
	last    undelete.Last
}

// historyRow is a row of quorumd backup history as JSON.
type historyRow struct {
	undelete.HistoryRow
	MaybeGateway bool `json:"maybe_gateway,omitempty"`
}

func (h *historyPrinter) print(v undelete.HistoryRow) error {
	h.rows++
	h.last.Add(v)
	row := historyRow{v, v.Run == "" && slices.Contains(h.shared, v.User)}
	if h.asJSON {
		return h.printJSON(row)
	}
	const columns = "%-21s  %-13s  %-7s  %7s  %-18s  %s\n"
	if h.rows == 1 {
		fmt.Fprintf(h.out, columns, "TIME", "REVISION", "CHANGE", "SIZE", "USER", "KEY")
	}
	h.printHeading(v)
	when, size, user := "-", "-", userColumn(cli.Clean(v.User), row.MaybeGateway)
	if !v.Time.IsZero() {
		when = v.Time.UTC().Format(time.RFC3339)
	}
	if !v.NotBefore.IsZero() {
		when = "~" + when
	}
	if !v.IsDeletion() {
		size = strconv.FormatInt(v.Size, 10)
	}
	if v.Run != "" {
		user = keychange.RunUser
	}
	fmt.Fprintf(h.out, columns, when, strconv.FormatInt(v.Revision, 10), v.Change, size, user, v.Key)
	if v.Value != nil {
		fmt.Fprintf(h.out, "  %q\n", v.Value)
	}
	return h.out.Err()
}

// printHeading separates the histories of a cluster, because they can have the same revisions.
func (h *historyPrinter) printHeading(v undelete.HistoryRow) {
	if v.History == 0 && h.heading == "" {
		return
	}
	heading := "# --cluster " + v.Cluster.String()
	if v.History != 0 {
		heading += fmt.Sprint(" --history ", v.History)
	}
	if heading != h.heading {
		h.heading = heading
		fmt.Fprintln(h.out, heading)
	}
}

func (h *historyPrinter) printJSON(row historyRow) error {
	text, err := json.Marshal(row)
	if err != nil {
		return err
	}
	separator := ","
	if h.rows == 1 {
		separator = "["
	}
	_, err = fmt.Fprintf(h.out, "%s\n  %s", separator, text)
	return err
}

func (h *historyPrinter) end() error {
	switch {
	case h.asJSON && h.rows == 0:
		fmt.Fprintln(h.out, "[]")
	case h.asJSON:
		fmt.Fprintln(h.out, "\n]")
	}
	return h.out.Flush()
}

// sayLastChange says how to undo the last row, or that there is none.
func sayLastChange(u *cli.UI, h *historyPrinter, began time.Time, unread replay.Unread, p logPlace) {
	if !h.asJSON && h.last.Undo() != nil && h.last.Precedes(unread) {
		u.Say("\nwarning: a part that was not read can have a later change. The next command goes back to before the last row, which can be too far.")
	}
	switch words := h.last.Undo(); {
	case h.rows == 0 && len(unread) > 0:
		u.Say("The part of the log that was read has no change of such a key.")
	case h.rows == 0:
		u.Say("The stored log has no change of such a key since %s, or since the log began if that is later. "+
			"A pattern must match the whole key, such as '/app/*', and never matches the keys below /quorumd/.", began.UTC().Format(time.RFC3339))
	case h.asJSON || words == nil:
	case h.last.Overwrites():
		if h.heading != "" {
			u.Say("\nThe data went back, so a revision can occur twice. For an earlier row, use the flags in the line above it that begins with #.")
		}
		u.Say("\nTo undo the last change, run the next command. For an earlier value, replace --changed with --overwrite --revision, and give it the revision and the key of that row.\n  %s", p.undelete(h.last.Cluster, h.last.History, words...))
	default:
		u.Say("\nTo undo the last change, run:\n  %s", p.undelete(h.last.Cluster, h.last.History, words...))
	}
}
