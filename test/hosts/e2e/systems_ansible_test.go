//go:build e2e && systems && linux

package e2e

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/world/distros"
)

// TestSystemsAnsible runs the play of docs/machines.md with Ansible, through SSH and sudo.
func TestSystemsAnsible(t *testing.T) {
	const page = machinesPage
	install := exec.CommandContext(t.Context(), "../../tools/conda.sh", "programs/ansible", "ansible-core=2.20.3")
	install.Stderr = os.Stderr
	printed, err := install.Output()
	if err != nil {
		t.Fatalf("install Ansible: %v", err)
	}
	ansible := strings.TrimSpace(string(printed))
	o := newOwnMachines(t, distros.Debian, ansible)
	o.edits = []string{"--ssh-key", o.offerEtcd() + " " + o.offerAgent() + " --ssh-key"}
	o.addEmptyMachines()
	for _, m := range o.all {
		m.run("chown core /home/core") // Ansible copies the script there
	}
	play, err := documented(page, "- hosts: etcd")
	o.must(err)
	o.must(o.computer.WriteFile("/root/etcd.yaml", regexp.MustCompile(`(?m)^    `).ReplaceAll([]byte(play), nil), 0o644))
	o.must(o.computer.WriteFile("/root/inventory", []byte("[etcd]\n10.77.0.1[1:3]\n"), 0o644))
	commands := strings.Split(o.typed(page, "create=true"), "\n")
	create, check, apply := commands[1], commands[2], commands[3]
	run := func(command, recap string, times int) string {
		t.Helper()
		out, err := o.computer.Exec(t.Context(), "sh", "-c", "cd /root; export HOME=/root LC_ALL=C.UTF-8 PATH=/usr/local/bin:$PATH:"+ansible+"/bin; "+command+" </dev/null 2>&1 | cat")
		t.Logf("%s:\n%s", command, out)
		if n := len(regexp.MustCompile(recap+` +unreachable=0 +failed=0`).FindAll(out, -1)); err != nil || n != times {
			t.Fatalf("%d machines have %s, want %d (%v)", n, recap, times, err)
		}
		return string(out)
	}
	state := func() (all string) {
		for _, m := range o.all {
			all += m.run("cat /etc/quorumd/quorumd.yaml; systemctl show --property=InvocationID " + agentUnit + " " + etcdUnit)
		}
		return all
	}

	run(check, "changed=1", 3)
	o.all[0].run("test ! -e /etc/quorumd && test ! -e /var/lib/backups/etcd")
	run(create, "changed=[12]", 3)
	o.all[0].run("quorumd health | grep '3 of 3 voters'")
	before := state()
	run(create, "changed=0", 3)
	o.computer.run("sed -i 's/keep_daily: 7/keep_daily: 90/' /root/etcd/quorumd.yaml")
	if out := run(check, "changed=1", 3); strings.Count(out, `"+  keep_daily: 90"`) != 3 {
		t.Error("the check mode does not show the change for each machine")
	}
	if state() != before {
		t.Error("the second run or the check mode has changed a machine")
	}
	run(apply, "changed=1", 3)

	t.Log("the directory is lost")
	o.computer.run("rm -r /root/etcd")
	o.typesFrom(page, "--from machine")
	if out := o.typesFrom(page, "sh -s dry-run"); !strings.Contains(out, "Nothing differs") {
		t.Error("the rebuilt directory differs from the machine")
	}
}
