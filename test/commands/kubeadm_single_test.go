package commands

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// This file tests what the only node of a control plane tells its operator.

// TestSingleNodeNamesSetting checks that no command waits for a setting, and that no request stays behind.
func TestSingleNodeNamesSetting(t *testing.T) {
	for command, want := range map[string]int{"defrag --all": cli.ExitFailed, "lock acquire --reason upgrade --wait 30m": cli.ExitRefused} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			n := newKubeadmNode(t)
			const isWell = `^etcd OK[^\n]*\ndo: nothing`
			n.await(cli.ExitOK, isWell, "status")
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if out, code := n.quorumdUntil(ctx, strings.Fields(command)...); code != want || !strings.Contains(out, "reboot.allow_small_clusters") {
				t.Fatalf("the command exits with %d (-1 if it still waits), want %d and the name of the setting:\n%s", code, want, out)
			}
			n.await(cli.ExitOK, isWell, "status")

			n.stop()
			n.edit(`strategy: "off"`, `strategy: "off", allow_small_clusters: true`)
			n.start()
			n.await(cli.ExitOK, isWell, "status")
			n.await(cli.ExitOK, "", strings.Fields(command)...)
		})
	}
}

// TestSingleNodeStaysDown leaves etcd stopped after its last crash, as the kubelet does for minutes.
func TestSingleNodeStaysDown(t *testing.T) {
	t.Parallel()
	n := newKubeadmNode(t)
	n.crash(model.UnstableCrashes - 1)
	n.etcd.Kill()
	n.await(cli.ExitUnhealthy, fmt.Sprintf(`^etcd DOWN[^\n]*has ended %d times[^\n]*\ndo: Find out why etcd ends. The kubelet`, model.UnstableCrashes), "status")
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
		"NoVoterResponds": `run: quorumd docs runbook next-to-kubeadm$`,
		"OutOfMemory":     `Raise a limit .*etcd.yaml.*the kubelet waits`,
	} {
		out, code := n.quorumd("explain", word)
		if oneLine := strings.Join(strings.Fields(out), " "); code != cli.ExitOK || !regexp.MustCompile(want).MatchString(oneLine) {
			t.Errorf("quorumd explain %s exits with %d, want success and a match of %q:\n%s", word, code, want, out)
		}
	}
}

// TestKubeletStartsTooEarly lets an empty cluster with the old id write to the store before the restore.
func TestKubeletStartsTooEarly(t *testing.T) {
	t.Parallel()
	n := newKubeadmNode(t)
	for i := range 30 {
		n.put(fmt.Sprint("value-", i))
	}
	n.awaitBackups()
	n.etcd.Stop()
	n.must(os.RemoveAll(n.etcd.Dir))
	n.cluster.StartAll()

	dir, remedy := n.path("restore"), regexp.MustCompile(`began again with other data .* --time (\S+)\. `)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var advised []string
	for advised == nil { // until the agent has uploaded the log of the empty cluster
		n.must(os.RemoveAll(dir))
		out, code := n.quorumd("kubeadm", "prepare", "--latest", "--dir", dir)
		if advised = remedy.FindStringSubmatch(out); advised != nil && code != cli.ExitFailed || !sleep.For(ctx, time.Second) {
			t.Fatalf("the command exits with %d, want a refusal that names the time:\n%s", code, out)
		}
	}
	if out, code := n.quorumd("backup", "export", "--latest", n.path("latest.db")); code != cli.ExitFailed || !remedy.MatchString(out) {
		t.Errorf("backup export --latest exits with %d, want the same refusal:\n%s", code, out)
	}
	out, code := n.quorumd("kubeadm", "prepare", "--time", advised[1], "--dir", dir)
	if code != cli.ExitOK || !n.hasPrepared(dir, "export.db") { // the last value of awaitBackups
		t.Errorf("with the advised time, the command exits with %d, or the data lacks the last writes:\n%s", code, out)
	}
	if strings.Contains(out, "to keep these writes") {
		t.Errorf("the command advises the emptied directory:\n%s", out)
	}
}

// TestPrepareOffersOwnData has a write that no backup has, as after the loss of the node that has uploaded the log.
func TestPrepareOffersOwnData(t *testing.T) {
	t.Parallel()
	n := newKubeadmNode(t)
	n.awaitBackups()
	n.stop()
	n.put("not uploaded")
	n.etcd.Stop()
	dir := n.path("restore")
	out, code := n.quorumd("kubeadm", "prepare", "--latest", "--alone", "--dir", dir)
	_, advised, found := strings.Cut(out, " && quorumd ")
	if warns := strings.Contains(out, "warning: this node's own data is newer"); !found || !warns || code != cli.ExitFailed {
		t.Fatalf("want a refusal, and a command for the data of the member:\n%s", out)
	}
	advised, _, _ = strings.Cut(advised, "\n")
	if out, code := n.quorumd(strings.Fields(advised)...); code != cli.ExitOK || !n.hasPrepared(dir, "not uploaded") {
		t.Errorf("quorumd %s exits with %d, or the data lacks the last write:\n%s", advised, code, out)
	}
}

func (n *kubeadmNode) put(value string) {
	n.must(exec.CommandContext(n.t.Context(), filepath.Join(n.cluster.Programs(), "etcdctl"), "--endpoints", n.etcd.ClientURL, "put", "newest", value).Run())
}

// hasPrepared reports whether the data in a directory of quorumd kubeadm prepare contains a value.
func (n *kubeadmNode) hasPrepared(dir, value string) bool {
	data, _ := os.ReadFile(filepath.Join(dir, "snapshot.db")) // a missing file has no value
	return strings.Contains(string(data), value)
}
