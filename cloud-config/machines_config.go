package cloudconfig

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
)

// MachinesConfig returns the quorumd.yaml of a new deployment on machines. It lacks the keys that
// follow from the flags, so that an update never has to change this file.
func (d Deployment) MachinesConfig() []byte {
	return fmt.Appendf(nil, `# Edit this file in the directory of quorumd init, not on a machine. Then run
# 'quorumd init %s --update', and run install.sh on each machine.
%s%s`, d.Name, productionKeys(), config.LocalBackups)
}

// entries returns the nodes as the agent reads them.
func (m Machines) entries() ([]string, error) {
	list := strings.Join(m.Nodes, ",")
	if strings.Trim(list, ", ") == "" {
		return nil, errors.New("--nodes is empty: must be a list such as etcd-a=10.0.0.1,etcd-b=10.0.0.2,etcd-c=10.0.0.3, or only host names")
	}
	c, _, err := config.Parse("", []byte("cluster: any\nplatform.kind: static"), []string{"QUORUMD_PLATFORM_NODES=" + list})
	if all := (config.Errors{}); errors.As(err, &all) {
		err = fmt.Errorf("invalid --nodes: %s", all[0].Problem)
	}
	return c.Platform.Nodes, err
}

// CheckNodes returns an error if the list is invalid.
func (m Machines) CheckNodes() error {
	_, err := m.entries()
	return err
}

// withoutName matches an entry that has only a host, and possibly options.
const withoutName = pattern(`^\s*([^=\s]+)(\s+(?:client|local)\s*=.*|\s*)$`)

// Named returns a new list in which each entry has a name. A host that is already in m keeps its name, because a
// member cannot get another one. Any other host is its own name.
func (m Machines) Named(list []string) (named []string) {
	names := map[string]model.InstanceID{}
	for _, e := range m.Entries() {
		names[e.Host] = e.Name
	}
	for _, entry := range list {
		if parts := withoutName.FindStringSubmatch(entry); parts != nil {
			host := model.CanonicalHost(parts[1])
			own := strings.Trim(strings.NewReplacer(":", "-", "/", "").Replace(host), "-") // a name has no colons
			entry = cmp.Or(string(names[host]), own) + "=" + strings.TrimSpace(entry)
		}
		named = append(named, entry)
	}
	return named
}

// Names returns the names of the nodes, or none if the list is invalid.
func (m Machines) Names() (names []string) {
	entries, _ := m.entries()
	for _, e := range entries {
		name, _, _ := strings.Cut(e, "=")
		names = append(names, name)
	}
	return names
}

// Entries returns the nodes of a valid list.
func (m Machines) Entries() (nodes []model.NodeEntry) {
	entries, _ := m.entries()
	for _, text := range entries {
		if e, err := model.ParseNodeEntry(text); err == nil {
			nodes = append(nodes, e)
		}
	}
	return nodes
}

// CertifiedHosts returns the names and addresses that the CA must be allowed to sign. [Deployment.MachineFiles] reports
// an invalid configuration.
func (d Deployment) CertifiedHosts(in MachineInput) []string {
	_, c, _ := d.machineConfig(machineSystems()[0], in)
	return c.CertifiedHosts()
}

// machineConfig returns the configuration for one system. The keys of init are at its end, so the lines
// in errors are those of the operator's file.
func (d Deployment) machineConfig(s machineSystem, in MachineInput) ([]byte, config.Config, error) {
	entries, err := d.Machines.entries()
	if err != nil {
		return nil, config.Config{}, err
	}
	own := strings.TrimRight(smallfile.Text(in.Config), "\n") + "\n"
	text := fmt.Appendf([]byte(own), "\n"+addedKeysHead+"\ncluster: %q\ncertificates.ca: %s\ncertificates.dir: %s\nplatform.kind: static\nplatform.nodes:\n",
		d.Name, machineCA, s.certificates)
	for _, e := range entries {
		text = fmt.Appendf(text, "  - %q\n", e)
	}
	r, err := config.ParseResult(in.Source, text, nil)
	var errs config.Errors
	errors.As(err, &errs) // ParseResult returns no other kind of error
	if clash := addedKeyError(slices.Concat(errs, r.Mistakes, r.Warnings), strings.Count(own, "\n")); clash != nil || err != nil {
		return nil, config.Config{}, cmp.Or(clash, err)
	}
	return text, r.Config, r.From.Locate(cmp.Or(checkMachineKeys(r.Config, in.Source), checkPaths(in.Source, r.Config, s.format)))
}

const (
	addedKeysHead = "# quorumd init has added these keys."
	addedLine     = pattern(`^(cluster|certificates\.ca|certificates\.dir|platform\.kind|platform\.nodes):|^  - "[^"]*=[^"]*"\s*$`)
)

// OwnConfig returns the operator's part of a machine's quorumd.yaml, including the lines that were appended there.
func OwnConfig(machine []byte) (own []byte, found bool) {
	before, after, found := strings.Cut(string(smallfile.UTF8(machine)), "\n"+addedKeysHead+"\n")
	own = []byte(before)
	for line := range strings.Lines(after) {
		if !addedLine.MatchString(line) {
			own = append(own, line...)
		}
	}
	return own, found
}

// addedKeyError returns an error if a problem is in the lines that init has added after the last line
// of the operator's file. The operator would not find that line.
func addedKeyError(problems config.Errors, last int) error {
	for _, e := range problems {
		if e.Origin.Line <= last {
			continue
		}
		switch e.Origin.Line = 0; {
		case e.Key == "":
			e.Problem = "init cannot add its keys at the end: the file must be complete YAML, with each section at the beginning of a line"
		case errors.Is(e.Cause, config.ErrRepeated):
			e.Problem = "init sets this key: remove it; to change the list, use --nodes"
		}
		return config.Errors{e}
	}
	return nil
}

// checkMachineKeys rejects changes of the keys that a running member cannot follow.
func checkMachineKeys(c config.Config, file string) error {
	usual := config.Default()
	return checkFixedKeys(file, append(fixedPorts(c),
		fixedKey{"state_dir", c.StateDir, usual.StateDir},
		fixedKey{"etcd.unit", c.Etcd.Unit, usual.Etcd.Unit},
		fixedKey{"etcd.data_dir", c.Etcd.DataDir, usual.Etcd.DataDir},
		fixedKey{"platform.self", strconv.Quote(c.Platform.Self), `""`}))
}
