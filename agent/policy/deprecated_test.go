package policy

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
)

func TestParseFoundBackup(t *testing.T) {
	for _, s := range []model.StoredSnapshot{stored, {Name: "final/9/1-a", SHA256: "f0", Taken: t0, Voters: "i-1,i-2", Final: true}} {
		want := model.FoundBackup{StoredSnapshot: s, Index: 81239}
		if got, err := ParseFoundBackup(want.Text()); err != nil || !cmp.Equal(got, want) {
			t.Errorf("ParseFoundBackup(%q) = %+v, %v; want %+v", want.Text(), got, err, want)
		}
	}
	if got, err := ParseFoundBackup("final/9/1-a"); err == nil {
		t.Errorf("ParseFoundBackup of a text without all fields returned %+v, want an error", got)
	}
}
