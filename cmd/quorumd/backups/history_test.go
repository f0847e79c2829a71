package backups

import (
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/backup/undelete"
)

func TestRowsNameTheirHistory(t *testing.T) {
	var out strings.Builder
	h := &historyPrinter{out: newPromptWriter(&out)}
	for _, history := range []int{1, 1, 2} {
		var v undelete.HistoryRow
		v.Cluster, v.History = 0xa, history
		if err := h.print(v); err != nil {
			t.Fatal(err)
		}
	}
	if err := h.end(); err != nil {
		t.Fatal(err)
	}
	if lines := strings.Split(out.String(), "\n"); len(lines) != 7 || lines[1] != "# --cluster a --history 1" || lines[4] != "# --cluster a --history 2" {
		t.Errorf("want one heading above each history:\n%s", &out)
	}
}
