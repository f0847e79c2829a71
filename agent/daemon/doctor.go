package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/backup/breakwatch"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/daemon/loop"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/member/platform"
	"github.com/quorumd/quorumd/agent/member/rollback"
	"github.com/quorumd/quorumd/agent/member/sampler"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/warn"
	"github.com/quorumd/quorumd/agent/status/doctor"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/units"
)

// Examine looks for problems of this node (quorumd doctor). It changes nothing on it, and also works if
// etcd and the agent are stopped. It creates an agent that only observes and decides.
func Examine(ctx context.Context, cfg config.Config, s Sources, b Build) ([]doctor.Finding, error) {
	n := &node{cfg: cfg, manifest: s.Manifest, build: b, log: slog.New(slog.DiscardHandler), registry: prometheus.NewRegistry(), store: record.Store{Dir: cfg.StateDir}}
	if found := n.outdatedFindings(); found != nil {
		return found, nil
	}
	n.register()
	rec, err := n.store.Load()
	if err != nil {
		return nil, err
	}
	if n.certs, err = member.NewCertSets(cfg.Etcd, n.log); err != nil {
		return nil, err
	}
	var denied denials
	on, err := platform.Open(ctx, cfg, platform.Options{Record: rec, Client: n.clientConfig(rec, denied.observe)})
	if e := (platform.UnidentifiedError{}); errors.As(err, &e) { // without the identity, nothing else can be examined
		return []doctor.Finding{{Word: string(e.Reason), Failed: true, Detail: err.Error()}}, nil
	}
	if r, refused := errors.AsType[platform.Refusal](err); refused {
		return []doctor.Finding{{Word: string(r.Reason), Failed: true, Detail: r.Error()}}, nil
	}
	if err != nil {
		return nil, err
	}
	defer on.Close()
	conn, err := units.Dial(ctx, units.Options{Log: n.log})
	if err != nil {
		return []doctor.Finding{{Word: string(model.SystemdUnavailable), Failed: true, Detail: err.Error()}}, nil
	}
	defer conn.Close()
	p := parts{Platform: on, conn: conn, address: on.ID.PrivateIP.String()}
	f, err := n.examine(ctx, on.ID, rec, p)
	if err != nil {
		return nil, err
	}
	f.Denied = denied.all()
	f.PortsLeft = portFindings(n.store, cfg.Listen)
	found := doctor.Examine(f)
	for i := range found {
		found[i].Journal = JournalOf(ctx, cfg, found[i].Word)
		if w := (model.Warning{Name: found[i].Word, Detail: found[i].Detail}); warn.RelaysLog(w) {
			found[i].Journal = []string{cmp.Or(sampler.WholeLine(ctx, cfg.Etcd.Unit, w), "the local etcd has not logged this recently")}
		}
	}
	return found, nil
}

