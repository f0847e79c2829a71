package units

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/units/launch"
)

// DropIn is one file that adds or overrides settings of a unit. systemd reads a unit's drop-ins in
// the order of their names, independent of their directory. If two drop-ins set the same option,
// the later name wins. For example, "90-quorumd.conf" overrides "40-etcd-cluster.conf".
type DropIn struct {
	Unit    string // e.g. "etcd-member.service"
	Name    string // e.g. "90-quorumd.conf"
	Runtime bool   // write the file to Dirs.Runtime, where it remains until the next reboot
	Content []byte
}

// Dirs are the two directories of systemd to which quorumd writes drop-ins. Tests and the demo use
// other directories.
type Dirs struct {
	System  string // for drop-ins that are permanent
	Runtime string // for drop-ins that last until the next reboot
}

// Path returns the path of d.
func (dirs Dirs) Path(d DropIn) string {
	root := dirs.System
	if d.Runtime {
		root = dirs.Runtime
	}
	return filepath.Join(root, d.Unit+".d", d.Name)
}

// WriteDropIn writes d durably and atomically. If the file already has this content, WriteDropIn
// writes nothing and returns changed = false. After a change, the caller must call [Conn.Reload].
func (dirs Dirs) WriteDropIn(d DropIn) (changed bool, err error) {
	if err := d.check(); err != nil {
		return false, fmt.Errorf("write drop-in: %w", err)
	}
	path := dirs.Path(d)
	if err := durable.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return false, fmt.Errorf("write drop-in %s: %w", path, err)
	}
	if changed, err = durable.Update(path, d.Content, 0o644); err != nil {
		return false, fmt.Errorf("write drop-in %s: %w", path, err)
	}
	return changed, nil
}

// RemoveDropIn deletes the file of d. If the file does not exist, RemoveDropIn reports no change.
// After a change, the caller must call [Conn.Reload].
func (dirs Dirs) RemoveDropIn(d DropIn) (changed bool, err error) {
	if err := d.check(); err != nil {
		return false, fmt.Errorf("remove drop-in: %w", err)
	}
	path := dirs.Path(d)
	_, err = os.Lstat(path)
	existed := !errors.Is(err, fs.ErrNotExist)
	if err := durable.Remove(path); err != nil {
		return false, fmt.Errorf("remove drop-in %s: %w", path, err)
	}
	return existed, nil
}

func (d DropIn) check() error {
	switch {
	case d.Unit == "" || strings.ContainsAny(d.Unit, "/\x00"):
		return fmt.Errorf("invalid unit name %q", d.Unit)
	case d.Name == "" || strings.ContainsAny(d.Name, "/\x00") || strings.HasPrefix(d.Name, "."):
		return fmt.Errorf("invalid file name %q", d.Name)
	case !strings.HasSuffix(d.Name, ".conf"):
		return fmt.Errorf("invalid file name %q: must end in .conf, or systemd ignores it", d.Name)
	}
	return nil
}

// EnvVar is one environment variable of a service.
type EnvVar struct {
	Name, Value string
}

// Line returns the line of a drop-in that sets the variable.
func (v EnvVar) Line() string {
	return `Environment="` + v.Name + "=" + quoteEnv.Replace(v.Value) + "\"\n"
}

// RenderEnvironment returns the content of a drop-in that sets these environment variables.
//
// RenderEnvironment returns an error if a name or a value is invalid. systemd would only log the
// problem and start etcd without the variable. Without ETCD_INITIAL_CLUSTER, for example, etcd
// would create a cluster of its own. Values must be valid UTF-8. Tab and newline are the only
// control characters allowed.
func RenderEnvironment(vars []EnvVar) ([]byte, error) {
	var b bytes.Buffer
	b.WriteString("# Written by quorumd, which replaces it when etcd's membership changes.\n" +
		"# Your edits are lost. To override a value, add a drop-in with a later name.\n" +
		"[Service]\n")
	return appendEnvironment(&b, vars)
}

