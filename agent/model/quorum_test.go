package model

import "testing"

// simpleQuorum returns the smallest number that is more than half of n.
func simpleQuorum(n int) int {
	for q := 0; q <= n; q++ {
		if 2*q > n {
			return q
		}
	}
	return 0
}

// simpleRemoval is a simple model of RemovalKeepsQuorum. It lists the voters that remain, and
// reports whether most of them are healthy.
func simpleRemoval(voters, healthyRest int) bool {
	rest := make([]bool, voters-1) // whether each remaining voter is healthy
	for i := range rest {
		rest[i] = i < healthyRest
	}
	healthy, unhealthy := 0, 0
	for _, ok := range rest {
		if ok {
			healthy++
		} else {
			unhealthy++
		}
	}
	return healthy > unhealthy
}

// TestQuorumAgainstModel compares Quorum and RemovalKeepsQuorum with simple models.
func TestQuorumAgainstModel(t *testing.T) {
	for n := -2; n <= 60; n++ {
		if got, want := Quorum(n), simpleQuorum(max(n, 0)); n > 0 && got != want || n <= 0 && got != 0 {
			t.Errorf("Quorum(%d) = %d, want %d", n, got, want)
		}
	}
	for voters := 1; voters <= 30; voters++ {
		for rest := 0; rest < voters; rest++ {
			if got, want := RemovalKeepsQuorum(voters, rest), simpleRemoval(voters, rest); got != want {
				t.Errorf("RemovalKeepsQuorum(%d, %d) = %t, want %t", voters, rest, got, want)
			}
		}
	}
}

// TestAdditionAgainstModel checks that AdditionKeepsQuorum allows a new voter only if the healthy
// voters are still a majority when the new voter fails. A single voter is the exception.
func TestAdditionAgainstModel(t *testing.T) {
	for voters := 1; voters <= 30; voters++ {
		for healthy := 0; healthy <= voters; healthy++ {
			want := healthy > voters+1-healthy
			if voters == 1 {
				want = healthy == 1
			}
			if got := AdditionKeepsQuorum(voters, healthy); got != want {
				t.Errorf("AdditionKeepsQuorum(%d, %d) = %t, want %t", voters, healthy, got, want)
			}
		}
	}
}
