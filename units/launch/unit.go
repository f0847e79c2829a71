package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// Unit is what systemd reports about a service, after it has loaded the unit file and all drop-ins.
type Unit struct {
	Name string
	// Sources are the unit file and its drop-ins, in systemd's order. They only provide the line
	// numbers of messages.
	Sources []string
	// StartPre and Start are the commands of ExecStartPre= and ExecStart=.
	StartPre, Start []Command
	// Environment has the assignments that all services get, and then those of Environment=. If a
	// variable occurs twice, the last value applies.
	Environment []string
	// EnvironmentFiles override Environment, and a later file overrides an earlier one.
	EnvironmentFiles []EnvironmentFile
	// UnsetEnvironment has the names or assignments that systemd removes at the end.
	UnsetEnvironment []string
	WorkingDirectory string
	// StateDirectory has the directories of StateDirectory=, relative to /var/lib.
	StateDirectory []string
	// PassEnvironment has the names of variables that the unit gets from systemd's own process.
	PassEnvironment []string
	// RootDirectory, RootImage, Binds and TemporaryFileSystems change which file a path names.
	RootDirectory, RootImage string
	Binds                    []Bind
	TemporaryFileSystems     []string
}

// Command is one command of a unit.
type Command struct {
	// Argv has the program and its arguments. systemd has not replaced their variables yet.
	Argv []string
	// Literal is set by the prefix ":", with which systemd replaces no variables.
	Literal bool
}

// EnvironmentFile is one value of EnvironmentFile=.
type EnvironmentFile struct {
	Path     string // can contain wildcards
	Optional bool   // the prefix "-"
}

// Variables returns the variables that the unit's processes get, except those whose value is
// unknown. It also returns an error if an environment file is unusable.
func (u Unit) Variables() (map[string]string, error) {
	r := newReader()
	known := map[string]string{}
	for name, v := range r.environment(u).env {
		if r.doubt(v.text) == nil {
			known[name] = v.text
		}
	}
	return known, r.fault
}

// environment returns the process in which systemd runs each command of the unit.
func (r *reader) environment(u Unit) process {
	p := process{env: map[string]variable{}, view: r.namespace(u)}
	if dir := strings.TrimPrefix(u.WorkingDirectory, "!"); filepath.IsAbs(dir) { // "!" marks an optional directory
		p.dir = dir
	}
	if len(u.StateDirectory) > 0 {
		p.env["STATE_DIRECTORY"] = variable{text: "/var/lib/" + strings.Join(u.StateDirectory, ":/var/lib/"), origin: u.Name}
	}
	for _, name := range u.PassEnvironment {
		origin := "PassEnvironment= of " + u.Name
		p.env[name] = variable{text: r.unknownf(origin, "systemd does not report the value of %s", short(name)), origin: origin}
	}
	for _, assignment := range u.Environment {
		name, text, _ := strings.Cut(assignment, "=")
		p.env[name] = variable{text: text, origin: "Environment= of " + u.Name}
	}
	for _, file := range u.EnvironmentFiles {
		for _, path := range matches(file.Path) {
			r.loadEnvironmentFile(&p, path, file.Optional)
		}
	}
	for _, unset := range u.UnsetEnvironment {
		if name, text, exact := strings.Cut(unset, "="); !exact || p.env[name].text == text {
			delete(p.env, name)
		}
	}
	return p
}

// matches returns the files that a pattern names, or the pattern itself if there are none.
func matches(pattern string) []string {
	paths, _ := filepath.Glob(pattern) // an invalid pattern is the name of a file
	paths = slices.DeleteFunc(paths, func(path string) bool {
		return strings.HasPrefix(filepath.Base(path), ".") && !strings.HasPrefix(filepath.Base(pattern), ".")
	})
	if len(paths) == 0 {
		return []string{pattern}
	}
	return paths
}

func (r *reader) loadEnvironmentFile(p *process, path string, optional bool) {
	text, err := r.readFile(path, MaxFileSize)
	if errors.Is(err, fs.ErrNotExist) {
		if !optional {
			p.unseen = err // another unit can write the file before etcd starts
		}
		return
	}
	if err != nil {
		p.unseen, r.fault = err, err
		return
	}
	vars, err := r.systemdFile(path, text)
	switch {
	case err != nil && optional:
		p.unseen = fmt.Errorf("%w, so systemd ignores the whole file: save it as UTF-8", err)
		r.notes = append(r.notes, p.unseen)
		return
	case err != nil:
		// Keep the other lines, because etcd can still run with an earlier version of the file.
		p.unseen = fmt.Errorf("%w, so systemd does not start the unit: save the file as UTF-8", err)
		r.fault = p.unseen
	}
	for name, v := range vars {
		p.env[name] = v
	}
}

// origins returns the file and the line of each of the n commands of a key such as ExecStart.
// systemd does not report them. The commands in effect are the last ones in the files.
func (r *reader) origins(u Unit, key string, n int) []string {
	var found []string
	for _, path := range u.Sources {
		text, _ := r.readFile(path, MaxFileSize) // without the file, messages name only the unit
		for i, line := range strings.Split(text, "\n") {
			if name, value, ok := strings.Cut(line, "="); ok && strings.TrimSpace(name) == key {
				if found = append(found, place(path, i+1)); strings.TrimSpace(value) == "" {
					found = nil // an empty value removes the earlier commands
				}
			}
		}
	}
	if len(found) != n {
		return slices.Repeat([]string{key + "= of " + u.Name}, n)
	}
	return found
}
