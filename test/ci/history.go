//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	historySize = 10 // number of runs in the history file
	repeatLimit = 3  // a sweep fails if the same test was repeated in this many runs of the history
	fleetLimit  = 3  // a sweep fails if the repeated tests used more fleets (test clusters) than this
)

// run is an entry of the history file.
type run struct {
	Number  int       `json:"number"` // the round
	Commit  string    `json:"commit"`
	Began   time.Time `json:"began"`
	Seconds int       `json:"seconds"`
	// Repeated lists the tests that were repeated, because they were late or not judged (see
	// package result).
	Repeated []string `json:"repeated,omitempty"`
}

// history has the last runs on this machine, oldest first.
type history []run

// defaultHistory returns the default path of the history file. The path is outside of the checkout,
// because CI starts with a new checkout.
func defaultHistory() string {
	state := os.Getenv("XDG_STATE_HOME")
	if home, err := os.UserHomeDir(); state == "" && err == nil {
		state = filepath.Join(home, ".local/state")
	}
	return filepath.Join(state, "quorumd", "ci.json")
}

func readHistory(file string) (h history, err error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &h)
	}
	if err != nil {
		return nil, fmt.Errorf("read the results of earlier runs (delete the file to start without them): %s: %w", file, err)
	}
	return h, nil
}

// reasonsToFail returns why a sweep fails although the repeated tests have passed. A slow machine
// explains a few repeated tests, but not many, and not the same test in several runs.
func (h history) reasonsToFail(now run) (why []string) {
	if n := fleets(now.Repeated); n > fleetLimit {
		why = append(why, fmt.Sprintf("tests of %d fleets were repeated, but the limit is %d fleets", n, fleetLimit))
	}
	for _, name := range now.Repeated {
		times := 1
		for _, r := range h[max(0, len(h)-historySize+1):] {
			if slices.Contains(r.Repeated, name) {
				times++
			}
		}
		if times >= repeatLimit {
			why = append(why, fmt.Sprintf("%s was repeated in %d of the last %d runs", name, times, historySize))
		}
	}
	return why
}

// fleets returns how many fleets (test clusters) the tests used. All subtests of a test share one
// fleet.
func fleets(tests []string) int {
	parents := map[string]bool{}
	for _, name := range tests {
		if pkg, test, ok := strings.Cut(name, " "); ok && strings.Contains(test, "/") {
			name = pkg + " " + path.Dir(test)
		}
		parents[name] = true
	}
	return len(parents)
}

// record adds a run to the history file.
func record(file string, r run) error {
	h, err := readHistory(file)
	if err != nil {
		return err
	}
	h = append(h, r)
	text, err := json.MarshalIndent(h[max(0, len(h)-historySize):], "", "\t")
	if err == nil {
		err = os.MkdirAll(filepath.Dir(file), 0o755)
	}
	if err == nil {
		err = os.WriteFile(file+".new", text, 0o644)
	}
	if err == nil {
		err = os.Rename(file+".new", file)
	}
	return err
}

func commit() string {
	out, err := exec.Command("git", "rev-parse", "--short", "HEAD").Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(out))
}
