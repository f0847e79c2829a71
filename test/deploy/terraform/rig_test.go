//go:build terraform && linux

package terraform

import (
	"bytes"
	"errors"
	"flag"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	tools   = flag.String("tools", "", "the directory that test/world/moto/prepare.sh prints")
	quorumd = flag.String("quorumd", "", "the binary that make build writes")
)

// The network namespace is empty, so moto's port is always free.
const (
	motoHost = "127.0.0.1"
	motoPort = "5000"
	motoURL  = "http://" + motoHost + ":" + motoPort
	region   = "us-east-1"
)

// rig is a directory for Terraform, with its own emulated AWS.
type rig struct {
	dir, s3URL, autoScalingURL string
	// env contains further variables for the programs.
	env []string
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
	return startRig(t, "moto_server")
}

// startRig is like newRig, with another command for moto.
func startRig(t *testing.T, program string, args ...string) rig {
	t.Helper()
	interfaces, err := net.Interfaces()
	must(t, err)
	if *tools == "" || slices.ContainsFunc(interfaces, func(i net.Interface) bool { return i.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp }) {
		t.Fatal("this test needs its programs, and a network with only a loopback interface: run make terraform-check")
	}
	s3 := httptest.NewServer(keepingPolicies(t))
	t.Cleanup(s3.Close)
	toMoto.byGroup.Clear()
	autoScaling := httptest.NewServer(motoProxy(t))
	t.Cleanup(autoScaling.Close)
	r := rig{dir: t.TempDir(), s3URL: s3.URL, autoScalingURL: autoScaling.URL}
	must(t, os.Mkdir(filepath.Join(r.dir, "bin"), 0o755))
	must(t, os.Symlink(*quorumd, filepath.Join(r.dir, "bin/quorumd")))
	moto := r.command(t, program, append(args, "-H", motoHost, "-p", motoPort)...)
	images, err := filepath.Abs("testdata/images.json")
	must(t, err)
	moto.Env = append(moto.Env, "MOTO_AMIS_PATH="+images)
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
	if !filepath.IsAbs(program) {
		program = filepath.Join(*tools, "bin", program)
	}
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = r.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Env = []string{
		"HOME=" + r.dir, "PATH=" + filepath.Join(*tools, "bin") + ":/usr/bin:/bin",
		"AWS_ENDPOINT_URL=" + motoURL, "AWS_ENDPOINT_URL_S3=" + r.s3URL, "AWS_ENDPOINT_URL_AUTO_SCALING=" + r.autoScalingURL,
		"AWS_REGION=" + region, "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test",
		"AWS_EC2_METADATA_DISABLED=true", "CHECKPOINT_DISABLE=1", "TF_INPUT=0", "TF_CLI_ARGS=-no-color",
		// For S3 Control, the provider puts the account's id before the host's name. moto also answers as a proxy.
		"HTTP_PROXY=" + motoURL, "NO_PROXY=" + motoHost,
		"TF_CLI_ARGS_init=-plugin-dir=" + filepath.Join(*tools, "plugins"),
	}
	cmd.Env = append(cmd.Env, r.env...)
	return cmd
}

func (r rig) terraform(t *testing.T, args ...string) {
	t.Helper()
	if out, err := r.command(t, "terraform", args...).CombinedOutput(); err != nil {
		t.Fatalf("terraform %q: %v\n%s", args, err, out)
	}
}

// try runs a command line as an operator types it, and returns its output and its exit code.
func (r rig) try(t *testing.T, line string) (string, int) {
	t.Helper()
	cmd := r.command(t, "/bin/sh", "-ec", line)
	cmd.Stdin = strings.NewReader("yes\n") // for Terraform's question
	out, err := cmd.CombinedOutput()
	if !errors.As(err, new(*exec.ExitError)) {
		must(t, err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// sh runs a command line that must succeed.
func (r rig) sh(t *testing.T, line string) string {
	t.Helper()
	out, code := r.try(t, line)
	if code != 0 {
		t.Fatalf("%s: exit code %d\n%s", line, code, out)
	}
	return out
}

// fails runs a command line that must end with this exit code, and print this text.
func (r rig) fails(t *testing.T, line string, code int, text string) {
	t.Helper()
	if out, got := r.try(t, line); got != code || !strings.Contains(out, text) {
		t.Fatalf("%s: got exit code %d, want %d and the text %q in:\n%s", line, got, code, text, out)
	}
}

func (r rig) read(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(r.dir, name))
	must(t, err)
	return data
}

func (r rig) write(t *testing.T, name, text string) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o644))
}
