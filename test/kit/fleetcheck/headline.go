package fleetcheck

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/quorumd/quorumd/agent/model"
)

// Headline returns the first two lines of an output of quorumd status. If the first line is shortened, it gets the
// whole text from below the table. Headline fails if the first line is too long.
func Headline(output string) (string, error) {
	first, rest, _ := strings.Cut(output, "\n")
	second, rest, _ := strings.Cut(rest, "\n")
	state, _, _ := strings.Cut(first, ": ")
	if n := utf8.RuneCountInString(first); n > model.FirstLineLength && strings.HasPrefix(state, "etcd ") {
		return "", fmt.Errorf("the first line has %d characters: %s", n, first)
	}
	if _, details, shortened := strings.Cut(rest, "\ndetails: "); shortened {
		details, _, _ = strings.Cut(details, "\n")
		first = state + ": " + details
	}
	return strings.TrimSpace(first + "\n" + second), nil
}
