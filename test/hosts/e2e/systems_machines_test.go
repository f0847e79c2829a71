//go:build e2e && systems && linux

package e2e

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/distros"
)

// TestSystemsMachines types the commands of docs/machines.md on empty hosts. There is no emulated AWS,
// and each connection to the address of instance metadata fails the test.
func TestSystemsMachines(t *testing.T) {
	t.Run("script", func(t *testing.T) {
		o := newOwnMachines(t, distros.Debian)
		o.offerEtcd()
		o.create()
		o.useCluster()
	})
	t.Run("flatcar", func(t *testing.T) {
		o := newOwnMachines(t, distros.Flatcar)
		o.edits = []string{"sudo quorumd", "sudo /opt/bin/quorumd"}
		o.create()
		o.useCluster()
	})
	t.Run("fcos with host names", func(t *testing.T) {
		o := newOwnMachines(t, distros.FedoraCoreOS)
		o.edits = []string{"/etc/ssl/certs/etcd", "/etc/etcd/tls", "--ssh-key", o.offerAgent() + " --ssh-key",
			"=10.0.0.1", "=etcd-a.example.com", "=10.0.0.2", "=etcd-b.example.com", "=10.0.0.3", "=etcd-c.example.com"}
		o.create()
		o.useCluster()
	})
	for _, system := range []*distros.System{distros.Flatcar, distros.FedoraCoreOS} {
		t.Run("image of "+system.Name, func(t *testing.T) { newOwnMachines(t, system).updateImage() })
	}
	t.Run("mistakes and changes", func(t *testing.T) {
		o := newOwnMachines(t, distros.Debian)
		o.edits = []string{"--ssh-key", o.offerEtcd() + " --ssh-key"}
		o.addEmptyMachines()
		o.refuseOtherEtcd(o.all[0])
		o.refuseWrongList(o.all[1])
		o.refuseOtherCA(o.all[2])
		o.start()
		o.all[2].run("grep AGE-SECRET-KEY /etc/quorumd/backup.key.old-*") // that of the second directory
		writer := o.startWriter("changes/")
		o.usePrivateS3()
		writer.Stop() // it reads the list of machines
		o.changeMachines()
		o.check(writer)
	})
}

const (
	installAll = "10.0.0.3; do ssh"
	startFresh = "quorumd bootstrap --fresh"
)

func (o *ownMachines) addEmptyMachines() {
	o.types("--ssh-key")
	for number := range byte(3) {
		o.addMachine(1 + number)
	}
}

func (o *ownMachines) create() {
	o.addEmptyMachines()
	o.start()
}

// start follows the steps from the installation to the certificate of a client.
func (o *ownMachines) start() {
	if o.system == distros.Debian {
		o.types(installAll)
	}
	o.all[0].await("quorumd status | grep '" + startFresh + "'")
	o.types(startFresh)
	o.awaitHealthy()
	if out := o.types("sudo quorumd status"); !strings.HasPrefix(out, "etcd OK") {
		o.t.Errorf("the status does not begin with etcd OK:\n%s", out)
	}
	o.types("certificate billing")
	o.useCertificate()
}

// useCluster checks a new cluster, and takes it through the loss of data, reboots and a restore.
func (o *ownMachines) useCluster() {
	writer := o.startWriter("before/")
	o.checkSettings()
	if out := o.types(startFresh); !strings.Contains(out, "Nothing was changed") {
		o.t.Errorf("a second bootstrap does not say that it has changed nothing:\n%s", out)
	}

	o.t.Log("the script runs again, and then with a changed setting")
	before := o.etcdRuns()
	o.types(installAll)
	o.computer.run("echo 'log: {level: debug}' >>/root/etcd/quorumd.yaml")
	o.computer.run(`sed -i 's/$/\r/' /root/etcd/ca.pem`) // it is still the same CA
	o.typesFrom(upgradePage, "quorumd init etcd --update")
	o.types(installAll)
	o.awaitHealthy()
	if after := o.etcdRuns(); after != before {
		o.t.Errorf("the script has restarted etcd: its runs were %s, and are %s", before, after)
	}
	o.all[2].await("journalctl --unit quorumd --priority debug..debug --quiet | grep -m1 .")
	o.typesFrom(upgradePage, restartAll)
	o.all[2].run("quorumd restart")
	o.awaitHealthy()

	o.t.Log("a node loses its data")
	o.all[1].run("systemctl stop quorumd; systemctl stop etcd-member; rm -r /var/lib/etcd/member; systemctl start quorumd")
	o.all[1].await("test -d /var/lib/etcd/member/wal")
	o.awaitHealthy()

	o.t.Log("all machines reboot")
	boots := map[*plainMachine]string{}
	for _, m := range o.all {
		boots[m] = m.BootID()
		m.run("quorumd reboot --reason test")
	}
	o.awaitReboots(boots)
	o.awaitHealthy()
	writer.Stop()
	o.check(writer)
	o.restore(writer)
}

