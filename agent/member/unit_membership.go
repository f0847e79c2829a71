package member

import (
	"cmp"
	"fmt"

	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// membershipOptions decide which cluster an etcd without data joins.
var membershipOptions = []string{"name", "initial-advertise-peer-urls", "initial-cluster", "initial-cluster-state", "initial-cluster-token"}

// checkMembership returns an error unless etcd gets quorumd's value for each of membershipOptions.
// If a script starts etcd, or writes the variables of its container, only the way to that script can
// be checked. The agent then relies on its check of the started etcd.
func checkMembership(etcd *launch.Etcd, unit string, vars []units.EnvVar) error {
	if etcd.Fault != nil {
		return fmt.Errorf("start etcd: %w", etcd.Fault)
	}
	if file := etcd.Option("config-file"); file.IsSet() {
		return fmt.Errorf("start etcd: %s uses the configuration file %s, so etcd would ignore quorumd's settings and start a cluster of its own: remove the option config-file from %s",
			unit, cmp.Or(file.Text, "of a variable"), file.Origin)
	}
	want := map[string]string{}
	for _, v := range vars {
		want[v.Name] = v.Value
	}
	for _, option := range membershipOptions {
		name, has := launch.VariableOf(option), etcd.Option(option)
		if option == "name" && etcd.Wrapped {
			has = etcd.Variable(name) // a script can use --name for its container
		}
		const risk = "so etcd could start a cluster of its own"
		switch value, set := want[name]; {
		case !set || has.Generated || !has.IsSet() && etcd.Regenerated:
		case has.Err != nil:
			return fmt.Errorf("start etcd: it is unknown which %s etcd gets, %s: %w. Delete this setting from %s", name, risk, has.Err, has.Origin)
		case has.Text == value:
		case etcd.InContainer:
			return fmt.Errorf("start etcd: %s does not pass %s to its container%s, %s: add --env NAME to the container for each variable in %s, and delete other values for them",
				unit, name, insteadOf(has, etcd.Unseen), risk, permanentDropIn)
		case !has.IsSet():
			return fmt.Errorf("start etcd: %s does not pass %s to etcd, %s: remove what clears the variable, such as env -i or UnsetEnvironment=", unit, name, risk)
		default:
			return fmt.Errorf("start etcd: %s has %s=%s instead of %s, %s: delete this setting from %s", unit, name, has.Text, value, risk, has.Origin)
		}
	}
	return nil
}

// insteadOf describes what a container gets in place of quorumd's value.
func insteadOf(has launch.Setting, unseen error) string {
	switch {
	case has.IsSet():
		return fmt.Sprintf(" (%s sets it to %s)", has.Origin, has.Text)
	case unseen != nil:
		return fmt.Sprintf(" (%v)", unseen)
	}
	return ""
}
