package locksmith

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
)

// membersTag is a tag that the group of every cluster has.
const membersTag = "quorumd:cluster-id"

// Options contain what locksmith's settings lack.
type Options struct {
	// Role is member or worker. If it is empty, Convert chooses the role.
	Role string
	// Cluster is the name of a worker's cluster. If it is empty, the operator must add it later.
	Cluster string
	// TimeZone is the zone of locksmithd's window. The default is that of Machine, else UTC.
	TimeZone string
	// Machine is the machine that the configuration is for.
	Machine Machine
}

// converter collects the new file and the notes about it.
type converter struct {
	old    Settings
	opts   Options
	worker bool
	root   *yaml.Node
	notes  []string
	used   map[string]bool
}

// Convert returns quorumd's configuration file. It also returns a note for each setting that quorumd
// lacks, or that has another meaning now. An invalid value is an error.
func Convert(old Settings, opts Options) (out []byte, notes []string, err error) {
	c := &converter{old: old, opts: opts, root: &yaml.Node{Kind: yaml.MappingNode}, used: map[string]bool{}}
	for _, step := range []func() error{c.role, c.etcd, c.strategy, c.group, c.window} {
		if err := step(); err != nil {
			return nil, nil, err
		}
	}
	c.rest()
	if len(c.root.Content) == 0 {
		out = []byte("# Nothing differs from quorumd's defaults.\n")
	} else if out, err = c.yaml(); err != nil {
		return nil, nil, err
	}
	check := out
	if c.worker && opts.Cluster == "" {
		check = append(slices.Clone(out), "\ncluster: checked-without\n"...)
	}
	if _, _, err := config.Parse("the new configuration", check, nil); err != nil {
		return nil, nil, fmt.Errorf("convert locksmith's settings: %w", err)
	}
	return out, c.notes, nil
}

func (c *converter) yaml() ([]byte, error) {
	var b bytes.Buffer
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	if err := enc.Encode(c.root); err != nil {
		return nil, err
	}
	return b.Bytes(), enc.Close()
}

// get returns a setting, and marks it as converted.
func (c *converter) get(name string) (Setting, bool) {
	c.used[name] = true
	return c.old.Get(name)
}

func (c *converter) note(format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
}

// set writes a key, with the old setting above it.
func (c *converter) set(key string, value any, was string) error {
	at := c.root
	if section, name, ok := strings.Cut(key, "."); ok {
		at, key = c.section(section), name
	}
	v := &yaml.Node{}
	if err := v.Encode(value); err != nil {
		return err
	}
	k := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: key}
	if was != "" {
		k.HeadComment = "# was " + was
	}
	at.Content = append(at.Content, k, v)
	return nil
}

func (c *converter) section(name string) *yaml.Node {
	for i := 0; i < len(c.root.Content); i += 2 {
		if c.root.Content[i].Value == name {
			return c.root.Content[i+1]
		}
	}
	s := &yaml.Node{Kind: yaml.MappingNode}
	c.root.Content = append(c.root.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: name}, s)
	return s
}

// isWorker chooses the role. A worker reboots without any check of the quorum, so a machine with
// etcd must never become one.
func (c *converter) isWorker(endpoints []string) (bool, error) {
	m := c.opts.Machine
	remote := len(endpoints) > 0 && !slices.ContainsFunc(endpoints, isLocal)
	switch {
	case c.opts.Role == config.RoleWorker && m.Etcd != "":
		return false, fmt.Errorf("a machine with etcd must not be a worker, and %s: omit --role, or run the command as root on a worker", m.Etcd)
	case c.opts.Role != "" || !remote:
		return c.opts.Role == config.RoleWorker, nil
	case m.Etcd != "":
		c.note("the machine is a member, because %s", m.Etcd)
		return false, nil
	case !m.HasLocksmith && c.opts.Cluster == "":
		return false, errors.New("the files do not show whether their machine runs etcd: add --role member if it does, else --role worker")
	}
	c.note("the machine is a worker, because locksmith uses only the etcd of other machines; if it runs etcd, add --role member")
	return true, nil
}