// checkSettings checks what init promises about each node.
func (o *ownMachines) checkSettings() {
	for _, m := range o.all {
		if got := m.run("stat -c '%U %a' /etc/quorumd/ca.pem " + o.system.Quorumd); got != "root 600\nroot 755" {
			o.t.Errorf("the CA and the agent on %s have these owners and modes:\n%s", m.Name(), got)
		}
		m.run(`test -z "$(find /usr/local/bin -mindepth 1 \( ! -user root -o -name '.install*' \))"`)
		m.run(`journalctl --unit etcd-member | grep -q '"auto-compaction-retention":"1h0m0s"'`)
		m.run("test -z \"$(systemctl --failed --no-legend)\" || { systemctl --failed; false; }")
		for _, port := range []string{"2379", "2380", "2382"} {
			o.computer.refuses("curl -sS --cacert /root/trusted.pem https://"+m.Addr().String()+":"+port, "curl: (5") // it fails after the handshake
		}
	}
	a := o.all[0]
	a.await("quorumd verify")
	for line := range strings.Lines(a.run("quorumd doctor")) {
		if strings.HasPrefix(line, "warn  ProductionChecklist") {
			o.t.Errorf("the cluster lacks something for production: %s", line)
		}
	}
	o.show(a)
}

// restore follows docs/restore.md. The backup must have each write of a stopped writer.
func (o *ownMachines) restore(writer *fleetcheck.Writer) {
	o.t.Log("a backup is restored")
	a, others := o.all[0], o.all[1:]
	name := regexp.MustCompile(`snapshots/\S+`).FindString(a.run("quorumd backup now"))
	client, err := o.client(o.endpoints()...)
	o.must(err)
	defer client.Close()
	_, err = client.Put(o.t.Context(), "after-the-backup", "yes")
	o.must(err)
	step := func(m *plainMachine, text string) {
		fill := strings.NewReplacer("NAME", "--yes "+name, "--join", "--join --yes", "restore --stop", "restore --stop --yes")
		o.said(m.run(fill.Replace(o.typed("restore.md", text))))
	}
	for _, m := range others {
		step(m, "restore --stop")
	}
	step(a, "--others-stopped")
	for _, m := range others {
		step(m, "restore --join")
	}
	o.awaitHealthy()
	o.check(writer)
	if got, err := client.Get(o.t.Context(), "after-the-backup"); err != nil || got.Count != 0 {
		o.t.Errorf("the key from after the backup: got %v and the error %v, want no key", got, err)
	}
}

// refusesScript checks that a script fails and changes no file. It returns the command that the script
// advises, or "".
func (o *ownMachines) refusesScript(dir string, m *plainMachine, why string) (advice string) {
	o.t.Helper()
	before := m.run(installedFiles)
	out, err := o.computer.try(o.t.Context(), o.script(dir, m))
	if o.t.Log(out); err == nil || !strings.Contains(out, why) {
		o.t.Fatalf("the script has ended with %v, want a refusal with %q", err, why)
	}
	if m.run(installedFiles) != before {
		o.t.Errorf("the script has changed files on %s", m.Name())
	}
	return regexp.MustCompile(`(?m)^    sudo .*`).FindString(out)
}

// updateImage checks on one machine that the script downloads etcd's image before it changes etcd's unit.
func (o *ownMachines) updateImage() {
	initialize := "cd /root; quorumd init etcd "
	o.computer.run(initialize + "--nodes 10.77.0.11 --ssh-key ~/.ssh/id_ed25519.pub " + o.offerAgent())
	m := o.addMachine(1)
	m.await(o.system.Quorumd + " bootstrap --fresh --yes")
	m.await(o.system.Quorumd + " status")
	o.checkGateway(m)
	run := o.etcdRuns()

	o.computer.run(initialize + "--update --etcd-version 3.6.166")
	o.refusesScript("etcd", m, "cannot download the image quay.io/coreos/etcd:v3.6.166")
	o.computer.run(initialize + "--update --etcd-version 3.5.35")
	o.refusesScript("etcd", m, "all members already run 3.6")

	mirrored := distros.Mirror + "/etcd:v" + o.internet.Registry.Version
	engine := map[*distros.System]string{distros.Flatcar: "docker", distros.FedoraCoreOS: "podman"}[o.system]
	o.computer.run(initialize + "--update --etcd-image " + mirrored)
	m.run("! " + engine + " image inspect " + mirrored)
	o.computer.run(o.script("etcd", m))
	m.run(engine + " image inspect " + mirrored)
	if now := o.etcdRuns(); now != run {
		o.t.Errorf("the script has restarted etcd: its run was %s, and is %s", run, now)
	}
}

