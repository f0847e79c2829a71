package repair

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func TestCommandAfterDryRun(t *testing.T) {
	t.Chdir("/")
	moment := &source.Moment{}
	moment.Time = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, c := range []struct {
		args []string
		o    restore.Options
		want string
	}{
		{[]string{"--dry-run", "--time", "10m", "--drop-leases", "--cluster=abc", "--yes"}, restore.Options{Moment: moment}, "--time 2026-01-02T03:04:05Z --cluster abc --drop-leases"},
		{[]string{"--backup-key", "offline.key", "--data-dir=data"}, restore.Options{Snapshot: "usr"}, "/usr --backup-key /offline.key --data-dir /data"},
		{[]string{"--dry-run", "--others-stopped", "--other-cluster=false"}, restore.Options{Snapshot: "my $file"}, "'my $file'"},
	} {
		flags := RestoreCommand(new(cli.App)).Flags()
		if err := flags.Parse(c.args); err != nil {
			t.Fatal(err)
		}
		if got, want := restoreCommand(repeatedWords(flags, c.o), true), "quorumd restore "+c.want+" --others-stopped"; got != want {
			t.Errorf("after %q: got %q, want %q", c.args, got, want)
		}
	}
}
