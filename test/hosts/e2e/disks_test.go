//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// TestDisks checks that an agent reports disk errors, leaves no partial files, and continues after
// the fault. While the initial cluster forms, two nodes have a full disk, and one node has a
// read-only /etc/systemd/system. Later, the disk of a running member becomes full, and then read-only.
func TestDisks(t *testing.T) {
	t.Parallel()
	bad := &badDisks{}
	f := New(t, Config{Hook: 3 * time.Minute, Booted: bad.breakDisk})
	f.formWithBadDisks(f.Within(forBootstrap), bad)
	f.step("the data directory of a running member becomes full", forOneChange, func(ctx context.Context) { f.fillMemberDisk(ctx, bad.hosts[2]) })
	f.step("quorumd rejoin on a read-only disk", forOneChange, func(ctx context.Context) { f.rejoinReadOnly(ctx, bad.hosts[2]) })
}

const unitDir = "/etc/systemd/system"

// badDisks breaks a disk on each of the first three hosts, each in a different way.
type badDisks struct {
	mu sync.Mutex
	// hosts contains the hosts in the order of their boot. On the first, the agent's state_dir is
	// full. On the second, /etc/systemd/system becomes read-only. On the third, etcd's data
	// directory is full.
	hosts []*systemdlab.Host
}

// smallDisk returns a shell command that mounts a file system of 256 kB at dir.
func smallDisk(dir string) string {
	return "mkdir -p " + dir + "; mount -t tmpfs -o size=256k,mode=0700 tmpfs " + dir
}

// fillDisk returns a shell command that fills the file system at dir. To free the space, remove the
// file "fill" in dir.
func fillDisk(dir string) string {
	return "dd if=/dev/zero of=" + dir + "/fill bs=4k 2>&1 | grep 'No space left'"
}

// breakDisk breaks a disk of a host that has just booted.
func (b *badDisks) breakDisk(ctx context.Context, h *systemdlab.Host) error {
	b.mu.Lock()
	n := len(b.hosts)
	b.hosts = append(b.hosts, h)
	b.mu.Unlock()
	script := []string{
		smallDisk("/var/lib/quorumd") + "; " + fillDisk("/var/lib/quorumd"),
		// Mount a separate file system on the unit directory, so that formWithBadDisks can later
		// make it read-only, also for the agent in its sandbox.
		"mount -t tmpfs tmpfs /mnt; cp -a " + unitDir + "/. /mnt; mount --bind /mnt " + unitDir + "; umount /mnt",
		smallDisk("/var/lib/etcd") + "; " + fillDisk("/var/lib/etcd"),
	}
	if n >= len(script) {
		return nil
	}
	_, err := h.Exec(ctx, "sh", "-ec", script[n])
	return err
}

