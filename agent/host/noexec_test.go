package host_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/quorumd/quorumd/agent/host"
)

// noexecDir returns an empty directory that is mounted with noexec. Only the calling goroutine and the
// programs that it starts see the mount.
func noexecDir(t *testing.T) string {
	t.Helper()
	runtime.LockOSThread() // never unlocked, so the thread and its mounts end with the test
	if err := syscall.Unshare(syscall.CLONE_NEWNS | syscall.CLONE_FS); err != nil {
		t.Skipf("a mount needs root: %v", err)
	}
	dir := t.TempDir()
	ok(t, syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""))
	ok(t, syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_NOEXEC, "mode=0700"))
	t.Cleanup(func() { ok(t, syscall.Unmount(dir, 0)) })
	return dir
}

// TestNoexecLikeKernel checks that a script under noexec does the same as when the kernel starts it.
func TestNoexecLikeKernel(t *testing.T) {
	noexec, tools := noexecDir(t), t.TempDir()
	show := filepath.Join(tools, "show")
	write(t, show, "#!/bin/sh\nfor a; do echo \"[${a##*/}]\"; done | tr ' ' _ >>\"$OUT\"\n", 0o700)
	const body = "\necho \"${0##*/}\" $# >>\"$OUT\"\n"
	for _, c := range []struct {
		script, want string
		fails        bool
	}{
		{"#!/bin/sh" + body, "10-a 0", false},
		{"#!/usr/bin/env sh" + body, "10-a 0", false},
		{"#!bin/sh" + body, "10-a 0", false},
		{"#!/bin/sh -e\nfalse" + body, "", true},
		{"#!sh" + body, "", true},
		{"#!/bin/sh\r" + body, "", true},
		{"#!" + show, "[10-a]", false},
		{"#! \t" + show + "\t -a  b \t\n", "[-a__b] [10-a]", false},
	} {
		for _, dir := range []string{tools + "/scripts", noexec} {
			s, ran := scripts(t, nil)
			s.Dir = dir
			ok(t, os.MkdirAll(dir, 0o700))
			write(t, filepath.Join(dir, "10-a"), c.script, 0o700)
			if err := s.Run(t.Context()); (err != nil) != c.fails || ran() != c.want {
				t.Errorf("%q (noexec: %t) wrote %q and returned %v, want %q and failure %t", c.script, dir == noexec, ran(), err, c.want, c.fails)
			}
		}
	}
}

// TestNoexecRefusals checks the files that cannot start under noexec. Run and Check must name the
// cause and the remedy, and the remedy for a binary must work.
func TestNoexecRefusals(t *testing.T) {
	s, _ := scripts(t, nil)
	s.Dir = noexecDir(t)
	binary, err := os.ReadFile("/bin/true")
	ok(t, err)
	path, interpreter := filepath.Join(s.Dir, "10-a"), filepath.Join(s.Dir, ".true")
	write(t, interpreter, string(binary), 0o700)
	for _, c := range []struct{ content, remedy string }{
		{string(binary), "symbolic link"},
		{"true\n", "#!/bin/sh"},
		{"", "#!/bin/sh"},
		{"#! \ntrue\n", "#!/bin/sh"},
		{"#!/bin/sh " + strings.Repeat("x", 300), "shorten"},
		{"#!" + interpreter + "\n", interpreter},
	} {
		write(t, path, c.content, 0o700)
		for name, err := range map[string]error{"Run": s.Run(t.Context()), "Check": errors.Join(s.Check()...)} {
			var failed *host.ScriptError
			if !errors.As(err, &failed) || failed.Script != path || !strings.Contains(err.Error(), "with noexec") || !strings.Contains(err.Error(), c.remedy) {
				t.Errorf("%s returned %v for %.20q, want an error with the script's path, noexec and %q", name, err, c.content, c.remedy)
			}
		}
	}
	ok(t, os.Remove(path))
	ok(t, os.Symlink("/bin/true", path))
	ok(t, s.Run(t.Context()))
	ok(t, errors.Join(s.Check()...))
}

func TestWindowsLineEnds(t *testing.T) {
	s, _ := scripts(t, nil)
	for _, first := range []string{"#!/bin/sh", "#!/usr/bin/env sh"} {
		write(t, filepath.Join(s.Dir, "10-a"), first+"\r\ntrue\r\n", 0o700)
		for name, err := range map[string]error{"Run": s.Run(t.Context()), "Check": errors.Join(s.Check()...)} {
			if err == nil || !strings.Contains(err.Error(), "10-a: it has Windows' line ends") {
				t.Errorf("%s returned %v for %s, want the script and its line ends", name, err, first)
			}
		}
	}
}

func TestSentinelUnderNoexec(t *testing.T) {
	path := filepath.Join(noexecDir(t), "sentinel")
	write(t, path, "#!/bin/sh\ntest \"$1\" = yes\n", 0o700)
	s := host.Sentinel{Command: []string{path, "yes"}}
	if got, err := s.Required(t.Context()); err != nil || !got.Required {
		t.Errorf("got %+v and %v, want a required reboot", got, err)
	}
	ok(t, os.Chmod(path, 0o600))
	if got, err := s.Required(t.Context()); !errors.Is(err, os.ErrPermission) {
		t.Errorf("for a file that is not executable: got %+v and %v, want a permission error", got, err)
	}
}
