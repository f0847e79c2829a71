package units

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// LastLines reads more lines than it returns, because most lines of etcd report no problem.
const (
	linesRead  = "200"
	linesShown = 10
	maxLine    = 400 // characters
)

// LastLines returns the last lines of a unit's journal that can explain a failure. They can contain
// secrets, so only commands on this node may show them. The agent must not publish them.
func LastLines(ctx context.Context, unit string) ([]string, error) {
	journal, err := readJournal(ctx, unit, "--boot")
	return lastLines(journal), err
}

// LinesSince returns the last lines that a unit has written since a time, unchanged. They can contain secrets.
// It does not ask for the current boot, because in a container, the agent's sandbox shows the boot id of the host.
func LinesSince(ctx context.Context, unit string, since time.Time) ([]string, error) {
	journal, err := readJournal(ctx, unit, fmt.Sprintf("--since=@%d", since.Unix()), "--reverse")
	lines := strings.Split(journal, "\n")
	slices.Reverse(lines) // without --reverse, some versions of journalctl return the first lines since that time
	return lines, err
}

func readJournal(ctx context.Context, unit string, flags ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	flags = append([]string{"--unit=" + unit, "--lines=" + linesRead, "--output=cat", "--quiet", "--no-pager"}, flags...)
	cmd := exec.CommandContext(ctx, "journalctl", flags...)
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("run journalctl: %w", err)
	}
	return string(out), nil
}

// lastLines returns the last lines that are not routine. A line that repeats appears only once.
func lastLines(journal string) (lines []string) {
	for _, line := range slices.Backward(strings.Split(journal, "\n")) {
		if isRoutine(line) {
			continue
		}
		line = shorten(line)
		if !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
		if len(lines) == linesShown {
			break
		}
	}
	slices.Reverse(lines)
	return lines
}

// isRoutine reports whether a line says nothing about a failure. That includes etcd's list of its
// variables, whose values must not reach the console, and the frames of a stack trace.
func isRoutine(line string) bool {
	return strings.TrimSpace(line) == "" || strings.HasPrefix(line, "\t") ||
		strings.HasPrefix(line, `{"level":"info"`) || strings.HasPrefix(line, `{"level":"debug"`) ||
		strings.Contains(line, "unrecognized environment variable") || strings.Contains(line, "used environment variable") ||
		strings.Contains(line, "Scheduled restart job")
}

// shorten removes the time, the source and the stack trace from a line of etcd's log, and limits the
// length of any line.
func shorten(line string) string {
	if _, message, ok := strings.Cut(line, `,"msg":`); ok && strings.HasPrefix(line, `{"level":`) {
		message, _, _ = strings.Cut(message, `,"stacktrace":`)
		line = strings.TrimSuffix(message, "}")
	}
	if runes := []rune(line); len(runes) > maxLine {
		return string(runes[:maxLine]) + " ..."
	}
	return line
}
