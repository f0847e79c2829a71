package backups

import (
	"errors"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/tryrestore"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// TestVerdictSaysWhatWasCompared checks the output for data that restores, by what the members have said.
func TestVerdictSaysWhatWasCompared(t *testing.T) {
	for name, c := range map[string]struct {
		own                     model.ClusterID
		members                 int
		uncompared              error
		verdict, compared, text string
	}{
		"the members agree": {7, 3, nil, "passed", "true", "3 members agree\n"},
		"an outage":         {7, 0, nil, "not-run", "false", "the data restores, but cannot be compared: no quorum responds\n"},
		"no hash":           {7, 0, errors.New("too late"), "not-run", "false", "cannot be compared: too late\n"},
		"off the cluster":   {0, 0, nil, "passed", "false", "the data is whole, but was not compared with the members\n"},
	} {
		var seen witness
		r := tryrestore.Begin(backup.Snapshot{})
		seen.Cluster, r.Members, r.Uncompared = c.own, c.members, c.uncompared
		for format, wants := range map[string][]string{
			"text": {"restore test: " + c.verdict, c.text},
			"json": {`"verdict": "` + c.verdict, `"compared": ` + c.compared},
		} {
			var out strings.Builder
			err := printVerdict(&cli.UI{Out: &out}, format, backup.Snapshot{}, seen.verdict(r))
			if err != nil || !strings.Contains(out.String(), wants[0]) || !strings.Contains(out.String(), wants[1]) {
				t.Errorf("%s: got %s and %v, want %q", name, &out, err, wants)
			}
		}
	}
}
