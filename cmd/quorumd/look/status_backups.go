package look

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// printNewestBackup prints the age of the newest backup, unless backups are off. On a node without a
// cluster, the headline describes the backup instead.
func printNewestBackup(u *cli.UI, s peer.Status) {
	b := s.Backups
	age := func(seconds float64) string {
		return cli.AgeOf(time.Now().Add(-time.Duration((seconds + s.AgeSeconds) * float64(time.Second))))
	}
	var parts []string
	switch {
	case b == nil || b.Newest == nil && (b.Role == model.BackupsOff || s.Members == nil):
	case b.Newest == nil:
		parts = append(parts, "not known yet")
	case b.Newest.AgeSeconds-b.Newest.CurrentSeconds < 30:
		parts = append(parts, age(b.Newest.AgeSeconds)+" old")
	default:
		parts = append(parts, age(b.Newest.AgeSeconds)+" old", "it still had all data "+age(b.Newest.CurrentSeconds)+" ago")
	}
	if b != nil && b.Log != nil && b.Log.LossSeconds != nil {
		parts = append(parts, "with the log, at most the last "+age(*b.Log.LossSeconds)+" of writes would be lost")
	}
	if b != nil && (b.EndsWithNodes || b.Log != nil && b.Log.EndsWithNodes) {
		if len(parts) == 0 {
			parts = append(parts, "not known yet")
		}
		parts = append(parts, "the backups are on the nodes' own disks, and end with these machines")
	}
	if len(parts) > 0 {
		fmt.Fprintln(u.Out, "newest backup: "+strings.Join(parts, "; "))
	}
	if b != nil && b.RestoreTest != nil {
		printRestoreTest(u, *b.RestoreTest)
	}
}

func printRestoreTest(u *cli.UI, t model.RestoreTest) {
	text := fmt.Sprintf("%s %s ago on %s, in %s", t.Verdict, cli.AgeOf(t.Time), t.Node, t.Took().Round(time.Second/10))
	if tested := t.Range(); tested != "" {
		text += "; " + tested
	}
	fmt.Fprintln(u.Out, "restore test: "+cli.Clean(text+"; "+t.Finding()))
}
