package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/backup/tryrestore"
	"github.com/quorumd/quorumd/agent/daemon"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func backupVerifyCommand(a *cli.App) *cobra.Command {
	var from string
	var all bool
	cmd := &cobra.Command{
		Use:   "verify [NAME]",
		Short: "Test that the backups can be restored",
		Long: `Run the test that the agents run each day: restore the newest snapshot and the log after it
into a temporary file, and open it with etcd's code. On a member, also compare the result with
a hash on which the members agree. The last line is the verdict: passed, failed or not-run,
with its time, range and duration. A marked snapshot fails, because its data can be wrong.
If the data restores, but the members give no hash, the verdict is not-run, and the exit code 0.

The command also checks that no segment of the log is missing, and that a replay from the
previous snapshot gives the data of this one. It exits with 1 if any part fails.

With NAME, it tests that snapshot and the log before it. With --all, it also reads each
snapshot in the store, and replays all of the log. The temporary files need about three times
the snapshot's size.`,
		Example: `  quorumd backup verify
  quorumd backup verify --all --output json
  quorumd backup verify snapshots/cdf818194e3a8c32/00000000000000081239-k3j5l2ab`,
		Args: cobra.MaximumNArgs(1),
	}
	output := cli.OutputFlag(cmd, "text", "json")
	urlFlag(cmd, &from)
	a.BackupKeyFlag(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "read each snapshot in the store, and replay all of the stored log")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		store, err := a.BackupStore(ctx, from)
		if err != nil {
			return err
		}
		v := verification{Test: tryrestore.Test{Replayer: source.Replayer(a.RunningConfig(), store, a.Step)}, ui: a.UI, newest: len(args) == 0, all: all}
		var seen witness
		var unread error
		if v.newest {
			seen = witnessFor(ctx, a, from)
			unread = seen.unreadWrites(ctx, store)
			v.lacksEnd = unread != nil
		}
		if seen.Now.Revision != 0 {
			v.Hash = seen.agreedHash
		}
		s, err := v.snapshot(ctx, args, seen.Cluster)
		if errors.Is(err, errNoSnapshot) {
			err = seen.noSnapshot(ctx)
		}
		r := tryrestore.Begin(s).With(err)
		if err == nil {
			r, err = v.run(ctx, s)
		}
		return cmp.Or(errors.Join(printVerdict(a.UI, output.Value, s, seen.verdict(r.With(unread))), err), unread)
	}
	return cmd
}

// agreedHash implements [tryrestore.Test.Hash].
func (w witness) agreedHash(ctx context.Context, cluster model.ClusterID, revision int64) (model.AgreedHash, error) {
	client, err := daemon.CommandClient(w.app.RunningConfig())
	if err != nil {
		return model.AgreedHash{}, err
	}
	defer client.Close()
	w.app.Step("asking the members for their hash")
	return client.AgreedHash(ctx, cluster, revision)
}

// verdict is that of the agents if this node knows a cluster, whose members must then confirm the data.
func (w witness) verdict(r tryrestore.Result) model.RestoreTest {
	if w.Cluster != 0 && r.Verdict == model.TestPassed && r.Members == 0 {
		r.Verdict, r.Why = model.TestNotRun, tryrestore.NotCompared(cmp.Or(r.Uncompared, errors.New("no quorum responds"))).Error()
	}
	return r.RestoreTest
}

// verification is one run of quorumd backup verify.
type verification struct {
	tryrestore.Test
	ui          *cli.UI
	newest, all bool
	// lacksEnd reports whether the store lacks the last writes of this node's cluster.
	lacksEnd bool
}

// snapshot returns the named snapshot, the last one if it is marked, or else the one that a restore would take. In a
// store of several clusters, it prefers the own one, which can be 0.
func (v verification) snapshot(ctx context.Context, args []string, own model.ClusterID) (backup.Snapshot, error) {
	last, err := chosenSnapshot(ctx, v.Replayer.Store, args)
	if err != nil || !v.newest || last.Marked() {
		return last, err
	}
	for _, id := range []model.ClusterID{cmp.Or(own, last.Cluster), last.Cluster} {
		if s, err := v.Replayer.Store.Newest(ctx, id); err != nil || s.Name != "" {
			return s, err
		}
	}
	return last, nil
}

