package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/breakwatch"
	"github.com/quorumd/quorumd/agent/backup/upload"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/daemon/loop"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/grants"
	"github.com/quorumd/quorumd/agent/host"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/member/platform"
	"github.com/quorumd/quorumd/agent/member/rollback"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
	"github.com/quorumd/quorumd/agent/status/eventsync"
	"github.com/quorumd/quorumd/agent/tls/cachange"
	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/units"
)

// Build identifies the binary of the agent.
type Build struct {
	Version  string `json:"version"`
	Revision string `json:"revision"`
	Go       string `json:"go"`
}

// Run runs the agent until ctx ends.
func Run(ctx context.Context, cfg config.Config, b Build, log *slog.Logger) error {
	return RunFromFile(ctx, cfg, nil, b, log)
}

// RunFromFile is like [Run]. The function reload reads the configuration again, so that the agent can say when it
// needs a restart. It can be nil.
func RunFromFile(ctx context.Context, cfg config.Config, reload func() (config.Config, error), b Build, log *slog.Logger) error {
	return RunWith(ctx, cfg, Sources{Reload: reload}, b, log)
}

// Sources let the agent read files again while it runs. Each of them can be zero.
type Sources struct {
	// ConfigFile is the absolute path of the configuration. Without it, the agent does not watch its files for a rollback.
	ConfigFile string
	// Reload is the parameter of [RunFromFile].
	Reload func() (config.Config, error)
	// OwnersURLs returns the values of [config.EtcdListenOptions] for an etcd that has an owner, as far as they are known.
	OwnersURLs func() []string
	// Manifest compares the configuration with the file from which that owner runs etcd.
	Manifest func() model.Manifest
}

// RunWith is like [Run], with further sources.
func RunWith(ctx context.Context, cfg config.Config, s Sources, b Build, log *slog.Logger) error {
	limitRuntime()
	n := &node{cfg: cfg, loaded: cfg, reload: s.Reload, configFile: s.ConfigFile, ownersURLs: s.OwnersURLs, manifest: s.Manifest, build: b, started: time.Now(), log: log, registry: prometheus.NewRegistry(), store: record.Store{Dir: cfg.StateDir, Memory: &record.Memory{}}}
	err := n.run(ctx)
	if err != nil && ctx.Err() == nil {
		n.log.Error("agent stopped", "error", err)
		return err
	}
	n.log.Info("agent stopped")
	return nil
}

// node is one agent process.
type node struct {
	cfg config.Config
	// loaded is the configuration as it was read, and reload reads it again.
	loaded   config.Config
	reload   func() (config.Config, error)
	build    Build
	started  time.Time
	log      *slog.Logger
	registry *prometheus.Registry
	store    record.Store
	lock     *record.Lock
	notify   units.Notifier
	// awsRequests counts the requests to AWS.
	awsRequests *prometheus.CounterVec

	certs member.CertSets

	configFile string
	files      *rollback.Watch // nil without configFile

	downtime events.Downtime

	ports      *portKeeper
	ownersURLs func() []string // see [Sources]
	manifest   func() model.Manifest

	// waitingFor is what the agent waits for before its first decision, or nil.
	waitingFor atomic.Pointer[wait]
	// The following fields are nil until the agent has read its instance id and the cluster's name.
	// backups is also nil if no backups are configured.
	loop    atomic.Pointer[loop.Agent]
	etcd    atomic.Pointer[etcd.Client]
	backups atomic.Pointer[upload.Backups]
	breaks  atomic.Pointer[breakwatch.Watch]
	events  atomic.Pointer[eventsync.Keeper]
	// ca is also nil if the agents issue no certificates.
	ca atomic.Pointer[cachange.Observer]
	// caState is nil unless the CA can still count as unused.
	caState atomic.Pointer[lifecycle.CAState]

	changingAccess sync.Mutex
	// applications is nil until the cluster has one.
	applications atomic.Pointer[grants.List]
}

