package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Scripts are the executable files of a directory. They run in the order of their names.
type Scripts struct {
	Dir string
	// Each is the time limit for one script, and Whole is the time limit for all scripts together.
	// The defaults are 5 and 15 minutes.
	Each, Whole time.Duration
	// Env has additional environment variables for the scripts, as NAME=VALUE.
	Env []string
	// Log receives the output of the scripts. It is required.
	Log *slog.Logger
}

// ScriptError is the failure of one script. The scripts after it did not run.
type ScriptError struct {
	// Script is the path of the script.
	Script string
	Err    error
}

func (e *ScriptError) Error() string { return e.Script + ": " + e.Err.Error() }
func (e *ScriptError) Unwrap() error { return e.Err }

// Run runs the scripts one after another. If one fails, Run stops and returns a [ScriptError]. It
// returns nil if the directory is missing or contains no executable file.
//
// If other users can change one of the scripts or the directory, Run returns an error and runs no
// script. Otherwise these users could run programs with the agent's permissions.
func (s Scripts) Run(ctx context.Context) error {
	if s.Each <= 0 {
		s.Each = 5 * time.Minute
	}
	if s.Whole <= 0 {
		s.Whole = 15 * time.Minute
	}
	paths, err := s.list()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, s.Whole, fmt.Errorf("all scripts together exceeded the time limit of %s", s.Whole))
	defer cancel()
	for _, path := range paths {
		if err := s.runOne(ctx, path); err != nil {
			return &ScriptError{path, err}
		}
	}
	return nil
}

// Any reports whether Run has something to do: there is a script, or the scripts cannot be read.
func (s Scripts) Any() bool {
	paths, err := s.list()
	return err != nil || len(paths) > 0
}

// Check returns why Run would refuse scripts, without running one.
func (s Scripts) Check() (problems []error) {
	paths, err := s.list()
	if err != nil {
		return []error{err}
	}
	for _, path := range paths {
		_, err := startable([]string{path})
		if err = cmp.Or(err, checkLineEnds(path)); err != nil {
			problems = append(problems, &ScriptError{path, err})
		}
	}
	return problems
}

func (s Scripts) runOne(ctx context.Context, path string) error {
	began := time.Now()
	s.Log.Info("script started", "script", path)
	e, err := run(ctx, s.Each, []string{path}, s.Env, func(line string) {
		s.Log.Info("script output", "script", path, "line", line)
	})
	switch {
	case errors.Is(err, errTimeLimit):
		return fmt.Errorf("%w of %s", err, s.Each)
	case err != nil:
		return cmp.Or(checkLineEnds(path), err)
	case e.code != 0:
		return cmp.Or(checkLineEnds(path), errors.New(e.String()))
	}
	s.Log.Info("script ended", "script", path, "seconds", time.Since(began).Seconds())
	return nil
}

// list returns the paths of the scripts to run, or an error if one is not safe.
func (s Scripts) list() ([]string, error) {
	entries, err := os.ReadDir(s.Dir) // sorted by name
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read scripts: %w", err)
	}
	var paths []string
	for _, e := range entries {
		path := filepath.Join(s.Dir, e.Name())
		info, err := os.Stat(path) // follows links
		switch {
		case strings.HasPrefix(e.Name(), ".") || strings.HasSuffix(e.Name(), "~"):
			continue // hidden file, or backup file of an editor
		case err != nil:
			return nil, &ScriptError{path, err}
		case !isExecutable(info):
			continue
		}
		if err := checkOwner(info); err != nil {
			return nil, &ScriptError{path, err}
		}
		paths = append(paths, path)
	}
	if len(paths) == 0 {
		return nil, nil
	}
	info, err := os.Stat(s.Dir)
	if err == nil {
		err = checkOwner(info)
	}
	if err != nil {
		return nil, &ScriptError{s.Dir, err}
	}
	return paths, nil
}

// checkOwner checks that only root and the agent's own user can change a file.
func checkOwner(info fs.FileInfo) error {
	if info.Mode().Perm()&0o022 != 0 {
		return fmt.Errorf("other users can change it (mode %04o): run chmod go-w", info.Mode().Perm())
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Uid != 0 && int(st.Uid) != os.Geteuid() {
		return fmt.Errorf("it belongs to user %d: run chown root", st.Uid)
	}
	return nil
}
