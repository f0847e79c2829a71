package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Dirs contains the paths of etcd's directories.
type Dirs struct {
	// Data is etcd's --data-dir, or empty if it is unknown.
	Data string
	// WAL is etcd's --wal-dir. Default: the write-ahead log is in Data.
	WAL string
}

// LogDir returns the directory of the write-ahead log.
func (d Dirs) LogDir() string {
	if d.WAL != "" {
		return d.WAL
	}
	return filepath.Join(d.Data, "member", "wal")
}

// withoutDefault returns the directories with an empty WAL if the log is in its default place.
func (d Dirs) withoutDefault() Dirs {
	if filepath.Clean(d.WAL) == (Dirs{Data: d.Data}).LogDir() {
		d.WAL = ""
	}
	return d
}

// LogEntry returns the name of the entry in the data directory that contains the separate log
// directory. It returns "" if there is no such entry.
func (d Dirs) LogEntry() string {
	rel, err := filepath.Rel(d.Data, d.WAL)
	if d.WAL == "" || err != nil || !filepath.IsLocal(rel) {
		return ""
	}
	name, _, _ := strings.Cut(rel, "/")
	return name
}

// UnitDirs finds etcd's directories in the arguments and environment variables of its systemd unit.
// The unit can also start etcd through a shell or in a container. For a container, UnitDirs returns
// the directories on the host. If the unit does not set the data directory, Dirs.Data is empty.
func UnitDirs(args []string, env map[string]string) (Dirs, error) {
	c := newCommand(args, env)
	setting, err := c.settings()
	if err != nil {
		return Dirs{}, err
	}
	d := Dirs{Data: c.onHost(setting("data-dir")), WAL: c.onHost(setting("wal-dir"))}
	if !filepath.IsAbs(d.Data) || d.WAL != "" && !filepath.IsAbs(d.WAL) {
		return Dirs{}, nil // the path is relative to the process's working directory, which is unknown
	}
	return d.withoutDefault(), nil
}

// Setting returns the value that a systemd unit sets for one of etcd's flags. For example, the flag
// "name" is set by --name, or by the environment variable ETCD_NAME.
func Setting(args []string, env map[string]string, flag string) string {
	return newCommand(args, env).value(flag)
}

// Settings returns a function that looks up etcd's flags as [Setting] does. But if the unit names a
// configuration file for etcd, the values come from that file. Settings returns an error if the
// file cannot be read.
func Settings(args []string, env map[string]string) (func(flag string) string, error) {
	return newCommand(args, env).settings()
}

func (c command) settings() (func(flag string) string, error) {
	file := c.value("config-file")
	if file == "" {
		return c.value, nil
	}
	// With a configuration file, etcd ignores all flags and variables.
	text, err := os.ReadFile(c.onHost(file))
	if err != nil {
		return nil, fmt.Errorf("read etcd's configuration: %w", err)
	}
	var keys map[string]any
	if err := yaml.Unmarshal(text, &keys); err != nil {
		return nil, fmt.Errorf("read etcd's configuration %s: %w", file, err)
	}
	return func(flag string) string {
		if keys[flag] == nil {
			return ""
		}
		return fmt.Sprint(keys[flag])
	}, nil
}

// command is the command of a unit, split into words.
type command struct {
	words []string
	env   map[string]string
}

func newCommand(args []string, env map[string]string) command {
	c := command{env: env}
	for _, a := range args {
		c.words = append(c.words, strings.Fields(os.Expand(a, func(name string) string { return env[name] }))...)
	}
	return c
}

// value returns the value of etcd's flag. If the flag is missing, value returns the environment
// variable, which can also be set by the container's option -e or --env.
func (c command) value(flag string) string {
	if v := c.options(flag); len(v) > 0 {
		return v[len(v)-1]
	}
	variable := "ETCD_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
	for _, set := range c.options("e", "env") {
		if name, value, ok := strings.Cut(set, "="); ok && name == variable {
			return value
		}
	}
	return c.env[variable]
}

// options returns the values of all flags with one of these names, written -f v, -f=v, --f v or
// --f=v.
func (c command) options(names ...string) (values []string) {
	for i, w := range c.words {
		w = strings.Trim(w, `"'`)
		flag, value, joined := strings.Cut(strings.TrimLeft(w, "-"), "=")
		for _, name := range names {
			switch {
			case !strings.HasPrefix(w, "-") || flag != name:
			case joined:
				values = append(values, strings.Trim(value, `"'`))
			case i+1 < len(c.words):
				values = append(values, strings.Trim(c.words[i+1], `"'`))
			}
		}
	}
	return values
}

// onHost converts a directory in the container to the directory on the host. If several volumes
// contain the directory, onHost uses the volume with the longest path.
func (c command) onHost(dir string) string {
	best, out := "", dir
	for _, v := range c.options("v", "volume") {
		parts := strings.Split(v, ":")
		if len(parts) < 2 || len(parts[1]) <= len(best) {
			continue
		}
		if rest, ok := strings.CutPrefix(dir+"/", strings.TrimSuffix(parts[1], "/")+"/"); ok {
			best, out = parts[1], filepath.Join(parts[0], rest)
		}
	}
	return out
}

// ProcessDirs finds etcd's directories by the files that the process with this pid has open. If it
// is not etcd's process, for example because it only starts a container, the result is empty. The
// parameter proc is the path /proc, except in tests.
func ProcessDirs(proc string, pid int) (d Dirs) {
	fds := filepath.Join(proc, strconv.Itoa(pid), "fd")
	dir, err := os.Open(fds)
	if err != nil {
		return Dirs{} // the process has ended
	}
	defer dir.Close() // ignore the error, because the directory was only read
	// The kernel lists the descriptors by number, so etcd's files usually come before the connections
	// of its clients.
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return Dirs{}
	}
	for _, name := range names {
		if d.Data != "" && d.WAL != "" {
			break
		}
		path, err := os.Readlink(filepath.Join(fds, name))
		if err != nil {
			continue
		}
		if data, ok := strings.CutSuffix(path, "/member/snap/db"); ok {
			d.Data = data
		}
		if strings.HasSuffix(path, ".wal") {
			d.WAL = filepath.Dir(path)
		}
	}
	if d.Data == "" {
		return Dirs{}
	}
	return d.withoutDefault()
}