// role writes the role and the cluster of a worker.
func (c *converter) role() (err error) {
	endpoints, given := c.get("LOCKSMITHD_ENDPOINT")
	if c.worker, err = c.isWorker(endpointList(endpoints.Value)); err != nil {
		return err
	}
	if !c.worker {
		return nil
	}
	if err := c.set("role", config.RoleWorker, ""); err != nil {
		return err
	}
	switch {
	case c.opts.Cluster == "" && !given:
		return nil // the agent reads the name from the members' group
	case c.opts.Cluster == "":
		c.note("the file is not valid yet: add the key cluster with the name of the members' cluster, which is usually the name of their group")
		return nil
	}
	return c.set("cluster", c.opts.Cluster, "")
}

// etcd writes etcd's addresses and the credentials.
func (c *converter) etcd() error {
	endpoints, given := c.get("LOCKSMITHD_ENDPOINT")
	switch {
	case c.worker && given:
		if err := c.set("etcd.endpoints", endpointList(endpoints.Value), "LOCKSMITHD_ENDPOINT"); err != nil {
			return err
		}
		if strings.Contains(endpoints.Value, ":4001") {
			c.note("4001 is etcd's old port; members listen on 2379 by default")
		}
	case c.worker:
		if err := c.set("etcd.discovery_tag", membersTag, ""); err != nil {
			return err
		}
		c.note("locksmith has no endpoint, so the agent finds the members by the tag of their group")
	case given:
		c.note("LOCKSMITHD_ENDPOINT (%s) is not needed, because the agent of a member finds the others", endpoints.From)
	}
	for _, f := range [][2]string{{"LOCKSMITHD_ETCD_CAFILE", "etcd.ca_file"}, {"LOCKSMITHD_ETCD_CERTFILE", "etcd.cert_file"},
		{"LOCKSMITHD_ETCD_KEYFILE", "etcd.key_file"}, {"LOCKSMITHD_ETCD_USERNAME", "etcd.username"}} {
		if s, ok := c.get(f[0]); ok {
			if err := c.set(f[1], s.Value, f[0]); err != nil {
				return err
			}
		}
	}
	if s, ok := c.get("LOCKSMITHD_ETCD_PASSWORD"); ok {
		const file = "/etc/quorumd/password"
		c.note("LOCKSMITHD_ETCD_PASSWORD (%s): write the password to %s, with the mode 0600", s.From, file)
		return c.set("etcd.password_file", file, "LOCKSMITHD_ETCD_PASSWORD")
	}
	return nil
}

// strategy writes reboot.strategy. Reboots that were off stay off.
func (c *converter) strategy() error {
	s, given := c.get("REBOOT_STRATEGY")
	was, off := "REBOOT_STRATEGY="+s.Value, c.opts.Machine.Off
	switch {
	case !slices.Contains([]string{"", "etcd-lock", "best-effort", "reboot", "off"}, s.Value):
		return fmt.Errorf("%s: invalid REBOOT_STRATEGY %q: must be etcd-lock, best-effort, reboot or off", s.From, s.Value)
	case s.Value == "off":
		c.note("reboots for updates stay off; 'quorumd reboot' and FleetLock clients still work")
		return c.set("reboot.strategy", "off", was)
	case off != "":
		c.note("reboots for updates stay off, because %s; to turn them on, set reboot.strategy: lock", off)
		return c.set("reboot.strategy", "off", "off: "+off)
	case s.Value != "etcd-lock":
		c.note("locksmith could reboot without a lock; quorumd always waits for the lock")
	}
	if !given {
		return nil
	}
	return c.set("reboot.strategy", "lock", was)
}

func (c *converter) group() error {
	s, ok := c.get("LOCKSMITHD_GROUP")
	switch {
	case !ok:
		return nil
	case !c.worker:
		c.note("LOCKSMITHD_GROUP=%s (%s) is not needed, because all members share one lock with one slot", s.Value, s.From)
		return nil
	}
	c.note("to let several machines reboot at once, as with locksmithctl set-max, run 'quorumd lock slots N'")
	return c.set("reboot.group", s.Value, "LOCKSMITHD_GROUP")
}