// formWithBadDisks checks that no cluster forms while a disk is broken. It repairs one disk after
// the other, and then the initial cluster must form.
func (f *Fleet) formWithBadDisks(ctx context.Context, bad *badDisks) {
	f.t.Helper()
	// Wait until all agents respond, and only then make the unit directory read-only. If systemd
	// created an agent's sandbox later, the directory would stay read-only in this sandbox, even
	// after the repair.
	f.until(ctx, "three agents that respond", func(ctx context.Context) error {
		bad.mu.Lock()
		defer bad.mu.Unlock()
		if len(bad.hosts) != 3 {
			return fmt.Errorf("only %d hosts have booted", len(bad.hosts))
		}
		for _, h := range bad.hosts {
			if _, err := f.Status(ctx, h.Spec.Hostname); err != nil {
				return err
			}
		}
		return nil
	})
	full, readOnly, noData := bad.hosts[0], bad.hosts[1], bad.hosts[2]
	f.exec(ctx, readOnly, "mount", "-o", "remount,ro", unitDir)

	f.t.Log("one node has a full state_dir, so its agent reports an error and no cluster forms")
	f.must(f.AwaitWarning(ctx, full.Spec.Hostname, "ActionFailing", "no space left on device"))
	f.awaitLog(ctx, full, agentUnit, "no space left on device")
	if left := f.exec(ctx, full, "ls", "-A", "/var/lib/quorumd"); left != "fill\nlock" {
		f.t.Errorf("the full state_dir contains %q, want only the files fill and lock", left)
	}
	for _, h := range bad.hosts {
		if f.hasProcesses(h.Spec.Hostname, etcdUnit) {
			f.t.Errorf("etcd runs on %s, although a disk of one of the three nodes is full", h.Spec.Hostname)
		}
	}
	f.checkUntagged()

	f.t.Log("another node has a full data directory, so its agent reports the full disk and no node starts etcd")
	f.exec(ctx, full, "rm", "/var/lib/quorumd/fill")
	const room = "/var/lib/etcd has less than 128.0 MB left, which etcd needs to start"
	f.awaitReason(ctx, noData.Spec.Hostname, model.ConcernJoin, model.LowDiskSpace)
	f.must(f.AwaitWarning(ctx, noData.Spec.Hostname, "LowDiskSpace", room+": etcd stops when its disk is full"))
	f.awaitLog(ctx, noData, agentUnit, room)
	for _, h := range []*systemdlab.Host{full, readOnly} {
		f.awaitReason(ctx, h.Spec.Hostname, model.ConcernJoin, model.AwaitAgreement)
	}
	for _, h := range bad.hosts {
		if f.hasProcesses(h.Spec.Hostname, etcdUnit) {
			f.t.Errorf("etcd runs on %s, although a disk of one of the three nodes is full", h.Spec.Hostname)
		}
	}
	f.checkUntagged()
	if left := f.exec(ctx, noData, "ls", "-A", "/var/lib/etcd"); left != "fill" {
		f.t.Errorf("the full data directory contains %q, want only the file fill", left)
	}
	f.exec(ctx, noData, "sh", "-ec", "rm /var/lib/etcd/fill; mount -o remount,size=600m /var/lib/etcd")

	f.t.Log("another node has a read-only /etc/systemd/system, so its agent reports an error and does not start etcd")
	f.must(f.AwaitWarning(ctx, readOnly.Spec.Hostname, "ActionFailing", "read-only file system"))
	f.awaitLog(ctx, readOnly, agentUnit, "read-only file system")
	if f.hasProcesses(readOnly.Spec.Hostname, etcdUnit) {
		f.t.Error("etcd runs, although the agent could not write etcd's start parameters")
	}
	if left := f.exec(ctx, readOnly, "ls", unitDir+"/etcd-member.service.d"); strings.Contains(left, "90-quorumd") {
		f.t.Errorf("the agent has written a drop-in to the read-only directory, which contains: %s", left)
	}

	f.exec(ctx, readOnly, "mount", "-o", "remount,rw", unitDir)
	f.Settle(ctx)
}

// fillMemberDisk fills the disk of a running member, so that etcd stops. The agent must report the
// full disk and keep the data. When the test has freed space, etcd must start as the same member.
func (f *Fleet) fillMemberDisk(ctx context.Context, h *systemdlab.Host) {
	f.exec(ctx, h, "sh", "-ec", fillDisk("/var/lib/etcd"))
	f.must(f.AwaitWarning(ctx, h.Spec.Hostname, "LowDiskSpace", "/var/lib/etcd has less than 128.0 MB left"))
	client, err := f.Client(f.Endpoints()...)
	f.must(err)
	defer client.Close()
	for range 4 { // the first write may still fit into the free pages of the database
		f.until(ctx, "a large write", func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			_, err := client.Put(ctx, "large", strings.Repeat("x", 1<<20))
			return err
		})
	}
	f.awaitLog(ctx, h, etcdUnit, "no space left on device")
	f.exec(ctx, h, "rm", "/var/lib/etcd/fill")
	f.Settle(ctx)
	if left := f.exec(ctx, h, "ls", "-A", "/var/lib/etcd"); left != "member" {
		f.t.Errorf("the data directory contains %q, want only the directory member", left)
	}
}

// rejoinReadOnly checks that a node keeps its member if it could not archive the data. Only the agent sees a
// read-only directory, because the kernel refuses that change for a file system that etcd has open.
func (f *Fleet) rejoinReadOnly(ctx context.Context, h *systemdlab.Host) {
	remount := func(mode string) {
		f.exec(ctx, h, "sh", "-ec", "nsenter -m -t $(systemctl show -P MainPID quorumd) mount -o remount,bind,"+mode+" /var/lib/etcd")
	}
	remount("ro")
	const cause = "the agent cannot write to /var/lib/etcd (read-only file system)"
	if out := f.exec(ctx, h, "sh", "-c", "timeout 30 /opt/bin/quorumd rejoin --yes 2>&1; echo exit code $?"); !strings.Contains(out, cause) || !strings.HasSuffix(out, "exit code 4") {
		f.t.Errorf("quorumd rejoin printed %q, want a refusal because %s", out, cause)
	}
	remount("rw")
	f.Settle(ctx) // this fails if the node has another member
}

// checkUntagged checks that the group has no cluster tag.
func (f *Fleet) checkUntagged() {
	f.t.Helper()
	if g, _ := f.Cloud.Group(group); len(g.Tags) != 0 {
		f.t.Errorf("the group has the tags %v, want none before the cluster exists", g.Tags)
	}
}
