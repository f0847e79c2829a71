//go:build e2e && systems && linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/kit/ownpart"
	"github.com/quorumd/quorumd/test/world/distros"
	"github.com/quorumd/quorumd/test/world/iam"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// TestSystemsOwnPart boots a group with both examples of docs/install.md. The hosts reach AWS, S3 and the
// registry only through the proxy.
func TestSystemsOwnPart(t *testing.T) {
	for s, size := range map[*distros.System]int{distros.Flatcar: 3, distros.FedoraCoreOS: 1} {
		t.Run(s.Name, func(t *testing.T) {
			var d cloudconfig.Deployment
			f := newIssued(t, Config{System: s, Size: size, Provision: withVolume(t), UserData: func(f *Fleet) []byte {
				d = f.deployOwnPart()
				data, err := d.UserData(d.Config())
				f.must(err)
				return data
			}})
			f.Settle(f.Within(forBootstrap))
			check := func(ctx context.Context) { f.checkOwnPart(ctx, d.Own) }
			f.step("each node has the operator's part", time.Minute, check)
			if size > 1 {
				f.step("a node is replaced", 2*forOneChange, func(ctx context.Context) { f.must(f.Cloud.TerminateInGroup(f.followers(ctx)[0], false)) })
				f.step("the replacement has the same part", time.Minute, check)
				f.step("a node runs the script, and reboots", forOneChange, func(ctx context.Context) {
					w, id := f.watchReboots(ctx), f.followers(ctx)[0]
					f.exec(ctx, f.Host(id), s.Quorumd, "reboot", "--reason", "test")
					f.must(w.Wait(ctx, id))
					f.awaitLog(ctx, f.Host(id), agentUnit, "the script of the operator")
				})
			}
			t.Run("role", func(t *testing.T) {
				d.System = cloudconfig.SystemFlatcar // both have the same role, but fcos would need a key pair
				if found := iam.OfStacksWith(t, d, d.Config()).Mistakes(t, f.Internet.Recorder.Requests(), nil); found != nil {
					t.Errorf("the role denies requests of the nodes:\n%s", strings.Join(found, "\n"))
				}
			})
		})
	}
}

// deployOwnPart starts the proxy, and uploads what a deployment with the examples uploads.
func (f *Fleet) deployOwnPart() cloudconfig.Deployment {
	f.initUserData("")
	f.must(f.Internet.RequireProxy(f.Lab))
	dir, d := f.t.TempDir(), f.deployment("")
	ownpart.Write(f.t, dir, f.Internet.PrivateCA.PEM)
	ignition, err := os.ReadFile(filepath.Join(dir, "etcd/own.ign"))
	f.must(err)
	script, err := os.ReadFile(filepath.Join(dir, "etcd/files", ownpart.Script))
	f.must(err)
	d.Own = cloudconfig.Own{Ignition: ignition, Files: []cloudconfig.File{{Name: ownpart.Script, Mode: 0o755, Content: script}}}
	bundle, err := d.Own.Bundle()
	f.must(err)
	f.must(f.Internet.S3.Write(f.t.Context(), d.Bucket(), strings.TrimPrefix(bundle.In(d.OwnURL()), "s3://"+d.Bucket()+"/"), bundle))
	return d
}

func (f *Fleet) checkOwnPart(ctx context.Context, own cloudconfig.Own) {
	for _, inst := range f.Instances() {
		h := f.Host(inst.ID)
		for path, want := range map[string][]byte{"/etc/quorumd/" + ownpart.Script: own.Files[0].Content, "/etc/ssl/certs/company-ca.pem": f.Internet.PrivateCA.PEM} {
			if got := f.exec(ctx, h, "cat", path); got != strings.TrimSpace(string(want)) {
				f.t.Errorf("%s on %s is %.80q, want %.80q", path, inst.ID, got, want)
			}
		}
		if got := f.exec(ctx, h, "findmnt", "-nro", "TARGET,FSTYPE", "--target", "/var/lib/etcd/member/wal"); got != "/var/lib/etcd ext4" {
			f.t.Errorf("etcd's data on %s is on %s, want the volume", inst.ID, got)
		}
	}
	// The first command needs the proxy in the agent, and the second one in the operator's shell.
	h := f.Host(f.Leader(ctx))
	f.awaitQuorumd(ctx, h, "", "backup", "now")
	f.awaitQuorumd(ctx, h, "", "backup", "verify")
}

// withVolume gives each host a formatted device. It stands in for Ignition's stage "disks", which needs udev.
func withVolume(t *testing.T) func(*systemdlab.Host) error {
	dir := t.TempDir()
	return func(h *systemdlab.Host) error {
		out, err := exec.Command("sh", "-ec", `truncate -s 10G "$0"; mkfs.ext4 -q -L etcd "$0"; losetup --find --show "$0"`, filepath.Join(dir, h.Spec.Hostname)).CombinedOutput()
		if err != nil {
			return fmt.Errorf("create a volume: %w: %s", err, out)
		}
		device := strings.TrimSpace(string(out))
		h.Bind(device, "/dev/disk/by-label/etcd")
		// The kernel detaches the device when its last user ends, even if the test is killed.
		held, err := os.Open(device)
		t.Cleanup(func() { held.Close() })
		return errors.Join(err, exec.Command("losetup", "--detach", device).Run(), raiseOOMScore(h))
	}
}

// TestSystemsGuest merges quorumd's user data into an operator's Ignition file. That user data embeds a further one.
func TestSystemsGuest(t *testing.T) {
	const dropIn = "systemd: {units: [{name: quorumd.service, dropins: [{name: 50-own.conf, contents: \"[Service]\\nNice=1\"}]}]}\n"
	f := newIssued(t, Config{System: distros.FedoraCoreOS, Size: 1, Provision: withVolume(t), UserData: func(f *Fleet) []byte {
		f.initUserData("")
		d := f.deployment("")
		files := map[string]string{"quorumd.yaml": string(d.Config()), "node/own.bu": ownpart.Example(t, "filesystems"), "host.bu": ownpart.Example(t, "local: user-data") + dropIn}
		return ownpart.Run(t, t.TempDir(), files, fmt.Sprintf(`butane --strict --output node/own.ign node/own.bu
			%q cloud-config --format fcos --own node --config quorumd.yaml --binary-url %s --binary-sha256 %s --etcd-version %s >user-data
			butane --strict --files-dir . host.bu`, f.bin.quorumd, d.BinarySource(), d.BinarySHA256, d.EtcdVersion))
	}})
	ctx := f.Within(forBootstrap)
	f.Settle(ctx)
	h := f.Host(f.Leader(ctx))
	f.awaitState(ctx, h, agentUnit, "Nice", "1")
	f.exec(ctx, h, "mountpoint", "/var/lib/etcd")
}
