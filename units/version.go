package units

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units/launch"
)

// EtcdVersion reads the version of etcd that a unit starts, even while etcd does not run. It uses
// the first source that is available:
//
//  1. the output of Command, if it is set;
//  2. the tag of the container image that the unit runs. If a script starts the container, as on
//     Flatcar, ETCD_IMAGE or ETCD_IMAGE_TAG contains the tag;
//  3. the output of the program that the unit starts with --version, if its name is etcd.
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
	etcd := launch.Read(s.Unit)
	if !etcd.InContainer && filepath.Base(etcd.Program) == "etcd" && filepath.IsAbs(etcd.Program) {
		return e.run(ctx, etcd.Program)
	}
	tag, err := imageTag(s, etcd)
	if err == nil {
		if v, ok := model.ParseVersion(tag); ok {
			return v.String(), nil
		}
		err = fmt.Errorf("the image tag %q is not a version", tag)
	}
	return "", fmt.Errorf("read etcd's version: %w; set etcd.version_command to a program that prints the version", err)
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
		if v, ok := model.ParseVersion(string(m[1])); ok {
			return v.String(), nil
		}
	}
	return "", fmt.Errorf("read etcd's version: the output of %s contains no version", program)
}

// imageTag returns the tag of the container image that a unit runs.
func imageTag(s Service, etcd *launch.Etcd) (string, error) {
	if etcd.Image.Text != "" {
		// In a mirror, the image can have another name. Its tag counts only if it runs etcd's program.
		name, tag := splitImage(etcd.Image.Text)
		if name != "etcd" && filepath.Base(etcd.Program) != "etcd" {
			return "", fmt.Errorf("%s: the image %q is not called etcd, so its tag can be the version of something else", etcd.Image.Origin, name)
		}
		return tag, nil
	}
	env, err := s.Variables()
	switch {
	case env["ETCD_IMAGE"] != "": // Flatcar's wrapper: the whole image reference
		_, tag := splitImage(env["ETCD_IMAGE"])
		return tag, nil
	case env["ETCD_IMAGE_TAG"] != "":
		tag, _, _ := strings.Cut(env["ETCD_IMAGE_TAG"], "@")
		return tag, nil
	}
	return "", cmp.Or(etcd.Image.Err, err, etcd.Unseen, fmt.Errorf("%s starts %q, which is neither the path of etcd nor a container", s.Name, etcd.Program))
}

// splitImage returns the last part of an image's name, and its tag.
func splitImage(image string) (name, tag string) {
	image, _, _ = strings.Cut(image, "@") // remove the digest
	name, tag, _ = strings.Cut(path.Base(image), ":")
	return name, cmp.Or(tag, "latest")
}
