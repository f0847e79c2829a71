package fakesystemd

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/units"
)

// ErrPoweredOff is returned by methods of a Host after PowerOff.
var ErrPoweredOff = errors.New("host is powered off")

// Unit declares a service of a Host.
type Unit struct {
	Name       string   // "etcd-member.service"
	ExecStart  []string // program (absolute path) and arguments
	Env        []string // "K=V"; drop-ins override these
	WorkingDir string   // default: the Host's directory

	// Stdout receives the standard output and standard error of the unit. If Stdout is nil, the
	// output is discarded. An *os.File is passed to the process directly. If several units share a
	// writer, it must be safe for concurrent use.
	Stdout io.Writer

	// NotifyReady makes the unit Type=notify, so the unit is active after its process has sent
	// READY=1. If NotifyReady is false, the unit is active as soon as the process runs.
	NotifyReady bool

	Restart      bool          // Restart=always
	RestartDelay time.Duration // RestartSec=, the pause before a restart; default 100 ms
	StopTimeout  time.Duration // TimeoutStopSec=, between SIGTERM and SIGKILL; default 10 s

	// Settings contains more settings in the format of a unit file. Drop-ins are applied after
	// them, so an empty assignment in a drop-in resets a setting.
	Settings string
}

// HostConfig configures a Host.
type HostConfig struct {
	// Dir is the directory for all files of the machine. If another Host has used the directory
	// before, this Host is the same machine after a reboot. It keeps the machine id and the
	// permanent drop-ins. The path must be short, because a socket's path has at most 107 bytes.
	Dir   string
	Units []Unit
	Log   *slog.Logger // default: discard
}

// Host is an emulated machine. It is safe for concurrent use.
type Host struct {
	dir   string
	log   *slog.Logger
	bus   *bus
	units map[string]*unit // fixed after New
	other otherServices

	jobs    atomic.Uint32   // last job id
	sockets atomic.Uint32   // number of the last notification socket
	off     context.Context // canceled by PowerOff
	cancel  context.CancelFunc
	running sync.WaitGroup // unit goroutines
}

// New boots a machine. It reads the drop-ins and serves the bus, but starts no unit.
func New(cfg HostConfig) (*Host, error) {
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("boot host: %w", err)
	}
	h := &Host{dir: dir, log: cfg.Log, units: map[string]*unit{}, other: otherServices{reboot: make(chan struct{})}}
	if h.log == nil {
		h.log = slog.New(slog.DiscardHandler)
	}
	if err := h.prepareDir(); err != nil {
		return nil, fmt.Errorf("boot host: %w", err)
	}
	for _, spec := range cfg.Units {
		if err := h.declare(spec); err != nil {
			return nil, fmt.Errorf("boot host: %w", err)
		}
	}
	if err := h.Reload(); err != nil {
		return nil, fmt.Errorf("boot host: %w", err)
	}
	h.off, h.cancel = context.WithCancel(context.Background())
	h.bus = newBus(h)
	if err := h.bus.start(); err != nil {
		h.cancel()
		return nil, fmt.Errorf("boot host: %w", err)
	}
	for _, u := range h.units {
		h.running.Go(func() { u.run(h.off) })
	}
	return h, nil
}

// prepareDir creates the files of a booted machine: an empty /run, a new boot id, and a machine id
// if there is none.
func (h *Host) prepareDir() error {
	dirs := h.Dirs()
	if err := os.RemoveAll(dirs.Runtime); err != nil {
		return err
	}
	for _, d := range []string{h.dir, dirs.System, dirs.Runtime} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return err
		}
	}
	id := randomHex()
	boot := id[:8] + "-" + id[8:12] + "-" + id[12:16] + "-" + id[16:20] + "-" + id[20:] + "\n"
	if err := os.WriteFile(h.BootIDFile(), []byte(boot), 0o600); err != nil {
		return err
	}
	if _, err := os.Stat(h.MachineIDFile()); err == nil {
		return nil
	}
	return os.WriteFile(h.MachineIDFile(), []byte(randomHex()+"\n"), 0o600)
}

