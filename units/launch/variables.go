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

// AsVariables returns the variables with which etcd's program, without any flag, starts as it does now. It
// fails unless all of them are certain.
func (e *Etcd) AsVariables() (map[string]string, error) {
	switch start := e.unit.Start; {
	case e.InContainer:
		return nil, errors.New("etcd runs in a container")
	case e.Wrapped || len(start) != 1 || !strings.HasSuffix(start[0].Argv[0], "/etcd"):
		return nil, errors.New("a script or another program starts etcd: let ExecStart= run etcd itself")
	case e.Fault != nil || e.Unseen != nil:
		return nil, cmp.Or(e.Fault, e.Unseen)
	case e.Option("config-file").IsSet():
		return nil, fmt.Errorf("etcd reads a configuration file (%s): move its settings to variables", e.Option("config-file").Origin)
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
	return values, nil
}
