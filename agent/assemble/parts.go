package assemble

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/quorumd/quorumd/agent"
	"github.com/quorumd/quorumd/agent/certs"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/fleetlock"
	"github.com/quorumd/quorumd/agent/host"
	"github.com/quorumd/quorumd/agent/peer"
	"github.com/quorumd/quorumd/agent/policy"
	"github.com/quorumd/quorumd/agent/record"
	"github.com/quorumd/quorumd/units"
)

// awsCalls implements the agent's interfaces for AWS. Its fields are single methods of a
// *lifecycle.Client. If an interface contained the client itself, the linker would keep every
// operation of the AWS SDK's clients, and the binary would be twice as large.
type awsCalls struct {
	group     func(context.Context) (policy.Group, error)
	instances func(context.Context, []policy.InstanceID) (map[policy.InstanceID]policy.Instance, error)
	heartbeat func(context.Context, string) error
	complete  func(context.Context, string, policy.HookResult) error
	writeTag  func(context.Context, string) error
	deleteTag func(context.Context, string) error

	replaceTag  func(ctx context.Context, old, replacement policy.ClusterID) error
	tagInstance func(context.Context, policy.ClusterID) error
	tagged      func(context.Context, policy.ClusterID) (map[policy.InstanceID]policy.TaggedInstance, error)
	region      func(context.Context) (policy.Region, error)
}

func (a awsCalls) Group(ctx context.Context) (policy.Group, error) { return a.group(ctx) }

func (a awsCalls) Instances(ctx context.Context, ids []policy.InstanceID) (map[policy.InstanceID]policy.Instance, error) {
	return a.instances(ctx, ids)
}

func (a awsCalls) Heartbeat(ctx context.Context, hook string) error { return a.heartbeat(ctx, hook) }

func (a awsCalls) Complete(ctx context.Context, hook string, r policy.HookResult) error {
	return a.complete(ctx, hook, r)
}

func (a awsCalls) WriteTag(ctx context.Context, v string) error { return a.writeTag(ctx, v) }

func (a awsCalls) DeleteTag(ctx context.Context, v string) error { return a.deleteTag(ctx, v) }

func (a awsCalls) ReplaceTag(ctx context.Context, old, replacement policy.ClusterID) error {
	return a.replaceTag(ctx, old, replacement)
}

func (a awsCalls) TagInstance(ctx context.Context, id policy.ClusterID) error {
	return a.tagInstance(ctx, id)
}

func (a awsCalls) Tagged(ctx context.Context, id policy.ClusterID) (map[policy.InstanceID]policy.TaggedInstance, error) {
	return a.tagged(ctx, id)
}

func (a awsCalls) Region(ctx context.Context) (policy.Region, error) { return a.region(ctx) }

// storage saves the agent's state, and reads and archives etcd's data.
type storage struct {
	store record.Store
	dirs  *etcdDirs
	self  policy.InstanceID
	// saved is the record on disk, or nil until it is first needed.
	saved atomic.Pointer[policy.Record]
}

// Save writes the record to disk.
func (d *storage) Save(r policy.Record) error {
	err := d.store.Save(r)
	if err == nil {
		d.saved.Store(&r)
	}
	return err
}

// peerReader reads the status that other agents publish.
type peerReader struct {
	client *http.Client
	cfg    config.Config
}

// agentURL returns the URL on which the agent of a host serves other agents.
func agentURL(cfg config.Config, host string) string {
	return cfg.Etcd.PeerScheme() + "://" + net.JoinHostPort(host, strconv.Itoa(cfg.Listen.AgentPort()))
}

// Peer reads the status of the agent on a host.
func (r *peerReader) Peer(ctx context.Context, host string) (policy.Peer, error) {
	return peer.FetchPeer(ctx, r.client, agentURL(r.cfg, host))
}

// localEtcdReader checks this node's own member.
type localEtcdReader struct {
	client *etcd.Client
	ports  etcd.Ports
}

// LocalEtcd returns the member's current state.
func (r localEtcdReader) LocalEtcd(ctx context.Context) policy.LocalEtcd {
	return r.client.LocalEtcd(ctx, r.ports)
}

// snapshotSaver saves snapshots of this node's member.
type snapshotSaver struct {
	client *etcd.Client
	view   func() policy.View // returns the newest observations
	to     etcd.Snapshots
}

// Snapshot saves a snapshot and returns its path.
func (s snapshotSaver) Snapshot(ctx context.Context) (string, error) {
	v := s.view()
	return s.client.Snapshot(ctx, v.MemberURL(), s.to, time.Now())
}

// keepSnapshots is how many snapshots stay in state_dir.
const keepSnapshots = 3

// etcdPorts returns the URLs on which this node's member listens.
func etcdPorts(c config.Etcd, self policy.Self, address string) etcd.Ports {
	return etcd.Ports{Client: self.ClientURL, Peer: self.PeerURL,
		Metrics: "http://" + net.JoinHostPort(address, strconv.Itoa(c.MetricsPort))}
}

// certificates contains the certificate files for etcd's client port and for its peer port. A field
// is nil if the configuration names no CA for the port.
type certificates struct{ client, peer *certs.Set }

func newCertificates(c config.Etcd, log *slog.Logger) (out certificates, err error) {
	if c.CAFile != "" {
		if out.client, err = certs.New(certs.Files{CA: c.CAFile, Cert: c.CertFile, Key: c.KeyFile}, log); err != nil {
			return out, err
		}
	}
	if c.PeerCAFile != "" {
		out.peer, err = certs.New(certs.Files{CA: c.PeerCAFile, Cert: c.PeerCertFile, Key: c.PeerKeyFile}, log)
	}
	out.client.AddMemberNames(c.MemberNames...)
	out.peer.AddMemberNames(c.MemberNames...)
	return out, err
}

