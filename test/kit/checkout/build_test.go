package checkout

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestUpdate checks that a program is linked again only after a change, and that its old file stays whole.
func TestUpdate(t *testing.T) {
	source, path := t.TempDir(), filepath.Join(t.TempDir(), "program")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.WriteFile(filepath.Join(source, "go.mod"), []byte("module example\n"), 0o600))
	build := func(word string) os.FileInfo {
		t.Helper()
		must(os.WriteFile(filepath.Join(source, "main.go"), fmt.Appendf(nil, "package main; func main() { print(%q) }", word), 0o600))
		must(update(t.Context(), path, source, io.Discard, nil))
		info, err := os.Stat(path)
		must(err)
		return info
	}
	first := build("old")
	must(os.Link(path, path+".old"))
	if !os.SameFile(first, build("old")) {
		t.Error("the program was linked again, although its code is the same")
	}
	build("new")
	for program, want := range map[string]string{path + ".old": "old", path: "new"} {
		if got, err := exec.CommandContext(t.Context(), program).CombinedOutput(); err != nil || string(got) != want {
			t.Errorf("%s prints %q (%v), want %q", program, got, err, want)
		}
	}
}

func TestOnce(t *testing.T) {
	name := t.TempDir()
	if _, err := once(name, func() (string, error) { return "half", context.Canceled }); !errors.Is(err, context.Canceled) {
		t.Errorf("a canceled build returns the error %v", err)
	}
	for _, path := range []string{"first", "second"} {
		if got, err := once(name, func() (string, error) { return path, nil }); got != "first" || err != nil {
			t.Errorf("the %s build returns %q (%v), want the first result", path, got, err)
		}
	}
}
