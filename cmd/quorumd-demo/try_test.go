//go:build faults && linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/result"
)

// typed matches commands of the page, and the output below them.
var typed = regexp.MustCompile("(?m)^\n((?:    .*\n)+)\n```\n((?:[^`\n].*\n|\n)+)```$")

// varying matches what differs between two runs: ids, times, versions, revisions, and the leader.
var varying = regexp.MustCompile(`\bi-\w+|\b[0-9a-f]{13,16}\b|\d[\d.:TZ-]*(m\d+)?s\b|\d+[.:-][\d.:TZ-]+|(revision|deleted) \d+| (yes|-)  `)

func normalized(text string) (lines []string) {
	for line := range strings.Lines(varying.ReplaceAllString(text, " X ")) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return lines
}

// revisionColumn matches the time and the revision in a row of quorumd backup deletions.
var revisionColumn = regexp.MustCompile(`(?m)^\S+Z +\d+`)

// missingLine returns an error unless the output has each line of a sample.
func missingLine(output, sample string) error {
	got := normalized(revisionColumn.ReplaceAllString(output, ""))
	for _, want := range normalized(revisionColumn.ReplaceAllString(sample, "")) {
		if isOutput := !slices.Contains([]string{"", "...", "yes"}, want); isOutput && !slices.Contains(got, want) {
			return fmt.Errorf("the line %q is missing in:\n%s", want, output)
		}
	}
	return nil
}

// TestGettingStarted types the commands of docs/getting-started.md, and compares their output with the page.
func TestGettingStarted(t *testing.T) {
	page, err := os.ReadFile("../../docs/getting-started.md")
	if err != nil {
		t.Fatal(err)
	}
	steps := typed.FindAllStringSubmatch(string(page), -1)
	if samples := strings.Count(string(page), "```") / 2; len(steps) != samples || samples == 0 {
		t.Fatalf("found the commands for %d of %d samples", len(steps), samples)
	}
	dir := startTry(t)
	var last string
	for _, step := range steps {
		commands, sample := strings.TrimSpace(step[1]), step[2]
		if _, advised, ok := strings.Cut(last, ", run:\n"); ok && strings.HasPrefix(commands, "quorumd backup undelete") {
			commands = advised
		}
		run := func(ctx context.Context) error {
			cmd := exec.CommandContext(ctx, "sh", "-c", `PATH=$0:$PATH; `+commands, dir)
			cmd.Stdin = strings.NewReader("yes\n")
			out, _ := cmd.CombinedOutput() // status exits with 5 while a node is off, and the lines show each other failure
			last = string(out)
			return missingLine(last, sample)
		}
		ctx, cancel := context.WithTimeoutCause(t.Context(), 2*time.Minute, result.NotWithin(2*time.Minute))
		if commands == "quorumd status" { // the page says to wait, or to repeat it
			err = fleetcheck.Until(ctx, time.Second, "the status of the page", run)
		} else {
			err = run(ctx)
		}
		if cancel(); err != nil {
			result.Fatal(t, fmt.Errorf("%s: %w", commands, err))
		}
	}
	// Later instances get the addresses of the killed ones.
	ctx, cancel := context.WithTimeoutCause(t.Context(), 4*time.Minute, result.NotWithin(4*time.Minute))
	defer cancel()
	again := `PATH=$0:$PATH; kill-node; kill-node; replace-node; until quorumd health | grep "3 of 3 voters are healthy, but"; do sleep 1; done`
	if out, err := exec.CommandContext(ctx, "sh", "-c", again, dir).CombinedOutput(); err != nil {
		result.Fatal(t, fmt.Errorf("the last exercise has not ended with three voters: %w, %w\n%s", err, context.Cause(ctx), out))
	}
}

// startTry runs the cluster until the test ends, and returns the directory of its programs.
func startTry(t *testing.T) string {
	dir, ended := t.TempDir(), make(chan error, 1)
	lines, out := io.Pipe()
	go func() {
		err := try(t.Context(), "", dir, out, os.Stderr)
		out.Close()
		ended <- err
	}()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	for scanner := bufio.NewScanner(lines); scanner.Scan(); {
		if strings.HasPrefix(scanner.Text(), readyToTry) {
			return dir
		}
	}
	t.Fatal("the cluster has not started")
	return ""
}
