//go:build linux

package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/quorumd/quorumd/test/rotation"
)

// roundFile contains the number of the gate's round.
const roundFile = ".ci/round"

// round returns the round of this run, which selects its long tests and its seeds (see package
// rotation). The gate runs the round in roundFile, and a sweep runs the next one. ROTATION overrides
// both.
func round(sweep bool) (int, error) {
	if text := os.Getenv(rotation.Variable); text != "" {
		return parseRound(rotation.Variable, text)
	}
	text, err := os.ReadFile(roundFile)
	if err != nil {
		return 0, fmt.Errorf("read the round (run this command in the root of the checkout): %w", err)
	}
	n, err := parseRound(roundFile, strings.TrimSpace(string(text)))
	if err == nil && sweep {
		n++
	}
	return n, err
}

func parseRound(source, text string) (int, error) {
	n, err := strconv.ParseUint(text, 10, 30)
	if err != nil {
		return 0, fmt.Errorf("%s: invalid round %q: must be a whole number from 0, for example 12", source, text)
	}
	return int(n), nil
}
