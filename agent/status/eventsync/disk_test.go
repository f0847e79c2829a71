package eventsync

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/host/record"
)

func TestRestoreSaysWhatIsMissing(t *testing.T) {
	for want, data := range map[string]record.RestoredData{
		"the data of revision 7, from a.db":                                                     {Revision: 7, Selection: "a.db"},
		"the data of revision 7, from --latest; it lacks any writes after 2001-09-09T01:46:40Z": {Revision: 7, Selection: "--latest=true", Until: time.Unix(1e9, 0)},
	} {
		if got := describeRestored(data); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
