package etcdunit

import (
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// This file combines the settings that a hand-over has carried over with those of the agent.

// carriedDropIn replaces the command and all variables of the unit that a member had before its hand-over. It
// comes before settingsDropIn, so that quorumd.yaml overrides it.
const carriedDropIn = "14-quorumd-carried.conf"

const listenMetrics = "ETCD_LISTEN_METRICS_URLS"

// carried returns the variables of carriedDropIn. systemd does not report those that another drop-in overrides.
func (u *Unit) carried() map[string]string {
	text, _ := os.ReadFile(u.DropIns.Path(u.dropIn(carriedDropIn, false))) // most members have no such file
	return units.ParseEnvironment(text)
}

// withCarriedURLs replaces the agent's addresses with the carried ones. The agent still decides about TLS.
func withCarriedURLs(vars []units.EnvVar, carried map[string]string) []units.EnvVar {
	for i, v := range vars {
		switch urls := carried[v.Name]; {
		case urls == "":
		case v.Name == listenMetrics:
			vars[i].Value = urls
		case slices.Contains(addressVariables, v.Name):
			scheme, _, _ := strings.Cut(v.Value, "://")
			vars[i].Value = withSchemes([]string{scheme}, urls)
		}
	}
	return vars
}

// yieldsTo reports whether a setting of quorumd.yaml replaces the unit's value of an option, because that is only
// a carried one. Under another name, etcd would get the option twice. A list of features would lose its entries.
func yieldsTo(s config.EtcdSetting, option string, own *launch.Etcd, carried map[string]string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(s.Variables)), func(name string) bool {
		isWhole := option != "feature-gates" || isFromEnvironment(s)
		return config.EtcdOption(name) == option && isWhole && carried[name] != "" && carried[name] == optionValue(own, option).Text
	})
}

// configuredSettings returns which settings of quorumd.yaml a unit gets.
func (u *Unit) configuredSettings(version model.Version, own *launch.Etcd, carried map[string]string) settingsPlan {
	plan := settingsPlan{variables: map[string]string{}, ignored: map[string]string{}}
	for _, s := range u.Config.Settings(version) {
		i := slices.IndexFunc(s.Options, func(option string) bool {
			return optionValue(own, option).IsSet() && !yieldsTo(s, option, own, carried)
		})
		if i >= 0 {
			plan.ignored[s.Key] = u.Config.Unit + " itself sets etcd's option " + s.Options[i] + "; remove it from the unit, and restart the agent"
		} else {
			maps.Copy(plan.variables, s.Variables)
		}
	}
	return plan
}

// withVariables describes an etcd that has only these variables.
func withVariables(values map[string]string) *launch.Etcd {
	unit := launch.Unit{Start: []launch.Command{{Argv: []string{"/usr/bin/etcd"}}}}
	for name, value := range values {
		unit.Environment = append(unit.Environment, name+"="+value)
	}
	return launch.Read(unit)
}
