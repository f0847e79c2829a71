package etcdunit

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/host/static"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// quorumd writes these drop-ins for etcd's unit. permanentDropIn has the settings for every start.
// firstDropIn exists only for the first start of an initial cluster. It changes the setting
// initial-cluster-state to new. systemd reads the drop-ins in the order of their names, so
// firstDropIn overrides permanentDropIn.
const (
	permanentDropIn = "90-quorumd.conf"
	firstDropIn     = "95-quorumd-first-start.conf"
)

// VersionReader reads which version of etcd a unit starts.
type VersionReader interface {
	Version(ctx context.Context) (string, error)
}

// Unit controls etcd's unit on this node. It sets the environment, allows or forbids the start,
// and starts and stops etcd.
type Unit struct {
	Conn    *units.Conn
	DropIns units.Dirs
	Config  config.Etcd
	Self    model.Self
	Address string // the address on this machine for peers
	// Ports are the URLs at which the agent checks this node's member.
	Ports etcd.Ports
	Store record.Store
	// PeerName is the common name that etcd requires in its peers' certificates. If it is empty, etcd
	// accepts any name.
	PeerName string
	Machine  func() (here record.MachineID, boot string, err error) // returns the ids of this machine and its boot
	// Version reads the version of etcd that the unit starts. If it is nil, the version is unknown.
	Version VersionReader
	Log     *slog.Logger
	// BeforeStart must succeed before etcd starts. It can be nil.
	BeforeStart func(context.Context) error
	// HasNewConfig reports whether quorumd.yaml has changed etcd's settings since the agent read it. It can be nil.
	HasNewConfig func() bool
	// OtherChanges names what else waits for a restart of the running etcd, such as a CA. It can be nil.
	OtherChanges func(context.Context) []string
	failures     unitFailures
	crashes      unitCrashes
	// DirChosen is set if an operator has named Config.DataDir, even if it equals the default.
	DirChosen bool

	// [NewUnit] sets the remaining fields.
	node      static.Node
	listed    bool // the node is an entry of a list
	routes    Routes
	addresses systemAddresses
	// gatewayFile is the issued certificate of etcd's gateway, or "".
	gatewayFile string

	settings writtenSettings
}

// Watch reports the unit's state and every change until ctx ends.
func (u *Unit) Watch(ctx context.Context, report func(model.Unit, error)) error {
	return u.Conn.Watch(ctx, u.Config.Unit, func(s units.UnitState, err error) { report(u.unitState(s, err), err) })
}

// State reads the unit's current state. A Docker container can outlive its unit. If etcd still runs
// after its unit has stopped, State reports that the unit is stopping.
func (u *Unit) State(ctx context.Context) (model.Unit, error) {
	s, err := u.Conn.State(ctx, u.Config.Unit)
	state := u.unitState(s, err)
	if err == nil && s.ActiveState != units.ActiveStateActive { // an active etcd has its image
		state.Download = u.Download(ctx)
	}
	if err != nil || !state.Stopped() {
		return state, err
	}
	_, runs, err := u.Dirs().InUse(ctx)
	if runs {
		state.Active, state.Sub = units.ActiveStateDeactivating, "etcd still runs"
	}
	return state, err
}

// Dirs returns the finder of etcd's directories.
func (u *Unit) Dirs() *Dirs {
	assumed := !u.DirChosen && u.Config.DataDir == config.Default().Etcd.DataDir
	d := &Dirs{unit: u.Config.Unit, configured: filepath.Clean(u.Config.DataDir), assumed: assumed, proc: "/proc", store: u.Store, systemd: u.Conn}
	if u.Config.HasOwner() {
		d.systemd = withoutUnit{u.Conn}
	}
	return d
}

// NextStart returns the settings with which the unit would start etcd now.
func (u *Unit) NextStart(ctx context.Context) (*launch.Etcd, error) {
	s, err := u.Conn.Service(ctx, u.Config.Unit)
	if err != nil {
		return nil, err
	}
	return launch.Read(s.Unit), nil
}

