package units

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorumd/quorumd/units/launch"
)

// Service contains the commands and the environment of a service, as systemd has loaded them from
// the unit file and all drop-ins. [launch.Read] finds etcd's settings in it.
type Service struct {
	launch.Unit
	// Inherited are the first entries of Environment, which systemd gives to all services.
	Inherited []string
	// User is the value of User=: a name or a number. It is empty if the service runs as root.
	User string
	// Dependents are the units that need this one to run. With Requires= and similar settings, systemd
	// stops them together with this unit, and does not start them again. With Upholds=, it undoes a stop.
	Dependents []string
}

// ErrNoUnit means that systemd knows no unit with that name.
var ErrNoUnit = errors.New("unit does not exist")

// Service reads the command of a unit. It returns ErrNoUnit if the unit does not exist.
func (c *Conn) Service(ctx context.Context, unit string) (Service, error) {
	_, service, err := c.StateAndService(ctx, unit)
	return service, err
}

// StateAndService is like [Conn.Service], and also returns the unit's state from the same read.
func (c *Conn) StateAndService(ctx context.Context, unit string) (UnitState, Service, error) {
	ctx, cancel := context.WithTimeout(ctx, c.opts.CallTimeout)
	defer cancel()
	s, err := c.session(ctx)
	if err != nil {
		return UnitState{}, Service{}, fmt.Errorf("read command of %s: %w", unit, err)
	}
	props, err := s.properties(ctx, unit)
	if load, _ := props["LoadState"].(string); isNoSuchUnit(err) || err == nil && load == LoadStateNotFound {
		err = ErrNoUnit
	}
	var state UnitState
	if err == nil {
		state, err = parseState(unit, props)
	}
	if err != nil {
		return UnitState{}, Service{}, fmt.Errorf("read command of %s: %w", unit, err)
	}
	// These are the variables of DefaultEnvironment= and of "systemctl set-environment".
	var common []string
	err = c.callService(ctx, busCall{"org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.DBus.Properties.Get", []any{managerInterface, "Environment"}}, &common)
	if err != nil {
		return UnitState{}, Service{}, fmt.Errorf("read environment of %s: %w", unit, err)
	}
	service := parseService(props)
	service.Inherited = append(service.Inherited, common...)
	service.Environment = append(common, service.Environment...)
	return state, service, nil
}

// parseService converts D-Bus properties.
func parseService(props map[string]any) (out Service) {
	out.Name, _ = props["Id"].(string)
	if file, _ := props["FragmentPath"].(string); file != "" {
		out.Sources = []string{file}
	}
	dropIns, _ := props["DropInPaths"].([]string)
	out.Sources = append(out.Sources, dropIns...)
	out.StartPre, out.Start = parseCommands(props, "ExecStartPre"), parseCommands(props, "ExecStart")
	out.Environment, _ = props["Environment"].([]string)
	out.UnsetEnvironment, _ = props["UnsetEnvironment"].([]string)
	out.WorkingDirectory, _ = props["WorkingDirectory"].(string)
	out.StateDirectory, _ = props["StateDirectory"].([]string)
	out.User, _ = props["User"].(string)
	out.PassEnvironment, _ = props["PassEnvironment"].([]string)
	for _, key := range []string{"RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf", "PropagatesStopTo", "UpheldBy"} {
		names, _ := props[key].([]string)
		out.Dependents = append(out.Dependents, names...)
	}
	parseMounts(props, &out.Unit)
	files, _ := props["EnvironmentFiles"].([][]any)
	for _, f := range files {
		if len(f) == 2 {
			path, _ := f[0].(string)
			optional, _ := f[1].(bool)
			out.EnvironmentFiles = append(out.EnvironmentFiles, launch.EnvironmentFile{Path: path, Optional: optional})
		}
	}
	return out
}

// parseMounts converts the properties that give a unit its own view of the files.
func parseMounts(props map[string]any, u *launch.Unit) {
	u.RootDirectory, _ = props["RootDirectory"].(string)
	u.RootImage, _ = props["RootImage"].(string)
	writable, _ := props["BindPaths"].([][]any)
	readOnly, _ := props["BindReadOnlyPaths"].([][]any)
	for _, fields := range slices.Concat(writable, readOnly) {
		if len(fields) >= 3 {
			var b launch.Bind
			b.Source, _ = fields[0].(string)
			b.Target, _ = fields[1].(string)
			b.Optional, _ = fields[2].(bool)
			u.Binds = append(u.Binds, b)
		}
	}
	temporary, _ := props["TemporaryFileSystem"].([][]any)
	for _, fields := range temporary {
		if len(fields) > 0 {
			dir, _ := fields[0].(string)
			u.TemporaryFileSystems = append(u.TemporaryFileSystems, dir)
		}
	}
}

// parseCommands converts a property such as ExecStart. Each command begins with the path and the
// arguments. Since systemd 243, a second property also has the command's prefixes.
func parseCommands(props map[string]any, key string) (commands []launch.Command) {
	runs, ok := props[key+"Ex"].([][]any)
	if !ok {
		runs, _ = props[key].([][]any)
	}
	for _, run := range runs {
		if len(run) < 3 {
			continue
		}
		path, _ := run[0].(string)
		argv, _ := run[1].([]string)
		prefixes, _ := run[2].([]string)
		// With the prefix "@", the first argument is not the program.
		commands = append(commands, launch.Command{Argv: append([]string{path}, argv[min(1, len(argv)):]...), Literal: slices.Contains(prefixes, "no-env-expand")})
	}
	return commands
}
