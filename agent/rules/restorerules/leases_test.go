package restorerules

import (
	"fmt"
	"strings"
	"testing"
)

// TestLeasesInConfirmation needs a lock that follows thousands of events.
func TestLeasesInConfirmation(t *testing.T) {
	var keys []string
	for i := range 3000 {
		keys = append(keys, fmt.Sprintf("/registry/events/ns%04d/event", i))
	}
	var v Verdict
	v.ListLeases(append(keys, "/service/db/leader", "/service/db/members/a", "lock\x1b"), nil, false)
	const want = `add --drop-leases:
  "/registry/events/ns0000/event", and 2999 more below "/registry/events/"
  "/service/db/leader", and 1 more below "/service/db/"
  "lock\x1b"
`
	if got := strings.Join(v.Notes, "\n") + "\n"; !strings.HasSuffix(got, want) {
		t.Errorf("got the text\n%s\nwant one that ends with\n%s", got, want)
	}
}
