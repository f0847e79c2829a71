package units_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// loadedUnit returns prepared settings of etcd's unit, instead of those that systemd has loaded.
type loadedUnit struct {
	service units.Service
	err     error
}

func (l *loadedUnit) Service(context.Context, string) (units.Service, error) { return l.service, l.err }

// starting returns a service with this command in ExecStart=.
func starting(u launch.Unit, argv ...string) units.Service {
	u.Start = []launch.Command{{Argv: argv}}
	return units.Service{Unit: u}
}

func TestEtcdVersion(t *testing.T) {
	dir := t.TempDir()
	// program creates the shell script dir/name/etcd with this text, and returns its path.
	program := func(name, text string) string {
		path := filepath.Join(dir, name, "etcd")
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		return path
	}
	file := filepath.Join(dir, "environment")
	if err := os.WriteFile(file, []byte("# of an image\nETCD_IMAGE_TAG=\"v3.6.4\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const wrapper, podman = "/usr/lib/flatcar/etcd-wrapper", "/usr/bin/podman"
	good := program("good", `[ "$ETCD_NAME$1" = --version ] && printf 'etcd Version: 3.6.16\nGit SHA: 3.9.9\nGo Version: go1.26.0\n'`)
	t.Setenv("ETCD_NAME", "not for the program")
	for _, c := range []struct {
		name    string
		command []string
		unit    loadedUnit
		want    string // the expected version, or a part of the expected error if it contains a space
	}{
		{name: "etcd itself", unit: loadedUnit{service: starting(launch.Unit{Environment: []string{"ETCD_IMAGE_TAG=v3.5.0"}}, good)}, want: "3.6.16"},
		{name: "Flatcar", unit: loadedUnit{service: starting(launch.Unit{Environment: []string{"ETCD_IMAGE_TAG=v3.5.16", "ETCD_IMAGE_TAG=v3.6.16-arm64"}}, wrapper)}, want: "3.6.16"},
		{name: "Flatcar, the whole image reference", unit: loadedUnit{service: starting(launch.Unit{Environment: []string{"ETCD_IMAGE_TAG=v3.5.16", "ETCD_IMAGE=registry:5000/etcd:v3.7.3@sha256:0"}}, wrapper)}, want: "3.7.3"},
		{name: "an environment file overrides", unit: loadedUnit{service: starting(launch.Unit{Environment: []string{"ETCD_IMAGE_TAG=v3.5.16"}, EnvironmentFiles: []launch.EnvironmentFile{{Path: filepath.Join(dir, "none"), Optional: true}, {Path: file}}}, wrapper)}, want: "3.6.4"},
		{name: "a quadlet", unit: loadedUnit{service: starting(launch.Unit{}, podman, "run", "--name", "etcd", "--env=ETCD_*", "quay.io/coreos/etcd:v3.7.3")}, want: "3.7.3"},
		{name: "a mirror with another name, and a digest", unit: loadedUnit{service: starting(launch.Unit{}, podman, "run", "-v", "/etc/etcd:/etc/etcd:ro,z",
			"mirror:5000/store:v3.5.35@sha256:0a", "/usr/local/bin/etcd")}, want: "3.5.35"},
		{name: "an image in a variable", unit: loadedUnit{service: starting(launch.Unit{Environment: []string{"IMAGE=quay.io/coreos/etcd:v3.6.16"},
			StartPre: []launch.Command{{Argv: []string{"docker", "run", "-d", "--name", "etcd", "${IMAGE}"}}}}, "docker", "logs", "-f", "etcd")}, want: "3.6.16"},
		{name: "an argument that resembles an image", unit: loadedUnit{service: starting(launch.Unit{}, podman, "run", "etcd:v3.5.35", "etcd", "--log-outputs", "/etcd:x")}, want: "3.5.35"},
		{name: "a shell", unit: loadedUnit{service: starting(launch.Unit{}, "/bin/bash", "-c", "GOMAXPROCS=$(nproc) "+good)}, want: "3.6.16"},
		{name: "an image of something else", unit: loadedUnit{service: starting(launch.Unit{}, podman, "run", "store:v3.5.0")}, want: "is not called etcd"},
		{name: "a tag without a version", unit: loadedUnit{service: starting(launch.Unit{}, podman, "run", "quay.io/coreos/etcd:latest")}, want: `tag "latest" is not a version`},
		{name: "an unknown wrapper", unit: loadedUnit{service: starting(launch.Unit{}, "/opt/bin/start-etcd")}, want: "set etcd.version_command"},
		{name: "no such unit", unit: loadedUnit{err: units.ErrNoUnit}, want: "unit does not exist"},
		{name: "no such program", unit: loadedUnit{service: starting(launch.Unit{}, filepath.Join(dir, "none", "etcd"))}, want: "no such file"},
		{name: "a program that prints something else", unit: loadedUnit{service: starting(launch.Unit{}, program("bad", "echo hello"))}, want: "contains no version"},
		{name: "a program that fails", unit: loadedUnit{service: starting(launch.Unit{}, program("failing", "exit 3"))}, want: "exit status 3"},
		{name: "a command", command: []string{"/bin/sh", "-c", "echo v3.6.1"}, unit: loadedUnit{service: starting(launch.Unit{}, good)}, want: "3.6.1"},
	} {
		e := &units.EtcdVersion{Unit: "etcd.service", Command: c.command, Services: &c.unit}
		got, err := e.Version(t.Context())
		if strings.Contains(c.want, " ") {
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: Version returned %q, error %v; want an error with %q", c.name, got, err, c.want)
			}
		} else if err != nil || got != c.want {
			t.Errorf("%s: Version returned %q, error %v; want %s", c.name, got, err, c.want)
		}
	}

	// A program runs again only after its file has changed.
	count := filepath.Join(dir, "count")
	path := program("counting", "echo x >>"+count+"; echo etcd Version: 3.6.1")
	e := &units.EtcdVersion{Unit: "etcd.service", Services: &loadedUnit{service: starting(launch.Unit{}, path)}}
	for i, want := range []string{"3.6.1", "3.6.1", "3.7.10"} {
		if i == 2 {
			program("counting", "echo x >>"+count+"; echo etcd Version: 3.7.10")
		}
		if got, err := e.Version(t.Context()); err != nil || got != want {
			t.Errorf("call %d: Version returned %q, error %v; want %s", i+1, got, err, want)
		}
	}
	if text, err := os.ReadFile(count); err != nil || len(text) != 4 {
		t.Errorf("the program ran %d times, want 2, because its file changed once; error: %v", len(text)/2, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := (&units.EtcdVersion{Command: []string{"/bin/sleep", "60"}}).Version(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Version with a canceled context: got error %v, want context.Canceled", err)
	}
}
