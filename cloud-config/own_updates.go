package cloudconfig

import (
	"fmt"
	"path"
	"slices"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cloud-config/ignitionfile"
	"github.com/quorumd/quorumd/units/rebooters"
)

// This file finds the entries of the operator's part with which the machine would reboot in another way than they or
// quorumd.yaml say.

const (
	zincatiFile   = "/etc/zincati/config.d/55-quorumd.toml"
	locksmithUnit = "locksmithd.service"
)

// zincatiSettings is a file for Zincati. A key that it does not set is nil.
type zincatiSettings struct {
	Identity struct{ Group *string }
	Updates  struct {
		Enabled   *bool
		Strategy  *string
		FleetLock struct {
			BaseURL *string `toml:"base_url"`
		} `toml:"fleet_lock"`
		Periodic map[string]any
	}
}

// zincatiSettingsOf returns zero for the file of another program.
func zincatiSettingsOf(name string, content []byte) (s zincatiSettings, err error) {
	if path.Dir(name) == path.Dir(zincatiFile) && path.Ext(name) == ".toml" {
		err = smallfile.TOML(content, &s)
	}
	return s, err
}

// zincatiMistakes describes each entry with which Zincati would not use the agent's lock.
func (b *builder) zincatiMistakes(own ignitionfile.File) (all []string) {
	if !slices.ContainsFunc(b.machine.files, func(f file) bool { return f.path == zincatiFile }) {
		return nil
	}
	for _, e := range own.Entries {
		if e.IsDirectory && e.IsOnlyForRoot && isWithin(zincatiFile, e.Path) {
			all = append(all, e.Path+" hides quorumd's file from Zincati's user, so Zincati would reboot without the lock: give it the mode 0755")
		}
	}
	for _, e := range own.In("*.toml", path.Dir(zincatiFile)) {
		if mistake := b.zincatiMistake(own, e); mistake != "" {
			all = append(all, e.Path+" "+mistake+" (docs/reboots.md)")
		}
	}
	return all
}

// zincatiMistake judges one file. For each key, Zincati takes the value of the last file by name.
func (b *builder) zincatiMistake(own ignitionfile.File, e ignitionfile.Entry) string {
	c := b.config
	content, known := own.Read(e)
	s, _ := zincatiSettingsOf(e.Path, content) // rebootWarning names an invalid file
	u, isLater := s.Updates, e.Path > zincatiFile
	// quorumd's file lacks the default group, so an earlier file can set another one.
	setsGroup := s.Identity.Group != nil && (isLater || c.Reboot.Group == config.Default().Reboot.Group)
	switch {
	case setsGroup && c.Worker() && c.Listen.FleetLock != "" && *s.Identity.Group != c.Reboot.Group:
		return "makes Zincati request the lock of another group, which the agent refuses: remove identity.group, and set reboot.group in " + ConfigFile
	case !isLater:
	case !known:
		return "can replace Zincati's lock, and quorumd cannot read it: put its content into " + OwnIgnitionFile + ", or give it a name before " + path.Base(zincatiFile)
	case u.Strategy != nil && *u.Strategy != "fleet_lock":
		return "lets Zincati reboot without the lock: remove its strategy, and move its windows to reboot.windows in " + ConfigFile
	case u.Enabled != nil && *u.Enabled && c.Listen.FleetLock == "":
		return "lets Zincati reboot without the lock: remove updates.enabled, or set listen.fleetlock in " + ConfigFile
	case u.FleetLock.BaseURL != nil && !rebooters.LeadsTo(*u.FleetLock.BaseURL, c.Listen.FleetLock):
		return "gives Zincati another lock, which does not protect etcd's quorum: remove updates.fleet_lock.base_url"
	}
	return ""
}

// locksmithMistakes describes a setting that turns off locksmith's reboots. The agent replaces locksmith, and would still reboot.
func (b *builder) locksmithMistakes(own ignitionfile.File) []string {
	r := b.config.Reboot
	if !b.machine.hasUnit(locksmithUnit) || !r.HasSource(model.RebootSourceUpdateEngine) && !r.HasSource(model.RebootSourceRequiredFile) {
		return nil
	}
	var strategy, from string
	// The variables of a file override those of the unit. /etc/coreos is the old name of the directory.
	for _, e := range slices.Concat(own.In("*.conf", unitPaths(locksmithUnit+".d")...), own.In("update.conf", "/etc/coreos", "/etc/flatcar")) {
		content, _ := own.Read(e)
		if value, set := lastValue(content, "REBOOT_STRATEGY"); set {
			strategy, from = value, e.Path
		}
	}
	if strategy != "off" {
		return nil
	}
	return []string{fmt.Sprintf(`REBOOT_STRATEGY=off in %s does not stop the agent's reboots: set reboot.strategy to "off" in %s, or remove that line to let the agent reboot (docs/reboots.md)`, from, ConfigFile)}
}

// lastValue returns the first word that a file assigns to a variable last. It also accepts the forms of a shell and of a
// unit, because they show the same intent.
func lastValue(content []byte, name string) (value string, set bool) {
	all := pattern(`(?m)^(?:[^#;\n]*[ \t"'=])?` + name + `[ \t]*=[ \t]*["']?([\w-]*)`).FindAllStringSubmatch(smallfile.Text(content))
	if len(all) == 0 {
		return "", false
	}
	return all[len(all)-1][1], true
}
