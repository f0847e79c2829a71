package model

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestSayOnce(t *testing.T) {
	got := SayOnce([]Statement{{"a", "a has no data"}, {"b", "the disk of b is full"}, {"c", "c has no data"}, {"d", "the disk of d is full"},
		{"e", "the disk of e is full"}, {"f", "f is off"}}, "; ")
	if want := "each of a and c has no data; the disk of b, d and e is full; f is off"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestShorten(t *testing.T) {
	long := InstanceID("etcd-" + strings.Repeat("x", 240) + ".prod-7")
	nodes := []InstanceID{"n1", "n2", "n3", "n4", long}
	atRisk := func(cause string) string {
		return Summary{State: ClusterAtRisk, Voters: 3, Healthy: 2, Cause: cause}.Text()
	}
	for _, c := range []struct {
		text string
		room int
		want string
	}{
		{atRisk("n1 is off"), 100, atRisk("n1 is off")},
		{atRisk("n1 is off"), 50, "2 of 3 voters are healthy: n1 is off"},
		{Summary{State: ClusterAtRisk, Voters: 3, Healthy: 1, Cause: "a, b: c"}.Text(), 50, "1 of 3 voters are healthy: a, b: c"},
		{Summary{State: ClusterDegraded, Voters: 5, Healthy: 4, MayFail: 1, Cause: "n1 is off"}.Text(), 50, "4 of 5 voters are healthy: n1 is off"},
		{"no report from n1, n2, n3 and n4: timed out", 40, "no report from n1 and 3 more: timed out"},
		{"no report from n1, n2, n3, so etcd is down", 41, "no report from n1 and 2 mo...etcd is down"},
		{"the disk of " + string(long) + " is full", 50, "the disk of etcd-xxxxxxx...rod-7 is full"},
		{"n1 fails (a; b); n2 is off; n3 is off, too", 35, "n1 fails (a; b); n2 is off"},
		{"n1 fails (a; b); n2 is off; n3 is off, too", 25, "n1 fails (a; b)"},
		{"no member responds; n2 cannot read " + strings.Repeat("x", 99) + ": denied", 63, "no member responds; n2 cannot read xxxxxxxxxxxx...xxxxx: denied"},
		{"no majority shows which copy is right (n1, n2 have the same data, but n2 can have received it)", 50, "no majority shows which copy is right"},
		{atRisk("n2 reports: n2 cannot start its etcd"), 30, "n2 cannot start its etcd"},
		{"n1 cannot start (open " + strings.Repeat("ä", 300) + ": permission denied)", 66, "n1 cannot start (open " + strings.Repeat("ä", 20) + "...ä: permission denied)"},
	} {
		if got := Shorten(c.text, c.room, nodes); got != c.want || utf8.RuneCountInString(got) > c.room {
			t.Errorf("%q in %d characters: got %q, want %q", c.text, c.room, got, c.want)
		}
	}
}
