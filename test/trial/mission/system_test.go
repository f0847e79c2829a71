package mission

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/trial/plan"
)

// No emulator has Session Manager or Zincati, so scripts take the place of their programs.
func withPrograms(t *testing.T, scripts map[string]string) {
	dir := t.TempDir()
	for name, script := range scripts {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestSession(t *testing.T) {
	const shell = `read -r line; echo "$line"; sh -c "$line"` // a terminal repeats the input
	for want, programs := range map[string]map[string]string{
		"":                   {"aws": shell, "sudo": "echo etcd OK"},
		"exit code 1":        {"aws": shell, "sudo": "exit 1"},
		"TargetNotConnected": {"aws": "echo TargetNotConnected >&2; exit 254"},
	} {
		withPrograms(t, programs)
		m := &Mission{spec: plan.Spec{Log: io.Discard}, nodes: []string{"i-1"}}
		if err := m.trySession(t.Context()); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestCheckOfZincati(t *testing.T) {
	const checks, errs = "zincati_cincinnati_update_checks_total ", "\nzincati_cincinnati_update_checks_errors_total{kind=\"client_failed_request\"} "
	for _, c := range []struct {
		status, metrics string
		want            bool
	}{
		{"periodically polling for updates", checks + "1", false}, // it can still hang
		{"periodically polling for updates", checks + "2", true},
		{"periodically polling for updates", checks + "3" + errs + "2", false},
		{"found update on remote: 45.1", checks + "1", true},
		{"", "", false},
	} {
		withPrograms(t, map[string]string{"systemctl": "echo " + c.status, "socat": "echo '" + c.metrics + "'"})
		if out, err := exec.Command("sh", "-ec", zincatiHasChecked).CombinedOutput(); (err == nil) != c.want {
			t.Errorf("%+v: got %v: %s", c, err, out)
		}
	}
}
