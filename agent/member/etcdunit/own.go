package etcdunit

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// This file combines the settings that etcd's unit has itself with those that the agent adds.

// withoutDropIns returns etcd's unit without the variables that decide about its membership.
func (u *Unit) withoutDropIns(ctx context.Context) (launch.Unit, error) {
	return u.without(ctx, u.dropIn(permanentDropIn, false), u.dropIn(firstDropIn, true))
}

// without returns etcd's unit without the variables of some of the agent's drop-ins.
func (u *Unit) without(ctx context.Context, dropIns ...units.DropIn) (launch.Unit, error) {
	s, err := u.Conn.Service(ctx, u.Config.Unit)
	if err != nil {
		return launch.Unit{}, err
	}
	for _, d := range dropIns {
		written, err := os.ReadFile(u.DropIns.Path(d))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return launch.Unit{}, err
		}
		s.Environment = slices.DeleteFunc(s.Environment, func(assignment string) bool {
			name, value, _ := strings.Cut(assignment, "=")
			return bytes.Contains(written, []byte(units.EnvVar{Name: name, Value: value}.Line()))
		})
	}
	return s.Unit, nil
}

// newMember has the variables with which etcd becomes this node's member.
type newMember struct {
	// wanted are the values that etcd must get, and written those that the agent must add to the unit.
	wanted, written []units.EnvVar
}

// planMember returns the variables for a unit with the settings own.
func (u *Unit) planMember(own *launch.Etcd, dataDir string, how model.StartEtcd) (m newMember) {
	name := string(u.Self.Instance)
	if set := nameOf(own); u.Self.OwnSettings && set.Text != "" {
		name = set.Text
	}
	how.Initial = renamed(how.Initial, string(u.Self.Instance), name)
	for _, v := range u.environment(how) {
		option := config.EtcdOption(v.Name)
		keeps := u.Self.OwnSettings && u.keepsOption(own, option)
		switch {
		case option == "name":
			v.Value = name
		case option == "data-dir":
			v.Value = filepath.Clean(dataDir)
		case option == "initial-advertise-peer-urls" && keeps && slices.Equal(sortedURLs(own, option), u.Self.PeerURLs()):
			v.Value = own.Option(option).Text // the order can differ
		}
		m.wanted = append(m.wanted, v)
		// etcd refuses to start if it gets an option as a flag and as a variable. A script can have
		// flags of its own.
		if isFlag := own.HasFlag(option) && (!own.Wrapped || u.Self.OwnSettings && option != "name"); !keeps && !isFlag {
			m.written = append(m.written, v)
		}
	}
	return m
}

// nameOf returns the name that a unit gives to etcd.
func nameOf(etcd *launch.Etcd) launch.Setting {
	// A script can use --name for its container. The wrapper of Flatcar passes all flags to etcd.
	if v := etcd.Variable("ETCD_NAME"); etcd.Wrapped && (v.IsSet() && filepath.Base(etcd.Program) != "etcd-wrapper" || !etcd.HasFlag("name")) {
		return v
	}
	return etcd.Option("name")
}

// renamed returns the initial members with another name for this node. etcd would take each other
// entry with that name for a further URL of this member.
func renamed(initial []model.InitialMember, node, name string) []model.InitialMember {
	out := slices.Clone(initial)
	for i, m := range out {
		switch m.Name {
		case node:
			out[i].Name = name
		case name:
			out[i].Name = "node-" + name
		}
	}
	return out
}

// keepsOption reports whether a member with the settings of its unit must not get the agent's value for
// an option. It keeps the TLS settings of a port as a whole, because the agent's could lock out clients.
func (u *Unit) keepsOption(own *launch.Etcd, option string) bool {
	has := func(option string) bool { v := own.Option(option); return v.IsSet() && !v.Generated }
	switch option {
	case "initial-cluster", "initial-cluster-state", "initial-cluster-token", "data-dir":
		return false
	case "name":
		return nameOf(own).IsSet()
	case "cert-file", "key-file", "trusted-ca-file", "client-cert-auth":
		return has(option) || has("cert-file") || has("auto-tls")
	case "peer-cert-file", "peer-key-file", "peer-trusted-ca-file", "peer-client-cert-auth", "peer-cert-allowed-cn":
		return has(option) || has("peer-cert-file") || has("peer-auto-tls") || strings.HasPrefix(u.Self.PeerURL, "http://")
	}
	return has(option)
}

// withDropIn returns a unit as it would be after the agent has written permanentDropIn.
func withDropIn(unit launch.Unit, vars []units.EnvVar) launch.Unit {
	later := laterAssignments(unit)
	unit.Environment = slices.Clone(unit.Environment)
	for _, v := range vars {
		if !later[v.Name] {
			unit.Environment = append(unit.Environment, v.Name+"="+v.Value)
		}
	}
	return unit
}

var etcdAssignment = regexp.MustCompile(`[\s="'](ETCD_\w+)=`)

// laterAssignments returns etcd's variables in the drop-ins that override permanentDropIn, such as that
// of systemctl edit. systemd does not report from which file a variable is.
func laterAssignments(unit launch.Unit) map[string]bool {
	found := map[string]bool{}
	for _, path := range unit.Sources {
		if name := filepath.Base(path); !strings.HasSuffix(name, ".conf") || name <= permanentDropIn || name == firstDropIn {
			continue
		}
		text, _ := smallfile.ReadForeign(path) // the check before etcd's start does not need the file
		for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", " ")) {
			if key, _, _ := strings.Cut(line, "="); strings.TrimSpace(key) == "Environment" {
				for _, match := range etcdAssignment.FindAllStringSubmatch(line, -1) {
					found[match[1]] = true
				}
			}
		}
	}
	return found
}
