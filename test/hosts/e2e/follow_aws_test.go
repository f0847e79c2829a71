//go:build e2e && linux

package e2e

import (
	"context"
	"errors"
	"os/exec"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// TestAdviceForLostMachines follows the advice after the loss of two machines, and then of one. It takes
// long, because quorumd status gives a silent machine or agent 5 minutes for a reboot.
func TestAdviceForLostMachines(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("aws"); err != nil {
		t.Skip("the aws command is not installed")
	}
	f := New(t, Config{Agent: "recover: {survivors: ask}\n", Hook: 30 * time.Second})
	f.Settle(f.Within(forBootstrap))
	f.step("two instances are terminated", 2*forOneChange, f.recoverAsAdvised)

	t.Log("a machine does not respond, another one's agent is stopped, and the group launches no instance")
	ctx := f.Within(5*time.Minute + 2*forOneChange)
	o, ids := f.operator(ctx), f.followers(ctx)
	lost, silent, reader := ids[0], ids[1], f.Host(f.Leader(ctx))
	f.must(f.Cloud.Suspend(group, fakeaws.ProcessLaunch))
	f.exec(ctx, f.Host(silent), "systemctl", "stop", agentUnit)
	f.Excuse(lost)
	f.Host(lost).PowerOff()
	o.awaitText(reader, `\ndo: Wait, because `+lost+` may be rebooting.*at most until`)
	o.follow(reader, model.CmdReplaceInstance, lost+" does not respond")
	o.follow(reader, model.CmdResumeProcesses, "the cluster has 2 of 3 voters")
	o.follow(reader, model.CmdStartUnit, "the agent of "+silent+" does not respond")
	_, err := f.Observer.Settle(ctx)
	f.must(err)
	o.awaitOK(f.allHosts()...)
	f.checkWrites(ctx)
	hasNoAgent := func(id string) bool { return id == lost }
	f.must(errors.Join(f.Violations(), f.CheckHooks(0, hasNoAgent)))
}

// TestAdviceForKeptInstances lets two of three machines hang, in an account whose groups keep an unhealthy instance
// until its replacement is in service.
func TestAdviceForKeptInstances(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("aws"); err != nil {
		t.Skip("the aws command is not installed")
	}
	f := New(t, Config{Hook: 5 * time.Minute})
	f.Settle(f.Within(forBootstrap))
	f.Cloud.SetLaunchBeforeTerminate(true)
	f.step("two machines hang", 3*time.Minute+2*forOneChange, func(ctx context.Context) {
		o, survivor, hung := f.operator(ctx), f.Host(f.Leader(ctx)), f.followers(ctx)
		for _, id := range hung {
			f.Excuse(id)
			f.Host(id).PowerOff()
		}
		for _, id := range hung {
			f.must(f.Cloud.SetHealth(id, false, false))
		}
		f.AllowNewCluster()
		o.follow(survivor, model.CmdTerminate, "^etcd DOWN.*keeps unhealthy instances")
		f.Settle(ctx)
		o.awaitOK(f.allHosts()...)
	})
}

// TestAdviceForTagAndFiles follows the advice about a wrong tag, and about damaged logs on a majority.
func TestAdviceForTagAndFiles(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("aws"); err != nil {
		t.Skip("the aws command is not installed")
	}
	f := New(t, Config{Hook: 5 * time.Minute})
	f.Settle(f.Within(forBootstrap))
	f.step("the tag names an unknown cluster", 2*forOneChange, func(ctx context.Context) {
		o := f.operator(ctx)
		f.must(f.Cloud.SetTag(group, "quorumd:cluster-id", "abcdef0123456789"))
		o.follow(f.Host(f.followers(ctx)[0]), model.CmdSetTag, "names cluster abcdef0123456789")
		o.awaitOK(f.allHosts()...)
	})
	f.step("the logs of two members are damaged", 4*forOneChange, f.giveUpDamagedFiles)
}

func (f *Fleet) giveUpDamagedFiles(ctx context.Context) {
	o, survivor, damaged := f.operator(ctx), f.Host(f.Leader(ctx)), f.followers(ctx)
	// Only etcd notices a changed entry. With a changed header, the agent cannot read the directory either.
	damage := []string{"LC_ALL=C sed -i s/:2380/:9999/ $w", "dd if=/dev/zero of=$w bs=8 seek=1 count=8 conv=notrunc"}
	for i, id := range damaged {
		f.Excuse(id)
		f.exec(ctx, f.Host(id), "sh", "-ec", "systemctl stop quorumd; systemctl stop etcd-member; for w in /var/lib/etcd/member/wal/*.wal; do "+damage[i]+"; done")
	}
	for _, id := range damaged {
		f.exec(ctx, f.Host(id), "systemctl", "start", agentUnit)
	}
	f.AllowNewCluster()
	for range damaged {
		var node string
		o.awaitHeadline(survivor, "^etcd DOWN", func(head string) error {
			advice := giveUpFiles.FindStringSubmatch(head)
			if advice == nil || !slices.Contains(damaged, advice[1]) {
				return errors.New("the advice is not to move damaged files")
			}
			node = advice[1]
			return nil
		})
		f.exec(ctx, f.Host(node), "sh", "-ec", "systemctl stop etcd-member; mv /var/lib/etcd/member /var/lib/etcd/member.damaged")
		damaged = slices.DeleteFunc(slices.Clone(damaged), func(id string) bool { return id == node })
	}
	o.follow(survivor, model.CmdRecover, "^etcd DOWN")
	f.Settle(ctx)
	o.awaitOK(f.allHosts()...)
}

var giveUpFiles = regexp.MustCompile(`files on (\S+) are damaged, stop etcd, and move .*member.* away`)

func (f *Fleet) recoverAsAdvised(ctx context.Context) {
	o, survivor := f.operator(ctx), f.Host(f.Leader(ctx))
	f.loseInstances(f.followers(ctx)...)
	f.AllowNewCluster()
	o.follow(survivor, model.CmdRecover, "^etcd DOWN")
	f.Settle(ctx)
	o.expect(o.follow(f.Host(f.followers(ctx)[0]), model.CmdAcceptLoss, "^etcd OK.* after a recovery"), "The loss is accepted.")
	o.awaitOK(f.allHosts()...)
}

// loseInstances cuts the power of machines, and then terminates their instances.
func (f *Fleet) loseInstances(ids ...string) {
	for _, id := range ids {
		f.Excuse(id)
		f.Host(id).PowerOff()
	}
	for _, id := range ids {
		f.must(f.Cloud.TerminateInstance(id))
	}
}

// TestAdviceForOneNode follows the advice in a group of one instance, from before its cluster starts until
// after that cluster is lost.
func TestAdviceForOneNode(t *testing.T) {
	t.Parallel()
	const store = "/var/lib/backups"
	f := New(t, Config{Size: 1, Hook: 5 * time.Minute, Agent: "etcd: {quota: 16MiB}\ndefrag: {free_percent: 50}\nbackup: {url: " + store + "}\n",
		Provision: func(h *systemdlab.Host) error { return h.WriteFile(store, nil, 0o644) }})
	ctx := f.Within(forBootstrap)
	h := f.awaitNewHost(ctx, 0)
	mendStore := func() { f.exec(ctx, h, "sh", "-ec", "rm "+store+"; mkdir "+store) }
	script := func(ctx context.Context, text string) {
		f.exec(ctx, h, "sh", "-ec", "export ETCDCTL_COMMAND_TIMEOUT=30s ETCDCTL_ENDPOINTS="+f.Endpoints()[0]+"; "+text)
	}

	t.Log("the backup store is a file")
	o := f.operator(ctx)
	o.expect(o.follow(h, model.CmdDoctor, "cannot read the backup store.*"+store), string(model.WitnessUnavailable))
	mendStore()
	f.Settle(ctx)

	f.step("a CORRUPT alarm", forOneChange, func(ctx context.Context) {
		script(ctx, raiseCorruptAlarm)
		f.operator(ctx).follow(h, model.CmdDisarm, "CORRUPT alarm")
		f.operator(ctx).awaitOK(h)
	})
	f.step("history fills the database", forOneChange, func(ctx context.Context) {
		// The first defragmentation can free some space without a compaction, so keep writing.
		script(ctx, "systemd-run --unit filler --setenv PATH=$PATH --setenv ETCDCTL_ENDPOINTS=$ETCDCTL_ENDPOINTS sh -c 'while sleep 0.2; do "+writeMegabyte+"; done'")
		f.operator(ctx).follow(h, model.CmdCompact, "is full", func() { script(ctx, "systemctl stop filler") })
		f.operator(ctx).awaitOK(h)
	})

	t.Log("the node is lost with its backups, and the group's tag is wrong")
	const tag = "quorumd:cluster-id"
	ctx, seen, cluster := f.Within(2*forOneChange), len(f.Cloud.Events()), model.ClusterID(f.Cluster())
	o = f.operator(ctx)
	f.Writer.Stop()
	f.loseInstances(h.Spec.Hostname)
	f.must(f.Cloud.SetTag(group, tag, "production"))
	h = f.awaitNewHost(ctx, seen)
	mendStore()
	o.follow(h, model.CmdListBackups, "not the id of a cluster")
	f.must(f.Cloud.SetTag(group, tag, cluster.String()))
	f.AllowNewCluster()
	o.follow(h, model.CmdBootstrap, "has no backup")
	f.startWriter()
	f.Settle(ctx)
	o.awaitOK(h)
}

// awaitNewHost returns the host of the first instance that runs after this number of events.
func (f *Fleet) awaitNewHost(ctx context.Context, seen int) *systemdlab.Host {
	f.t.Helper()
	e, err := f.AwaitEvent(ctx, seen, fakeaws.BecameRunning, "")
	f.must(err)
	return f.Host(e.Instance)
}
