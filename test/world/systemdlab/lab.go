//go:build linux

package systemdlab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"

	"github.com/quorumd/quorumd/test/kit/checkout"
)

// Options configures a lab. The zero value is usable.
type Options struct {
	// Logf gets one line for each event of a host (boot, reboot, power-off). nil disables the
	// log.
	Logf func(format string, args ...any)
	// Full selects a second root file system: Debian 13 with Docker, podman, Ignition, cloud-init and
	// sshd. Its hosts get the privileges that containers need.
	Full bool
}

// LinesTo returns a function for [Options.Logf]. Use it with a test's Output. A line of t.Logf looks like an error of
// that test, so CI would report a wrong result if a subtest were only late.
func LinesTo(w io.Writer) func(format string, args ...any) {
	return log.New(w, "", 0).Printf
}

// Lab is one network of hosts. It is safe for concurrent use.
type Lab struct {
	id   string // the prefix of every name: qlab-3f2a
	dir  string // disks and console logs of the hosts
	base string // the root file system that all hosts share
	full bool   // see Options.Full
	say  func(string, ...any)

	locks []*os.File // prevent other processes from removing this lab or its root file system

	mu     sync.Mutex
	hub    *Net // the namespace with the bridge
	nets   map[string]*Net
	hosts  []*Host
	made   int         // number of hosts, including retired ones (see Host.Retire)
	open   []io.Closer // closed with the lab
	closed bool        // Close has begun
	silent bool        // do not log, because Logf is nil or Close has ended
}

// Subnet and Subnet6 are the subnets of every lab. All labs can use the same addresses, because
// labs are not connected.
var (
	Subnet  = netip.MustParsePrefix("10.77.0.0/24")
	Subnet6 = netip.MustParsePrefix("fd77::/64")
)

// The bridge has an address in both subnets.
var (
	hubAddr  = netip.MustParseAddr("10.77.0.1")
	hubAddr6 = netip.MustParseAddr("fd77::1")
)

// ErrNotRoot is the error if the process does not run as root. Namespaces, mounts and nspawn need
// root.
var ErrNotRoot = errors.New("the lab boots systemd hosts and needs root (try: sudo make e2e)")

// New creates an empty lab, which the caller must close. The first lab on a machine takes minutes,
// because prepare.sh installs packages and builds the root file system of the hosts.
func New(ctx context.Context, opts Options) (_ *Lab, err error) {
	if os.Geteuid() != 0 {
		return nil, ErrNotRoot
	}
	repo, err := checkout.Root()
	if err != nil {
		return nil, err
	}
	if err := prepare(ctx, repo, opts.Full); err != nil {
		return nil, err
	}
	l := &Lab{full: opts.Full, say: opts.Logf, silent: opts.Logf == nil, nets: map[string]*Net{}}
	if err := l.claim(repo); err != nil {
		return nil, err
	}
	openLabs.add(l)
	defer func() {
		if err != nil {
			err = errors.Join(err, l.Close())
		}
	}()
	if l.hub, err = l.newHub(); err != nil {
		return nil, err
	}
	return l, nil
}

// ID returns the prefix of all names that this lab uses on the machine.
func (l *Lab) ID() string { return l.id }

// Hosts returns all hosts, running or not, except the retired ones.
func (l *Lab) Hosts() []*Host {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.hosts)
}

// Close powers off every host and removes the lab from the machine. It takes no context, because an
// interrupted cleanup would leave parts of the lab behind. A second call does nothing.
func (l *Lab) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	hosts, open := l.hosts, l.open
	l.mu.Unlock()

	for _, c := range open {
		_ = c.Close() // ignore the error, because the owner may have closed c already
	}
	var wg sync.WaitGroup
	for _, h := range hosts {
		wg.Go(func() { h.PowerOff() })
	}
	wg.Wait()
	err := destroy(l.id)
	for _, f := range l.locks {
		err = errors.Join(err, f.Close())
	}
	l.mu.Lock()
	l.silent = true
	l.mu.Unlock()
	openLabs.remove(l)
	return err
}

// closeLater adds c to the resources that Close closes.
func (l *Lab) closeLater(c io.Closer) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return errors.Join(errors.New("the lab is closed"), c.Close())
	}
	l.open = append(l.open, c)
	return nil
}

func (l *Lab) logf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.silent {
		l.say(format, args...)
	}
}

// openLabs contains the open labs of this process, so that Main can close them after a signal.
var openLabs = &labSet{labs: map[*Lab]bool{}}

type labSet struct {
	mu   sync.Mutex
	labs map[*Lab]bool
}

func (s *labSet) add(l *Lab) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.labs[l] = true
}

func (s *labSet) remove(l *Lab) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.labs, l)
}

func (s *labSet) closeAll() (err error) {
	s.mu.Lock()
	labs := make([]*Lab, 0, len(s.labs))
	for l := range s.labs {
		labs = append(labs, l)
	}
	s.mu.Unlock()
	for _, l := range labs {
		err = errors.Join(err, l.Close())
	}
	return err
}

func cacheDir(repo string) string {
	if dir := os.Getenv("QUORUMD_LAB_CACHE"); dir != "" {
		return dir
	}
	return filepath.Join(repo, ".cache/lab")
}

// prepare runs prepare.sh, which installs the programs that a lab needs, and builds the root file
// system of the hosts.
func prepare(ctx context.Context, repo string, full bool) error {
	cmd := exec.CommandContext(ctx, filepath.Join(repo, "test/world/systemdlab/prepare.sh"))
	if full {
		cmd.Args = append(cmd.Args, "--full")
	}
	cmd.Stderr = os.Stderr // the first preparation takes minutes, so show its progress
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("prepare the lab: %w", err)
	}
	return nil
}

// run runs a short command. An error contains its stderr.
func run(ctx context.Context, argv ...string) ([]byte, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return stdout.Bytes(), fmt.Errorf("%s: %w: %s", argv, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return stdout.Bytes(), nil
}
