package launch

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// afterPreparation marks the variables that ExecStartPre= can give to ExecStart=. systemd collects
// the variables again for each command. Before the first start after a boot, they do not exist yet.
func (r *reader) afterPreparation(u Unit, p *process) {
	for _, file := range u.EnvironmentFiles {
		if _, err := os.Stat(matches(file.Path)[0]); errors.Is(err, fs.ErrNotExist) && r.mayWrite(file.Path, false) {
			p.unseen = cmp.Or(p.unseen, fmt.Errorf("ExecStartPre= of %s possibly writes a file that does not exist yet: %w", u.Name, err))
		}
	}
	for _, argv := range r.earlier {
		if filepath.Base(argv[0]) != "systemctl" || !slices.Contains(argv, "set-environment") {
			continue
		}
		for _, arg := range argv[1:] {
			name, _, assigns := strings.Cut(arg, "=")
			if _, set := p.env[name]; assigns && validName(name) && !set {
				origin := "ExecStartPre= of " + u.Name
				p.env[name] = variable{text: r.unknownf(origin, "the command set-environment sets %s only when the unit starts", short(name)), origin: origin}
			}
		}
	}
}

// isScript reports whether a program on the host begins with "#!".
func (r *reader) isScript(p process, program string) bool {
	path, err := r.onHost(p, program)
	if err != nil || p.box != nil || !filepath.IsAbs(program) {
		return false
	}
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // a named pipe would block the agent
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	var start [2]byte
	_, err = io.ReadFull(f, start[:])
	return err == nil && string(start[:]) == "#!"
}
