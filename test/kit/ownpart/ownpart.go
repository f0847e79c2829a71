// Package ownpart writes the examples of docs/install.md, and translates them with the real Butane.
package ownpart

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/checkout"
)

// Script is a reboot script below files/. It alone is too large for user data, even if it is compressed.
const Script = "pre-reboot.d/10-own"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Example returns the page's first Butane file or command that contains a text.
func Example(t *testing.T, text string) string {
	t.Helper()
	root, err := checkout.Root()
	must(t, err)
	page, err := os.ReadFile(filepath.Join(root, "docs/install.md"))
	must(t, err)
	for _, m := range regexp.MustCompile("(?m)^```butane\n([^`]*)```|^    +(.*\n)").FindAllStringSubmatch(string(page), -1) {
		if strings.Contains(m[0], text) {
			return m[1] + m[2]
		}
	}
	t.Fatalf("docs/install.md has no example with %q", text)
	return ""
}

// Run writes files to dir, and returns the output of a shell command there, which can call butane.
func Run(t *testing.T, dir string, files map[string]string, command string) []byte {
	t.Helper()
	for name, text := range files {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
	butane, err := checkout.Butane(t.Context(), os.Stderr)
	must(t, err)
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", command)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(butane)+":"+os.Getenv("PATH"))
	out, err := cmd.Output()
	must(t, err)
	return out
}

// Write adds both examples and Script to the directory etcd below dir. ca is the certificate of the proxy's CA.
func Write(t *testing.T, dir string, ca []byte) {
	t.Helper()
	noise := make([]byte, 20<<10)
	rand.Read(noise)
	Run(t, dir, map[string]string{
		"etcd/company-ca.pem":  string(ca),
		"etcd/proxy.bu":        Example(t, "https_proxy"),
		"etcd/volume.bu":       Example(t, "filesystems"),
		"etcd/own.bu":          Example(t, "volume.ign"),
		"etcd/files/" + Script: fmt.Sprintf("#!/bin/sh\necho the script of the operator\n# %x\n", noise),
	}, Example(t, "for name in"))
}
