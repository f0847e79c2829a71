//go:build linux

package processhosts

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/fakesystemd"
	"github.com/quorumd/quorumd/units"
)

// The units of every host.
const (
	EtcdUnit  = "etcd-member.service"
	AgentUnit = "quorumd.service"
)

// Host is the machine of one instance.
type Host struct {
	ID   string // the instance id
	Name string // "h1", "h2", ... in order of launch
	Addr netip.Addr
	Dir  string                       // directory with the host's disks
	Logs struct{ Agent, Etcd string } // paths of the log files
	// Quorumd is the path of the agent in the host's units.
	Quorumd string

	fleet    *Fleet
	metadata string // URL of instance metadata
	etcd     string // path of the host's etcd
	group    string // the group that has launched the instance
	ports    portSet
	volume   string // where the inherited data directory was before the launch, or ""
	parsed   parsedLines
	platform string // the lines of the configuration that select the platform; "" for AWS

	// power is locked while the machine boots or is switched off. A power-off waits for the
	// functions that Fleet.Follow has registered, and these functions can call Machine. So Machine
	// must not lock power, or it would wait for the power-off forever.
	power         sync.Mutex
	gone          bool                   // the instance has ended, so the host never boots again
	logs          []*os.File             // open log files
	proxies       []interface{ close() } // proxies in front of the host's etcd
	stopWaiting   func()                 // stops rebootOnRequest; nil while the machine is off
	failsNextBoot atomic.Bool            // the machine stays off after its next reboot

	mu      sync.Mutex
	machine *fakesystemd.Host // nil while the machine is off
}

// ClientURL returns the client URL of the host's etcd.
func (h *Host) ClientURL() string {
	return hostURL(h.fleet.cfg.Security.clientScheme(), h.Addr, h.ports.client)
}

// StatusURL returns the URL at which the host's agent publishes its status.
func (h *Host) StatusURL() string {
	return hostURL(h.fleet.cfg.Security.peerScheme(), h.Addr, h.ports.agentPeer) + "/v1/status"
}

// FleetLockURL returns the base URL for the host's FleetLock clients.
func (h *Host) FleetLockURL() string { return httpURL(h.Addr, h.ports.fleetLock) + "/" }

// RebootRequiredFile returns the path of the host's /run/reboot-required. The host requires a
// reboot while this file exists. A boot deletes the file.
func (h *Host) RebootRequiredFile() string {
	return filepath.Join(h.systemdDirs().Runtime, "reboot-required")
}

// MetricsURL returns the URL of the agent's metrics.
func (h *Host) MetricsURL() string { return httpURL(h.Addr, h.ports.agentMetrics) + "/metrics" }

// ControlSocket returns the path of the socket on which the agent accepts an operator's requests.
func (h *Host) ControlSocket() string { return filepath.Join(h.Dir, "control") }

// ConfigFile returns the path of the agent's configuration file.
func (h *Host) ConfigFile() string { return filepath.Join(h.Dir, "quorumd.yaml") }

// StateDir returns the agent's state directory.
func (h *Host) StateDir() string { return filepath.Join(h.Dir, "state") }

// DataDir returns etcd's data directory.
func (h *Host) DataDir() string { return filepath.Join(h.Dir, "etcd") }

// Machine returns the simulated systemd of the host, or nil while the host is off.
func (h *Host) Machine() *fakesystemd.Host {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.machine
}

func (h *Host) setMachine(m *fakesystemd.Host) (before *fakesystemd.Host) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before, h.machine = h.machine, m
	return before
}

// Get reads a URL of this host's agent.
func (h *Host) Get(ctx context.Context, url string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := h.fleet.agentClient().Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 16<<20))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", url, resp.Status)
	}
	return body, err
}

// provision creates the files that user-data would create on a new machine.
func (h *Host) provision() error {
	if err := h.mountVolume(); err != nil {
		return err
	}
	for _, dir := range []string{h.Dir, h.StateDir(), h.DataDir(), h.BackupDir()} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	if h.fleet.cfg.Binaries.clock {
		if err := os.WriteFile(h.clockFile(), make([]byte, 8), 0o600); err != nil {
			return err
		}
	}
	security, err := h.writeSecrets()
	if err != nil {
		return err
	}
	return os.WriteFile(h.ConfigFile(), []byte(h.config(security)), 0o600)
}