// unitState converts the result of a read of the unit, and counts the unit's failures.
func (u *Unit) unitState(s units.UnitState, err error) model.Unit {
	if err != nil {
		return model.Unit{}
	}
	state := model.Unit{Load: s.LoadState, Active: s.ActiveState, Sub: s.SubState, MainPID: s.MainPID, Job: s.JobID != 0,
		Failure: u.failures.observe(s, time.Now()), Crashes: u.crashes.observe(s, time.Now()), NewBoot: u.crashes.newBoot}
	if state.Failure != "" && s.Refused() { // systemd reports no failure, but such a change needs its fallback, too
		state.Active = units.ActiveStateFailed
	}
	state.LacksUser = state.Failure != "" && s.LacksUser()
	state.NewConfig = state.Failure != "" && u.HasNewConfig != nil && u.HasNewConfig()
	return state
}

// Allow permits systemd to start etcd without the agent, for example at boot. Stop withdraws this
// permission.
func (u *Unit) Allow(ctx context.Context) error {
	dirs, err := u.Dirs().Find(ctx)
	if err != nil {
		return err
	}
	here, boot, err := u.Machine()
	if err != nil {
		return err
	}
	return u.Store.AllowEtcd(here, boot, record.EtcdDirs(dirs))
}

// Start writes etcd's environment and starts etcd. It does not wait until etcd is ready, because
// etcd needs a quorum for that. Start writes no new settings if the member ran before quorumd was
// installed, or if the new settings would change the member's peer URL. These members start with
// the settings that they already have.
func (u *Unit) Start(ctx context.Context, how model.StartEtcd) error {
	vars, err := u.writeEnvironment(ctx, how)
	if err != nil {
		return err
	}
	// Reload even if the files did not change. If an earlier agent crashed after it wrote the
	// files, systemd still has the old environment, with which etcd could create a cluster of its
	// own.
	if err := u.Conn.Reload(ctx); err != nil {
		return err
	}
	u.UpdateSettings(ctx)
	if err := u.checkClosed(ctx); err != nil {
		return err
	}
	if err := u.checkFirstStart(ctx, vars); err != nil {
		return err
	}
	if err := u.Prepare(ctx); err != nil {
		return err
	}
	if err := u.Conn.ResetFailed(ctx, u.Config.Unit); err != nil {
		return err
	}
	// Use Restart, because it also works while systemd waits before an automatic restart.
	if err := u.Conn.Restart(ctx, u.Config.Unit); err != nil {
		return err
	}
	if how.New {
		return u.removeFirstDropIn(ctx)
	}
	return nil
}

// Prepare runs BeforeStart, and then allows the start.
func (u *Unit) Prepare(ctx context.Context) error {
	if u.BeforeStart != nil {
		if err := u.BeforeStart(ctx); err != nil {
			return err
		}
	}
	return u.Allow(ctx)
}

// Restart is like Start, for an etcd that can be running. The end of that run is no crash.
func (u *Unit) Restart(ctx context.Context, how model.StartEtcd) error {
	u.crashes.stops(false)
	u.failures.forget()
	return u.Start(ctx, how)
}

// ResumeTimeout limits the requests that start etcd again after a pause. It is shorter than the 30 s that
// systemd gives the agent to stop.
const ResumeTimeout = 20 * time.Second

// Resume starts etcd after a pause, and writes no settings. etcd must also start if ctx was canceled.
func (u *Unit) Resume(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ResumeTimeout)
	defer cancel()
	return errors.Join(u.Conn.ResetFailed(ctx, u.Config.Unit), u.Conn.Restart(ctx, u.Config.Unit))
}

// PortTaken reports whether a process possibly listens on this node's client port. Only a refused
// connection shows that the port is free.
func (u *Unit) PortTaken(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, port, _ := strings.Cut(u.Self.ClientURL, "://")
	conn, err := u.routes.Dial(ctx, port)
	if err == nil {
		conn.Close() // ignore the error, because nothing was sent
	}
	return !errors.Is(err, syscall.ECONNREFUSED)
}

// writeEnvironment writes the drop-ins with etcd's environment, and returns the variables that etcd must get.
func (u *Unit) writeEnvironment(ctx context.Context, how model.StartEtcd) ([]units.EnvVar, error) {
	rec, err := u.Store.Load()
	if err != nil {
		return nil, err
	}
	var rewrites bool
	if how.TLS, rewrites, err = u.stageFor(ctx, how, rec); err != nil {
		return nil, err
	}
	var vars []units.EnvVar
	if rewrites && !rec.Adopted && !u.peerURLChanged(rec) {
		dirs, err := u.Dirs().Find(ctx)
		if err != nil {
			return nil, err
		}
		unit, err := u.withoutDropIns(ctx)
		if err != nil {
			return nil, err
		}
		m := u.planMember(launch.Read(unit), dirs.Data, how)
		vars = m.wanted
		if err := u.write(permanentDropIn, false, m.written); err != nil {
			return nil, err
		}
	}
	if how.New {
		// Only this first start must have initial-cluster-state=new. If a later start had this setting
		// and found no data, etcd would create a second cluster.
		first := units.EnvVar{Name: "ETCD_INITIAL_CLUSTER_STATE", Value: "new"}
		vars = append(vars, first)
		if err := u.write(firstDropIn, true, []units.EnvVar{first}); err != nil {
			return nil, err
		}
	} else if _, err := u.DropIns.RemoveDropIn(u.dropIn(firstDropIn, true)); err != nil {
		return nil, fmt.Errorf("remove drop-in: %w", err)
	}
	return vars, nil
}

