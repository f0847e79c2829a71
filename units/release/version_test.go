package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestVersion checks the version of commits with and without a tag.
func TestVersion(t *testing.T) {
	script, err := filepath.Abs("version.sh")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	dir := t.TempDir()
	run := func(line string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", line, script)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "GIT_COMMITTER_DATE=2030-01-02T04:04:05+01:00"}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	const commit = "git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m change"
	for _, c := range []struct{ change, want string }{
		{"git init -q; " + commit, "v0.0.1-0.20300102030405.gID"},
		{"git tag v1.2.9", "v1.2.9"},
		{commit + "; git tag other", "v1.2.10-0.20300102030405.gID"},
		{"git tag v1.3.0-rc.1; " + commit, "v1.3.0-rc.1.0.20300102030405.gID"},
	} {
		run(c.change)
		if got, want := run(`"$0"`), strings.Replace(c.want, "ID", run("git rev-parse --short=12 HEAD"), 1); got != want {
			t.Errorf("after %s: got %s, want %s", c.change, got, want)
		}
	}
}
