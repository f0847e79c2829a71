package etcdctl

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
)

// find returns the first program that knows the subcommand. For example, that of etcd 3.5 cannot cancel a downgrade.
func find(ctx context.Context, dataDir string, args []string) (string, error) {
	all := programs(dataDir)
	if len(all) == 0 {
		return "", fmt.Errorf("found no etcdctl, neither next to a running etcd that uses %s, nor in PATH: run this command as root, on a node whose etcd runs, or install etcdctl", dataDir)
	}
	if len(all) == 1 || len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return all[0], nil
	}
	knows := func(program string) bool { return exec.CommandContext(ctx, program, args[0], "--help").Run() == nil }
	return all[max(0, slices.IndexFunc(all, knows))], nil
}

// programs prefers the etcdctl next to the running etcd, which has its version. Fedora CoreOS and kubeadm have only
// that one, in etcd's container.
func programs(dataDir string) (all []string) {
	add := func(path string) {
		if program, err := exec.LookPath(path); err == nil {
			all = append(all, program)
		}
	}
	if process := etcdWith(datadir.DatabaseIn(dataDir)); process != "" {
		etcd, err := os.Readlink(filepath.Join(process, "exe"))
		if root := filepath.Join(process, "root"); err == nil && isProtected(root, nextTo(etcd)) {
			add(filepath.Join(root, nextTo(etcd)))
		}
	}
	add("etcdctl")
	if self, err := os.Executable(); err == nil && isProtected("/", nextTo(self)) { // sudo does not search /opt/bin
		add(nextTo(self))
	}
	return all
}

func nextTo(program string) string { return filepath.Join(filepath.Dir(program), "etcdctl") }

// isProtected reports whether a file below root, and each of its directories, belongs to root or to the caller.
// Otherwise etcd's user could choose what root runs.
func isProtected(root, path string) bool {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		var s syscall.Stat_t
		if syscall.Lstat(filepath.Join(root, path), &s) != nil || s.Uid != 0 && int(s.Uid) != os.Geteuid() {
			return false
		}
	}
	return true
}

// etcdWith returns the directory in /proc of the etcd that has a database open, or "". The name alone proves nothing,
// because each pod can give it to a process, and root would then run that pod's program.
func etcdWith(database string) string {
	db, err := os.Stat(database)
	if err != nil {
		return ""
	}
	isDatabase := func(path string) bool {
		file, err := os.Stat(path)
		return err == nil && os.SameFile(file, db)
	}
	processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, process := range processes {
		if name, _ := os.ReadFile(process + "/comm"); !strings.HasPrefix(string(name), "etcd") { // empty after its end
			continue
		}
		if files, _ := filepath.Glob(process + "/fd/*"); slices.ContainsFunc(files, isDatabase) {
			return process
		}
	}
	return ""
}
