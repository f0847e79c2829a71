// Package assemble builds the agent of a node from its configuration, and runs it.
//
// The agent's loop needs the interfaces in [agent.Deps]. Other packages (lifecycle, units,
// agent/etcd and others) implement these interfaces, and do not import the loop. This package
// connects the implementations with the loop. [Run] reads the id of this instance, creates the
// implementations, and serves status, metrics and FleetLock requests while the loop runs.
package assemble

import (
	"context"
	"net"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/issuer"
	"github.com/quorumd/quorumd/agent/peer"
	"github.com/quorumd/quorumd/agent/policy"
	"github.com/quorumd/quorumd/agent/record"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/units"
)

// commonDeps returns the dependencies that members and workers share.
func (n *node) commonDeps(self policy.Self, p parts) agent.Deps {
	calls := awsCalls{group: p.aws.Group, instances: p.aws.Instances, heartbeat: p.aws.Heartbeat,
		complete: p.aws.Complete, writeTag: p.aws.WriteTag, deleteTag: p.aws.DeleteTag,
		replaceTag: p.aws.ReplaceTag, tagInstance: p.aws.TagInstance, tagged: p.aws.Tagged, region: p.aws.Region}
	all := agent.Deps{
		Metadata: p.metadata, Group: newTemplateWatch(calls, p.aws.Template), Hooks: calls, Tags: calls, MemberTags: calls,
		MemberReader: p.client, Members: memberChanger{p.client, &n.backups}, Lock: p.client,
		Peers:         &peerReader{client: peer.NewClient(n.certs.peer), cfg: n.cfg},
		Certs:         n.certs,
		Machine:       p.conn,
		RebootSources: n.rebootSources(p),
		Rebooters:     rebooters{state: p.conn.State, fleetLock: n.cfg.Listen.FleetLock, root: "/"}.find,
		Scripts: scriptRunner{cfg: n.cfg.Reboot, log: n.log,
			env: []string{"QUORUMD_INSTANCE=" + string(self.Instance), "QUORUMD_CLUSTER=" + p.cluster}},
		Notify: n.notify,
	}
	if e := n.cfg.Endpoint; e.Name != "" {
		all.Name = p.aws.Name(e.Name, e.Zone, e.TTL)
	}
	if n.cfg.Image.Parameter != "" {
		all.Image = p.aws
	}
	if c := n.cfg.Certificates; c.CA != "" {
		all.Certs = issuedCertificates{certificates: n.certs, files: c, issuer: p.issuer}
	}
	if u := n.cfg.Reboot.RequiredUnits; len(u) > 0 {
		all.InactiveUnits = func(ctx context.Context) ([]string, error) { return p.conn.Inactive(ctx, u) }
	}
	return all
}

// addMemberDeps adds the dependencies that control etcd on this node. It also removes
// initial-cluster-state=new from etcd's unit, in case an earlier agent process crashed before it
// removed this setting. Then it writes etcd's own settings for the next start of etcd.
func (n *node) addMemberDeps(ctx context.Context, all *agent.Deps, self policy.Self, p parts) error {
	if err := n.addBackups(ctx, all, self, p); err != nil {
		return err
	}
	unit := n.addEtcdDeps(all, self, p)
	if err := unit.RemoveNewState(ctx); err != nil {
		return err
	}
	unit.updateSettings(ctx)
	return nil
}

// addEtcdDeps adds the dependencies that observe and control etcd on this node. It changes nothing
// on the node.
func (n *node) addEtcdDeps(all *agent.Deps, self policy.Self, p parts) *etcdUnit {
	unit := &etcdUnit{conn: p.conn, dirs: units.Dirs{System: n.cfg.Systemd.SystemDir, Runtime: n.cfg.Systemd.RuntimeDir},
		cfg: n.cfg.Etcd, self: self, address: p.address, store: n.store, log: n.log,
		machine: func() (record.MachineID, string, error) { return ThisMachine(n.cfg.Systemd) }}
	if n.cfg.Certificates.CA != "" {
		unit.peerName = issuer.PeerName
	}
	all.Certs = n.checkMemberCertificates(all.Certs, unit)
	all.States, all.Unit, all.PortTaken = unit, unit, unit.portTaken
	all.Storage = &storage{store: n.store, dirs: unit.etcdDirs(), self: unit.self.Instance}
	all.Version = &units.EtcdVersion{Unit: n.cfg.Etcd.Unit, Command: n.cfg.Etcd.VersionCommand, Services: p.conn}
	next := successor{dirs: unit.etcdDirs(), self: self, etcd: all.Version, log: n.log}
	if b := n.backups.Load(); b != nil {
		next.store, b.dirs = b.store, unit.etcdDirs()
		unit.beforeStart = b.beforeStart
	}
	all.Successor = next
	unit.version = all.Version
	all.Snapshot = snapshotSaver{client: p.client, view: n.view(self), to: etcd.Snapshots{Dir: filepath.Join(n.cfg.StateDir, "snapshots"), Keep: keepSnapshots}}
	all.LocalEtcd = localEtcdReader{client: p.client, ports: etcdPorts(n.cfg.Etcd, self, p.address)}
	return unit
}

// addWorkerDeps adds the dependencies of a node without etcd. If the configuration has no
// endpoints, addWorkerDeps also starts the discovery of the members.
func (n *node) addWorkerDeps(ctx context.Context, g *errgroup.Group, all *agent.Deps, p parts) {
	all.States, all.Unit, all.Version = noEtcd{}, noEtcd{}, noEtcd{}
	all.Storage = workerStorage{&storage{store: n.store}}
	if len(n.cfg.Etcd.Endpoints) > 0 {
		return
	}
	find := byTag(n.cfg.Etcd, p.aws)
	if domain := n.cfg.Etcd.DiscoverySRV; domain != "" {
		find = etcd.BySRV(n.cfg.Etcd.ClientScheme(), domain, net.DefaultResolver.LookupSRV)
	}
	d := etcd.NewDiscovery(p.client, find, n.log)
	all.MemberReader = d
	g.Go(func() error { return d.Run(ctx) })
}

// byTag returns a function that finds the members' client URLs by the tag of their Auto Scaling
// group.
func byTag(e config.Etcd, aws *lifecycle.Client) func(context.Context) ([]string, error) {
	return func(ctx context.Context) ([]string, error) {
		urls, err := aws.TaggedAddresses(ctx, e.DiscoveryTag)
		for i, host := range urls {
			urls[i] = e.ClientURL(host)
		}
		return urls, err
	}
}
