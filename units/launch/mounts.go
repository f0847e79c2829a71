package launch

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"path/filepath"
	"strings"
)

// mount is a directory or a file that a container gets.
type mount struct {
	target string
	source string // the path on the host, or a placeholder
}

// addMount applies an option of "docker run", if it mounts something.
func (r *reader) addMount(host process, box *container, o option) {
	var kind, source, target string
	switch parts := strings.Split(o.value, ":"); {
	case o.name == "volumes-from":
		box.otherMounts = fmt.Errorf("%s: the container gets volumes from another container", host.origin)
		return
	case o.name == "tmpfs":
		kind, target = "tmpfs", parts[0]
	case o.name == "volume" && len(parts) == 1:
		kind, target = "volume", parts[0]
	case o.name == "volume":
		kind, source, target = "volume", parts[0], parts[1]
		if strings.HasPrefix(source, "/") || strings.HasPrefix(source, ".") || opaque(source) {
			kind = "bind"
		}
	case o.name == "mount":
		kind, source, target = mountFields(o.value)
	default:
		return
	}
	if err := r.doubt(target); err != nil || target == "" {
		box.otherMounts = cmp.Or(err, r.doubt(o.value), fmt.Errorf("%s: the option --%s has no path in the container", host.origin, o.name))
		return
	}
	path, err := r.onHost(host, source)
	if kind != "bind" {
		err = fmt.Errorf("%s: %s is a mount of the type %q, whose directory on the host is not in the unit", host.origin, short(target), short(kind))
	}
	if err != nil {
		path = r.unknown(err)
	}
	box.mounts = append(box.mounts, mount{filepath.Clean(target), path})
}

// mountFields reads the value of --mount, which is one line of CSV.
func mountFields(value string) (kind, source, target string) {
	kind = "volume"
	fields, _ := csv.NewReader(strings.NewReader(value)).Read() // after an error, the caller reports the missing target
	for _, field := range fields {
		switch key, text, _ := strings.Cut(field, "="); strings.ToLower(key) {
		case "type":
			kind = strings.ToLower(text)
		case "source", "src":
			source = text
		case "target", "destination", "dest", "dst":
			target = text
		}
	}
	return kind, source, target
}

// onHost returns the absolute path on the host for a path that a process uses.
func (r *reader) onHost(p process, path string) (string, error) {
	if err := r.doubt(path); err != nil {
		return "", err
	}
	if !filepath.IsAbs(path) {
		if err := r.doubt(p.dir); err != nil || !filepath.IsAbs(p.dir) {
			return "", cmp.Or(err, fmt.Errorf("%s: %q is not an absolute path", p.origin, short(path)))
		}
		path = filepath.Join(p.dir, path)
	}
	box := cmp.Or(p.box, p.view)
	if path = filepath.Clean(path); box == nil {
		return path, nil
	}
	var best mount
	for _, m := range box.mounts { // the deepest mount hides the others
		if len(m.target) > len(best.target) && strings.HasPrefix(path+"/", strings.TrimSuffix(m.target, "/")+"/") {
			best = m
		}
	}
	if best.target == "" {
		return "", cmp.Or(box.otherMounts, fmt.Errorf("%s: the container has no mount for %q", p.origin, short(path)))
	}
	if err := r.doubt(best.source); err != nil {
		return "", err
	}
	return filepath.Join(best.source, strings.TrimPrefix(path, best.target)), nil
}
