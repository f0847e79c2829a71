package rotation

import "testing"

// TestRand checks which names, rounds and values of SEED give the same choices as round 0.
func TestRand(t *testing.T) {
	first := func(name, round, seed string) uint64 {
		t.Setenv(Variable, round)
		t.Setenv(SeedVariable, seed)
		return Rand(name).Uint64()
	}
	want := first("a", "0", "")
	for _, c := range []struct {
		name, round, seed string
		same              bool
	}{
		{"a", "0", "", true},
		{"a", "", "", true},
		{"a", "1", "0", true},
		{"b", "0", "", false},
		{"a", "1", "", false},
		{"a", "0", "x", false},
	} {
		if got := first(c.name, c.round, c.seed); (got == want) != c.same {
			t.Errorf("%+v: the first number is %d, and that of round 0 is %d", c, got, want)
		}
	}
}