// PlainKey is the line of a host's configuration that allows a new cluster without TLS.
const PlainKey = "  tls: off\n"

// RemovePlainKey removes PlainKey from the host's configuration.
func (h *Host) RemovePlainKey() error {
	text, err := os.ReadFile(h.ConfigFile())
	if err != nil {
		return err
	}
	return os.WriteFile(h.ConfigFile(), bytes.Replace(text, []byte(PlainKey), nil, 1), 0o600)
}

// UsersKey returns the line that lets a test use FleetLock if it does not run as root.
func UsersKey() string { return fmt.Sprintf("  fleetlock_users: [%d]\n", os.Getuid()) }

// config returns the agent's configuration. All hosts share one file system and one network, so the
// configuration sets paths and addresses for which a real machine uses the defaults.
func (h *Host) config(security string) string {
	p := h.ports
	dirs := h.systemdDirs()
	var b strings.Builder
	b.WriteString(h.platform)
	fmt.Fprintf(&b, "log: {level: debug, format: json}\n")
	fmt.Fprintf(&b, "state_dir: %s\n", h.StateDir())
	fmt.Fprintf(&b, "etcd:\n  data_dir: %s\n  client_port: %d\n  peer_port: %d\n  metrics_port: %d\n",
		h.DataDir(), p.client, p.peer, p.metrics)
	b.WriteString(security)
	hasOwner := slices.Contains(h.fleet.cfg.AgentEnv, "QUORUMD_ETCD_UNIT=none") // the owner decides about TLS
	if s := h.fleet.cfg.Security; (!s.Clients || !s.Peers) && !hasOwner {
		b.WriteString(PlainKey)
	}
	if life := h.fleet.cfg.Security.Issued; life != 0 {
		fmt.Fprintf(&b, "certificates:\n  ca: %s\n  dir: %s\n  lifetime: %s\n", CAParameter, h.CertDir(), life)
	}
	fmt.Fprintf(&b, "listen:\n  agents: %q\n  metrics: %q\n  fleetlock: %q\n  control: %s\n",
		netip.AddrPortFrom(h.Addr, uint16(p.agentPeer)), netip.AddrPortFrom(h.Addr, uint16(p.agentMetrics)),
		netip.AddrPortFrom(h.Addr, uint16(p.fleetLock)), h.ControlSocket())
	if os.Getuid() != 0 {
		b.WriteString(UsersKey())
	}
	// The agent must not read /run/reboot-required of the machine that runs the tests.
	fmt.Fprintf(&b, "reboot:\n  sentinel_file: %s\n  scripts_dir: %s\n", h.RebootRequiredFile(), filepath.Join(h.Dir, "scripts"))
	fmt.Fprintf(&b, "systemd:\n  system_dir: %s\n  runtime_dir: %s\n  boot_id_file: %s\n  machine_id_file: %s\n",
		dirs.System, dirs.Runtime, filepath.Join(h.Dir, "boot_id"), filepath.Join(h.Dir, "machine-id"))
	return b.String()
}

func (h *Host) systemdDirs() units.Dirs {
	return units.Dirs{System: filepath.Join(h.Dir, "system"), Runtime: filepath.Join(h.Dir, "run")}
}

// guardDropIn returns the drop-in that makes systemd run quorumd guard before each start of etcd.
func (h *Host) guardDropIn() (units.DropIn, error) {
	text, err := units.Guard(h.StateDir(), h.DataDir())
	if err != nil {
		return units.DropIn{}, err
	}
	return units.DropIn{Unit: EtcdUnit, Name: "10-quorumd-guard.conf",
		Content: bytes.ReplaceAll(text, []byte("/opt/bin/quorumd"), []byte(h.Quorumd))}, nil
}

// FailNextBoot makes the next reboot fail, so that the machine stays off.
func (h *Host) FailNextBoot() { h.failsNextBoot.Store(true) }

