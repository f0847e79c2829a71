package launch

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// container is what "docker run" or "podman run" has created.
type container struct {
	name, image string
	mounts      []mount
	// otherMounts is why the container can have mounts that the list lacks.
	otherMounts error
	// regenerated is set if the unit writes a file of --env-file at each start.
	regenerated bool
}

func isEngine(name string) bool {
	return slices.Contains([]string{"docker", "systemd-docker", "nerdctl", "podman"}, name)
}

// engine follows a command of Docker or podman. It reports false for a command that starts
// containers in another way, such as "docker compose".
func (r *reader) engine(p process, argv []string) bool {
	_, args, _ := r.engineOptions(p.origin, argv[1:])
	if len(args) > 0 && args[0] == "container" {
		args = args[1:]
	}
	if len(args) == 0 {
		return false
	}
	switch args[0] {
	case "run", "create":
		r.create(p, filepath.Base(argv[0]) == "podman", args[0] == "create", args[1:])
	case "start", "attach", "logs", "wait":
		r.follow(p, args[1:])
	case "rm", "stop", "kill", "pull", "exec", "inspect", "image", "volume", "network":
	default:
		return false
	}
	return true
}

// create follows "docker run" and "docker create".
func (r *reader) create(host process, podman, detached bool, args []string) {
	options, rest, hidden := r.engineOptions(host.origin, args)
	p := process{env: map[string]variable{}, box: &container{otherMounts: hidden}, origin: host.origin, unseen: hidden, wrapped: host.wrapped}
	mounter := host
	if !podman {
		mounter.view = nil // Docker's daemon is outside the unit's namespace
	}
	var entrypoint []string
	for _, o := range options {
		switch o.name {
		case "name":
			p.box.name = o.value
		case "detach":
			detached = o.value != "false"
		case "workdir":
			p.dir = o.value
		case "entrypoint":
			if !podman || json.Unmarshal([]byte(o.value), &entrypoint) != nil {
				entrypoint = slices.DeleteFunc([]string{o.value}, func(s string) bool { return s == "" })
			}
		default:
			r.addMount(mounter, p.box, o)
		}
	}
	r.passVariables(host, &p, podman, options)
	if len(rest) > 0 {
		p.box.image, rest = rest[0], rest[1:]
	} else if hidden != nil {
		p.box.image, rest = r.unknown(hidden), []string{"etcd", r.unknown(hidden)}
	}

	outside, branches := r.found, r.branches
	r.found, r.branches = nil, 0
	if argv := append(entrypoint, rest...); len(argv) > 0 && !strings.HasPrefix(argv[0], "-") {
		r.run(p, argv)
	} else {
		r.offer(start{process: p, args: argv, rank: etcdItself}) // the image's own command
	}
	inside := r.found
	r.found, r.branches = outside, branches
	for i := range inside {
		inside[i].rank = max(inside[i].rank, anyContainer)
	}
	if detached && len(inside) > 0 {
		r.detached = append(r.detached, inside)
	}
	r.offerAll(inside)
}

func (r *reader) offerAll(starts []start) {
	branches := r.branches
	for _, s := range starts {
		r.offer(s)
		r.branches = 1 // the others are alternatives to the first
	}
	r.branches = branches
}

// follow handles a command that waits for a container, such as "docker logs -f etcd".
func (r *reader) follow(p process, args []string) {
	for _, starts := range slices.Backward(r.detached) {
		if name := starts[0].box.name; name == "" || slices.Contains(args, name) || slices.ContainsFunc(args, opaque) {
			r.offerAll(starts)
			return
		}
	}
	if len(r.found) > 0 && r.found[0].rank >= anyContainer {
		return // as in: docker run etcd & docker wait etcd
	}
	cause := fmt.Errorf("%s: the unit does not create the container that it starts, so the container keeps its own settings", p.origin)
	box := &container{image: r.unknown(cause), otherMounts: cause}
	r.offer(start{process: process{box: box, origin: p.origin, unseen: cause}, rank: anyContainer})
}

// passVariables sets the variables of a container. --env overrides --env-file, and that overrides
// --env-host, whatever their order is.
func (r *reader) passVariables(host process, p *process, podman bool, options []option) {
	for _, name := range []string{"env-host", "env-file", "env", "env-merge", "secret"} {
		for _, o := range options {
			switch {
			case o.name != name:
			case name == "env-host" && o.value != "false":
				r.pass(host, p, true, variable{text: "*"})
			case name == "env-file":
				r.loadEngineFile(host, p, podman, o.value)
			case name == "env":
				r.pass(host, p, podman, variable{text: o.value, origin: host.origin})
			case name == "env-merge" || name == "secret" && strings.Contains(o.value, "type=env"):
				_, target, _ := strings.Cut(o.value, "target=")
				target = (&scanner{rest: cmp.Or(target, o.value)}).until(",=")
				p.env[target] = variable{text: r.unknownf(host.origin, "the value of %s comes from the option --%s", short(target), name), origin: host.origin}
			}
		}
	}
}

