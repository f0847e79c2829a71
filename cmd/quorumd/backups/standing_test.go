package backups

import (
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// TestSayRestored checks that restore warns about an alarm only if no majority has explained it.
func TestSayRestored(t *testing.T) {
	for _, c := range []struct {
		backup       backup.Snapshot
		alarm, warns bool
		want         string
	}{
		{backup.Snapshot{}, true, true, "has a CORRUPT alarm, so"},
		{backup.Snapshot{Name: "a"}, true, true, "have not compared"},
		{backup.Snapshot{Name: "a", Member: 1}, true, false, "has a CORRUPT alarm, but"},
		{backup.Snapshot{Name: "a", Member: 1, Confirmed: true}, false, false, "is confirmed"},
		{backup.Snapshot{Name: "a", Member: 1, Mark: backup.MarkWrong}, false, true, "a is marked"},
	} {
		var out strings.Builder
		SayRestored(cli.NewUI(nil, &out, &out, nil), c.backup, c.alarm)
		if got := out.String(); !strings.Contains(got, c.want) || strings.Contains(got, "warning") != c.warns {
			t.Errorf("for %+v, restore says %q; want %q, with a warning: %t", c.backup, got, c.want, c.warns)
		}
	}
}