// window writes locksmith's only window, which is daily or weekly, in the machine's time zone.
func (c *converter) window() error {
	start, from := c.either("LOCKSMITHD_REBOOT_WINDOW_START", "REBOOT_WINDOW_START")
	length, to := c.either("LOCKSMITHD_REBOOT_WINDOW_LENGTH", "REBOOT_WINDOW_LENGTH")
	switch {
	case !from && !to:
		return nil
	case !from || !to:
		return fmt.Errorf("%s%s: the reboot window needs both a start and a length", start.From, length.From)
	}
	fields := strings.Fields(start.Value)
	w := config.WindowYAML{Length: length.Value, TimeZone: cmp.Or(c.opts.TimeZone, c.opts.Machine.TimeZone)}
	switch len(fields) {
	case 1:
		w.Days, w.Start = []string{"mon-sun"}, fields[0]
	case 2:
		w.Days, w.Start = []string{strings.ToLower(fields[0])}, fields[1]
	default:
		return fmt.Errorf("%s: invalid start of the window %q: must be like \"23:00\" or \"Thu 23:00\"", start.From, start.Value)
	}
	var h, m int
	if n, err := fmt.Sscanf(w.Start, "%d:%d", &h, &m); n != 2 || err != nil {
		return fmt.Errorf("%s: invalid start of the window %q: must be like \"23:00\" or \"Thu 23:00\"", start.From, start.Value)
	}
	w.Start = fmt.Sprintf("%02d:%02d", h, m)
	d, err := time.ParseDuration(length.Value)
	if err != nil {
		return fmt.Errorf("%s: invalid length of the window %q: must be like 1h30m", length.From, length.Value)
	}
	if longest := model.MaxWindow; d > longest {
		c.note("the window was %s long; it is now a week (%s), so it is always open", length.Value, longest)
		w.Length = longest.String()
	}
	if w.TimeZone == "" {
		w.TimeZone = "UTC"
		c.note("the machine's time zone is unknown, so the window is in UTC: check time_zone")
	}
	c.note("locksmith checked the window only before it waited for the lock; quorumd checks it again before the reboot")
	return c.set("reboot.windows", []config.WindowYAML{w}, fmt.Sprintf("%q for %s", start.Value, length.Value))
}

// either reads a setting by its name or by its old one.
func (c *converter) either(name, old string) (Setting, bool) {
	c.used[old] = true
	if s, ok := c.get(name); ok {
		return s, ok
	}
	return c.get(old)
}

// rest adds a note for each setting that was not converted.
func (c *converter) rest() {
	names := c.old.names()
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		s, _ := c.old.Get(name)
		switch {
		case c.used[name] || name == "GOMAXPROCS":
		case name == "GROUP" || name == "SERVER" || strings.HasPrefix(name, "PUBLIC_KEY") || strings.HasPrefix(name, "MACHINE_ALIAS"):
			c.note("%s (%s) is a setting of update_engine: keep it", name, s.From)
		default:
			c.note("%s (%s) has no equivalent in quorumd", name, s.From)
		}
	}
}

func endpointList(s string) []string {
	var out []string
	for _, e := range strings.Split(s, ",") {
		if e = strings.TrimSuffix(strings.TrimSpace(e), "/"); e != "" && !slices.Contains(out, e) {
			out = append(out, e)
		}
	}
	return out
}

// isLocal reports whether a URL has a name or an address of this machine.
func isLocal(endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil {
		return false
	}
	ip := net.ParseIP(u.Hostname())
	name, _ := os.Hostname()       // without a name, only the addresses count
	own, _ := net.InterfaceAddrs() // likewise
	return u.Hostname() == "localhost" || u.Hostname() == name || ip.IsLoopback() || ip.IsUnspecified() ||
		slices.ContainsFunc(own, func(a net.Addr) bool { return strings.HasPrefix(a.String(), ip.String()+"/") })
}