// pass applies NAME=value, or a name alone, which copies the variable from the host. Only podman
// accepts a pattern such as ETCD_*.
func (r *reader) pass(host process, p *process, podman bool, entry variable) {
	name, text, assigns := strings.Cut(entry.text, "=")
	prefix, isPattern := strings.CutSuffix(name, "*")
	switch v, set := host.env[name]; {
	case r.doubt(name) != nil:
		p.unseen = r.doubt(name)
	case assigns:
		entry.text = text
		p.env[name] = entry
	case isPattern && podman && r.spend(64*len(host.env)):
		for name, v := range host.env {
			if strings.HasPrefix(name, prefix) {
				p.env[name] = v
			}
		}
		p.unseen = cmp.Or(p.unseen, host.unseen)
	case set:
		p.env[name] = v
	default:
		p.unseen = cmp.Or(p.unseen, host.unseen)
	}
}

// loadEngineFile reads a file of --env-file. Unlike systemd, Docker and podman take the rest of each
// line literally, with its quotes, backslashes and spaces.
func (r *reader) loadEngineFile(host process, p *process, podman bool, name string) {
	path, err := r.onHost(host, name)
	isStream := strings.HasPrefix(path, "/dev/") && !strings.HasPrefix(path, "/dev/shm/")
	if err != nil || isStream { // as in: env | docker run --env-file /dev/stdin
		p.unseen, p.box.regenerated = cmp.Or(err, fmt.Errorf("%s: the container gets its variables from %s", host.origin, path)), len(r.earlier) > 0 || opaque(name)
		return
	}
	text, err := r.readFile(path, MaxFileSize)
	generated := r.mayWrite(path, err != nil)
	p.box.regenerated = p.box.regenerated || generated
	if err != nil {
		p.unseen = err
		return
	}
	if !podman {
		text = strings.TrimPrefix(text, "\ufeff")
	}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimLeft(strings.TrimSuffix(line, "\r"), blanks)
		if line == "" || line[0] == '#' {
			continue
		}
		entry := variable{text: line, origin: place(path, i+1), generated: generated}
		if problem := engineRejects(line, podman); problem != "" {
			r.fault = fmt.Errorf("%s: the container does not start, because %s", entry.origin, problem)
			p.unseen = r.fault
			continue
		}
		if name, value, _ := strings.Cut(line, "="); strings.Contains(name, "ETCD_") && (!validName(strings.TrimSuffix(name, "*")) || decorated(value)) {
			r.notes = append(r.notes, fmt.Errorf("%s: --env-file keeps quotes, spaces and comments as part of the name or the value: remove them", entry.origin))
		}
		r.pass(host, p, podman, entry)
	}
}

// decorated reports whether a value has characters that readers of other files would remove.
func decorated(value string) bool {
	return strings.Trim(value, blanks+`"'`) != value || strings.Contains(value, "\r") || hasComment(value)
}

// engineRejects returns why a line of --env-file prevents the start of the container, or "".
func engineRejects(line string, podman bool) string {
	switch name, _, _ := strings.Cut(line, "="); {
	case strings.Contains(line, "\x00") || !podman && strings.ToValidUTF8(line, "") != line:
		return "the line is not text in UTF-8"
	case len(line) >= 64<<10:
		return "the line is longer than 64 KiB"
	case name == "":
		return "the line has no name before \"=\""
	case !podman && strings.ContainsAny(name, blanks):
		return "the name before \"=\" has a space"
	}
	return ""
}

// mayWrite reports whether an earlier command of the unit possibly writes a file. That is a command
// that names the file. If the file is missing or below /run, it can also be any script.
func (r *reader) mayWrite(path string, missing bool) bool {
	r.spend(64 * len(r.earlier))
	return slices.ContainsFunc(r.earlier, func(argv []string) bool {
		name := filepath.Base(argv[0])
		return !isEngine(name) && name != "test" && name != "[" && (missing || strings.HasPrefix(path, "/run/") ||
			slices.ContainsFunc(argv, func(arg string) bool { return strings.Contains(arg, path) }))
	})
}
