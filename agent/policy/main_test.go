package policy

import (
	"runtime/debug"
	"testing"
)

// TestMain collects garbage less often than Go does by default, because a decision allocates much and keeps little.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	m.Run()
}
