package reference

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOutdatedPage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(path, []byte("before\n"+begin+"\nold\n\n"+end+"after\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	table := Header("a", "b") + Row("`x | y`", "")
	if err := compare(path, table, false); err == nil || !strings.Contains(err.Error(), "run make docs") {
		t.Errorf("an outdated page gives the error %v, want the advice to run make docs", err)
	}
	if err := compare(path, table, true); err != nil {
		t.Fatal(err)
	}
	want := "before\n" + begin + "\n| a | b |\n|---|---|\n| `x \\| y` |  |\n\n" + end + "after\n"
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("the updated page is %q (error %v), want %q", got, err, want)
	}
	if err := compare(path, table, false); err != nil {
		t.Errorf("the updated page gives the error %v, want none", err)
	}
}

func TestOutdatedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "generated.go")
	if err := compareFile(path, "old\n", true); err != nil {
		t.Fatal(err)
	}
	if err := compareFile(path, "old\n", false); err != nil {
		t.Errorf("a current file gives the error %v, want none", err)
	}
	if err := compareFile(path, "new\n", false); err == nil || !strings.Contains(err.Error(), "run make docs") {
		t.Errorf("an outdated file gives the error %v, want the advice to run make docs", err)
	}
}
