package cloudconfig_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

const (
	dockerDropIn = systemDir + "docker.service.d/20-quorumd-log.conf"
	logLimit     = "--log-opt=max-size=50m --log-opt=max-file=2"
)

// TestDockerLogLimit runs the script of Docker's drop-in. It must keep an operator's options, and must add none that
// contradict them.
func TestDockerLogLimit(t *testing.T) {
	dropIn := fromIgnition(t, render(t, cloudconfig.Ignition, cloudconfig.Options{Binary: download()}))[dockerDropIn]
	script := regexp.MustCompile(`(?m)^ExecStartPre=-/bin/sh -c '(.*)'$`).FindStringSubmatch(dropIn)
	if script == nil {
		t.Fatalf("the user data for Flatcar does not limit Docker's log: %s is %q", dockerDropIn, dropIn)
	}
	for name, c := range map[string]struct{ options, file, flags, want string }{
		"no settings":           {want: "DOCKER_OPTS= " + logLimit + "\n"},
		"other settings":        {options: "--mtu=1400", file: `{"debug": true}`, want: "DOCKER_OPTS=--mtu=1400 " + logLimit + "\n"},
		"a limit in the file":   {file: `{"log-opts": {"max-size": "1g"}}`},
		"a driver in the file":  {file: `{"log-driver": "journald"}`},
		"a driver in the unit":  {options: "--log-driver=journald"},
		"a driver in a command": {flags: "--log-driver=journald"},
		"another file":          {options: "--config-file=/opt/docker.json"},
	} {
		dir := t.TempDir()
		err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte("#!/bin/sh\necho ExecStart=dockerd "+c.flags+"\n"), 0o755)
		if c.file != "" {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, "daemon.json"), []byte(c.file), 0o644))
		}
		cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", strings.NewReplacer("$$", "$", "/etc/docker", dir, "/run/quorumd-docker", dir).Replace(script[1]))
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + ":/usr/bin:/bin", "DOCKER_OPTS=" + c.options}
		if err := errors.Join(err, cmd.Run()); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, _ := os.ReadFile(filepath.Join(dir, "log.env")) // without the file, Docker gets no further option
		if string(got) != c.want {
			t.Errorf("%s: Docker gets the variables %q, want %q", name, got, c.want)
		}
	}
}
