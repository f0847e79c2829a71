package config

import (
	"strings"
	"testing"
)

func TestLengthLimits(t *testing.T) {
	for _, c := range []struct {
		name, suffix string
		rule         func(string) (string, error)
		longest      int
	}{
		{"cluster", "", clusterName, 255},
		{"user", "", localUser, 255},
		{"machine account", "$", localUser, 255},
		{"group", "", groupName, 128},
	} {
		value := strings.Repeat("a", c.longest) + c.suffix
		if _, err := c.rule(value); err != nil {
			t.Errorf("%s: %d letters are refused: %v", c.name, c.longest, err)
		}
		if _, err := c.rule("a" + value); err == nil {
			t.Errorf("%s: %d letters are accepted, want an error", c.name, c.longest+1)
		}
	}
}
