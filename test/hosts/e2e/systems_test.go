//go:build e2e && systems && linux

package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/doctor"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/world/distros"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

var containerSystems = []*distros.System{distros.Flatcar, distros.FedoraCoreOS}

// TestSystems boots the user data of quorumd init with Ignition, and runs etcd in containers. The
// fleets run one after the other, because their hosts need much processor time.
func TestSystems(t *testing.T) {
	for _, s := range containerSystems {
		t.Run(s.Name, func(t *testing.T) {
			cfg := Config{System: s, Provision: raiseOOMScore, UserData: func(f *Fleet) []byte { return f.initUserData("") }}
			if s == distros.Flatcar {
				cfg.Provision = addUpdatesWithAbort
			}
			f := newIssued(t, cfg)
			f.Settle(f.Within(forBootstrap))
			f.step("the nodes run as the user data says", time.Minute, f.checkNodes)
			f.step("an operator runs the commands of the manual", time.Minute, f.runManual)
			f.step("an operator changes a setting of etcd", 2*time.Minute, f.changeSetting)
			f.step("an operator defragments a member", 2*time.Minute, f.defragmentFollower)
			// The old node also waits more than a minute until clients have forgotten its address.
			f.step("the leader's node is replaced", 2*forOneChange, func(ctx context.Context) {
				f.must(f.Cloud.TerminateInGroup(f.Leader(ctx), false))
			})
			f.step("the leader's machine reboots for an update", forOneChange, f.rebootForUpdate)
			f.step("two of three machines are lost", 2*forOneChange, f.loseMajority)
			f.step("all machines are lost after a backup", 2*forOneChange, f.loseAll)
		})
	}
}

// deployment returns what quorumd init would save for this fleet.
func (f *Fleet) deployment(image string) cloudconfig.Deployment {
	hash, err := sum(f.bin.quorumd)
	f.must(err)
	return cloudconfig.Deployment{Name: f.cfg.Name, System: cloudconfig.System(f.cfg.System.Name), Region: f.Cloud.Region(), Account: "123456789012",
		DNSName: dnsName, Zone: "Z123", BinarySHA256: hash, EtcdVersion: f.Internet.Registry.Version, EtcdImage: image,
		// The user data does not depend on these.
		VPC: "vpc-0000000a", Subnets: []string{"subnet-0000000a", "subnet-0000000b", "subnet-0000000c"}, Size: 3,
		InstanceType: "m7i.large", Image: "ami-0000000a", DiskDevice: "/dev/xvda", DiskGiB: 50, SessionManager: true}
}

// initUserData creates what a deployment of quorumd init creates outside of the group, and returns
// the user data of its launch template. image is the value of --etcd-image. settings are further
// lines of quorumd.yaml.
func (f *Fleet) initUserData(image string, settings ...string) []byte {
	ctx := f.Within(5 * time.Minute) // the first run builds the S3 server
	binary, err := os.ReadFile(f.bin.quorumd)
	f.must(err)
	d := f.deployment(image)
	key := strings.TrimPrefix(d.BinarySource(), "s3://"+d.Bucket()+"/")
	f.must(f.Internet.S3.AddBucket(ctx, d.Bucket()))
	f.must(f.Internet.S3.Write(ctx, d.Bucket(), key, binary))
	f.Cloud.SetParameter(d.ImageParameter(), "ami-0fa4eaa5000000001")
	configuration := append(d.Config(), strings.Join(settings, "\n")...)
	if f.cfg.Volumes {
		configuration = cloudconfig.WithVolume(configuration)
	}
	data, err := d.UserData(configuration)
	f.must(err)
	return data
}

// quorumd runs a command of quorumd on a host.
func (f *Fleet) quorumd(ctx context.Context, h *systemdlab.Host, args ...string) (string, error) {
	out, err := h.Exec(ctx, append([]string{f.cfg.System.Quorumd}, args...)...)
	return string(out), err
}

