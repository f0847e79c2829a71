//go:build linux

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/long"
)

// TestRest checks that the gate runs exactly what make test has left out, and fails if no part does.
func TestRest(t *testing.T) {
	t.Chdir(t.TempDir())
	var short, whole strings.Builder
	add := func(to *strings.Builder, test, output, action string) {
		for _, e := range []event{{Action: "output", Output: output}, {Action: action}} {
			e.Package, e.Test = module+"a", test
			if err := json.NewEncoder(to).Encode(e); err != nil {
				t.Fatal(err)
			}
		}
	}
	add(&short, "TestQuick", "", "pass")
	add(&short, "TestScale", long.Mark, "skip")
	add(&short, "TestSeeds/first", long.Mark, "pass")
	add(&whole, "TestScale", "", "pass")
	add(&whole, "TestSeeds/first", "", "pass")
	const makefile = "test:\n\tcat short\nall:\n\tcat whole; printf %s \"$(PACKAGES) $$RUN\" >selected\n"
	for name, text := range map[string]string{"short": short.String(), "whole": whole.String(), "Makefile": makefile} {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	test, rest := part{name: "test"}, part{name: "all", restOf: "./a ./b"}
	for want, parts := range map[string][]part{"./a ^(TestScale|TestSeeds)$": {test, rest}, "./a ./b ": {rest}} {
		ok, out := passes(t, plan{name: gate, first: parts})
		if got, err := os.ReadFile("selected"); !ok || string(got) != want {
			t.Errorf("the rest is %q (%v), want %q and a run that passes:\n%s", got, err, want, out)
		}
	}
	alone := plan{name: gate, first: []part{test}}
	if ok, out := passes(t, alone); ok || !strings.Contains(out, "total: 1 passed, 2 failed") {
		t.Errorf("a gate without the rest must fail for both tests:\n%s", out)
	}
	alone.selected = []string{"test"}
	if ok, out := passes(t, alone); !ok {
		t.Errorf("make ci ONLY=test fails:\n%s", out)
	}
}

// TestNothingIsLeftOutSilently checks that only package long reads the flag -short. Otherwise the gate
// would not know that it must run a test again.
func TestNothingIsLeftOutSilently(t *testing.T) {
	grep := exec.CommandContext(t.Context(), "grep", "-rlE", "--include=*.go", "--exclude-dir=.cache", `testing[.]Short[(]`, ".")
	grep.Dir = "../../.."
	if got, err := grep.Output(); err != nil || string(got) != "./test/kit/long/long.go\n" {
		t.Errorf("these files call testing.Short (error: %v); use test/kit/long instead:\n%s", err, got)
	}
}