// examine collects the facts for [doctor.Examine].
func (n *node) examine(ctx context.Context, id lifecycle.Identity, rec model.Record, p parts) (doctor.Facts, error) {
	if p.cluster = n.cfg.Cluster; p.cluster == "" {
		_, read := n.nameSource(p.AWS)
		found, err := read(ctx)
		if err != nil { // a missing permission is reported separately
			// Continue with a name that no cluster has, so that the examination finds no lock.
			found = "unknown-cluster-of-" + string(id.InstanceID)
		}
		p.cluster = etcd.KeyName(found)
	}
	self, err := n.self(id, p.cluster)
	if err != nil {
		return doctor.Facts{}, err
	}
	if self, err = n.connect(ctx, self, &p); err != nil {
		return doctor.Facts{}, err
	}
	defer p.client.Close()
	g, ctx := errgroup.WithContext(ctx)
	ctx, stop := context.WithCancel(ctx)
	all := n.assemble(self, p, 0) // read the launch template now, and not only after an hour
	all.findMembers(ctx, g)
	once := loop.New(loop.Options{Self: self, Policy: n.cfg.Policy(), Endpoints: n.cfg.Etcd.Endpoints,
		ClientURL: n.cfg.Etcd.ClientURL, Record: rec, Log: n.log}, all.Deps)
	saved, _ := breakwatch.Load(n.store, self.Instance) // ignore the error, because the agent replaces a damaged file
	once.SetBreaks(saved.Breaks)
	once.SetBackupKeys(model.BackupKeys{Encrypts: n.cfg.Backup.Encryption.On()})
	once.SetOutdatedFiles(rollback.Look(n.cfg.StateDir).Outdated())
	view, decision := once.Examine(ctx)
	f := doctor.Facts{Platform: n.cfg.Platform, Decision: decision, Certificates: view.Certificates.Value, Now: view.Now}
	f.AgentWarnings, f.AgentResponds = n.agentWarnings(ctx)
	f.Accepted = n.cfg.AcceptedWarnings
	f.FleetLock = n.fleetLockFacts()
	scripts := scriptRunner{cfg: n.cfg.Reboot}
	f.Scripts, f.MissingAbort = scripts.check(), scripts.missingAbort()
	hasUnit := !n.cfg.Worker() && !n.cfg.Etcd.HasOwner()
	if hasUnit {
		f.Units = conflictingUnits(ctx, p.conn, n.cfg)
	}
	if !n.cfg.Worker() {
		f.Unhealthy = !isHealthyVoter(ctx, p.client, view)
		if view.LocalEtcd.Value.Client.Answer == model.PortInconclusive {
			f.Refused = view.LocalHealth.Err
		}
		examineSettings(ctx, p.unit, n.cfg, view, &f)
		if !f.Unhealthy {
			f.Lacks = append(f.Lacks, lacksAuthentication(ctx, p.client, view)...)
		}
		if name := n.cfg.Etcd.Unit; hasUnit && doctor.NeedrestartRestarts(os.DirFS("/"), name) {
			f.Needrestart = doctor.Needrestart{Unit: name, Line: units.NeedrestartExclusion(name), File: units.NeedrestartFile}
		}
		if f.Store = n.tryStore(ctx, p, rec.Cluster); f.Store == nil {
			f.Encryption = n.examineEncryption(ctx, p, rec.Cluster)
		}
		f.FormerStores = n.examineFormerStores(ctx, p)
		f.Address, f.Zone = p.address, id.AZ
		f.Hosts = n.checkPorts(ctx, all.Platform, p.address, view)
		// Ignore an error, because SyncTime does not work on some file systems.
		f.Disk, _ = doctor.SyncTime(existingDir(n.cfg.Etcd.DataDir))
	}
	if p.AWS != nil {
		_ = p.AWS.CheckPermissions(ctx) // ignore the error, because denials.observe collects the missing permissions
		if c := n.cfg.Certificates; c.CA != "" {
			_, _ = p.AWS.Parameter(c.CA, c.KMSKey).Read(ctx)
		}
		f.ClockOffset = p.AWS.ClockOffset()
	}
	stop()
	if err := g.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		return f, err
	}
	return f, nil
}

// agentWarnings returns the warnings of this node's agent, or none if the agent does not respond.
func (n *node) agentWarnings(ctx context.Context) (out []model.Warning, responds bool) {
	ctx, cancel := context.WithTimeout(ctx, peer.Timeout)
	defer cancel()
	client := control.NewClient(n.cfg.Listen.Control)
	s, err := client.Status(ctx)
	if err != nil {
		return nil, false // the examination must also work without the agent
	}
	quiet, _ := client.QuietWarnings(ctx) // ignore the error, because an agent of an earlier release has none
	for _, w := range slices.Concat(s.Decision.Warnings, quiet) {
		out = append(out, model.Warning{Name: w.Name, Detail: w.Detail})
	}
	return out, true
}

// quietWarnings returns the warnings of the agent's newest decision that only quorumd doctor shows.
func (n *node) quietWarnings() []model.Warning {
	if p := n.published(); p != nil {
		return p.Decision.QuietWarnings
	}
	return nil
}

