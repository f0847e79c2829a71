package etcd

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestDowngrade checks that a probe shows an enabled downgrade, that etcd then refuses a new member,
// and that the member starts after the advised command.
func TestDowngrade(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m, next := cl.Member("i-a"), cl.Add("i-b")
	tools, err := checkout.Etcd(t.Context(), "3.6", os.Stderr) // the etcdctl of 3.5 cannot downgrade
	must(t, err)
	probe := func() model.Health {
		h, err := clientOf(t, m, []string{m.ClientURL}).Probe(testContext(t), m.ClientURL)
		must(t, err)
		return h
	}
	version, _ := model.ParseVersion(probe().Version)
	run := func(command string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", command)
		cmd.Env = []string{"PATH=" + tools, "ETCDCTL_ENDPOINTS=" + m.ClientURL}
		out, err := cmd.CombinedOutput()
		// etcd 3.5 applies both commands, but waits until the deadline. Client and server have the same
		// deadline, so the error comes from either. The probes below check the effect.
		timedOut := strings.Contains(string(out), "deadline exceeded") || strings.Contains(string(out), "request timed out")
		if unanswered := version.Minor == 5 && timedOut; err != nil && !unanswered {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	c := clientOf(t, m, []string{m.ClientURL})
	awaitVersion := func(minor int) {
		want := fmt.Sprintf("3.%d.0", minor)
		eventually(t, "the cluster has the version "+want, func() bool {
			v, err := c.ClusterVersion(t.Context(), []string{m.PeerURL})
			return err == nil && v == want
		})
	}
	awaitVersion(version.Minor)
	if probe().Downgrading {
		t.Error("a probe shows a downgrade in a new cluster")
	}

	run(fmt.Sprintf("etcdctl downgrade enable 3.%d", version.Minor-1))
	if version.Minor > 5 { // etcd 3.5 keeps the cluster's version
		awaitVersion(version.Minor - 1)
	}
	if !probe().Downgrading {
		t.Error("a probe does not show the enabled downgrade")
	}
	_, err = clientOf(t, next, []string{m.ClientURL}).AddLearner(t.Context(), model.InstanceID(next.Name), next.PeerURL)
	must(t, err)
	next.StartExisting(m, next)
	if err := next.WaitExit(testContext(t)); !errors.As(err, new(*exec.ExitError)) {
		t.Fatalf("a new member must fail during the downgrade, got %v", err)
	}

	run(model.CancelDowngradeCommand)
	if probe().Downgrading {
		t.Errorf("a probe shows a downgrade after %s", model.CancelDowngradeCommand)
	}
	next.StartExisting(m, next)
	eventually(t, "the new member responds", func() bool {
		h, err := c.Probe(t.Context(), next.ClientURL)
		return err == nil && h.Learner && h.Leader != 0
	})
}