// refuseOtherEtcd gives a machine the etcd of Debian's package, with a key of a user.
func (o *ownMachines) refuseOtherEtcd(m *plainMachine) {
	o.t.Log("a machine has another etcd")
	for path, source := range map[string]string{"/usr/bin/etcd": o.bin.etcd, "/usr/bin/etcdctl": o.bin.etcdctl} {
		o.copyProgram(source, m, path)
	}
	o.must(m.WriteFile("/usr/lib/systemd/system/etcd.service", o.debianUnit(), 0o644))
	m.run("systemd-sysusers --inline 'u etcd'; install -d -m 700 -o etcd -g etcd /var/lib/etcd; systemctl enable --now etcd; etcdctl put mine yes")
	const run = "systemctl show --value --property=InvocationID etcd; etcdctl get mine"
	before := m.run(run)
	advice := o.refusesScript("etcd", m, "already has an etcd")
	if after := m.run(run); after != before {
		o.t.Errorf("etcd's run and the key were %q, and are %q", before, after)
	}
	m.run("systemctl disable --now etcd")
	const checksums = " && find . -type f | sort | xargs sha256sum"
	before = m.run("cd /var/lib/etcd" + checksums)
	o.refusesScript("etcd", m, "/var/lib/etcd is not empty")
	m.run(advice)
	if after := m.run("cd /var/lib/etcd-old.*" + checksums); after != before {
		o.t.Errorf("the data was\n%s\nand is\n%s", before, after)
	}
}

func (o *ownMachines) refuseWrongList(m *plainMachine) {
	o.t.Log("the list lacks a machine, or has a name that does not resolve")
	o.computer.run("cd /root; quorumd init etcd --dir lacks --nodes etcd-a=10.77.0.11; quorumd init etcd --dir unknown --nodes etcd-b=typo.example.com")
	o.refusesScript("lacks", m, "the list lacks the agent's node")
	o.refusesScript("unknown", m, "typo.example.com of the node etcd-b does not resolve")
	o.computer.refuses("head -c 100000 /root/etcd/install.sh | ssh "+m.Addr().String()+" sudo sh", "")
	m.run("test ! -e /etc/quorumd")
}

// refuseOtherCA installs one machine from a second directory with the same list.
func (o *ownMachines) refuseOtherCA(odd *plainMachine) {
	o.t.Log("a node has another CA")
	o.computer.run(o.typed(machinesPage, "--ssh-key") + " --dir second")
	o.computer.run(o.script("etcd", o.all[0]) + "; " + o.script("etcd", o.all[1]) + "; " + o.script("second", odd))
	for _, m := range o.all {
		m.await("quorumd status | grep 'has another CA than the one in /etc/quorumd/ca.pem'")
		o.show(m)
		m.refuses(startFresh+" --yes", "a node has another CA")
	}
	odd.run(o.refusesScript("etcd", odd, "this machine has another CA"))
	for _, m := range o.all {
		m.run("test ! -e /var/lib/etcd/member")
	}
}

// usePrivateS3 moves the backups to a server with a private CA. Only the agent's unit has its settings.
func (o *ownMachines) usePrivateS3() {
	o.t.Log("an S3 server has a private CA")
	o.must(o.internet.S3.AddBucket(o.t.Context(), "backups"))
	o.computer.run("printf '%s\\n' AWS_ACCESS_KEY_ID=key AWS_SECRET_ACCESS_KEY=secret AWS_ENDPOINT_URL_S3=https://" + distros.PrivateS3 + " >>/root/etcd/agent.env")
	o.computer.run("cd /root; cp etcd/quorumd.yaml local.yaml; sed -i 's,file://.*,s3://backups/etcd,' etcd/quorumd.yaml")
	o.typesFrom(upgradePage, "quorumd init etcd --update")
	o.types(installAll)
	a := o.all[0]
	a.await("quorumd backup now 2>&1 | grep 'set AWS_CA_BUNDLE'")
	a.refuses("quorumd backup list", "set AWS_CA_BUNDLE")
	o.must(o.computer.WriteFile("/root/etcd/files/s3-ca.pem", o.internet.PrivateCA.PEM, 0o644))
	o.computer.run("echo AWS_CA_BUNDLE=/etc/quorumd/s3-ca.pem >>/root/etcd/agent.env")
	o.typesFrom(upgradePage, "quorumd init etcd --update")
	o.types(installAll)
	a.await("quorumd backup now")
	o.all[1].run("quorumd backup verify")
	o.computer.run("cp /root/local.yaml /root/etcd/quorumd.yaml")
}

func (o *ownMachines) changeMachines() {
	o.t.Log("a member refuses the script of another directory")
	if advice := o.refusesScript("second", o.all[0], "this machine has another CA"); advice != "" {
		o.t.Errorf("the script advises a member to run %s", advice)
	}

	o.t.Log("a machine is added")
	o.addMachine(4)
	o.typesFrom(nodesPage, "etcd-c=10.0.0.3,etcd-d=10.0.0.4")
	o.awaitHealthy()

	o.t.Log("a machine is replaced by one with another address")
	o.all[2].PowerOff()
	o.all = slices.Delete(o.all, 2, 3)
	o.addMachine(5)
	o.typesFrom(nodesPage, "etcd-e=10.0.0.5")
	o.all[0].await("quorumd status | grep '^do:.*quorumd remove etcd-c'")
	o.typesFrom(nodesPage, "sudo quorumd remove")
	o.awaitHealthy()

	o.t.Log("a machine is replaced by one with the same address")
	o.must(o.all[3].Retire())
	o.all = o.all[:3]
	o.computer.run(o.script("etcd", o.addMachine(5)))
	o.awaitHealthy()
}
