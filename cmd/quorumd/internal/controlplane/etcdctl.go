package controlplane

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/certs"
)

// Etcdctl returns a command of etcdctl that connects to this node's member with the agent's credentials. Flags among
// the arguments override these, and so does an endpoint in the environment.
func (n Node) Etcdctl(ctx context.Context, args, environ []string) (*exec.Cmd, error) {
	program, err := n.findEtcdctl()
	if err != nil {
		return nil, err
	}
	e := n.config.Etcd
	hasFlag := func(name string) bool {
		return slices.ContainsFunc(args, func(a string) bool { return a == "--"+name || strings.HasPrefix(a, "--"+name+"=") })
	}
	var password string
	if e.PasswordFile != "" && !hasFlag("user") {
		if password, err = certs.NewSecret(e.PasswordFile).Read(); err != nil {
			return nil, fmt.Errorf("read etcd.password_file: %w", err)
		}
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append([]string{"ETCDCTL_ENDPOINTS=" + n.clientURL.String()}, environ...) // the later one of two counts
	// set gives etcdctl a variable, unless it has the flag. It refuses to have both.
	set := func(flag, value string) {
		variable := "ETCDCTL_" + strings.ToUpper(flag) + "="
		cmd.Env = slices.DeleteFunc(cmd.Env, func(v string) bool { return strings.HasPrefix(v, variable) })
		if value != "" && !hasFlag(flag) {
			cmd.Env = append(cmd.Env, variable+value)
		}
	}
	if hasFlag("endpoints") {
		set("endpoints", "")
	}
	set("cacert", e.CAFile)
	set("cert", e.CertFile)
	set("key", e.KeyFile)
	set("user", e.Username)
	set("password", password)
	return cmd, nil
}

// findEtcdctl prefers the program that lies next to the running etcd, in its container. kubeadm installs no other one.
func (n Node) findEtcdctl() (string, error) {
	if process := etcdWith(n.database()); process != "" {
		etcd, err := os.Readlink(filepath.Join(process, "exe"))
		if err == nil {
			if program, err := exec.LookPath(filepath.Join(process, "root", filepath.Dir(etcd), "etcdctl")); err == nil {
				return program, nil
			}
		}
	}
	program, err := exec.LookPath("etcdctl")
	if err != nil {
		return "", fmt.Errorf("found no etcdctl, neither next to a running etcd that uses %s, nor in PATH: run this command as root, on a node whose etcd runs", n.DataDir)
	}
	return program, nil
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
