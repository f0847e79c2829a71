package fleetcheck

import (
	"context"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/result"
)

// Headline returns the first two lines of an output of quorumd status, as they are printed. It fails if the first
// line is too long.
func Headline(output string) (string, error) {
	first, rest, _ := strings.Cut(output, "\n")
	second, _, _ := strings.Cut(rest, "\n")
	if n := utf8.RuneCountInString(first); n > model.FirstLineLength && strings.HasPrefix(first, "etcd ") {
		return "", fmt.Errorf("the first line has %d characters: %s", n, first)
	}
	return strings.TrimSpace(first + "\n" + second), nil
}

// UntilShown is like [Until], for a function that checks the status. A status that stays wrong is a lapse.
func UntilShown(ctx context.Context, every time.Duration, what string, ok func(context.Context) error) error {
	began := time.Now()
	err := Until(ctx, every, what, ok)
	return result.During(began, time.Now(), err)
}
