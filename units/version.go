package units

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/policy"
)

// EtcdVersion reads the version of etcd that a unit starts, even while etcd does not run. It uses
// the first source that is available:
//
//  1. the output of Command, if it is set;
//  2. the tag of the container image that the unit runs. podman and docker get the image as an
//     argument in ExecStart=. On Flatcar, ETCD_IMAGE or ETCD_IMAGE_TAG contains the tag;
//  3. the output of the program in ExecStart= with --version, if its name is etcd.
//
// If no source is available, EtcdVersion returns an error. It does not guess, because after a wrong
// guess a node with an unsuitable version could join the cluster.
type EtcdVersion struct {
	// Unit is etcd's unit.
	Unit string
	// Command is a program that prints etcd's version, followed by the program's arguments. If it is
	// empty, EtcdVersion uses the other sources.
	Command []string
	// Services reads the unit, see [Conn.Service].
	Services interface {
		Service(ctx context.Context, unit string) (Service, error)
	}

	mu   sync.Mutex
	last output // the program runs again only after its file has changed
}

// output is the version that a program has printed, with the identity of its file.
type output struct {
	program string
	size    int64
	changed time.Time
	version string
}

// Version returns the version, such as 3.6.16.
func (e *EtcdVersion) Version(ctx context.Context) (string, error) {
	if len(e.Command) > 0 {
		return runForVersion(ctx, e.Command[0], e.Command[1:]...)
	}
	s, err := e.Services.Service(ctx, e.Unit)
	if err != nil {
		return "", fmt.Errorf("read etcd's version: %w", err)
	}
	env, err := s.Variables()
	if err != nil {
		return "", fmt.Errorf("read etcd's version: %w", err)
	}
	if v, ok, err := imageVersion(s, env); ok || err != nil {
		return v, err
	}
	if filepath.Base(s.Path) == "etcd" {
		return e.run(ctx, s.Path)
	}
	return "", fmt.Errorf("read etcd's version: %s starts %q, which is neither etcd nor a container; set etcd.version_command to a program that prints the version", e.Unit, s.Path)
}

// run returns the version that "etcd --version" prints. With --version, etcd reads no configuration
// and opens no files or ports.
func (e *EtcdVersion) run(ctx context.Context, program string) (string, error) {
	info, err := os.Stat(program)
	if err != nil {
		return "", fmt.Errorf("read etcd's version: %w", err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	current := output{program: program, size: info.Size(), changed: info.ModTime(), version: e.last.version}
	if current == e.last {
		return current.version, nil
	}
	if current.version, err = runForVersion(ctx, program, "--version"); err != nil {
		return "", err
	}
	e.last = current
	return current.version, nil
}

// versionLine matches the version in the output of etcd --version ("etcd Version: 3.6.16"), or a
// line that contains only a version.
var versionLine = regexp.MustCompile(`(?m)^(?:etcd Version: )?v?(\d+\.\d+\.\d+\S*)\s*$`)

func runForVersion(ctx context.Context, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"} // without the agent's variables, because etcd reads ETCD_*
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("read etcd's version: run %s: %w", program, err)
	}
	if m := versionLine.FindSubmatch(out); m != nil {
		if v, ok := policy.ParseVersion(string(m[1])); ok {
			return v.String(), nil
		}
	}
	return "", fmt.Errorf("read etcd's version: the output of %s contains no version", program)
}

// imageVersion reads the version from the tag of the container image that a unit runs. ok is false
// if the unit runs no container. If the tag is not a version, such as "latest", imageVersion
// returns an error.
func imageVersion(s Service, env map[string]string) (version string, ok bool, err error) {
	tag := ""
	switch base := filepath.Base(s.Path); {
	case base == "podman" || base == "docker":
		for i, arg := range s.Args {
			// In a mirror, the image can have another name. It is then the argument before etcd's program.
			runsEtcd := i+1 < len(s.Args) && s.Args[i+1] == "/usr/local/bin/etcd"
			if name, t, found := strings.Cut(arg[strings.LastIndexByte(arg, '/')+1:], ":"); found && (name == "etcd" || runsEtcd) {
				tag = t
			}
		}
	case base == "etcd": // etcd itself, so the variables of Flatcar's wrapper have no effect
		return "", false, nil
	case env["ETCD_IMAGE"] != "": // Flatcar's wrapper: the whole image reference
		_, tag, _ = strings.Cut(env["ETCD_IMAGE"][strings.LastIndexByte(env["ETCD_IMAGE"], '/')+1:], ":")
	case env["ETCD_IMAGE_TAG"] != "":
		tag = env["ETCD_IMAGE_TAG"]
	default:
		return "", false, nil
	}
	tag, _, _ = strings.Cut(tag, "@") // remove the digest
	if v, parsed := policy.ParseVersion(tag); parsed {
		return v.String(), true, nil
	}
	return "", true, fmt.Errorf("read etcd's version: the image tag %q is not a version; set etcd.version_command to a program that prints the version", tag)
}