func (n *node) run(ctx context.Context) error {
	lock, err := n.store.Lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	n.lock = lock
	rec, err := n.store.Load()
	if err != nil {
		return err
	}
	if l := rec.Terminating; l != nil && l.Since.After(time.Now()) {
		l.Since = time.Now() // the clock was set back after the termination notice was saved
	}
	n.checkFiles()
	n.keepClosed()
	if n.certs, err = member.NewCertSets(n.cfg.Etcd, n.log); err != nil {
		return err
	}
	if n.cfg.Etcd.AllowsPlainText() && n.store.IsClosed() { // until the member's first round
		n.certs.SetUse(certs.Always)
	}
	if n.cfg.Certificates.CA != "" && n.certs.Peer != nil { // other agents can connect before the first issue
		n.certs.Peer.ExpectIssue()
	}
	n.register()
	n.log.Info("agent starts", "version", n.build.Version, "state_dir", n.cfg.StateDir, "etcd_unit", n.cfg.Etcd.Unit)

	g, ctx := errgroup.WithContext(ctx)
	left, err := n.listen(ctx, g, n.etcdListens(ctx))
	if err != nil {
		return err
	}
	n.keepPulse(ctx, g)
	g.Go(func() error { return n.yieldPorts(ctx) })
	g.Go(func() error { return n.waitAndRun(ctx, g, rec, left) })
	g.Go(func() error {
		<-ctx.Done()
		return n.notify.Stopping()
	})
	return g.Wait()
}

// waitAndRun reads the instance's identity and the cluster's name, then runs the loop. It adds the services
// in left to g when their ports are available.
func (n *node) waitAndRun(ctx context.Context, g *errgroup.Group, rec model.Record, left []service) error {
	on, err := platform.Open(ctx, n.cfg, platform.Options{Record: rec, Memory: n.store.Memory, Log: n.log,
		Metadata: lifecycle.MetadataConfig{Observe: n.observeAWS}, Client: n.clientConfig(rec, n.observeAWS),
		OthersHaveQuorum: func(ctx context.Context, p platform.Platform) bool { return othersHaveQuorum(ctx, n.cfg, p, rec) },
		Retry: func(ctx context.Context, needed platform.Need, step func(context.Context) error) error {
			_, err := await(ctx, n, needed, func(ctx context.Context) (struct{}, error) { return struct{}{}, step(ctx) })
			return err
		}})
	if err != nil {
		return err
	}
	defer on.Close()
	id, aws := on.ID, on.AWS
	if err := n.awaitRestore(ctx, rec.Instance != "" && rec.Instance != id.InstanceID); err != nil {
		return err
	}
	cluster, err := n.clusterName(ctx, aws, id.InstanceID)
	if err != nil {
		return err
	}
	self, err := n.self(id, cluster)
	if err != nil {
		return err
	}
	n.log = n.log.With("instance", string(self.Instance), "cluster", cluster)
	conn, err := units.Dial(ctx, units.Options{Log: n.log, Origin: n.started, PackageManagers: host.Packages{Root: "/"}.Busy})
	if err != nil {
		return err
	}
	defer conn.Close()
	renewal, err := n.issuer(ctx, on, &etcdunit.Unit{Conn: conn})
	if err != nil {
		return err
	}
	if renewal != nil && aws != nil { // a CA in a file is no evidence of a cluster
		if self.CACreated, err = n.caAsWitness(ctx, aws, rec, renewal.CACreated()); err != nil {
			return err
		}
	}
	p := parts{Platform: on, conn: conn, address: id.PrivateIP.String(), cluster: cluster, issuer: renewal}
	if self, err = n.connect(ctx, self, &p); err != nil {
		return err
	}
	defer p.client.Close()
	err = n.openLeft(ctx, g, left, func(ctx context.Context) bool {
		_, err := p.client.Probe(ctx, self.ClientURL)
		return err == nil
	})
	if err != nil {
		return err
	}
	n.etcd.Store(p.client)
	return n.runLoop(ctx, self, rec, p)
}

// parts has the platform, the clients for etcd and systemd, and the properties of this node.
type parts struct {
	platform.Platform
	client  *etcd.Client
	conn    *units.Conn
	unit    *etcdunit.Unit // nil on a worker
	address string
	cluster string
	issuer  *issuer.Issuer // nil if the agents issue no certificates
	// backupStore is nil in a command, and on a node that makes no backups.
	backupStore *backup.Store
}