// run returns the verdict, and each fault. The verdict on the newest data is that of the agents. So an earlier fault
// changes it only if the log contradicts the snapshot, and the members have not confirmed its data.
func (v verification) run(ctx context.Context, s backup.Snapshot) (r tryrestore.Result, err error) {
	switch {
	case s.Marked():
		WarnIfMarked(v.ui, s)
		if r = v.Snapshot(ctx, s); r.Err == nil {
			r = r.With(errMarked)
		}
	case v.newest:
		r = v.Newest(ctx, s).With(checkSettled(ctx, v.Replayer.Store, s.Cluster))
	default:
		r = v.Snapshot(ctx, s)
	}
	if !v.all && (s.Marked() || r.Verdict == model.TestNotRun) {
		return r, r.Err
	}
	earlier := v.earlier(ctx, s)
	inDoubt := r.Members == 0 && errors.Is(earlier, replay.Contradicted(s.Name))
	if earlier != nil && r.Err == nil && v.newest && !inDoubt && ctx.Err() == nil {
		return r.With(nil), fmt.Errorf("the newest data can be restored, but not each earlier moment: %w", eachOnce{earlier})
	}
	if r = r.With(earlier); r.Err == nil {
		return r, nil
	}
	err = eachOnce{r.Err}
	r.Why = err.Error()
	return r, err
}

// eachOnce leaves out the lines of an error that repeat another line, or its end. Several checks find the same damage.
type eachOnce struct{ error }

func (e eachOnce) Unwrap() error { return e.error }

func (e eachOnce) Error() string {
	lines, said := strings.Split(e.error.Error(), "\n"), map[string]bool{}
	for _, line := range lines {
		for _, cause, found := strings.Cut(line, ": "); found; _, cause, found = strings.Cut(cause, ": ") {
			said[cause] = true
		}
	}
	var kept []string
	for _, line := range lines {
		if !said[line] {
			kept, said[line] = append(kept, line), true
		}
	}
	return strings.Join(kept, "\n")
}

// earlier checks the backups before a snapshot.
func (v verification) earlier(ctx context.Context, s backup.Snapshot) (err error) {
	if v.all {
		n, err := v.Replayer.VerifyStore(ctx, v.say)
		if err == nil {
			v.ui.Say("All snapshots in the store are whole (%d).", n)
		}
		return err
	}
	if v.newest {
		var ranges int
		if ranges, err = v.Replayer.VerifyNames(ctx, s.Cluster); err == nil && ranges > 0 && !v.lacksEnd {
			v.ui.Say("No segment of the log is missing.")
		}
	}
	part, failure := v.Replayer.Verify(ctx, s)
	v.say(part)
	return errors.Join(err, failure)
}

// say says which part of the log is right.
func (v verification) say(part replay.Verified) {
	if part.To != "" {
		v.ui.Say("A replay of the log from %s has the same keys, leases and users as %s.", part.From, part.To)
	}
	if part.End.Index != 0 {
		v.ui.Say("A replay from the last snapshot reaches %s.", part.End)
	}
}

// printVerdict prints the snapshot, which can be zero, and the result. In JSON, the result is one more field of the snapshot.
func printVerdict(u *cli.UI, format string, s backup.Snapshot, t model.RestoreTest) error {
	s.Confirmed = s.Confirmed || t.Members > 0
	if format == "json" {
		fields := map[string]json.RawMessage{}
		description, err := json.Marshal(s)
		if err == nil && s.Name != "" {
			err = json.Unmarshal(description, &fields)
		}
		if err == nil {
			fields["restore_test"], err = json.Marshal(struct {
				model.RestoreTest
				Compared bool `json:"compared"`
			}{t, t.Members > 0})
		}
		return cmp.Or(err, u.JSON(fields))
	}
	text := fmt.Sprintf("restore test: %s at %s, in %s", t.Verdict, t.Time.Format(time.RFC3339), t.Took().Round(time.Second/10))
	if s.Name != "" {
		if err := PrintSnapshot(u, format, s); err != nil {
			return err
		}
		text += "; " + t.Range()
	}
	if t.Verdict != model.TestFailed { // otherwise the error follows
		text += "; " + cli.Clean(t.Finding())
	}
	if t.Verdict == model.TestPassed && t.Members == 0 {
		text += ", but was not compared with the members"
	}
	_, err := fmt.Fprintln(u.Out, text)
	return err
}
