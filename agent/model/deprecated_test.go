package model

import (
	"testing"
)

func TestSayOnce(t *testing.T) {
	got := SayOnce([]Statement{{"a", "a has no data"}, {"b", "the disk of b is full"}, {"c", "c has no data"}, {"d", "the disk of d is full"},
		{"e", "the disk of e is full"}, {"f", "f is off"}}, "; ")
	if want := "each of a and c has no data; the disk of b, d and e is full; f is off"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestShorten(t *testing.T) {
	if got, want := Shorten("no report from n1, n2, n3, so etcd is down", 30, nil), "no report from n1, ... is down"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAdviceOfPlatforms(t *testing.T) {
	for got, want := range map[string]string{
		AWS().Advice.Voters(2, 3):                     "2 voters, desired capacity 3",
		Static().Advice.MayReboot.With("a"):           "Wait, because a may be rebooting",
		StaticWithOwner().Advice.AwaitStart.With("a"): "Wait, because etcd's owner starts etcd on a",
		StaticWithOwner().Advice.VotersLost.With("2"): "2 have no data",

		Run("Run on a", CmdRejoin.With()).On("a").LeftToOwner().Do: "Let etcd's owner replace the member on a, with the steps in",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
