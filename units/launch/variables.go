package launch

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

var flagName = regexp.MustCompile(`^--?([a-z][a-z0-9-]*)$`)

// AsVariables returns the variables with which the unit, without any flag for etcd, starts it as it does now. It
// fails unless all of them are certain. A container has no flags to remove, so its command can stay.
func (e *Etcd) AsVariables() (map[string]string, error) {
	isFlatcars := len(e.unit.Start) == 1 && strings.HasSuffix(e.unit.Start[0].Argv[0], "/etcd-wrapper")
	switch start := e.unit.Start; {
	case e.InContainer && !e.passesVariables():
		return nil, errors.New("etcd's container has settings of its own: move its flags and variables to Environment= of the unit, " +
			"pass them with podman run --env='ETCD_*', and restart etcd; or leave the member adopted (docs/take-over.md, Keep the settings in your unit)")
	case !e.InContainer && !isFlatcars && (e.Wrapped || len(start) != 1 || !strings.HasSuffix(start[0].Argv[0], "/etcd")):
		return nil, errors.New("a script or another program starts etcd: let ExecStart= run etcd itself")
	case e.Fault != nil || e.Unseen != nil:
		return nil, cmp.Or(e.Fault, e.Unseen)
	case e.Option("config-file").IsSet():
		return nil, fmt.Errorf("etcd reads a configuration file (%s): move its settings to variables", e.Option("config-file").Origin)
	case isFlatcars && e.Option("data-dir").Text != e.Variable("ETCD_DATA_DIR").Text: // the wrapper mounts the variable's directory
		return nil, errors.New("the flag --data-dir differs from ETCD_DATA_DIR: remove the flag, and restart etcd")
	}
	s, all := e.starts[0], map[string]Setting{}
	for name := range s.env {
		all[name] = e.Variable(name)
	}
	delete(all, "STATE_DIRECTORY") // systemd sets it
	for i := 0; i < len(s.args); i++ {
		flag, _, joined := strings.Cut(s.args[i], "=")
		name := flagName.FindStringSubmatch(flag)
		if name == nil {
			return nil, fmt.Errorf("%s: the argument %q is no flag: write each flag as --name=value", s.origin, short(flag))
		}
		if !joined && i+1 < len(s.args) && !strings.HasPrefix(s.args[i+1], "-") {
			i++
		}
		if all[VariableOf(name[1])] = e.Option(name[1]); !e.Option(name[1]).IsSet() {
			return nil, fmt.Errorf("%s: the flag %s is empty, and etcd ignores an empty variable: remove the flag", s.origin, flag)
		}
	}
	values := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch v := all[name]; {
		case v.Err != nil:
			return nil, v.Err
		case v.Generated:
			return nil, fmt.Errorf("%s: the unit writes %s again at each start", v.Origin, name)
		}
		values[name] = all[name].Text
	}
	if e.InContainer { // the engine's own variables must stay, too
		values, _ = e.unit.Variables() // e.Fault has the error
		delete(values, "STATE_DIRECTORY")
	}
	return values, nil
}

// passesVariables reports whether a container gets each variable of its unit that is meant for etcd, and no other setting.
func (e *Etcd) passesVariables() bool {
	const probe = "ETCD_ANY_OPTION"
	bare := e.unit
	bare.Environment, bare.EnvironmentFiles = []string{probe + "=1"}, nil
	got := Read(bare)
	if e.Wrapped || len(e.Args) > 0 || len(bare.Start) != 1 || len(got.starts) != 1 || got.Unseen != nil || got.Regenerated ||
		strings.Contains(strings.Join(bare.Start[0].Argv, " "), "$") {
		return false
	}
	for name := range got.starts[0].env {
		if strings.HasPrefix(name, "ETCD_") && name != probe {
			return false
		}
	}
	return got.Variable(probe).IsSet()
}
