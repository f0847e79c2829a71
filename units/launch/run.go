package launch

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// start is a program that is etcd, or that possibly starts it.
type start struct {
	process
	program string
	args    []string
	rank    rank
}

// rank orders the programs of a unit by how probably they run etcd.
type rank int

const (
	anyProgram rank = iota
	etcdScript      // a program with "etcd" in its name
	anyContainer
	etcdItself
)

// offer records a candidate for etcd. The last one of the highest rank wins, because earlier
// commands only prepare the start. In a branch of a script, the earlier one remains possible.
func (r *reader) offer(s start) {
	switch {
	case len(r.found) == 0 || s.rank > r.found[0].rank || s.rank == r.found[0].rank && (r.branches == 0 || s.rank == anyProgram):
		r.found = []start{s}
	case s.rank == r.found[0].rank:
		r.found = append(r.found, s)
	}
}

// run follows one command.
func (r *reader) run(p process, argv []string) {
	r.depth++
	defer func() { r.depth-- }()
	if len(argv) == 0 || !r.spend(64*len(argv)) {
		return
	}
	program, args := argv[0], argv[1:]
	switch name := filepath.Base(program); {
	case name == "etcd":
		if p.unseen == nil && r.isScript(p, program) { // as kubespray installs it for Docker
			p.unseen = fmt.Errorf("%s: %s is a script, which can set further options", p.origin, program)
		}
		if !slices.Contains(args, "--version") {
			r.offer(start{p, program, args, etcdItself})
		}
	case name == "env" && r.envCommand(p, args):
	case isShell(name) && r.shellCommand(p, args):
	case isEngine(name) && p.box == nil && r.engine(p, argv):
	default:
		r.wrapper(p, argv)
	}
}

func isShell(name string) bool { return slices.Contains([]string{"sh", "bash", "dash", "ash"}, name) }

// envCommand follows the program env. It reports whether it knows all options.
func (r *reader) envCommand(p process, args []string) bool {
	p = r.fork(p)
	for ; len(args) > 0; args = args[1:] {
		name, text, assigns := strings.Cut(args[0], "=")
		switch {
		case name == "-i" || name == "-" || name == "--ignore-environment":
			p.env, p.unseen = map[string]variable{}, nil
		case name == "--unset" && assigns:
			delete(p.env, text)
		case (name == "-u" || name == "--unset") && len(args) > 1:
			args = args[1:]
			delete(p.env, args[0])
		case name == "--":
		case strings.HasPrefix(name, "-"):
			return false
		case opaque(name) && len(args) > 1: // as in: env $(cat file) etcd
			p.unseen = r.doubt(name)
		case assigns:
			p.env[name] = variable{text: text, origin: p.origin}
		default:
			r.run(p, args)
			return true
		}
	}
	return true
}

// wrapper follows an unknown program. If it gets a command, as nice, flock and su do, wrapper follows
// that command. Otherwise the program is a script that possibly passes its arguments on to etcd.
func (r *reader) wrapper(p process, argv []string) {
	p.wrapped = true
	name := filepath.Base(argv[0])
	if slices.Contains(otherRoots, name) {
		p.view = unknownRoot(p, name)
	}
	if !slices.Contains(fileCommands, name) {
		for i := 1; i < len(argv); i++ {
			if argv[i-1] == "-c" && strings.Contains(argv[i], " ") && r.shellCommand(p, argv[i-1:i+1]) {
				return
			}
			if isCommand(argv[i:]) {
				r.run(p, argv[i:])
				return
			}
		}
	}
	s := start{process: p, program: argv[0]}
	for _, arg := range argv[1:] {
		if strings.HasPrefix(arg, "-") && strings.Contains(arg, " -") { // several flags, which the script splits
			s.args = append(s.args, splitValue(arg)...)
		} else {
			s.args = append(s.args, arg)
		}
	}
	if strings.Contains(name, "etcd") && name != "etcdctl" && name != "etcdutl" {
		s.rank = etcdScript
	}
	r.offer(s)
}

// fileCommands get the path of a program without running it.
var fileCommands = strings.Fields("[ test chmod chown cp mv ln rm ls install echo printf setcap curl wget")

// isCommand reports whether the arguments of an unknown program continue with a known command.
func isCommand(rest []string) bool {
	name := filepath.Base(rest[0])
	switch {
	case strings.HasPrefix(rest[0], "-"):
		return false
	case name == "etcd": // also the usual name of a user and of a directory
		return strings.HasSuffix(filepath.Dir(rest[0]), "bin")
	case isEngine(name): // also the name of a group
		return len(rest) > 1 && (rest[1] == "run" || filepath.IsAbs(rest[0]))
	}
	return name == "env" && filepath.IsAbs(rest[0]) || isShell(name) && len(rest) > 2 && rest[1] == "-c"
}
