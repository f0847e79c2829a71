package cloudconfig

import (
	"fmt"
	"path"
	"slices"
	"strings"

	sdunit "github.com/coreos/go-systemd/v22/unit"

	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/cloud-config/ignitionfile"
)

// This file finds the entries of the operator's part that take away a unit or a program on which the node depends.

const (
	dockerUnit     = "docker.service"
	dockerSocket   = "docker.socket"
	containerdUnit = "containerd.service"
	quadletDir     = "/etc/containers/systemd"

	needsDocker = "etcd runs in Docker on Flatcar"
	// ignitionPreset is the file with which Ignition enables units. The first preset that names a unit wins.
	ignitionPreset = "20-ignition.preset"
)

// need is a unit on which the node depends.
type need struct {
	unit, because string
	// enabled reports whether the unit does not start if it is disabled.
	enabled bool
}

// needs returns quorumd's units, and the units of the system on which they depend.
func (b *builder) needs(own ignitionfile.File) (all []need) {
	for _, u := range b.machine.units {
		if !u.masked && u.name != dockerUnit {
			all = append(all, need{u.name, "the node needs it", u.enabled})
		}
	}
	for _, name := range []string{"dbus.socket", "dbus.service", "dbus-broker.service", "systemd-logind.service"} {
		all = append(all, need{unit: name, because: "the agent controls the machine through it"})
	}
	if !b.usesDocker() {
		return all
	}
	for _, name := range []string{dockerUnit, containerdUnit, "systemd-sysext.service", "ensure-sysext.service"} {
		all = append(all, need{unit: name, because: needsDocker})
	}
	_, startsAtBoot := own.Switches(dockerUnit)
	return append(all, need{dockerSocket, needsDocker, !startsAtBoot})
}

func (b *builder) usesDocker() bool { return b.machine.hasUnit(dockerUnit) }

func (m machine) hasUnit(name string) bool {
	return slices.ContainsFunc(m.units, func(u unit) bool { return u.name == name })
}

// unitMistakes describes each entry that keeps a needed unit from running.
func (b *builder) unitMistakes(own ignitionfile.File) (all []string) {
	for _, n := range b.needs(own) {
		for _, entry := range b.turnedOffBy(own, n) {
			all = append(all, fmt.Sprintf("%s turns off %s, but %s: remove that entry", entry, n.unit, n.because))
		}
		all = append(all, b.dropInMistakes(own, n)...)
	}
	if b.usesDocker() {
		all = append(all, extensionMistakes(own)...)
	}
	if slices.ContainsFunc(b.machine.files, func(f file) bool { return path.Dir(f.path) == quadletDir }) {
		for _, e := range own.In("podman-system-generator", "/etc/systemd/system-generators") {
			all = append(all, e.Path+" hides the generator that creates etcd's unit on Fedora CoreOS: remove that entry")
		}
	}
	return all
}

// unitPaths returns the places of a name in the directories whose files override the system's units.
func unitPaths(name string) []string {
	return []string{path.Join(unitDir+".control", name), path.Join(unitDir, name)}
}

// turnedOffBy names the entries that mask or disable a unit.
func (b *builder) turnedOffBy(own ignitionfile.File, n need) (entries []string) {
	switch off, _ := own.Switches(n.unit); {
	case own.Masks(n.unit):
		entries = append(entries, "mask: true")
	case off && (n.enabled || b.machine.hasUnit(n.unit)):
		entries = append(entries, "enabled: false")
	}
	for _, e := range own.Entries {
		enables := n.enabled && path.Base(e.Path) == n.unit && path.Ext(path.Dir(e.Path)) == ".wants"
		if (enables || slices.Contains(unitPaths(n.unit), e.Path)) && own.IsEmpty(e) {
			entries = append(entries, e.Path)
		}
	}
	for _, argument := range own.Config.KernelArguments.ShouldExist {
		name, masks := strings.CutPrefix(string(argument), "systemd.mask=")
		if masks && (name == n.unit || name+".service" == n.unit) {
			entries = append(entries, "the kernel argument "+string(argument))
		}
	}
	if preset := disablingPreset(own, n.unit); n.enabled && preset != "" {
		entries = append(entries, preset)
	}
	return entries
}

// disablingPreset returns the line of a preset that keeps Ignition from enabling a unit, or "".
func disablingPreset(own ignitionfile.File, name string) string {
	for _, e := range own.In("*.preset", "/etc/systemd/system-preset") {
		if path.Base(e.Path) > ignitionPreset {
			break
		}
		content, _ := own.Read(e)
		for i, line := range strings.Split(smallfile.Text(content), "\n") {
			words := strings.Fields(line)
			if len(words) < 2 || !slices.Contains([]string{"enable", "disable", "ignore"}, words[0]) {
				continue
			}
			switch matches, _ := path.Match(words[1], name); { // an invalid pattern matches nothing
			case matches && words[0] == "enable":
				return ""
			case matches:
				return fmt.Sprintf("line %d of %s", i+1, e.Path)
			}
		}
	}
	return ""
}

