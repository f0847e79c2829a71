//go:build terraform && linux

package terraform

import (
	"bytes"
	"flag"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"
)

var tools = flag.String("tools", "", "the directory that test/moto/prepare.sh prints")

// The network namespace is empty, so moto's port is always free.
const (
	motoHost = "127.0.0.1"
	motoPort = "5000"
	motoURL  = "http://" + motoHost + ":" + motoPort
	region   = "us-east-1"
)

// rig is a directory for Terraform, with its own emulated AWS.
type rig struct {
	dir string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newRig runs moto until the test ends.
func newRig(t *testing.T) rig {
	t.Helper()
	interfaces, err := net.Interfaces()
	must(t, err)
	if *tools == "" || slices.ContainsFunc(interfaces, func(i net.Interface) bool { return i.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp }) {
		t.Fatal("this test needs its programs, and a network with only a loopback interface: run make terraform-check")
	}
	r := rig{dir: t.TempDir()}
	moto := r.command(t, "moto_server", "-H", motoHost, "-p", motoPort)
	var log bytes.Buffer
	moto.Stdout, moto.Stderr = &log, &log
	must(t, moto.Start())
	stop := func() { _ = moto.Process.Kill(); _ = moto.Wait() } // Wait only reports the kill
	t.Cleanup(stop)
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		conn, err := net.Dial("tcp", net.JoinHostPort(motoHost, motoPort))
		if err == nil {
			must(t, conn.Close())
			return r
		}
		if time.Now().After(deadline) {
			stop()
			t.Fatalf("moto does not respond: %v\n%s", err, &log)
		}
	}
}

// command returns a call of an installed program. The program inherits no environment variable, so
// it finds no real credentials.
func (r rig) command(t *testing.T, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), filepath.Join(*tools, "bin", program), args...)
	cmd.Dir = r.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Env = []string{
		"HOME=" + r.dir, "PATH=" + filepath.Join(*tools, "bin") + ":/usr/bin:/bin",
		"AWS_ENDPOINT_URL=" + motoURL, "AWS_REGION=" + region, "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test",
		"AWS_EC2_METADATA_DISABLED=true", "CHECKPOINT_DISABLE=1", "TF_INPUT=0", "TF_CLI_ARGS=-no-color",
	}
	return cmd
}

func (r rig) terraform(t *testing.T, args ...string) {
	t.Helper()
	if out, err := r.command(t, "terraform", args...).CombinedOutput(); err != nil {
		t.Fatalf("terraform %q: %v\n%s", args, err, out)
	}
}

func (r rig) write(t *testing.T, name, text string) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o644))
}
