//go:build linux

package gateway

import (
	"context"
	"encoding/base64"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
)

// TestDeletions checks whom quorumd backup deletions names for a client of the gateway, before and after the
// restart that gives the gateway its own certificate.
func TestDeletions(t *testing.T) {
	n := newNode(t, time.Hour, "QUORUMD_BACKUP_URL=file://"+t.TempDir(), "QUORUMD_BACKUP_LOG_EVERY=1s")
	g := n.application()
	n.asEarlierRelease()
	n.must(n.Cycle())
	n.settle()
	n.must(fleetcheck.Until(n.ctx, 200*time.Millisecond, "a backup", func(context.Context) error {
		_, err := n.try("backup", "now")
		return err
	}))
	check := func(key, user string) {
		t.Helper()
		for _, path := range []string{"/v3/kv/put", "/v3/kv/deleterange"} {
			_, err := g.Post(n.ctx, path, "", fmt.Sprintf(`{"key": %q}`, base64.StdEncoding.EncodeToString([]byte(key))))
			n.must(err)
		}
		var row [][]byte
		n.must(fleetcheck.Until(n.ctx, 200*time.Millisecond, "the row of "+key, func(context.Context) error {
			out, err := n.try("backup", "deletions", "--min-keys", "1")
			if row = regexp.MustCompile(`  1 +(\S.*?) +"` + key + `"`).FindSubmatch(out); row == nil {
				return fmt.Errorf("got %v: %s", err, out)
			}
			return nil
		}))
		if string(row[1]) != user {
			t.Fatalf("the deletion of %s has the user %q, want %q", key, row[1], user)
		}
	}
	check("/before/key", "quorumd or gateway")
	n.awaitPending()
	n.run("restart", "--all")
	check("/after/key", "-")
}
