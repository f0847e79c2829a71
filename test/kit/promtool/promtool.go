// Package promtool finds Prometheus' own checker for tests.
package promtool

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/quorumd/quorumd/test/kit/checkout"
)

// Find returns the path of promtool. If it is not installed on this machine, Find uses the file that
// test/tools/promtool/prepare.sh has downloaded.
func Find(t *testing.T) string {
	t.Helper()
	if path, err := exec.LookPath("promtool"); err == nil {
		return path
	}
	root, err := checkout.Root()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(root, ".cache/promtool/promtool")
	if _, err := os.Stat(path); err != nil {
		t.Skip("promtool is missing; test/tools/promtool/prepare.sh downloads it")
	}
	return path
}
