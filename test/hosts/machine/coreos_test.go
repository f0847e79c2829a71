//go:build systems && linux

package machine

import (
	"os/exec"
	"strings"
	"testing"
)

// coreOS is a cluster of one that has booted the fcos.ign of quorumd init --nodes.
type coreOS struct {
	*guest
	app application
}

// TestCoreOS lets Ignition set up the guest, so podman runs etcd. It disturbs the container, reboots for an update,
// replaces the CA, and then boots with the /etc from before the update.
func TestCoreOS(t *testing.T) {
	c := &coreOS{guest: newGuest(t, "quorumd")}
	c.writeFiles()
	c.step("boot", c.boot)
	c.step("a new cluster", c.bootstrap)
	c.step("a frozen container", func() { c.app.survives("frozen/", c.freeze) })
	c.step("limits above the container", c.limit)
	c.step("a reboot through FleetLock", func() { c.app.survives("reboot/", c.update) })
	c.step("a rollback of /etc", c.rollBack)
}

func (c *coreOS) writeFiles() {
	etcd := c.etcdProgram("3.6", "etcd")
	out, err := exec.Command(etcd, "--version").Output()
	c.must(err)
	version := strings.Fields(string(out))[2] // etcd Version: 3.6.16
	// The agent must measure a quota for 20 seconds, and its restart of a starved etcd would end the busy process.
	c.initCluster(*agentPath, "force_election.after: 50s", "--etcd-version", version)
	c.addImages("images.tar", image{name: "quay.io/coreos/etcd:v" + version, programs: []string{etcd, c.etcdProgram("3.6", "etcdctl")}})
	c.addCopies(c.path("etcd/fcos.ign"), "testdata/initramfs.sh")
	c.packDisk()
	c.init = `init=/bin/sh -- -ec "mount -t devtmpfs dev /dev; /sbin/modprobe virtio_blk; mount -t ext4 -o ro /dev/vda /mnt; exec sh /mnt/initramfs.sh"`
}

func (c *coreOS) bootstrap() {
	c.run("systemctl is-system-running --wait || { systemctl --failed; false; }")
	c.await("quorumd bootstrap --fresh --yes", "new, empty cluster")
	c.awaitHealthy()
	c.expect(c.show("cat /proc/$(systemctl show --value -p MainPID etcd-member)/comm /proc/$(pidof etcd)/cgroup"),
		`\Aconmon\n0::/system.slice/etcd-member.service/libpod-payload-`)
	c.app = c.newClient("billing")
}

// newClient returns an application with a certificate of the node's present CA.
func (c *coreOS) newClient(name string) application {
	return newApplication(c.guest, c.run("quorumd certificate "+name+" --full-access --write-ca /root/trusted.pem"), c.run("cat /root/trusted.pem"))
}

// freeze pauses the container twice. An operator ends the first pause, and the agent the second one.
func (c *coreOS) freeze() {
	const frozen = `\Aetcd DOWN.*etcd's process on etcd-a is frozen`
	process := c.run("podman pause etcd-member >/dev/null; pidof etcd")
	c.await(status, frozen)
	c.run(c.block("runbook.md", "podman unpause etcd-member"))
	c.awaitHealthy()
	c.expect(c.run("pidof etcd"), `\A`+process+`\z`)

	c.run("podman pause etcd-member")
	c.await(status, frozen)
	c.awaitHealthy()
	c.run("test ! -e /proc/" + process)
}

// limit sets limits that podman's group for the container does not show.
func (c *coreOS) limit() {
	const memoryLimit = `curl -sS http://` + guestAddr + `:9382/v1/status | grep -o '"memory_limit": *[0-9]*'`
	c.run("systemctl set-property --runtime system.slice MemoryMax=1G")
	c.await(memoryLimit, `\b1073741824\z`)

	// A busy process in the unit uses up the quota, so that the test needs no load on etcd.
	busy := c.run(`systemctl set-property --runtime etcd-member CPUQuota=5%
yes >/dev/null 2>&1 &
echo $! | tee /sys/fs/cgroup/system.slice/etcd-member.service/runtime/cgroup.procs`)
	c.await(status, `\A.*a CPU quota throttles it.*\ndo: Raise or remove CPUQuota=`)
	c.run("kill " + busy + "; systemctl set-property --runtime etcd-member CPUQuota=")
	c.awaitHealthy()
}

// fleetLock returns a script that sends one of Zincati's requests as a user, to the address in Zincati's settings.
func fleetLock(user, request string) string {
	return `url=$(sed -n 's/^base_url = "\(.*\)"/\1/p' /etc/zincati/config.d/*.toml)
setpriv --reuid ` + user + ` curl -sS -w ' status %{http_code}' -H 'fleet-lock-protocol: true' \
  --json '{"client_params": {"id": "c988d2509fdf5cdcbed39037c56406fb", "group": "default"}}' "${url}v1/` + request + `"`
}

// update does what Zincati and ostree do for a new release. The earlier release keeps its own /etc.
func (c *coreOS) update() {
	c.expect(c.show(fleetLock("nobody", "pre-reboot")), "status 403")
	c.await(fleetLock("zincati", "pre-reboot"), "status 200")
	c.run("cp -a /etc /etc.earlier")
	c.reboot()
	c.awaitHealthy()
	c.expect(c.show("quorumd lock status"), `(?s)1 held.*etcd-a`)
	c.await(fleetLock("zincati", "steady-state"), "status 200")
	c.await("quorumd lock status", "slots 1, free")
}

// reboot lets the command return before sshd stops.
func (c *coreOS) reboot() {
	c.run("systemd-run --on-active=1 --timer-property=AccuracySec=1 systemctl reboot")
	c.awaitReboot()
}