// rebootOnRequest waits until logind gets a request for a reboot. It then stops the units, cuts the
// power and boots the machine again.
func (h *Host) rebootOnRequest(on context.Context, m *fakesystemd.Host) {
	select {
	case <-on.Done():
		return
	case <-m.RebootRequested():
	}
	ctx, cancel := context.WithTimeout(on, time.Minute)
	defer cancel()
	var both sync.WaitGroup
	for _, unit := range []string{AgentUnit, EtcdUnit} {
		both.Go(func() { _ = m.StopUnit(ctx, unit) }) // after an error, the power cut ends the unit
	}
	both.Wait()
	h.power.Lock()
	if h.Machine() != m {
		h.power.Unlock()
		return // the machine is off already
	}
	h.cutPowerLocked()
	h.power.Unlock()
	if inst, _ := h.fleet.Cloud.Instance(h.ID); !h.failsNextBoot.Swap(false) && (inst.State == fakeaws.Running || h.platform != "") {
		if err := h.boot(); err != nil && !errors.Is(err, errGone) {
			h.fleet.cfg.Log.Error("boot failed after a reboot request", "host", h.ID, "error", err)
		}
	}
}

var errGone = errors.New("the instance has ended")

// boot starts the machine with its old disks, and then all enabled units.
func (h *Host) boot() (err error) {
	h.power.Lock()
	defer h.power.Unlock()
	switch {
	case h.gone:
		return errGone
	case h.Machine() != nil:
		return errors.New("the machine is on")
	}
	defer func() {
		if err != nil {
			h.cutPowerLocked()
		}
	}()
	spec, err := h.unitsLocked()
	if err != nil {
		return err
	}
	guardDropIn, err := h.guardDropIn()
	if err != nil {
		return err
	}
	if _, err := h.systemdDirs().WriteDropIn(guardDropIn); err != nil {
		return err
	}
	if err := h.startProxiesLocked(); err != nil {
		return err
	}
	m, err := fakesystemd.New(fakesystemd.HostConfig{Dir: h.Dir, Units: spec, Log: h.fleet.cfg.Log.With("host", h.ID)})
	if err != nil {
		return err
	}
	h.setMachine(m)
	on, powerCut := context.WithCancel(context.Background()) // ends when the power is cut
	h.stopWaiting = powerCut
	h.fleet.serving.Go(func() { h.rebootOnRequest(on, m) })
	for _, unit := range []string{EtcdUnit, AgentUnit} {
		if !m.Enabled(unit) {
			continue
		}
		if err := m.StartUnit(unit); err != nil {
			return err
		}
	}
	return nil
}

// startProxiesLocked starts the proxies in front of etcd. It also writes the drop-in that makes
// etcd listen on other ports.
func (h *Host) startProxiesLocked() error {
	cfg := h.fleet.cfg
	if cfg.Answered == nil && cfg.Links == (Links{}) && len(cfg.EtcdEnv) == 0 {
		return nil
	}
	if _, err := h.systemdDirs().WriteDropIn(h.operatorsDropIn()); err != nil {
		return err
	}
	if cfg.Answered != nil {
		p, err := h.fleet.newProxy(h)
		if err != nil {
			return err
		}
		h.proxies = append(h.proxies, p)
	}
	if cfg.Links != (Links{}) {
		l, err := h.fleet.newLink(h)
		if err != nil {
			return err
		}
		h.proxies = append(h.proxies, l)
	}
	return nil
}

