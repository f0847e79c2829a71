package uninstall

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// This file finds what each kind of installation has put on a node.

const (
	guardFile = "10-quorumd-guard.conf"
	// initMark exists if quorumd init --nodes has installed the machine.
	initMark        = "/etc/quorumd/installed"
	environmentFile = "/etc/quorumd/agent.env"
	packagedProgram = "/usr/bin/quorumd"
	extension       = "/etc/extensions/quorumd.raw"
)

// guardsOf returns the guard among the drop-ins of etcd's unit. The other ones have etcd's settings, so they stay.
func guardsOf(etcd units.Service) []string {
	return slices.DeleteFunc(slices.Clone(etcd.Sources), func(path string) bool { return filepath.Base(path) != guardFile })
}

// planFiles adds the steps that delete files.
func (p *Plan) planFiles(ctx context.Context, etcd units.Service, guards []string, deleteCA bool) {
	n, unitDir := p.node, p.node.Config.Systemd.SystemDir
	reload := n.command("systemctl", "daemon-reload")
	p.delete(guards...)
	p.delete(unitDir+"/quorumd.service", unitDir+"/quorumd-shutdown.service", unitDir+"/quorumd-doctor.service")
	// Without the stamp, a later installation would take the saved checksums for the sign of a rollback.
	p.delete(filepath.Join(n.Config.StateDir, record.FilesFile), filepath.Join(n.Config.StateDir, record.IssuedFile), filepath.Join(unitDir, record.StampFile),
		filepath.Join(n.Config.StateDir, record.ClosedFile))
	if n.has(initMark) { // the directory of quorumd init has the original of agent.env
		p.delete(environmentFile, unitDir+"/quorumd.service.d/10-quorumd-environment.conf")
		if program := launch.Read(etcd.Unit).Program; filepath.IsAbs(program) {
			p.delete(filepath.Join(filepath.Dir(program), ".etcd-kept"))
		}
	}
	p.remove = append(p.remove, reload)
	switch {
	case n.has(extension):
		p.delete(extension, "/etc/quorumd/extension-enabled")
		p.remove = append(p.remove, n.command("systemd-sysext", "refresh"), reload)
	case !n.has(packagedProgram):
	case n.succeeds(ctx, "dpkg-query", "--search", packagedProgram):
		p.remove = append(p.remove, n.command("dpkg", "--remove", "quorumd"))
	case n.succeeds(ctx, "rpm", "--query", "quorumd"):
		p.remove = append(p.remove, n.command("rpm", "--erase", "quorumd"))
	default:
		p.delete(packagedProgram)
	}
	p.delete("/opt/bin/quorumd", "/usr/local/bin/quorumd")
	if deleteCA { // it is last, because a repeated run needs it
		p.delete(n.CAFiles()...)
	}
}

// CAFiles returns the files of this node that have the key of a CA: that of certificates.ca, and its archives.
func (n Node) CAFiles() []string {
	if !n.Config.Platform.Static() {
		return nil
	}
	return n.withArchives(n.Config.Certificates.CA)
}

// withArchives returns a file and its earlier versions, as far as they exist.
func (n Node) withArchives(path string) (paths []string) {
	if path == "" {
		return nil
	}
	dir, name := filepath.Split(path)
	entries, _ := os.ReadDir(filepath.Join(n.Root, dir)) // a directory that root cannot read has no files
	for _, e := range entries {
		if e.Name() == name || strings.HasPrefix(e.Name(), name+".") {
			paths = append(paths, dir+e.Name())
		}
	}
	return paths
}

// delete adds a step for each of the paths that exists.
func (p *Plan) delete(paths ...string) {
	for _, path := range paths {
		if isPlanned := slices.Contains(p.Steps(), "delete "+path); isPlanned || !p.node.has(path) {
			continue
		}
		p.remove = append(p.remove, step{"delete " + path, func(context.Context) error {
			path := filepath.Join(p.node.Root, path)
			if err := os.RemoveAll(path); err != nil {
				return err
			}
			return durable.SyncDir(filepath.Dir(path))
		}})
	}
}

func (n Node) has(path string) bool {
	_, err := os.Lstat(filepath.Join(n.Root, path))
	return err == nil
}

func (n Node) succeeds(ctx context.Context, argv ...string) bool {
	_, err := n.Run(ctx, argv...)
	return err == nil
}
