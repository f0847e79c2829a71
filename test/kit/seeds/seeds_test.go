package seeds

import "testing"

// TestRand checks that the choices depend on the name and on SEED, and on nothing else.
func TestRand(t *testing.T) {
	first := func(name, seed string) uint64 {
		t.Setenv(Variable, seed)
		return Rand(name).Uint64()
	}
	want := first("a", "")
	for _, c := range []struct {
		name, seed string
		same       bool
	}{
		{"a", "", true},
		{"a", "0", true},
		{"b", "", false},
		{"a", "x", false},
	} {
		if got := first(c.name, c.seed); (got == want) != c.same {
			t.Errorf("%+v: the first number is %d, and that without SEED is %d", c, got, want)
		}
	}
}
