package commands

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// TestLatestIsComplete takes the newest data right after a write, and after the store has lost its end.
func TestLatestIsComplete(t *testing.T) {
	t.Parallel()
	n := newKubeadmNode(t)
	n.awaitBackups()
	for _, value := range []string{"first-write", "second-write"} {
		n.put(value)
		out, code := n.quorumd("backup", "export", "--latest", n.path(value))
		if data, _ := os.ReadFile(n.path(value)); code != cli.ExitOK || !strings.Contains(string(data), value) {
			t.Fatalf("the export exits with %d, or lacks the last write:\n%s", code, out)
		}
	}
	n.stop()
	n.etcd.Stop()
	last := n.lastSegment()
	n.must(os.Truncate(last, 10))
	n.refusesGap("not all of it can be used")
	n.must(os.Remove(last))
	n.refusesGap("data directory has them")
}

// TestVerifyNeedsLastWrites deletes a segment that is only seconds old, so that its loss looks like the uploader's lag.
func TestVerifyNeedsLastWrites(t *testing.T) {
	t.Parallel()
	n := newKubeadmNode(t)
	n.awaitBackups()
	for _, value := range []string{"first-write", "second-write"} {
		n.put(value)
		if out, code := n.quorumd("backup", "verify"); code != cli.ExitOK {
			t.Fatalf("right after a write, the command exits with %d:\n%s", code, out)
		}
	}
	n.stop()
	n.must(os.Remove(n.lastSegment()))
	for _, why := range []string{"the store does not have that part", "data directory has them"} {
		out, code := n.quorumd("backup", "verify")
		if code != cli.ExitIncomplete || !strings.Contains(out, why) || strings.Contains(out, "No segment") || !strings.Contains(out, "restore test: failed") {
			t.Errorf("the command exits with %d, want 6, a failed test, and %q:\n%s", code, why, out)
		}
		n.etcd.Stop()
	}
}

// lastSegment returns the path of the newest file of the stored log.
func (n *kubeadmNode) lastSegment() (last string) {
	n.must(filepath.WalkDir(n.dir, func(path string, _ os.DirEntry, err error) error {
		if strings.Contains(path, "/log/") && filepath.Ext(path) == ".zst" {
			last = path
		}
		return err
	}))
	return last
}

// refusesGap checks both commands, and follows the advice of the refusal.
func (n *kubeadmNode) refusesGap(why string) {
	n.t.Helper()
	dir := filepath.Join(n.t.TempDir(), "restore")
	if out, code := n.quorumd("backup", "export", "--latest", dir+".db"); code != cli.ExitIncomplete || !strings.Contains(out, why) {
		n.t.Errorf("the export exits with %d, want 6 and %q:\n%s", code, why, out)
	}
	out, code := n.quorumd("kubeadm", "prepare", "--latest", "--alone", "--dir", dir)
	advice := regexp.MustCompile(`can restore (revision \d+)\. .* run: quorumd (.*)`).FindStringSubmatch(out)
	if _, missing := os.Stat(dir); code != cli.ExitFailed || advice == nil || missing == nil || !strings.Contains(out, why) {
		n.t.Fatalf("the command exits with %d, want a refusal with %q and a revision, and no directory:\n%s", code, why, out)
	}
	if out, code := n.quorumd(strings.Fields(advice[2])...); code != cli.ExitOK || !strings.Contains(out, "the data of "+advice[1]+",") {
		n.t.Errorf("quorumd %s exits with %d, want %s:\n%s", advice[2], code, advice[1], out)
	}
}