// awaitQuorumd repeats a command of quorumd until it succeeds and prints a text.
func (f *Fleet) awaitQuorumd(ctx context.Context, h *systemdlab.Host, text string, args ...string) {
	f.t.Helper()
	f.until(ctx, fmt.Sprintf("quorumd %s to print %q", args, text), func(ctx context.Context) error {
		out, err := f.quorumd(ctx, h, args...)
		if err != nil || !strings.Contains(out, text) {
			return errors.Join(err, fmt.Errorf("the output is\n%s", out))
		}
		f.t.Logf("quorumd %s:\n%s", strings.Join(args, " "), out)
		return nil
	})
}

// addUpdatesWithAbort also adds the script that quorumd doctor asks for on a node with a pre-reboot script.
func addUpdatesWithAbort(h *systemdlab.Host) error {
	return errors.Join(h.WriteFile("/etc/quorumd/abort-reboot.d/10-lab", []byte("#!/bin/sh\n"), 0o755), addUpdateService(h))
}

// raiseOOMScore overrides the quadlet's OOMScoreAdjust=-900, because a host of the lab can only raise
// the score.
func raiseOOMScore(h *systemdlab.Host) error {
	return h.WriteFile(unitDir+"/"+etcdUnit+".d/60-lab.conf", []byte("[Service]\nOOMScoreAdjust=500\n"), 0o644)
}

func (f *Fleet) checkNodes(ctx context.Context) {
	for _, inst := range f.Instances() {
		h := f.Host(inst.ID)
		f.checkImage(ctx, h, cloudconfig.DefaultEtcdImage, ":v"+f.Internet.Registry.Version)
		f.awaitLog(ctx, h, etcdUnit, `"auto-compaction-retention":"1h0m0s"`)
		if failed := f.exec(ctx, h, "systemctl", "--failed", "--no-legend"); failed != "" {
			f.t.Errorf("units have failed on %s:\n%s", inst.ID, failed)
		}
		if f.cfg.System == distros.Flatcar {
			f.awaitState(ctx, h, "locksmithd.service", "ActiveState", "inactive")
			if log := f.exec(ctx, h, "docker", "inspect", "--format", "{{.HostConfig.LogConfig.Config}}", "etcd-member"); !strings.Contains(log, "max-size:50m") {
				f.t.Errorf("the log of etcd's container on %s has the options %s, want a limit", inst.ID, log)
			}
		} else if score := f.exec(ctx, h, "sh", "-c", "cat /proc/$(pgrep -x etcd)/oom_score_adj"); score != "500" {
			f.t.Errorf("etcd on %s has the oom_score_adj %s, want its unit's 500", inst.ID, score)
		}
		f.awaitState(ctx, h, "quorumd-doctor.service", "ActiveState", "inactive")
		for _, port := range []string{"2379", "2380"} {
			if err := f.refusesStranger(ctx, inst.PrivateIP.String()+":"+port); err != nil {
				f.t.Error(err)
			}
		}
	}
	f.awaitName(ctx)
	f.checkDoctor(ctx, f.Host(f.Leader(ctx)))
}

// checkImage checks that etcd's container runs, and how the name of its image begins and ends.
func (f *Fleet) checkImage(ctx context.Context, h *systemdlab.Host, repository, end string) {
	f.t.Helper()
	got := f.exec(ctx, h, f.cfg.System.Engine, "inspect", "--format={{.State.Running}} {{.Config.Image}}", "etcd-member")
	if !strings.HasPrefix(got, "true "+repository) || !strings.HasSuffix(got, end) {
		f.t.Errorf("the container on %s is %q, want a running one of %s with %s", h.Name(), got, repository, end)
	}
}

// checkDoctor checks that quorumd doctor finds nothing. The disk of a busy test machine can be slow.
func (f *Fleet) checkDoctor(ctx context.Context, h *systemdlab.Host) {
	f.t.Helper()
	out, err := f.quorumd(ctx, h, "doctor")
	if err != nil || strings.Count(out, "warn  ") != strings.Count(out, "warn  "+doctor.WarnDiskSlow) {
		f.t.Errorf("quorumd doctor: %v\n%s", err, out)
	}
}

