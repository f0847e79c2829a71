package main

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// This file tests what the only node of a control plane tells its operator.

// TestSingleNodeNamesSetting checks that no command waits for a setting, and that no request stays behind.
func TestSingleNodeNamesSetting(t *testing.T) {
	for command, want := range map[string]int{"defrag --all": exitFailed, "lock acquire --reason upgrade --wait 30m": exitRefused} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			n := newKubeadmNode(t)
			const isWell = `^etcd OK[^\n]*\ndo: nothing`
			n.await(exitOK, isWell, "status")
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if out, code := n.quorumdUntil(ctx, strings.Fields(command)...); code != want || !strings.Contains(out, "reboot.allow_small_clusters") {
				t.Fatalf("the command exits with %d (-1 if it still waits), want %d and the name of the setting:\n%s", code, want, out)
			}
			n.await(exitOK, isWell, "status")

			n.stop()
			n.edit(`strategy: "off"`, `strategy: "off", allow_small_clusters: true`)
			n.start()
			n.await(exitOK, isWell, "status")
			n.await(exitOK, "", strings.Fields(command)...)
		})
	}
}

// TestSingleNodeStaysDown leaves etcd stopped after its last crash, as the kubelet does for minutes.
func TestSingleNodeStaysDown(t *testing.T) {
	t.Parallel()
	n := newKubeadmNode(t)
	n.crash(model.UnstableCrashes - 1)
	n.etcd.Kill()
	n.await(exitUnhealthy, fmt.Sprintf(`^etcd DOWN[^\n]*has ended %d times[^\n]*\ndo: Find out why etcd ends. The kubelet`, model.UnstableCrashes), "status")
}

// TestSetupNamesFilesToKeep has an encryption configuration outside the directory of Kubernetes.
func TestSetupNamesFilesToKeep(t *testing.T) {
	t.Parallel()
	n := newKubeadmNode(t)
	n.write("at-rest/keys.yaml", "")
	n.write("manifests/kube-apiserver.yaml", fmt.Sprintf(`kind: Pod
spec:
  volumes: [{name: keys, hostPath: {path: %q}}]
  containers:
  - name: kube-apiserver
    command: [kube-apiserver, --encryption-provider-config=/keys/keys.yaml]
    volumeMounts: [{name: keys, mountPath: /keys}]
`, n.path("at-rest")))
	n.setUp(`keep a copy of these files elsewhere:\n(  .*\n)*  ` + regexp.QuoteMeta(n.path("at-rest/keys.yaml")) + "$")
}

// TestExplanationsFitOwner checks that these words keep a remedy although the agent cannot change etcd.
func TestExplanationsFitOwner(t *testing.T) {
	t.Parallel()
	n := newLabNode(t, "none")
	for word, want := range map[string]string{
		"ClusterTooSmall": `defragment.*allow_small_clusters`,
		"MemberJoining":   `etcdctl member remove ID`,
		"OutOfMemory":     `Raise a limit .*etcd.yaml.*the kubelet waits`,
	} {
		out, code := n.quorumd("explain", word)
		if oneLine := strings.Join(strings.Fields(out), " "); code != exitOK || !regexp.MustCompile(want).MatchString(oneLine) {
			t.Errorf("quorumd explain %s exits with %d, want success and a match of %q:\n%s", word, code, want, out)
		}
	}
}