// peerURLChanged reports whether the configuration gives this node's voter a new peer URL, for
// example because an operator has set another port. The other members still use the old URL, so etcd
// must keep its old settings.
func (u *Unit) peerURLChanged(rec model.Record) bool {
	return !u.Self.OwnSettings && slices.ContainsFunc(rec.Voters, func(v model.Voter) bool {
		if u.Config.TLS != "" { // the stage has the scheme
			v.PeerURL = model.WithScheme(u.Config.PeerScheme(), v.PeerURL)
		}
		return v.Member == rec.Member && v.PeerURL != u.Self.PeerURL
	})
}

// checkFirstStart returns an error if etcd has no data yet, and its unit overrides quorumd's
// settings. etcd would then create a cluster of its own. Later starts are safe, because an etcd
// with data ignores these settings.
func (u *Unit) checkFirstStart(ctx context.Context, vars []units.EnvVar) error {
	dirs, err := u.Dirs().Find(ctx)
	if err != nil {
		return err
	}
	if data, err := datadir.Inspect(dirs); err != nil || !data.Empty {
		return err
	}
	next, err := u.NextStart(ctx)
	if err != nil {
		return err
	}
	return checkMembership(next, u.Config.Unit, vars)
}

// removeFirstDropIn removes initial-cluster-state=new as soon as etcd's process runs. The running
// process already has its environment, so it no longer needs the setting.
func (u *Unit) removeFirstDropIn(ctx context.Context) error {
	watch, cancel := context.WithCancel(ctx)
	defer cancel()
	up, skipped := false, units.UnitState{}
	err := u.Conn.Watch(watch, u.Config.Unit, func(s units.UnitState, err error) {
		switch {
		case err != nil:
		case s.MainPID != 0:
			up = true
			cancel()
		case s.Skipped():
			skipped = s
			cancel()
		}
	})
	if skipped.Skipped() {
		err := fmt.Errorf("start etcd: quorumd guard refused the start; %s shows why", shell.Command("journalctl -u", u.Config.Unit))
		if skipped.SetupFailed() {
			u.failures.observe(skipped, time.Now()) // the following reload deletes the exit status
			err = fmt.Errorf("start etcd: systemd cannot run the commands of %s: %s", u.Config.Unit, skipped.Cause())
		}
		return errors.Join(err, u.RemoveNewState(ctx))
	}
	if !up {
		return fmt.Errorf("wait for etcd's process: %w", err)
	}
	return u.RemoveNewState(ctx)
}

// RemoveNewState removes initial-cluster-state=new from etcd's unit, because only the first start
// of etcd must have this setting. The agent also calls RemoveNewState when the agent itself starts,
// in case an earlier agent has crashed before it removed the setting.
func (u *Unit) RemoveNewState(ctx context.Context) error {
	if _, err := u.DropIns.RemoveDropIn(u.dropIn(firstDropIn, true)); err != nil {
		return fmt.Errorf("remove drop-in: %w", err)
	}
	return u.Conn.Reload(ctx)
}

// Stop stops etcd and waits until it has stopped. If how.Pause is false, Stop also forbids later
// starts.
func (u *Unit) Stop(ctx context.Context, how model.StopEtcd) error {
	if !how.Pause {
		if err := u.Store.ForbidEtcd(); err != nil {
			return err
		}
	}
	u.crashes.stops(!how.Pause)
	if err := u.Conn.Stop(ctx, u.Config.Unit); err != nil {
		return err
	}
	u.failures.forget()
	dir, runs, err := u.Dirs().InUse(ctx)
	if err != nil || !runs {
		return err
	}
	return fmt.Errorf("stop etcd: %s has stopped, but a process still uses %s; find it with \"pgrep -a etcd\" and stop it, "+
		"on Flatcar with \"docker stop etcd-member\"", u.Config.Unit, dir)
}

