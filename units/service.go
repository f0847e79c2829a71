package units

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
)

// Service contains the command and the environment of a service, as systemd has loaded them from
// the unit file and all drop-ins.
type Service struct {
	// Path is the program of ExecStart=, and Args are its arguments without the program's name.
	// Both are empty if the unit has no ExecStart=.
	Path string
	Args []string
	// Commands are all commands of ExecStartPre= and ExecStart=, each with the program's name.
	Commands [][]string
	// Environment contains the assignments of Environment=. If a variable occurs twice, the last
	// value applies.
	Environment []string
	// EnvironmentFiles are the files of EnvironmentFile=, in the order of the unit file. Their
	// values override Environment.
	EnvironmentFiles []string
	// User is the value of User=: a name or a number. It is empty if the service runs as root.
	User string
}

// ErrNoUnit means that systemd knows no unit with that name.
var ErrNoUnit = errors.New("unit does not exist")

// Service reads the command of a unit. It returns ErrNoUnit if the unit does not exist.
func (c *Conn) Service(ctx context.Context, unit string) (Service, error) {
	ctx, cancel := context.WithTimeout(ctx, c.opts.CallTimeout)
	defer cancel()
	s, err := c.session(ctx)
	if err != nil {
		return Service{}, fmt.Errorf("read command of %s: %w", unit, err)
	}
	props, err := s.systemd.GetAllPropertiesContext(ctx, unit)
	if load, _ := props["LoadState"].(string); isNoSuchUnit(err) || err == nil && load == LoadStateNotFound {
		err = ErrNoUnit
	}
	if err != nil {
		return Service{}, fmt.Errorf("read command of %s: %w", unit, err)
	}
	return parseService(props), nil
}

// parseService converts D-Bus properties. Each command in ExecStart begins with the path and the
// arguments, and each entry in EnvironmentFiles begins with the path.
func parseService(props map[string]any) (out Service) {
	if runs, ok := props["ExecStart"].([][]any); ok && len(runs) > 0 && len(runs[0]) > 1 {
		out.Path, _ = runs[0][0].(string)
		if argv, ok := runs[0][1].([]string); ok && len(argv) > 0 {
			out.Args = argv[1:]
		}
	}
	for _, key := range []string{"ExecStartPre", "ExecStart"} {
		runs, _ := props[key].([][]any)
		for _, run := range runs {
			if len(run) < 2 {
				continue
			}
			if argv, ok := run[1].([]string); ok {
				out.Commands = append(out.Commands, argv)
			}
		}
	}
	out.Environment, _ = props["Environment"].([]string)
	out.User, _ = props["User"].(string)
	files, _ := props["EnvironmentFiles"].([][]any)
	for _, f := range files {
		if len(f) == 0 {
			continue
		}
		if path, ok := f[0].(string); ok {
			out.EnvironmentFiles = append(out.EnvironmentFiles, path)
		}
	}
	return out
}

// Variables returns the environment variables of the service. A value in EnvironmentFiles overrides
// the value in Environment, as in systemd.
func (s Service) Variables() (map[string]string, error) {
	env := map[string]string{}
	add := func(assignment string) {
		if name, value, ok := strings.Cut(assignment, "="); ok {
			env[strings.TrimSpace(name)] = strings.Trim(strings.TrimSpace(value), `"'`)
		}
	}
	for _, a := range s.Environment {
		add(a)
	}
	for _, path := range s.EnvironmentFiles {
		text, err := os.ReadFile(path)
		if errors.Is(err, os.ErrNotExist) {
			continue // the file is optional, or systemd does not start the service without it
		}
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' && line[0] != ';' {
				add(line)
			}
		}
	}
	return env, nil
}