// checkPorts checks the ports between this node and the other nodes, in both directions.
func (n *node) checkPorts(ctx context.Context, group loop.Platform, address string, v model.View) []doctor.Host {
	var ids []model.InstanceID
	for _, i := range v.Group.Value.Instances {
		if i.ID != v.Self.Instance && (i.State == model.StateInService || i.State.Pending()) {
			ids = append(ids, i.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	found := v.Instances.Value
	if !n.cfg.Etcd.HasOwner() { // otherwise the view has all nodes, and the platform only this one
		var err error
		if found, err = group.Instances(ctx, ids); err != nil {
			return nil // a missing permission is reported separately
		}
	}
	var hosts []doctor.Host
	for _, id := range ids {
		if i := found[id]; i.State == model.InstanceRunning {
			in, _ := v.Group.Value.Find(id)
			hosts = append(hosts, doctor.Host{Instance: id, Address: i.Address, ClientHost: i.ClientHost, Zone: i.Zone, InService: in.State == model.StateInService})
		}
	}
	doctor.Try(ctx, hosts, []int{n.cfg.Etcd.ClientPort, n.cfg.Etcd.PeerPort, n.cfg.Listen.AgentPort()})
	doctor.TryLarge(ctx, hosts, n.cfg.Etcd.PeerPort)
	n.checkInbound(ctx, address, string(v.Self.Instance), hosts)
	return hosts
}

// pollAgainAfter is longer than the interval at which agents read each other's status.
const pollAgainAfter = 11 * time.Second

// checkInbound finds the agents that cannot connect to this node's agent. Each agent publishes
// whether its last request to this node succeeded. A single failure can be a short delay, or can be
// older than this node's boot. So checkInbound checks again after 11 seconds (pollAgainAfter).
func (n *node) checkInbound(ctx context.Context, address, self string, hosts []doctor.Host) {
	client := peer.NewClient(n.certs.Peer)
	fails := func(h doctor.Host) bool {
		s, err := peer.Fetch(ctx, client, n.cfg.AgentURL(h.Address))
		return err == nil && s.Fact(peer.FactAgent+self).TimedOut
	}
	// If this node's agent does not run, no other agent can poll it, and the failed polls show nothing
	// about the network.
	if _, err := peer.Fetch(ctx, client, n.cfg.AgentURL(address)); err != nil || !slices.ContainsFunc(hosts, fails) {
		return
	}
	select {
	case <-ctx.Done():
		return
	case <-time.After(pollAgainAfter):
	}
	for i, h := range hosts {
		hosts[i].Unreachable = fails(h)
	}
}

// existingDir returns dir or its closest parent that exists.
func existingDir(dir string) string {
	for dir != filepath.Dir(dir) {
		if _, err := os.Stat(dir); err == nil {
			break
		}
		dir = filepath.Dir(dir)
	}
	return dir
}

// conflictingUnits returns the active units that prevent etcd's unit from starting.
func conflictingUnits(ctx context.Context, conn *units.Conn, cfg config.Config) (out []doctor.Unit) {
	own, _ := conn.State(ctx, cfg.Etcd.Unit) // after an error, no process is known
	active := func(name string) bool {
		s, err := conn.State(ctx, name)
		alias := s.MainPID != 0 && s.MainPID == own.MainPID // in Debian, etcd2.service is another name of etcd.service
		return err == nil && s.LoadState == units.LoadStateLoaded && s.ActiveState == units.ActiveStateActive && !alias
	}
	for _, name := range []string{"etcd.service", "etcd2.service", "etcd-member.service"} {
		if name != cfg.Etcd.Unit && active(name) {
			out = append(out, doctor.Unit{Name: name, Why: fmt.Sprintf("it uses the ports of %s", cfg.Etcd.Unit)})
		}
	}
	return out
}

// denials collects the requests that AWS denied because of missing IAM permissions.
type denials struct {
	mu      sync.Mutex
	actions []string
}

func (d *denials) observe(service, operation, result string, _ time.Duration) {
	if result != lifecycle.ResultDenied {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.actions = append(d.actions, service+":"+operation)
}

func (d *denials) all() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	slices.Sort(d.actions)
	return slices.Compact(d.actions)
}

// isHealthyVoter reports whether this node's member is a healthy voter. A single probe can fail on
// a busy member, so isHealthyVoter repeats it for as long as etcdctl would wait.
func isHealthyVoter(ctx context.Context, client *etcd.Client, v model.View) bool {
	if h := v.LocalHealth; h.Known() && h.Value.Serves {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for {
		if h, err := client.Probe(ctx, v.Self.ClientURL); err == nil && h.Serves { // a learner never serves
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// JournalOf returns the last lines of the journal of the unit that a warning is about, or nil if
// the warning is about no unit. The lines can contain secrets, see [units.LastLines].
func JournalOf(ctx context.Context, cfg config.Config, warning string) []string {
	unit := map[string]string{model.WarnEtcdFailing: cfg.Etcd.Unit, model.WarnEtcdImageFailing: units.ImageUnit}[warning]
	if unit == "" {
		return nil
	}
	lines, err := units.LastLines(ctx, unit)
	if err != nil {
		return []string{fmt.Sprintf("cannot read the journal of %s: %v", unit, err)}
	}
	return lines
}

// examineSettings adds the facts about etcd's settings. If systemd does not respond, it adds nothing, because the
// agent's rules report that.
func examineSettings(ctx context.Context, unit *etcdunit.Unit, cfg config.Config, v model.View, f *doctor.Facts) {
	if unit.Config.HasOwner() { // the settings are the owner's business
		f.Lacks = doctor.Checklist(cfg, doctor.EtcdUnit{Sets: func(string) bool { return true }})
	} else if r, err := unit.ReviewSettings(ctx, cfg, v); err == nil {
		f.JoinObstacles, f.Settings = v.JoinObstacles.Value, r.Problems
		f.Lacks = doctor.Checklist(cfg, doctor.EtcdUnit{Sets: r.Sets, Compaction: r.Compaction, CorruptionChecks: r.CorruptionChecks})
	}
}