func randomHex() string {
	var b [16]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

func (h *Host) declare(spec Unit) error {
	switch {
	case !strings.HasSuffix(spec.Name, ".service"):
		return fmt.Errorf("unit %q is not a service", spec.Name)
	case len(spec.ExecStart) == 0 || !filepath.IsAbs(spec.ExecStart[0]):
		return fmt.Errorf("unit %s: ExecStart must begin with an absolute path", spec.Name)
	case h.units[spec.Name] != nil:
		return fmt.Errorf("unit %s is declared twice", spec.Name)
	}
	if spec.RestartDelay <= 0 {
		spec.RestartDelay = 100 * time.Millisecond
	}
	if spec.StopTimeout <= 0 {
		spec.StopTimeout = 10 * time.Second
	}
	if spec.WorkingDir == "" {
		spec.WorkingDir = h.dir
	}
	h.units[spec.Name] = newUnit(h, spec)
	return nil
}

// Address returns the D-Bus address of the machine's bus.
func (h *Host) Address() string { return "unix:path=" + h.socketPath() }

func (h *Host) socketPath() string { return filepath.Join(h.dir, "bus") }

// Dirs returns the directories of the drop-ins.
func (h *Host) Dirs() units.Dirs {
	return units.Dirs{System: filepath.Join(h.dir, "system"), Runtime: filepath.Join(h.dir, "run")}
}

// BootIDFile and MachineIDFile return the files with the ids of the emulated machine. The ids of
// the real machine would be the same for all Hosts.
func (h *Host) BootIDFile() string    { return filepath.Join(h.dir, "boot_id") }
func (h *Host) MachineIDFile() string { return filepath.Join(h.dir, "machine-id") }

// Reload reads all drop-ins again. If a drop-in has a setting that the emulator does not support,
// Reload changes nothing and returns an error. Otherwise a test could pass with a wrong setting.
func (h *Host) Reload() error {
	ids := specifiers{}
	for c, file := range map[byte]string{'m': h.MachineIDFile(), 'b': h.BootIDFile()} {
		id, err := os.ReadFile(file)
		if err != nil {
			return fmt.Errorf("reload: %w", err)
		}
		ids[c] = strings.ReplaceAll(strings.TrimSpace(string(id)), "-", "")
	}
	all := map[*unit]settings{}
	for _, u := range h.units {
		s, err := readSettings(h.Dirs(), u.spec, ids)
		if err != nil {
			return fmt.Errorf("reload: %w", err)
		}
		all[u] = s
	}
	for u, s := range all {
		u.configure(s)
	}
	return nil
}

// StartUnit queues a start job and does not wait for it.
func (h *Host) StartUnit(name string) error {
	_, err := h.queue(name, jobStart)
	return err
}

// RestartUnit queues a restart job and does not wait for it.
func (h *Host) RestartUnit(name string) error {
	_, err := h.queue(name, jobRestart)
	return err
}

// StopUnit stops a unit and waits until it has stopped or ctx ends.
func (h *Host) StopUnit(ctx context.Context, name string) error {
	if _, err := h.queue(name, jobStop); err != nil {
		return err
	}
	_, err := h.WaitUnit(ctx, name, func(s units.UnitState) bool { return s.Stopped() && s.JobID == 0 })
	return err
}

func (h *Host) queue(name string, kind jobKind) (uint32, error) {
	u := h.units[name]
	if u == nil {
		return 0, fmt.Errorf("%s %s: no such unit", kind, name)
	}
	id, err := u.sendRequest(request{job: kind})
	if err != nil {
		return 0, fmt.Errorf("%s %s: %w", kind, name, err)
	}
	return id, nil
}

// KillUnit sends a signal to all processes of a unit. If the main process ends, systemd treats this
// as a crash, so Unit.Restart applies.
func (h *Host) KillUnit(name string, sig syscall.Signal) error {
	u := h.units[name]
	if u == nil {
		return fmt.Errorf("kill %s: no such unit", name)
	}
	if _, err := u.sendRequest(request{signal: sig}); err != nil {
		return fmt.Errorf("kill %s: %w", name, err)
	}
	return nil
}

// UnitPID returns the pid of a unit's main process, or 0.
func (h *Host) UnitPID(name string) int { return h.UnitState(name).MainPID }

// UnitState returns the state of a unit, with the same values as on the bus.
func (h *Host) UnitState(name string) units.UnitState {
	if u := h.units[name]; u != nil {
		st, _ := u.snapshot()
		return st
	}
	return notFound(name)
}

// WaitUnit waits until cond is true for a unit's state, and returns that state.
func (h *Host) WaitUnit(ctx context.Context, name string, cond func(units.UnitState) bool) (units.UnitState, error) {
	u := h.units[name]
	if u == nil {
		return notFound(name), fmt.Errorf("wait for %s: no such unit", name)
	}
	for {
		st, changed := u.snapshot()
		if cond(st) {
			return st, nil
		}
		select {
		case <-changed:
		case <-h.off.Done():
			return st, fmt.Errorf("wait for %s: %w", name, ErrPoweredOff)
		case <-ctx.Done():
			return st, fmt.Errorf("wait for %s, which is %s (%s): %w", name, st.ActiveState, st.SubState, ctx.Err())
		}
	}
}

func (h *Host) unitNames() []string {
	var names []string
	for name := range h.units {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// StopBus closes the bus and all its connections. The units keep running.
func (h *Host) StopBus() { h.bus.stop() }

// StartBus serves the bus again after StopBus.
func (h *Host) StartBus() error {
	if h.off.Err() != nil {
		return ErrPoweredOff
	}
	return h.bus.start()
}

// PowerOff kills all processes at once and stops the bus. It returns after the last process has
// ended. To boot the machine again, call New with the same directory.
func (h *Host) PowerOff() {
	h.cancel()
	h.bus.stop()
	h.running.Wait()
}

// Close calls PowerOff.
func (h *Host) Close() { h.PowerOff() }
