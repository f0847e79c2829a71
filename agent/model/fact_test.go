package model

import "testing"

func TestParseID(t *testing.T) {
	for s, want := range map[string]ClusterID{"cdf818194e3a8c32": 0xcdf818194e3a8c32, "": 0} {
		got, err := ParseID[ClusterID](s)
		if err != nil {
			t.Errorf("ParseID(%q) failed: %v", s, err)
		}
		if got != want || want != 0 && want.String() != s {
			t.Errorf("ParseID(%q) = %s, want %s", s, got, want)
		}
	}
	for _, s := range []string{" ", "x", "1 ", "1 2", "+1", "11111111111111111"} {
		if got, err := ParseID[MemberID](s); err == nil {
			t.Errorf("ParseID(%q) = %s, want an error", s, got)
		}
	}
}
