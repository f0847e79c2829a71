// Package rotation selects the long tests and the random faults of a round of CI. One run cannot
// include all long tests, because it must end within 25 minutes. Package ci reads the round from
// the file .ci/round, and passes it to the tests in the environment variable ROTATION. Without
// ROTATION, a run includes all tests.
package rotation

import (
	"os"
	"strconv"
	"testing"
)

// Variable is the name of the environment variable with the round's number.
const Variable = "ROTATION"

// Due reports whether this round includes the given part of the tests. The caller divides its tests
// into several parts, and each round includes one part. For example, Due(0, 3) is true in every
// third round.
func Due(part, parts int) bool {
	round, err := strconv.Atoi(os.Getenv(Variable))
	return err != nil || round%parts == part%parts
}

// Choose returns one of the values, and a different one in the next round. The parameter turn is
// added to the round's number, so that tests with different turns can use different values in the
// same round. Without ROTATION, Choose returns the value for round 0.
func Choose[T any](turn int, values ...T) T {
	round, _ := strconv.Atoi(os.Getenv(Variable)) // 0 if ROTATION is not set
	return values[(round+turn)%len(values)]
}

// Skip skips the test if Due returns false.
func Skip(t testing.TB, part, parts int) {
	t.Helper()
	if !Due(part, parts) {
		t.Skipf("only one in %d rounds includes this test, and the round %s=%s does not", parts, Variable, os.Getenv(Variable))
	}
}
