package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Reboot configures when and why this machine reboots.
type Reboot struct {
	// Strategy is lock or off. With off, the agent ignores the reboot sources, and reboots the
	// machine only at an operator's request. FleetLock clients can still acquire the lock.
	Strategy string
	// Group is the group of workers that share one lock with this worker. Members always use the group
	// "members".
	Group string
	// Sources are the reboot sources that the agent uses, see [model.RebootSource].
	Sources []string
	// Windows are the time windows in which reboots can begin. Default: always.
	Windows []Window
	// Exclusions are the days on which no reboot begins, such as "2026-12-24..2027-01-01 UTC".
	Exclusions []string
	// PauseBetween is the pause between the reboots of two nodes. The first node keeps the lock
	// during this time.
	PauseBetween time.Duration
	// AllowSmallClusters allows reboots of members in a cluster with one or two voters.
	AllowSmallClusters bool
	// UserGrace limits how long a reboot waits for logged-in users.
	UserGrace time.Duration
	// RequiredUnits are systemd units that must be active on a healthy node. After a reboot, the
	// node keeps the lock until these units are active. On a member, etcd must also serve.
	RequiredUnits []string
	// SentinelFile exists while a reboot is required (source reboot-required).
	SentinelFile string
	// SentinelCommand exits with 0 while a reboot is required (source sentinel). The agent runs
	// this command every SentinelInterval.
	SentinelCommand  []string
	SentinelInterval time.Duration
	// ScheduledEventLead is for reboots that EC2 has scheduled (source scheduled-events). In this time
	// before the scheduled reboot, the agent warns about it.
	ScheduledEventLead time.Duration
	// ScriptsDir contains the directories pre-reboot.d, post-reboot.d and abort-reboot.d with the operator's
	// scripts. ScriptTimeout is the time limit of each script.
	ScriptsDir    string
	ScriptTimeout time.Duration
}

// defaultReboot returns the defaults of the section reboot. The parameter p has the defaults that
// package model defines.
func defaultReboot(p model.RebootConfig) Reboot {
	return Reboot{
		Strategy:           string(p.Strategy),
		Group:              "default",
		Sources:            []string{string(model.RebootSourceUpdateEngine), string(model.RebootSourceRequiredFile)},
		PauseBetween:       p.PauseBetween,
		AllowSmallClusters: p.SmallClusters,
		UserGrace:          p.UserGrace,
		SentinelFile:       "/run/reboot-required",
		SentinelInterval:   time.Minute,
		// A week is enough to contain a weekly reboot window.
		ScheduledEventLead: 7 * 24 * time.Hour,
		ScriptsDir:         "/etc/quorumd",
		ScriptTimeout:      5 * time.Minute,
	}
}

// HasSource reports whether the agent uses a reboot source.
func (r Reboot) HasSource(s model.RebootSource) bool {
	return r.Strategy != string(model.StrategyOff) && slices.Contains(r.Sources, string(s))
}

func (r Reboot) policy() model.RebootConfig {
	return model.RebootConfig{
		Strategy:      model.Strategy(r.Strategy),
		PauseBetween:  r.PauseBetween,
		SmallClusters: r.AllowSmallClusters,
		UserGrace:     r.UserGrace,
		CheckUnits:    len(r.RequiredUnits) > 0,
		Windows:       policyWindows(r.Windows),
		Exclusions:    policyExclusions(r.Exclusions),
	}
}

// rebootSources returns all reboot sources.
func rebootSources() []string {
	return []string{string(model.RebootSourceUpdateEngine), string(model.RebootSourceRequiredFile),
		string(model.RebootSourceSentinel), string(model.RebootSourceScheduledEvents)}
}

// checkRole checks that keys are only set for the role that uses them, and that a worker has the
// keys that it needs.
func (l *loader) checkRole(c Config) {
	if l.failed["role"] {
		return
	}
	e := c.Etcd
	if !c.Worker() {
		for _, key := range []string{"etcd.discovery_srv", "etcd.discovery_tag", "reboot.group"} {
			if l.fields[key].val.String() != l.defaults[key] {
				l.addConflict("is only for workers, so remove it; a member always uses its own etcd and the lock group \""+model.MembersGroup+"\"", key, "role")
			}
		}
		return
	}
	ways := []string{"etcd.endpoints", "etcd.discovery_srv", "etcd.discovery_tag"}
	var given []string
	for i, set := range []bool{len(e.Endpoints) > 0, e.DiscoverySRV != "", e.DiscoveryTag != ""} {
		if set {
			given = append(given, ways[i])
		}
	}
	switch {
	case len(given) == 0 && c.Platform.Static():
		l.addConflict("a worker needs one of "+strings.Join(ways[:2], ", "), "role", ways...)
	case len(given) == 0:
		l.addConflict("a worker needs one of "+strings.Join(ways, ", "), "role", ways...)
	case len(given) > 1:
		l.addConflict("is set together with "+strings.Join(given[1:], " and ")+": set only one of them", given[0], given[1:]...)
	case e.DiscoveryTag == "" && c.Cluster == "" && !c.Platform.Static(): // checkPlatform reports that
		l.addConflict("is empty: a worker needs the name of the members' cluster, by default the name of their Auto Scaling group", "cluster", "role")
	}
	if c.Reboot.Group == model.MembersGroup {
		l.addConflict(fmt.Sprintf("invalid group %q: only etcd's members use this group, so choose another name for the workers", model.MembersGroup), "reboot.group", "role")
	}
}

// checkReboot checks keys of the section reboot that depend on each other.
func (l *loader) checkReboot(r Reboot) {
	listed := slices.Contains(r.Sources, string(model.RebootSourceSentinel))
	if listed && len(r.SentinelCommand) == 0 {
		l.addConflict("contains sentinel, but reboot.sentinel_command is not set: set both or neither", "reboot.sources", "reboot.sentinel_command")
	}
	if !listed && len(r.SentinelCommand) > 0 {
		l.addConflict("is set, but reboot.sources does not contain sentinel: set both or neither", "reboot.sentinel_command", "reboot.sources")
	}
}
