//go:build e2e && packages && linux

package e2e

import (
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// TestStaticCopies lets a team share the directory of a machine that 2a3e840c has installed.
func TestStaticCopies(t *testing.T) {
	old, _, err := checkout.Commit(t.Context(), "2a3e840c")
	if err != nil {
		t.Fatal(err)
	}
	s := startEmptyHosts(t, 1, func(h *systemdlab.Host) error { h.Bind(old, "/srv/old/quorumd"); return nil })
	m, l := s.all[0], caLab{s, s.all[0]}
	const agentRun = "systemctl show --value --property=InvocationID " + agentUnit
	const state = "find /etc /usr/local -name .quorumd-files.json -o ! -type d -printf '%p %T@\\n' | sort | sha256sum; " + agentRun
	says := func(command string, wants ...string) string {
		t.Helper()
		out := m.run("cd /root; " + command)
		t.Logf("%s:\n%s", command, out)
		for _, want := range wants {
			if !strings.Contains(out, want) {
				t.Errorf("%s does not print %q", command, want)
			}
		}
		return out
	}
	changesNothing := func(run func()) {
		t.Helper()
		before := m.run(state)
		if run(); m.run(state) != before {
			t.Error("a file has changed, or the agent was restarted")
		}
	}
	says("/srv/old/quorumd init etcd --encrypt-backups --nodes " + nodeList(s.all) + etcdFromSrv + " " + l.offerBinary(old, "127.0.0.1:8001") + "; cp -a etcd release; " + runScript)
	m.await(bootstrap)
	s.awaitHealthy()
	etcdRun := s.etcdRuns()

	t.Log("the directory is migrated, and the release's copy is refused")
	agent := l.offerAgent()
	says("/srv/quorumd init etcd --from /etc/quorumd --dir guessed --etcd-version 3.6.16 " + agent + "; cmp guessed/ca.pem etcd/ca.pem; diff -r guessed/files/ etcd/files; cmp guessed/quorumd.yaml etcd/quorumd.yaml")
	says("/srv/quorumd init etcd --update "+agent, "Moved agent.env, ca.pem, files")
	says("cmp etcd/secrets/ca.pem release/ca.pem; diff -r etcd/secrets/files release/files; "+runScript, "Updated this machine")
	changesNothing(func() { m.refuses("sh </root/release/install.sh", "Nothing was changed") })
	changesNothing(func() { says(runScript, "Nothing differs") })

	t.Log("a dry run shows the settings, but no secret")
	says("cp -a etcd copy; sed -i 's/keep_daily: 7/keep_daily: 90/' etcd/quorumd.yaml; echo TOKEN=hush >>etcd/agent.env; /srv/quorumd backup new-key --dir etcd")
	changesNothing(func() {
		out := says("sh -s dry-run <etcd/install.sh", "-  keep_daily: 7\n+  keep_daily: 90", "change /etc/quorumd/agent.env", "change /etc/quorumd/backup.key", "Would change")
		if strings.Contains(out, "hush") || strings.Contains(out, "AGE-SECRET") {
			t.Error("the dry run prints a secret")
		}
	})
	says(runScript+"; cp etcd/files/backup.key copy/files", "Updated this machine")

	t.Log("an older copy is refused, also after changes of its own")
	for _, every := range []string{"2h", "3h", "4h"} {
		m.run("cd /root; sed -i /^verify.every/d copy/quorumd.yaml; echo verify.every: " + every + " >>copy/quorumd.yaml; /srv/quorumd init etcd --update --dir copy")
	}
	changesNothing(func() { m.refuses("sh </root/copy/install.sh", "from an older copy") })
	changesNothing(func() { says("sh -s dry-run go-back <copy/install.sh", "-  keep_daily: 90") })

	t.Log("a lost directory is rebuilt")
	says("rm -r etcd; /srv/quorumd init etcd --from /etc/quorumd")
	changesNothing(func() { says(runScript, "Nothing differs") })

	t.Log("equal files are not enough if the agent does not run with them")
	says("systemctl disable --now quorumd; "+runScript, "enable quorumd.service", "start the agent", "Updated")
	says("touch /usr/local/bin/.install-unfinished; "+runScript, "finish a run", "Updated")
	m.await("touch /etc/quorumd/quorumd.yaml; sh -s dry-run </root/etcd/install.sh | grep 'newer than its start'")
	says("sh -s go-back <copy/install.sh; grep 'keep_daily: 7' /etc/quorumd/quorumd.yaml", "Updated")
	m.await(`curl -s 127.0.0.1:9382/v1/status | grep '"backup.keep_daily"'`)
	if s.etcdRuns() != etcdRun {
		t.Error("etcd was restarted")
	}
}