// runLoop runs the agent's loop until ctx ends.
func (n *node) runLoop(ctx context.Context, self model.Self, rec model.Record, p parts) error {
	watchdog, err := n.notify.WatchdogInterval()
	if err != nil {
		n.log.Warn("cannot read the watchdog interval", "error", err)
	}
	if p.backupStore, err = n.openForUploads(ctx, p); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	n.store.Remember(n.lock)
	if p.issuer != nil {
		g.Go(func() error { return p.issuer.Run(ctx) })
	}
	all, breaks := n.assemble(self, p, lifecycle.TemplateEvery), n.newBreakWatch(ctx, self, p)
	if p.backupStore != nil {
		jobs := n.newBackups(self, p, breaks)
		all.Backups = jobs
		n.backups.Store(jobs.Backups)
	}
	all.findMembers(ctx, g)
	n.mountVolume(ctx, g, all.volume)
	if err := all.takeControl(ctx); err != nil {
		return err
	}
	if !n.cfg.Worker() && n.cfg.Cluster == "" {
		names := newNameWatch(all.Platform, p.cluster, n.hasMember)
		all.Platform = names
		g.Go(func() error { return names.wait(ctx) })
	}
	if p.issuer != nil {
		n.observeCA(ctx, g, p)
		if !n.cfg.Etcd.HasOwner() {
			g.Go(func() error { followGatewayFile(ctx, p.issuer, p.unit); return nil })
		}
	}
	crashes := 0
	if p.unit != nil {
		crashes = p.unit.KeepCrashes()
	}
	recorder, stopEvents := n.keepEvents(self, p)
	defer stopEvents()
	running := loop.New(loop.Options{
		Self: self, Policy: n.cfg.Policy(), Poll: n.cfg.Lifecycle.PollInterval, Endpoints: n.cfg.Etcd.Endpoints,
		ClientURL: n.cfg.Etcd.ClientURL, Watchdog: watchdog, Record: rec, Crashes: crashes, Log: n.log, Metrics: n.registry, Origin: n.started,
		Events: recorder,
	}, all.Deps)
	running.SetBreaks(breaks.Breaks())
	running.SetSettings(n.loaded.SharedSettings())
	running.SetEarlierReturns(n.store.LoadReturns())
	n.watchBackupKeys(ctx, g, running)
	n.watchFiles(ctx, g, running)
	n.loop.Store(running)
	n.watchBreaks(ctx, g, breaks)
	if mayHaveOwnStore(n.cfg) {
		g.Go(func() error { n.noteOtherBackups(ctx); return nil })
		g.Go(func() error { n.noteLaterLog(ctx); return nil })
	}
	g.Go(func() error { n.testRestores(ctx, self, p); return nil })
	g.Go(func() error { n.linkRestored(ctx, rec.Cluster); return nil })
	go n.recordSuccession(ctx) // reads etcd's disk, which must not delay the end of the agent if it hangs
	if !n.cfg.Worker() {
		go n.noteReturns(ctx) // a disk that hangs must not delay the end of the agent
	}
	if all.Control != nil {
		g.Go(func() error { n.followDefaults(ctx, p); return nil })
	}
	if !n.cfg.Worker() && !n.cfg.Etcd.HasOwner() {
		g.Go(func() error { n.followAccess(ctx, p.client, recorder); return nil })
	}
	g.Go(func() error { n.endRestore(ctx); return nil })
	g.Go(func() error { return running.Run(ctx) })
	return g.Wait()
}

// submit passes an operator's request to the loop.
func (n *node) submit(ctx context.Context, r model.Request) (model.AnswerRequest, error) {
	running := n.loop.Load()
	if running == nil {
		return model.AnswerRequest{}, errTooEarly
	}
	return running.Submit(ctx, r)
}

// etcdForOperator returns the client for an operator's request, or nil while the agent starts. It connects again
// first, because the operator can have just restarted the only member.
func (n *node) etcdForOperator(ctx context.Context) *etcd.Client {
	client := n.etcd.Load()
	if client != nil {
		client.Reconnect(ctx)
	}
	return client
}

// readLocks reads the locks of all groups.
func (n *node) readLocks(ctx context.Context) ([]model.Lock, error) {
	client := n.etcdForOperator(ctx)
	if client == nil {
		return nil, errTooEarly
	}
	return client.Locks(ctx)
}