func (u *Unit) dropIn(name string, runtime bool) units.DropIn {
	return units.DropIn{Unit: u.Config.Unit, Name: name, Runtime: runtime}
}

// MemberSettings returns the drop-in with which the agent has configured this node's member, or [os.ErrNotExist].
func (u *Unit) MemberSettings() ([]byte, error) {
	return os.ReadFile(u.DropIns.Path(u.dropIn(permanentDropIn, false)))
}

func (u *Unit) write(name string, runtime bool, vars []units.EnvVar) error {
	content, err := units.RenderEnvironment(vars)
	if err != nil {
		return fmt.Errorf("render %s: %w", name, err)
	}
	d := u.dropIn(name, runtime)
	d.Content = content
	if _, err := u.DropIns.WriteDropIn(d); err != nil {
		return fmt.Errorf("write drop-in: %w", err)
	}
	return nil
}

// environment returns etcd's settings for a member of an existing cluster. For the first start of
// an initial cluster, firstDropIn overrides ETCD_INITIAL_CLUSTER_STATE.
func (u *Unit) environment(how model.StartEtcd) []units.EnvVar {
	return u.environmentWith(how, u.carried())
}

func (u *Unit) environmentWith(how model.StartEtcd, carried map[string]string) []units.EnvVar {
	c := u.Config
	forClients := u.Address
	if u.node.ClientAddress.IsValid() {
		forClients = u.node.ClientAddress.String()
	}
	client := []string{c.ClientURL(forClients)}
	if ip := net.ParseIP(forClients); ip == nil || !ip.IsLoopback() {
		client = append(client, c.ClientURL("127.0.0.1"))
	}
	initial := make([]string, len(how.Initial))
	for i, m := range how.Initial {
		initial[i] = m.Name + "=" + m.PeerURL
	}
	vars := []units.EnvVar{
		{Name: "ETCD_NAME", Value: string(u.Self.Instance)},
		{Name: "ETCD_DATA_DIR", Value: filepath.Clean(c.DataDir)},
		{Name: "ETCD_INITIAL_ADVERTISE_PEER_URLS", Value: strings.Join(u.Self.PeerURLs(), ",")},
		{Name: "ETCD_ADVERTISE_CLIENT_URLS", Value: u.Self.ClientURL},
		{Name: "ETCD_LISTEN_PEER_URLS", Value: c.PeerURL(u.Address)},
		{Name: "ETCD_LISTEN_CLIENT_URLS", Value: strings.Join(client, ",")},
		// After a restart without a quorum, etcd does not serve its client port. The metrics port still
		// shows whether the member knows a leader.
		{Name: "ETCD_LISTEN_METRICS_URLS", Value: u.metricsURL()},
		{Name: "ETCD_INITIAL_CLUSTER", Value: strings.Join(initial, ",")},
		{Name: "ETCD_INITIAL_CLUSTER_STATE", Value: "existing"},
		{Name: "ETCD_STRICT_RECONFIG_CHECK", Value: "true"},
	}
	if how.Token != "" {
		vars = append(vars, units.EnvVar{Name: "ETCD_INITIAL_CLUSTER_TOKEN", Value: how.Token})
	}
	return u.atStage(how.TLS, withCarriedURLs(vars, carried))
}

// certificateVars returns the variables for the certificate files in quorumd's configuration. If
// the configuration names no files, etcd uses the files that its own unit names.
func certificateVars(c config.Etcd) (vars []units.EnvVar) {
	set := func(name, value string) { vars = append(vars, units.EnvVar{Name: name, Value: value}) }
	if cert, key := c.ServerPair(); cert != "" {
		set("ETCD_CERT_FILE", cert)
		set("ETCD_KEY_FILE", key)
	}
	if c.CertFile != "" {
		set("ETCD_TRUSTED_CA_FILE", c.CAFile)
		set("ETCD_CLIENT_CERT_AUTH", "true")
	}
	if c.PeerCAFile != "" {
		set("ETCD_PEER_CERT_FILE", c.PeerCertFile)
		set("ETCD_PEER_KEY_FILE", c.PeerKeyFile)
		set("ETCD_PEER_TRUSTED_CA_FILE", c.PeerCAFile)
		set("ETCD_PEER_CLIENT_CERT_AUTH", "true")
	}
	return vars
}
