//go:build faults && systems && linux

package faults

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

var qemu = flag.String("qemu", "", "path of qemu-aarch64-static, with which TestArm64 runs the agent of -quorumd")

// TestArm64 runs all agents and guards of a fleet in an emulator that accepts only programs for arm64.
func TestArm64(t *testing.T) {
	if *qemu == "" || *quorumd == "" {
		t.Fatal("-qemu or -quorumd is missing: run make arm64-check")
	}
	emulated := filepath.Join(t.TempDir(), "quorumd")
	if err := os.WriteFile(emulated, []byte("#!/bin/sh\n"+shell.Command("exec", *qemu, *quorumd)+` "$@"`), 0o755); err != nil {
		t.Fatal(err)
	}
	bin, err := processhosts.Build(t.Context(), *etcd, emulated, os.Stderr)
	if err != nil {
		result.Fatal(t, err)
	}
	defer awaitStart(t)()
	w := newWorld(t, bin, func(c *processhosts.Config) { c.Backups = true }, pause(true))
	defer w.close(t)
	for _, step := range []struct {
		name   string
		voters int
		run    func(*world) error
	}{
		{"form", 3, func(w *world) error { return w.Launch(3) }},
		{"join", 4, func(w *world) error { return w.Scale(4) }},
		{"backup", 4, verifiedBackup},
		{"leave", 3, func(w *world) error { return w.Shrink(get(w.Leader(w.ctx))) }},
	} {
		r := w.play(t, scenario{name: step.name, within: 3 * time.Minute, run: step.run})
		if r.err != nil {
			result.Fatal(t, fmt.Errorf("%s: %w", step.name, r.err))
		}
		if members, err := w.Members(t.Context()); err != nil || members.Voters() != step.voters {
			t.Fatalf("%s: the members are %s, want %d voters (error: %v)", step.name, members, step.voters, err)
		}
		t.Logf("%s: %s", step.name, r.took.Round(time.Second))
	}
}

// verifiedBackup lets this machine's build restore a backup of the emulated agent. The restore needs a child
// process, which the kernel cannot start from a program for arm64.
func verifiedBackup(w *world) error {
	h := w.Hosts()[0]
	out := get(w.command(h, "backup", "now"))
	name := regexp.MustCompile(`snapshots/\S+`).FindString(out)
	if name == "" {
		return fmt.Errorf("quorumd backup now names no snapshot: %s", out)
	}
	_, err := w.commandOf(get(checkout.Build(w.ctx, "./cmd/quorumd", os.Stderr)), h, "backup", "verify", name)
	return err
}