// settingsOf returns the settings of a unit or a drop-in, as far as they are valid.
func settingsOf(content []byte) []*sdunit.UnitOption {
	// systemd skips a line that is no setting, but the library would stop there.
	settings, _ := sdunit.DeserializeOptions(strings.NewReader(strayLinePattern.ReplaceAllString(smallfile.Text(content), "$1")))
	return settings
}

// strayLinePattern matches a line without a setting or a section. Its group keeps a value of several lines.
const strayLinePattern = pattern(`(?m)(^.*\\\n(?:.*\\\n)*.*$)|^[^=\[\n]*$`)

// dropInMistakes describes the drop-ins that leave a service without its one command, or remove the guard of etcd.
func (b *builder) dropInMistakes(own ignitionfile.File, n need) (all []string) {
	commands, last := []string{"the unit's own"}, ""
	for _, e := range own.In("*.conf", unitPaths(n.unit+".d")...) {
		content, known := own.Read(e)
		if !known {
			last = "" // it can correct the earlier ones
		}
		for _, s := range settingsOf(content) {
			switch {
			case s.Section == "Service" && s.Name == "ExecStart" && s.Value == "":
				commands, last = nil, e.Path
			case s.Section == "Service" && s.Name == "ExecStart":
				commands, last = append(commands, s.Value), e.Path
			case n.unit == b.config.Etcd.Unit && path.Base(e.Path) > guardDropIn && s.Value == "" && (s.Name == "ExecCondition" || isCondition(s)):
				all = append(all, fmt.Sprintf("%s removes the guard that keeps etcd from starting with the wrong data: remove its line %s=", e.Path, s.Name))
			}
		}
	}
	switch {
	case last == "" || n.unit == shutdownUnit: // a unit of the type oneshot can have any number of commands
	case len(commands) > 1:
		all = append(all, fmt.Sprintf("%s gives %s a second command, so systemd refuses that unit: put an empty ExecStart= before yours", last, n.unit))
	case len(commands) == 0 || noCommandPattern.MatchString(commands[0]):
		all = append(all, fmt.Sprintf("%s takes the command of %s away, but %s: remove its lines ExecStart=", last, n.unit, n.because))
	}
	return all
}

const noCommandPattern = pattern(`^[-@:+!]*["']?(\S*/)?(true|false)["']?$`)

func isCondition(s *sdunit.UnitOption) bool {
	return s.Section == "Unit" && strings.HasPrefix(s.Name, "Condition")
}

// conditionWarning names a drop-in that possibly keeps etcd or the agent from starting, or returns "". That is no error,
// because only the machine can tell whether a condition holds.
func conditionWarning(own ignitionfile.File, e ignitionfile.Entry) string {
	for _, name := range []string{agentUnit, flatcarUnit, dockerUnit, dockerSocket, containerdUnit} {
		if !slices.Contains(unitPaths(name+".d"), path.Dir(e.Path)) {
			continue
		}
		content, _ := own.Read(e)
		for _, s := range settingsOf(content) {
			if s.Value != "" && (isCondition(s) || s.Name == "ExecCondition") {
				return fmt.Sprintf("systemd silently skips %s unless %s in %s holds: remove that line if the node needs the unit", name, s.Name, e.Path)
			}
		}
	}
	return ""
}

// extensionMistakes describes the entries that hide Flatcar's Docker or containerd, unless another system extension
// replaces it. Only its name shows that, and an extension with Docker usually contains containerd, too.
func extensionMistakes(own ignitionfile.File) (all []string) {
	var hidden []ignitionfile.Entry
	replaced := map[string]bool{}
	for _, e := range own.In("*", "/etc/extensions", "/var/lib/extensions") {
		name := strings.TrimSuffix(path.Base(e.Path), ".raw")
		hasFiles := slices.ContainsFunc(own.Entries, func(f ignitionfile.Entry) bool { return strings.HasPrefix(f.Path, e.Path+"/") })
		switch isEmpty := own.IsEmpty(e) || e.IsDirectory && !hasFiles; {
		case name == "docker-flatcar" || name == "containerd-flatcar":
			if isEmpty && path.Dir(e.Path) == "/etc/extensions" {
				hidden = append(hidden, e)
			}
		case isEmpty:
		case dockerExtensionPattern.MatchString(name):
			replaced["docker"], replaced["containerd"] = true, true
		case strings.Contains(name, "containerd"):
			replaced["containerd"] = true
		}
	}
	for _, e := range hidden {
		if program, _, _ := strings.Cut(path.Base(e.Path), "-"); !replaced[program] {
			all = append(all, fmt.Sprintf("%s removes %s, but %s: remove that entry, or add your own version as /etc/extensions/%[2]s.raw", e.Path, program, needsDocker))
		}
	}
	return all
}

// dockerExtensionPattern matches "mydocker" and "docker-28.1", but no plugin such as "docker-compose".
const dockerExtensionPattern = pattern(`docker(-ce)?([-_.]?v?[0-9].*)?$`)
