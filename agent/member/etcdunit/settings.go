package etcdunit

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// settingsDropIn has etcd's own settings from quorumd.yaml, such as the quota, and the certificate of
// its gateway. It is separate from permanentDropIn, because the agent must write it while etcd runs, when
// it has no list of members. Its number is low, so that the drop-ins of operators override it.
const settingsDropIn = "15-quorumd-settings.conf"

// writtenSettings describes the last call of [Unit.UpdateSettings].
type writtenSettings struct {
	sync.Mutex // held while settingsDropIn is written
	// hadGateway reports whether the gateway's file was usable then.
	hadGateway bool
	err        error
}

// UpdateSettings writes etcd's own settings for the next start of etcd. It never restarts etcd. A
// failure is only logged, because a member with old settings is better than a stopped one.
func (u *Unit) UpdateSettings(ctx context.Context) {
	u.settings.Lock()
	defer u.settings.Unlock()
	u.updateSettings(ctx)
}

func (u *Unit) updateSettings(ctx context.Context) {
	u.settings.hadGateway = u.hasGatewayFile()
	changed, err := u.writeSettings(ctx)
	last := u.settings.err
	if err == nil && (changed || last != nil) { // the reload can be what has failed
		err = u.Conn.Reload(ctx)
	}
	u.settings.err = err
	switch {
	case err != nil && last != nil && err.Error() == last.Error():
	case err != nil:
		u.Log.Warn("cannot write etcd's settings", "error", err)
	case changed:
		u.Log.Info("etcd's settings changed for its next start", "file", u.DropIns.Path(u.dropIn(settingsDropIn, false)))
	}
}

// writeSettings writes settingsDropIn, or removes it if it would be empty.
func (u *Unit) writeSettings(ctx context.Context) (changed bool, err error) {
	plan, err := u.planSettings(ctx)
	if err != nil {
		return false, err
	}
	d := u.dropIn(settingsDropIn, false)
	if len(plan.variables) == 0 {
		return u.DropIns.RemoveDropIn(d)
	}
	if d.Content, err = units.RenderEnvironment(SortedVariables(plan.variables)); err != nil {
		return false, err
	}
	return u.DropIns.WriteDropIn(d)
}

// SortedVariables returns variables in the order of their names.
func SortedVariables(values map[string]string) (vars []units.EnvVar) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		vars = append(vars, units.EnvVar{Name: name, Value: values[name]})
	}
	return vars
}

// settingsPlan says which of the configured settings etcd gets.
type settingsPlan struct {
	// variables are the content of settingsDropIn.
	variables map[string]string
	// ignored has the cause for each setting that etcd does not get, by key.
	ignored map[string]string
}

// isManaged reports whether the agent has configured this node's member. The saved state cannot tell
// that, because it is empty before an adoption.
func (u *Unit) isManaged() (bool, error) {
	_, err := os.Stat(u.DropIns.Path(u.dropIn(permanentDropIn, false)))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// planSettings returns the settings that are safe for etcd's unit. A member that the agent has not
// configured gets none, because a script or a file can set the same options, and etcd would then
// refuse to start. [adoptedUnit] has the advice for such a member.
func (u *Unit) planSettings(ctx context.Context) (settingsPlan, error) {
	plan := settingsPlan{variables: map[string]string{}, ignored: map[string]string{}}
	if managed, err := u.isManaged(); !managed {
		return plan, err
	}
	hasDefaults := u.ownClusterHasDefaults(ctx)
	if len(u.Config.Settings(model.Version{})) == 0 && u.gatewayFile == "" && !hasDefaults {
		return plan, nil
	}
	own, err := u.ownOptions(ctx)
	if err != nil {
		return plan, err
	}
	sets := func(option string) bool { return optionValue(own, option).IsSet() }
	version := u.etcdVersion(ctx, hasDefaults)
	plan = u.configuredSettings(version, own, u.carried())
	maps.Copy(plan.variables, u.gatewayVariables(own))
	for _, s := range u.Config.NewClusterSettings(version) {
		if hasDefaults && !slices.ContainsFunc(s.Options, sets) {
			maps.Copy(plan.variables, s.Variables)
		}
	}
	return plan, nil
}

// etcdVersion returns the version of etcd that the unit starts. It returns zero if the version is
// unknown, or if no setting depends on it.
func (u *Unit) etcdVersion(ctx context.Context, hasDefaults bool) (v model.Version) {
	if u.Version != nil && (u.Config.CorruptionChecks || hasDefaults) {
		text, _ := u.Version.Version(ctx) // ignore the error, because the settings also work without a version
		v, _ = model.ParseVersion(text)
	}
	return v
}

// ownOptions returns how etcd's unit starts etcd without settingsDropIn.
func (u *Unit) ownOptions(ctx context.Context) (*launch.Etcd, error) {
	unit, err := u.without(ctx, u.dropIn(settingsDropIn, false))
	if err != nil {
		return nil, err
	}
	etcd := launch.Read(unit)
	return etcd, etcd.Fault
}

// optionValue returns the value of an option of etcd, under its new or its old name.
func optionValue(etcd *launch.Etcd, option string) launch.Setting {
	if v := etcd.Option(option); v.IsSet() {
		return v
	}
	return etcd.Option("experimental-" + option)
}