// requestDefrags requests the defragmentation of all members, and returns their instances.
func (n *node) requestDefrags(ctx context.Context) ([]model.InstanceID, error) {
	client := n.etcdForOperator(ctx)
	if client == nil {
		return nil, errTooEarly
	}
	ids, err := client.RequestDefrags(ctx)
	if errors.Is(err, rpctypes.ErrNoSpace) {
		return nil, fmt.Errorf("%w: %w", control.ErrNoSpace, err)
	}
	return ids, err
}

var errTooEarly = errors.New("the agent is still starting; to see what it waits for, run: quorumd status")

// timeline returns the events for the status page.
func (n *node) timeline(public bool) any {
	if running := n.loop.Load(); running != nil {
		return running.Timeline(public)
	}
	return []loop.Event{}
}

// status returns the agent's status, as other agents read it, or nil before the first decision.
func (n *node) status() *peer.Status { return n.statusBy(peer.FromPass) }

func (n *node) briefStatus() *peer.Status { return n.statusBy(peer.BriefFromPass) }

func (n *node) statusBy(convert func(model.View, model.Decision, peer.Identity) peer.Status) *peer.Status {
	running := n.loop.Load()
	if running == nil {
		return nil
	}
	p := running.Published()
	if p == nil {
		return nil
	}
	s := convert(p.View, p.Decision, peer.Identity{Sequence: p.Seq, Quorumd: n.build.Version, Platform: n.cfg.Platform.Kind,
		AgentURL: n.cfg.AgentURL})
	if k := n.events.Load(); k != nil {
		s.ServesSince = k.Recorder.ServesSince().UTC()
	}
	if o := n.ca.Load(); o != nil {
		s.SetCAAnswer(o.Issuer.StoreAnswer())
	}
	return &s
}

// register adds the metrics of the process. The loop registers its own metrics.
func (n *node) register() {
	info := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "quorumd_build_info", Help: "Always 1. The labels show the version of the agent."}, []string{"version", "revision", "goversion"})
	info.WithLabelValues(n.build.Version, n.build.Revision, n.build.Go).Set(1)
	n.awsRequests = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "quorumd_aws_requests_total", Help: "Requests to AWS, including instance metadata, by result."},
		[]string{"service", "operation", "result"})
	n.registry.MustRegister(info, n.awsRequests, accessMetrics{n}, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
}

func (n *node) observeAWS(service, operation, result string, _ time.Duration) {
	n.awsRequests.WithLabelValues(service, operation, result).Inc()
}

func (n *node) self(id lifecycle.Identity, cluster string) (model.Self, error) {
	boot, err := units.BootID(n.cfg.Systemd.BootIDFile)
	if err != nil {
		return model.Self{}, err
	}
	machine, err := units.MachineID(n.cfg.Systemd.MachineIDFile)
	if err != nil {
		return model.Self{}, err
	}
	return model.Self{Instance: id.InstanceID, ClusterName: cluster, Machine: machine, Boot: boot, OS: units.OSName("/etc/os-release"), Address: id.PrivateIP.String()}, nil
}

// connect adds etcd's unit and a client for etcd to p. It returns self with the URLs of this node's member.
func (n *node) connect(ctx context.Context, self model.Self, p *parts) (_ model.Self, err error) {
	var ports etcd.Ports
	if !n.cfg.Worker() {
		p.unit = etcdunit.NewUnit(ctx, p.conn, n.cfg, p.Node(), self, n.log)
		self, p.unit.Store = p.unit.Self, n.store
		p.unit.HasNewConfig, p.unit.BeforeStart = n.newConfigCheck(), n.beforeStart(p.issuer)
		ports = p.unit.Ports
		n.keepPlainText(ctx, p.unit)
	}
	p.client, err = etcd.New(etcd.Config{Cluster: p.cluster, Group: n.cfg.LockGroup(), Self: self, TLS: n.certs.Client, PeerTLS: n.certs.Peer, MetricsURL: ports.Metrics,
		Username: n.cfg.Etcd.Username, PasswordFile: n.cfg.Etcd.PasswordFile, DialContext: p.unit.Routes().Dial, Log: n.log})
	return self, err
}