func (h *Host) unitsLocked() ([]fakesystemd.Unit, error) {
	cfg := h.fleet.cfg
	out := map[string]*os.File{}
	for _, path := range []string{h.Logs.Agent, h.Logs.Etcd} {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
		if err != nil {
			return nil, err
		}
		out[path] = f
		h.logs = append(h.logs, f)
	}
	var clock []string
	if cfg.Binaries.clock {
		clock = []string{"CLOCK_STEP_FILE=" + h.clockFile()}
	}
	return []fakesystemd.Unit{
		{
			Name: EtcdUnit, ExecStart: []string{h.etcd}, Stdout: out[h.Logs.Etcd],
			NotifyReady: true, Restart: true, RestartDelay: cfg.EtcdRestart,
			Env: append([]string{
				"ETCD_BCRYPT_COST=4", // with the default, a login takes seconds on a busy machine
				// quorumd guard, which runs in this unit, needs these files.
				"QUORUMD_SYSTEMD_BOOT_ID_FILE=" + filepath.Join(h.Dir, "boot_id"), "QUORUMD_SYSTEMD_MACHINE_ID_FILE=" + filepath.Join(h.Dir, "machine-id"),
			}, slices.Concat(clock, cfg.Binaries.Runtime)...),
		},
		{
			Name: AgentUnit, ExecStart: []string{h.Quorumd, "agent", "--config", h.ConfigFile()}, Stdout: &journal{host: h, file: out[h.Logs.Agent]},
			// GOMEMLIMIT has the same value as in the shipped unit. The tests that call
			// Fleet.Follow need the debug lines of the log.
			Env:         slices.Concat([]string{"GOMEMLIMIT=192MiB", "QUORUMD_LOG_LEVEL=debug"}, h.AgentEnv()),
			NotifyReady: true, Restart: true, RestartDelay: cfg.AgentRestart, StopTimeout: 30 * time.Second,
		},
	}, nil
}

// AgentEnv returns the environment that quorumd's commands on this host need to find AWS and the
// configuration.
func (h *Host) AgentEnv() []string {
	return slices.Concat([]string{
		"AWS_ENDPOINT_URL=" + h.fleet.awsURL,
		"AWS_EC2_METADATA_SERVICE_ENDPOINT=" + h.metadata,
		"QUORUMD_CONFIG=" + h.ConfigFile(),
	}, h.storeEnv(), h.fleet.cfg.Binaries.Runtime, h.fleet.cfg.AgentEnv)
}

// BackupDir returns the directory of the host's store. It requires Config.LocalStores.
func (h *Host) BackupDir() string { return filepath.Join(h.Dir, "backups") }

func (h *Host) storeEnv() []string {
	if !h.fleet.cfg.LocalStores {
		return nil
	}
	return []string{"QUORUMD_BACKUP_URL=file://" + h.BackupDir()}
}

// shutDown stops the units with SIGTERM, and then cuts the power.
func (h *Host) shutDown(ctx context.Context) {
	if m := h.Machine(); m != nil {
		var both sync.WaitGroup
		for _, unit := range []string{AgentUnit, EtcdUnit} {
			both.Go(func() { _ = m.StopUnit(ctx, unit) }) // after an error, the power cut ends the unit
		}
		both.Wait()
	}
	h.powerOff()
}

// Reboot shuts the machine down, and boots it again.
func (h *Host) Reboot(ctx context.Context) error {
	h.shutDown(ctx)
	return h.boot()
}

// powerOff cuts the power. It does nothing if the machine is already off.
func (h *Host) powerOff() {
	h.power.Lock()
	defer h.power.Unlock()
	h.cutPowerLocked()
}

// Cycle cuts the power of the machine and boots it again. It also works while the instance is
// pending, because an agent can run before EC2 reports the instance as running. If the instance has
// ended, Cycle returns an error.
func (h *Host) Cycle() error {
	h.powerOff()
	switch inst, _ := h.fleet.Cloud.Instance(h.ID); inst.State {
	case fakeaws.Pending, fakeaws.Running:
		return h.boot()
	}
	return errGone
}

// end cuts the power permanently. The machine must not boot again, because its disks are deleted,
// and another instance can get its address.
func (h *Host) end() {
	h.power.Lock()
	defer h.power.Unlock()
	h.gone = true
	h.cutPowerLocked()
}

func (h *Host) cutPowerLocked() {
	if h.stopWaiting != nil {
		h.stopWaiting()
		h.stopWaiting = nil
	}
	if m := h.setMachine(nil); m != nil {
		m.PowerOff()
	}
	for _, p := range h.proxies {
		p.close()
	}
	h.proxies = nil
	for _, f := range h.logs {
		f.Close()
	}
	h.logs = nil
}
