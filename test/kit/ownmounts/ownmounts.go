//go:build linux

// Package ownmounts runs a test in a mount namespace that ends with it.
package ownmounts

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

const inNamespace = "TEST_IN_MOUNT_NAMESPACE"

// Enter reports whether the test has its own mounts. Otherwise it runs the test again in such a process, and the
// caller must return.
func Enter(t *testing.T) bool {
	if os.Getenv(inNamespace) != "" {
		return true
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), inNamespace+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	out, err := cmd.CombinedOutput()
	if errors.Is(err, syscall.EPERM) {
		t.Skip("a mount namespace needs root")
	}
	if err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
	return false
}
