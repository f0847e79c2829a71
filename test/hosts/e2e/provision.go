//go:build e2e && linux

package e2e

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// binaries are the paths of the programs that every host of a fleet gets.
type binaries struct{ quorumd, etcd, etcdctl string }

func build(ctx context.Context, etcdVersion string) (binaries, error) {
	etcd, err := checkout.Etcd(ctx, etcdVersion, os.Stderr)
	if err != nil {
		return binaries{}, err
	}
	quorumd, err := buildAgent()
	return binaries{quorumd, filepath.Join(etcd, "etcd"), filepath.Join(etcd, "etcdctl")}, err
}

// buildAgent builds the agent of this checkout, once in each run. QUORUMD_E2E_AGENT names another
// binary, such as a release.
var buildAgent = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("QUORUMD_E2E_AGENT"); path != "" {
		return filepath.Abs(path)
	}
	return checkout.Build(context.Background(), "./cmd/quorumd", os.Stderr)
})

// plainKey allows a new cluster without TLS.
const plainKey = "etcd.tls: off\n"

// userData returns the output of `quorumd cloud-config --format cloud-init` for a host. The host
// gets the binaries from its own directory /srv instead of a web server, and checks their hashes.
func (f *Fleet) userData() ([]byte, error) {
	agent, err := sum(f.bin.quorumd)
	if err != nil {
		return nil, err
	}
	etcd, err := sum(f.bin.etcd)
	if err != nil {
		return nil, err
	}
	config := f.cfg.Agent
	if !f.cfg.UsualLog {
		config = "log: {level: debug}\n" + config
	}
	if f.cfg.Volumes {
		config = "etcd.volume: " + volumeDevice + "\n" + config
	}
	if f.cfg.TLS == nil && f.cfg.Release == "" {
		config = plainKey + config
	}
	return cloudconfig.Render(cloudconfig.CloudInit, cloudconfig.Options{
		Binary: cloudconfig.Download{URL: "file:///srv/quorumd", SHA256: agent},
		Etcd:   cloudconfig.Download{URL: "file:///srv/etcd", SHA256: etcd},
		Config: []byte(config),
	})
}

var sums sync.Map // path -> SHA-256 of a binary, which does not change during a run

func sum(path string) (string, error) {
	if s, ok := sums.Load(path); ok {
		return s.(string), nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	s := fmt.Sprintf("%x", sha256.Sum256(data))
	sums.Store(path, s)
	return s, nil
}

// bootSystem boots a new host with Config.System. The group would silently replace a host that
// fails, so bootSystem also fails the test.
func (f *Fleet) bootSystem(ctx context.Context, h *systemdlab.Host) error {
	err := f.cfg.System.Boot(ctx, h, f.Internet)
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		result.Error(f.t, err)
	}
	return err
}

const (
	// On EC2, the agent reads the instance id from the machine's firmware data. The hosts are not
	// virtual machines and share one firmware, so each host has this directory instead.
	firmwareDir = "/srv/firmware"
	// In the agent's sandbox, /proc shows the boot id of the real machine instead of the host's
	// boot id. So a unit copies the host's boot id to this file at boot.
	bootIDFile = "/run/boot-id"
)

// labVariables returns the assignments that quorumd needs because a host is not on EC2.
func (f *Fleet) labVariables() string {
	variables := "QUORUMD_SYSTEMD_DMI_DIR=" + firmwareDir + " QUORUMD_SYSTEMD_BOOT_ID_FILE=" + bootIDFile
	if f.cfg.System != nil { // a system finds the emulated AWS by the names of the real one
		return variables
	}
	if f.cfg.Bucket != "" {
		variables = "AWS_ENDPOINT_URL_S3=http://" + f.cfg.s3Address().String() + " " + variables
	}
	return "AWS_ENDPOINT_URL=http://" + f.cfg.awsAddress().String() + " " + variables
}

// prepareDisk writes to a new host's disk what a machine on EC2 gets from its image. It also writes
// the address of the emulated AWS. Everything else comes from user-data.
func (f *Fleet) prepareDisk(h *systemdlab.Host) error {
	if f.cfg.System == nil {
		h.Bind(f.bin.quorumd, "/srv/quorumd")
		h.Bind(f.bin.etcd, "/srv/etcd")
		h.Bind(f.bin.etcdctl, "/opt/bin/etcdctl")
	}
	if f.cfg.Provision != nil {
		if err := f.cfg.Provision(h); err != nil {
			return err
		}
	}
	dropIn := []byte("[Service]\nEnvironment=" + f.labVariables() + "\n")
	for path, text := range map[string][]byte{
		"/etc/systemd/system/quorumd.service.d/50-lab.conf": dropIn,
		// quorumd guard runs in etcd's unit, and needs the same environment as the agent.
		"/etc/systemd/system/etcd-member.service.d/50-lab.conf": dropIn,
		"/etc/systemd/system/lab-boot-id.service": []byte("[Unit]\nDefaultDependencies=no\nBefore=basic.target\n" +
			"[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/cp /proc/sys/kernel/random/boot_id " + bootIDFile + "\n"),
		"/etc/systemd/system/basic.target.d/50-lab.conf": []byte("[Unit]\nRequires=lab-boot-id.service\nAfter=lab-boot-id.service\n"),
		firmwareDir + "/board_asset_tag":                 []byte(h.Spec.Hostname + "\n"),
	} {
		if err := h.WriteFile(path, text, 0o644); err != nil {
			return err
		}
	}
	return nil
}
