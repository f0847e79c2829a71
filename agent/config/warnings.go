package config

import (
	"fmt"

	"github.com/quorumd/quorumd/agent/explain"
	"github.com/quorumd/quorumd/agent/nearest"
)

// warningName is a [rule] that returns the present name of a warning.
func warningName(s string) (string, error) {
	if name, ok := explain.WarningName(s); ok || s == "" {
		return name, nil
	}
	if e, ok := explain.Find(s); ok && e.Topic == explain.Doctor {
		return "", fmt.Errorf("only quorumd doctor reports %s, so accepting it has no effect: remove it", s)
	}
	return "", fmt.Errorf("unknown warning %q: must be a name that quorumd status prints after \"warning:\"%s", s, nearest.Hint(s, explain.WarningNames()))
}