// Certificates returns the current state of all files, and the rejected certificates of servers.
func (c certificates) Certificates() []policy.Certificate {
	var out []policy.Certificate
	seen := map[string]bool{}
	for _, set := range []*certs.Set{c.client, c.peer} {
		if set == nil {
			continue
		}
		for _, f := range set.Certificates() {
			if !seen[f.File] {
				seen[f.File] = true
				out = append(out, policy.Certificate{File: f.File, NotAfter: f.NotAfter, Problem: f.Problem})
			}
		}
	}
	for _, why := range c.rejected() {
		out = append(out, policy.Certificate{Rejected: why})
	}
	return out
}

// scheduledEvery is how often the agent reads EC2's scheduled events. That is often enough, because
// EC2 announces an event days before it happens.
const scheduledEvery = time.Minute

// rebootSources returns the reboot sources that the configuration enables.
func (n *node) rebootSources(p parts) map[policy.RebootSource]agent.RebootWatcher {
	r := n.cfg.Reboot
	out := map[policy.RebootSource]agent.RebootWatcher{}
	for source, watch := range map[policy.RebootSource]agent.RebootWatcherFunc{
		policy.RebootSourceUpdateEngine: p.conn.WatchUpdateReboot,
		policy.RebootSourceRequiredFile: host.Marker{Path: r.SentinelFile}.Watch,
		policy.RebootSourceSentinel:     pollEvery(r.SentinelInterval, host.Sentinel{Command: r.SentinelCommand, Log: n.log}.Required),
		policy.RebootSourceScheduledEvents: pollEvery(scheduledEvery, func(ctx context.Context) (policy.RebootSignal, error) {
			return p.metadata.ScheduledReboot(ctx, r.ScheduledEventLead)
		}),
	} {
		if r.HasSource(source) {
			out[source] = watch
		}
	}
	return out
}

// pollEvery returns a watcher that calls the function read immediately, and then at the given
// interval.
func pollEvery(interval time.Duration, read func(context.Context) (policy.RebootSignal, error)) agent.RebootWatcherFunc {
	return func(ctx context.Context, report func(policy.RebootSignal, error)) error {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for ctx.Err() == nil {
			report(read(ctx))
			select {
			case <-ctx.Done():
			case <-tick.C:
			}
		}
		return ctx.Err()
	}
}

// scriptRunner runs the operator's scripts before and after a reboot.
type scriptRunner struct {
	cfg config.Reboot
	env []string
	log *slog.Logger
}

// Run runs the operator's scripts in pre-reboot.d or in post-reboot.d.
func (s scriptRunner) Run(ctx context.Context, when policy.ScriptsWhen) error {
	return s.in(when).Run(ctx)
}

// Any reports whether Run has something to do.
func (s scriptRunner) Any(when policy.ScriptsWhen) bool { return s.in(when).Any() }

func (s scriptRunner) in(when policy.ScriptsWhen) host.Scripts {
	return host.Scripts{Dir: filepath.Join(s.cfg.ScriptsDir, string(when)+".d"), Each: s.cfg.ScriptTimeout, Whole: 3 * s.cfg.ScriptTimeout,
		Env: append([]string{"QUORUMD_WHEN=" + string(when)}, s.env...), Log: s.log}
}

// fleetLock passes the requests of FleetLock clients to the agent's loop. Before the loop exists,
// each request gets an error.
type fleetLock struct{ loop *atomic.Pointer[agent.Agent] }

// PreReboot implements fleetlock.Lock. It requests the lock for a client that wants to reboot this
// machine.
func (f fleetLock) PreReboot(ctx context.Context, c fleetlock.Client) (fleetlock.Outcome, error) {
	return f.submit(func(a *agent.Agent) (policy.AnswerRequest, error) { return a.PreReboot(ctx, c.ID, c.Group) })
}

// SteadyState implements fleetlock.Lock. It releases the lock of a client that no longer needs it.
func (f fleetLock) SteadyState(ctx context.Context, c fleetlock.Client) (fleetlock.Outcome, error) {
	return f.submit(func(a *agent.Agent) (policy.AnswerRequest, error) { return a.SteadyState(ctx, c.ID, c.Group) })
}

func (f fleetLock) submit(call func(*agent.Agent) (policy.AnswerRequest, error)) (fleetlock.Outcome, error) {
	loop := f.loop.Load()
	if loop == nil {
		return fleetlock.Outcome{}, errTooEarly
	}
	ans, err := call(loop)
	if err != nil {
		return fleetlock.Outcome{}, err
	}
	return fleetlock.Outcome{OK: ans.OK, Reason: string(ans.Reason), Detail: strings.TrimSpace(ans.Answer)}, nil
}

// ThisMachine returns the ids of this machine and of its current boot. Some ids come from the
// hardware, so they identify the machine even if its disk was copied to another machine.
func ThisMachine(c config.Systemd) (here record.MachineID, boot string, err error) {
	if boot, err = units.BootID(c.BootIDFile); err != nil {
		return here, "", err
	}
	if here.ID, err = units.MachineID(c.MachineIDFile); err != nil {
		return here, "", err
	}
	here.Product, here.AssetTag, err = units.Hardware(c.DMIDir)
	return here, boot, err
}