// RenderStart returns the content of a drop-in that replaces all variables of Environment=. If there are
// commands, they replace those of ExecStart=.
func RenderStart(commands []launch.Command, vars []EnvVar) ([]byte, error) {
	var b bytes.Buffer
	b.WriteString("# Written by quorumd for one start of etcd.\n[Service]\n")
	if len(commands) > 0 {
		b.WriteString("ExecStart=\n")
	}
	for _, c := range commands {
		words := make([]string, len(c.Argv))
		for i, arg := range c.Argv {
			if err := validEnvValue(arg); err != nil {
				return nil, fmt.Errorf("render command: %w", err)
			}
			if i == 0 && c.Literal {
				arg = ":" + arg
			}
			words[i] = `"` + quoteEnv.Replace(arg) + `"`
		}
		b.WriteString("ExecStart=" + strings.Join(words, " ") + "\n")
	}
	b.WriteString("Environment=\n")
	return appendEnvironment(&b, vars)
}

// RenderCarried returns the content of a drop-in that starts a program without arguments, and with only these variables.
// Without a program, the unit keeps its command.
func RenderCarried(program string, vars []EnvVar) ([]byte, error) {
	if err := validEnvValue(program); err != nil {
		return nil, fmt.Errorf("render command: %w", err)
	}
	b := bytes.NewBufferString("# Written once by quorumd hand-over, with the settings that the member had. quorumd.yaml overrides them.\n" +
		"# You can edit the values, and delete the lines that have one. Then run systemctl daemon-reload.\n" +
		"[Service]\n")
	if program != "" {
		b.WriteString("ExecStart=\nExecStart=\"" + quoteEnv.Replace(program) + "\"\n")
	}
	b.WriteString("EnvironmentFile=\nUnsetEnvironment=\nEnvironment=\n")
	return appendEnvironment(b, vars)
}

// ParseEnvironment returns the variables of a drop-in that have the form of [EnvVar.Line], with or without the quotes.
func ParseEnvironment(content []byte) map[string]string {
	vars := map[string]string{}
	for line := range strings.Lines(string(content)) {
		text, isVariable := strings.CutPrefix(strings.TrimSpace(line), "Environment=")
		if quoted, ok := strings.CutPrefix(text, `"`); ok {
			text = strings.TrimSuffix(quoted, `"`)
		}
		if name, value, ok := strings.Cut(text, "="); ok && isVariable {
			vars[name] = unquoteEnv.Replace(value)
		}
	}
	return vars
}

var unquoteEnv = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\n`, "\n", `\t`, "\t", "%%", "%")

func appendEnvironment(b *bytes.Buffer, vars []EnvVar) ([]byte, error) {
	for _, v := range vars {
		if !validEnvName(v.Name) {
			return nil, fmt.Errorf("render environment: invalid variable name %q", v.Name)
		}
		if err := validEnvValue(v.Value); err != nil {
			return nil, fmt.Errorf("render environment: value of %s: %w", v.Name, err)
		}
		b.WriteString(v.Line())
	}
	return b.Bytes(), nil
}

// quoteEnv escapes a value for use in double quotes. There, systemd replaces C escapes such as \n
// and specifiers such as %m, but not variables such as $HOME.
var quoteEnv = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\t", `\t`, "%", "%%")

func validEnvName(s string) bool {
	for i := range len(s) {
		c := s[i]
		letter := c == '_' || c >= 'A' && c <= 'Z' || c >= 'a' && c <= 'z'
		if !letter && (i == 0 || c < '0' || c > '9') {
			return false
		}
	}
	return s != ""
}

func validEnvValue(s string) error {
	if !utf8.ValidString(s) {
		return errors.New("not valid UTF-8")
	}
	for _, r := range s {
		switch {
		case r < ' ' && r != '\t' && r != '\n', r == 0x7f:
			return fmt.Errorf("control character %U", r)
		case r >= 0xfdd0 && r <= 0xfdef, r&0xfffe == 0xfffe:
			return fmt.Errorf("noncharacter %U", r)
		}
	}
	return nil
}
