package cloudconfig_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// TestDeployWithFewPrograms runs deploy.sh and wait.sh with only such programs as macOS has, and as a small Linux has.
func TestDeployWithFewPrograms(t *testing.T) {
	const aws = `#!/bin/sh
case "$*" in
sts*) echo 123456789012 ;;
*Instances*) printf 'i-%s InService Healthy lt-1 1\n' a b c ;;
*LaunchTemplate*) echo lt-1 1 ;;
esac`
	for _, sum := range []string{"shasum", "sha256sum"} {
		t.Run(sum, func(t *testing.T) {
			d, _ := deployments(cloudconfig.CloudFormation)
			d.BinarySHA256 = fmt.Sprintf("%x", sha256.Sum256([]byte("agent")))
			dir := writeDeployment(t, d, d.Config())
			write := func(name, text string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755) }
			err := errors.Join(write("aws", aws), write(cloudconfig.ConfigFile, string(d.Config())))
			for _, name := range []string{sum, "sh", "env", "dirname", "find", "sort"} {
				path, missing := exec.LookPath(name)
				if missing != nil {
					t.Skipf("%s is not installed", name)
				}
				err = errors.Join(err, os.Symlink(path, filepath.Join(dir, name)))
			}
			for binary, want := range map[string]string{"agent": "3 of 3 members are in service", "other": "the binary has changed"} {
				if err := errors.Join(err, write(cloudconfig.BinaryFile, binary)); err != nil {
					t.Fatal(err)
				}
				cmd := exec.CommandContext(t.Context(), "sh", filepath.Join(dir, cloudconfig.DeployScript))
				cmd.Env = []string{"PATH=" + dir}
				if out, err := cmd.CombinedOutput(); (err == nil) != (binary == "agent") || !strings.Contains(string(out), want) {
					t.Errorf("with the binary %q: %v, want %q in:\n%s", binary, err, want, out)
				}
			}
		})
	}
}