// changeSetting checks that quorumd doctor sees which settings the etcd in a container has.
func (f *Fleet) changeSetting(ctx context.Context) {
	id := f.followers(ctx)[0]
	h := f.Host(id)
	f.exec(ctx, h, "sed", "-i", `s/^etcd:$/&\n  quota: 4GiB/`, "/etc/quorumd/quorumd.yaml")
	f.exec(ctx, h, "systemctl", "restart", agentUnit)
	f.awaitQuorumd(ctx, h, "warn  "+doctor.WarnEtcdSettings, "doctor")
	f.exec(ctx, h, f.cfg.System.Quorumd, "restart") // after a restart without the lock, the next reboot would wait
	f.awaitLog(ctx, h, etcdUnit, `"quota-backend-bytes":4294967296`)
	f.Settle(ctx)
	f.awaitReason(ctx, id, model.ConcernJoin, model.Healthy)
	f.checkDoctor(ctx, h)
}

// refusesStranger checks that a port uses TLS, and refuses a client without a certificate.
func (f *Fleet) refusesStranger(ctx context.Context, addr string) error {
	plain, err := f.Lab.Dial(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	conn := tls.Client(plain, &tls.Config{InsecureSkipVerify: true})
	defer conn.Close()
	f.must(conn.SetDeadline(time.Now().Add(10 * time.Second)))
	if _, err = conn.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "certificate required") {
		return fmt.Errorf("a client without a certificate got %v from %s, want the alert \"certificate required\"", err, addr)
	}
	return nil
}

// rebootForUpdate reboots the leader's machine under the lock. On Flatcar, the agent reboots it. On
// Fedora CoreOS, the test does what Zincati does, with Zincati's user and configuration.
func (f *Fleet) rebootForUpdate(ctx context.Context) {
	w, id := f.watchReboots(ctx), f.Leader(ctx)
	h := f.Host(id)
	if f.cfg.System == distros.Flatcar {
		f.must(f.Update(ctx, id))
	} else {
		f.askAsZincati(ctx, h, "pre-reboot")
		f.reboot(ctx, h)
		f.askAsZincati(ctx, h, "steady-state")
	}
	f.must(w.Wait(ctx, id))
}

// askAsZincati repeats a FleetLock request until it succeeds.
func (f *Fleet) askAsZincati(ctx context.Context, h *systemdlab.Host, request string) {
	f.t.Helper()
	config := f.exec(ctx, h, "cat", "/etc/zincati/config.d/55-quorumd.toml")
	base := regexp.MustCompile(`(?m)^base_url = "(.*)"$`).FindStringSubmatch(config)
	if base == nil {
		f.t.Fatalf("Zincati's configuration has no base_url:\n%s", config)
	}
	f.until(ctx, "the FleetLock request "+request+" to succeed", func(ctx context.Context) error {
		out, err := h.Exec(ctx, "runuser", "-u", "zincati", "--", "curl", "-sS", "--fail-with-body", "-m", "40", "-H", "fleet-lock-protocol: true",
			"-d", `{"client_params": {"id": "a node", "group": "default"}}`, base[1]+"v1/"+request)
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

// loseAll makes a backup, loses all machines, and restores the backup on new ones.
func (f *Fleet) loseAll(ctx context.Context) {
	f.Writer.Stop()
	ids, leader := f.followers(ctx), f.Leader(ctx)
	name, _, _ := strings.Cut(f.exec(ctx, f.Host(leader), f.cfg.System.Quorumd, "backup", "now"), " ")
	if out := f.exec(ctx, f.Host(ids[0]), f.cfg.System.Quorumd, "backup", "verify"); name == "" || !strings.Contains(out, name) {
		f.t.Errorf("another node has verified %q, want the backup %q", out, name)
	}
	seen := len(f.Cloud.Events())
	f.lose(append(ids, leader)...)
	launched, err := f.AwaitEvent(ctx, seen, fakeaws.BecameRunning, "")
	f.must(err)
	f.awaitQuorumd(ctx, f.Host(launched.Instance), "", "recover", "--yes")
	f.checkRestored(ctx)
}
