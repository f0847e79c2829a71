package uninstall

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/quorumd/quorumd/units"
)

// This file is for a machine that has no member any more, so nothing needs its etcd or its keys.

// planRemoved turns etcd off, because it must not start without the guard.
func (p *Plan) planRemoved(ctx context.Context, etcd units.Service, deleteKeys bool) {
	n := p.node
	p.Removed = true
	p.remove = append(p.remove, n.command("systemctl", "disable", "--now", etcd.Name))
	p.planFiles(ctx, etcd, guardsOf(etcd), false)
	if deleteKeys {
		p.delete(n.KeyFiles()...)
	}
}

// KeyFiles returns the files with quorumd's secrets that exist. The node's certificates are last, because a repeated
// run asks the cluster with them.
func (n Node) KeyFiles() []string {
	c := n.Config
	all := slices.Concat(n.withArchives(c.Backup.Encryption.KeyFile), []string{environmentFile, c.Etcd.PasswordFile}, n.CAFiles())
	if c.Certificates.CA != "" {
		_, server, peer := c.Certificates.Files()
		all = append(all, c.Certificates.GatewayFile(), peer, server)
	}
	return slices.DeleteFunc(all, func(path string) bool { return !filepath.IsAbs(path) || !n.has(path) })
}

// CheckAgain repeats the checks of [NewPlan] that can change while the question waits.
func (p *Plan) CheckAgain(ctx context.Context) error {
	if !p.Removed {
		return p.node.CheckIdle(ctx)
	}
	if removed, _ := p.node.IsRemoved(ctx); !removed {
		return refuse("the cluster no longer confirms that this node has no member; repeat this command")
	}
	return nil
}
