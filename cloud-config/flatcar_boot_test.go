//go:build e2e && linux

package cloudconfig_test

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// shell runs a script on a host, and returns its output.
func shell(t *testing.T, h *systemdlab.Host, script string) string {
	t.Helper()
	out, err := h.Exec(within(t, time.Minute), "sh", "-ec", script)
	if err != nil {
		result.Fatal(t, err)
	}
	return strings.TrimSpace(string(out))
}

// applyClassic does what coreos-cloudinit does at each boot, for user data with a configuration.
func applyClassic(t *testing.T, h *systemdlab.Host, configuration string) {
	t.Helper()
	_, doc := fromClassic(t, render(t, cloudconfig.CloudConfig,
		cloudconfig.Options{Binary: cloudconfig.Download{URL: "file:///srv/quorumd"}, Config: []byte(configuration)}))
	for _, f := range doc.WriteFiles {
		mode, err := strconv.ParseUint(f.Permissions, 8, 12)
		if err := errors.Join(err, h.WriteFile(f.Path, []byte(f.Content), os.FileMode(mode))); err != nil {
			result.Fatal(t, err)
		}
	}
	for _, u := range doc.CoreOS.Units {
		if err := h.WriteFile("/run/systemd/system/"+u.Name, []byte(u.Content), 0o644); err != nil {
			result.Fatal(t, err)
		}
		shell(t, h, "systemctl daemon-reload; systemctl "+u.Command+" "+u.Name)
	}
}

// TestClassicKeepsChanges checks that Flatcar's classic user data does not undo an operator's changes
// when it is applied again. Other user data must apply.
func TestClassicKeepsChanges(t *testing.T) {
	h := startHost(t)
	const plainUnit = "printf '[Service]\\nExecStart=/bin/sleep infinity\\n[Install]\\nWantedBy=multi-user.target\\n' >/usr/lib/systemd/system/"
	shell(t, h, plainUnit+"etcd-member.service; "+plainUnit+"locksmithd.service; systemctl start locksmithd")
	expect := func(when, want string) {
		t.Helper()
		got := shell(t, h, "echo $(cat "+config.DefaultPath+") $(systemctl is-enabled quorumd locksmithd) $(systemctl is-active locksmithd)")
		if got != want {
			t.Errorf("%s: the configuration, the agent and locksmithd are %q, want %q", when, got, want)
		}
	}
	applyClassic(t, h, "cluster: first\n")
	expect("first boot", "cluster: first enabled masked inactive")
	awaitActive(t, h, "quorumd-shutdown.service")

	shell(t, h, "echo 'cluster: edited' >"+config.DefaultPath+"; systemctl disable --now quorumd; systemctl unmask locksmithd")
	applyClassic(t, h, "cluster: first\n")
	expect("same user data", "cluster: edited disabled disabled inactive")
	applyClassic(t, h, "cluster: second\n")
	expect("new user data", "cluster: second enabled masked inactive")
}

// TestFlatcarContainer checks that the drop-in for Flatcar changes the OOM score of etcd's container,
// and that systemd stops etcd before Docker.
func TestFlatcarContainer(t *testing.T) {
	const dropIn = systemDir + "etcd-member.service.d/20-quorumd-stop.conf"
	classic, _ := fromClassic(t, render(t, cloudconfig.CloudConfig, cloudconfig.Options{Binary: download()}))
	h := newHost(t)
	// The main process of docker.service stands for the container. A host can only raise a score.
	err := errors.Join(
		h.WriteFile(dropIn, []byte(strings.Replace(classic[dropIn], "-900", "900", 1)), 0o644),
		h.WriteFile(systemDir+"etcd-member.service", []byte("[Service]\nExecStart=/bin/sleep infinity\nExecStop=/bin/sleep 1\n"), 0o644),
		h.WriteFile(systemDir+"docker.service", []byte("[Service]\nExecStart=/bin/sleep infinity\n"), 0o644),
		h.WriteFile("/usr/bin/docker", []byte("#!/bin/sh\nsystemctl is-active docker >/run/docker.$1\nsystemctl show --value --property=MainPID docker\n"), 0o755))
	if err := errors.Join(err, h.Start(within(t, time.Minute))); err != nil {
		result.Fatal(t, err)
	}
	shell(t, h, "systemctl start docker etcd-member")
	if got := shell(t, h, "cat /proc/"+show(t, h, "docker.service", "MainPID")+"/oom_score_adj"); got != "900" {
		t.Errorf("the container's OOM score is %s, want 900", got)
	}
	if got := shell(t, h, "systemctl stop etcd-member docker; cat /run/docker.stop"); got != "active" {
		t.Errorf("Docker was %s when etcd's unit ran docker stop, want active", got)
	}
}

// TestDockerGetsLogLimit checks that systemd passes the limit to Docker's daemon, until an operator configures its logs.
func TestDockerGetsLogLimit(t *testing.T) {
	classic, _ := fromClassic(t, render(t, cloudconfig.CloudConfig, cloudconfig.Options{Binary: download()}))
	h := newHost(t)
	err := errors.Join(
		h.WriteFile(dockerDropIn, []byte(classic[dockerDropIn]), 0o644),
		h.WriteFile(systemDir+"docker.service", []byte("[Service]\nType=oneshot\nRemainAfterExit=yes\nEnvironment=DOCKER_OPTS=--mtu=1400\n"+
			"ExecStart=/usr/bin/dockerd $DOCKER_OPTS\n"), 0o644),
		h.WriteFile("/usr/bin/dockerd", []byte("#!/bin/sh\necho \"$*\" >/run/dockerd.flags\n"), 0o755))
	if err := errors.Join(err, h.Start(within(t, time.Minute))); err != nil {
		result.Fatal(t, err)
	}
	const restart = "systemctl restart docker; cat /run/dockerd.flags"
	if got, want := shell(t, h, restart), "--mtu=1400 "+logLimit; got != want {
		t.Errorf("Docker has the flags %q, want %q", got, want)
	}
	if got, want := shell(t, h, `mkdir -p /etc/docker; echo '{"log-driver": "journald"}' >/etc/docker/daemon.json; `+restart), "--mtu=1400"; got != want {
		t.Errorf("with another log driver, Docker has the flags %q, want %q", got, want)
	}
}
