//go:build linux

package processhosts

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/ports"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// Fleet is an Auto Scaling group and its hosts. AddGroup adds groups that share the etcd cluster of
// the first group. The methods of the Observer check the fleet, for example Settle, Leader and
// Members. A Fleet is safe for concurrent use.
type Fleet struct {
	*fleetcheck.Observer

	cfg     Config
	ownsDir bool // whether Close removes cfg.Dir
	net     *ports.Net
	ports   portSet
	awsURL  string

	isolated sync.Map // the portSet of each isolated group, by name

	ca      *authorities
	ownTLS  atomic.Pointer[tls.Config] // see UseClientTLS
	front   *http.Server               // proxy in front of AWS, if Config.Answered is set
	serving sync.WaitGroup
	cut     atomic.Bool // whether the links are cut

	mu          sync.Mutex
	hosts       map[string]*Host   // by instance id, including hosts that have ended
	made        int                // number of hosts created so far
	abrupt      bool               // whether machines stop without a shutdown, because Close was called
	etcd        string             // path of etcd on new hosts
	volumes     []string           // data directories for the next hosts, see PassVolume
	handlers    map[int]func(Line) // the functions that Follow has registered
	lastHandler int                // last key in handlers
}

// New returns a fleet without instances. The caller must call Close.
func New(cfg Config) (*Fleet, error) {
	cfg.setDefaults()
	f := &Fleet{hosts: map[string]*Host{}, handlers: map[int]func(Line){}}
	var err error
	f.ownsDir, err = cfg.prepare()
	f.cfg, f.etcd = cfg, cfg.Binaries.Etcd
	if err == nil {
		err = f.start()
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (f *Fleet) start() (err error) {
	if f.net, f.ports, err = pickNet(); err != nil {
		return err
	}
	if f.ca, err = newAuthorities(); err != nil {
		return err
	}
	cloud, err := fakeaws.New(fakeaws.Config{
		Driver: driver{f},
		Timing: f.cfg.Timing,
		// Use the lowest free address first, so that a replacement gets the address of an old
		// instance. The replacement must still join as a new member.
		IPs: fakeaws.NewIPPool(f.net.Addr(firstHost), f.net.Addr(lastHost), true),
		ListenMetadata: func(ctx context.Context, inst fakeaws.Instance) (net.Listener, error) {
			var lc net.ListenConfig
			return lc.Listen(ctx, "tcp", netip.AddrPortFrom(inst.PrivateIP, 0).String())
		},
	})
	if err != nil {
		return err
	}
	f.Observer = &fleetcheck.Observer{Machines: f, Cloud: cloud, ClusterName: Group}
	f.Watch()
	ln, err := net.Listen("tcp", netip.AddrPortFrom(f.net.Addr(awsHost), 0).String())
	if err != nil {
		return err
	}
	if f.cfg.Answered == nil {
		f.awsURL, err = cloud.Serve(ln)
		return err
	}
	f.front = &http.Server{Handler: f.awsHandler(cloud.Handler()), ReadHeaderTimeout: 10 * time.Second}
	f.awsURL = "http://" + ln.Addr().String()
	f.serving.Go(func() { _ = f.front.Serve(ln) }) // Close ends the server
	return nil
}

// Client returns a client for an etcd without TLS and authentication. [Fleet.Client] supports both.
// The caller must close the client.
func Client(endpoints ...string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints:   endpoints,
		DialTimeout: 2 * time.Second,
		Logger:      zap.NewNop(), // do not log the errors of connections to stopped members
	})
}

// Close ends every process of the fleet, and removes Config.Dir if New created this directory. It
// can be called more than once.
func (f *Fleet) Close() error {
	f.mu.Lock()
	f.abrupt = true
	f.mu.Unlock()
	var err error
	if f.Observer != nil {
		f.StopChecks()
		err = f.Cloud.Close()
	}
	f.mu.Lock()
	all := slices.Collect(maps.Values(f.hosts))
	f.mu.Unlock()
	for _, h := range all {
		h.end() // also prevents a boot that is about to begin
	}
	if f.front != nil {
		err = errors.Join(err, f.front.Close())
	}
	f.serving.Wait()
	if f.net != nil {
		err = errors.Join(err, f.net.Return())
		f.net = nil
	}
	if f.ownsDir {
		err = errors.Join(err, os.RemoveAll(f.cfg.Dir))
	}
	return err
}

// Launch creates the first group. The group then launches its instances.
func (f *Fleet) Launch(desired int) error { return f.AddGroup(Group, desired) }

// AddGroup creates another group with the same launch template.
func (f *Fleet) AddGroup(name string, desired int, tags ...fakeaws.Tag) error {
	return f.Cloud.AddGroup(f.groupConfig(name, desired, tags))
}

func (f *Fleet) groupConfig(name string, desired int, tags []fakeaws.Tag) fakeaws.GroupConfig {
	return fakeaws.GroupConfig{
		Name: name, Max: f.cfg.Max, Desired: desired, ReplaceWhen: f.cfg.ReplaceWhen, Overrides: f.cfg.Overrides,
		LaunchTemplate: Group, Tags: tags,
		Hooks: []fakeaws.Hook{
			{Name: LaunchHook, Transition: fakeaws.Launching, HeartbeatTimeout: f.cfg.Hook},
			{Name: TerminateHook, Transition: fakeaws.Terminating, HeartbeatTimeout: f.cfg.Hook},
		},
	}
}

// UseEtcd sets the path of etcd for all hosts that launch later, like a new version of the launch
// template.
func (f *Fleet) UseEtcd(program string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.etcd = program
}

// AWS returns the URL of the emulated APIs.
func (f *Fleet) AWS() string { return f.awsURL }

// Binaries returns the paths of the programs that the hosts run.
func (f *Fleet) Binaries() Binaries { return f.cfg.Binaries }

// Dir returns the directory with the disks of all hosts.
func (f *Fleet) Dir() string { return f.cfg.Dir }

// LogDir returns the directory with the logs of all units.
func (f *Fleet) LogDir() string { return f.cfg.Logs }

// BackupURL returns the value of backup.url in the configuration of all agents. It requires
// Config.Backups.
func (f *Fleet) BackupURL() string { return f.cfg.BackupURL }

// Scale changes the desired capacity of the first group.
func (f *Fleet) Scale(desired int) error { return f.Cloud.SetDesired(Group, desired) }

// Terminate makes the group terminate an instance. The group then launches a replacement.
func (f *Fleet) Terminate(id string) error { return f.Cloud.TerminateInGroup(id, false) }

// Shrink makes the group terminate an instance and lower the desired capacity by one.
func (f *Fleet) Shrink(id string) error { return f.Cloud.TerminateInGroup(id, true) }

// KillAgent sends SIGKILL to the agent of a host. systemd starts the agent again.
func (f *Fleet) KillAgent(id string) error { return f.kill(id, AgentUnit) }

// KillEtcd sends SIGKILL to the etcd of a host. systemd starts etcd again.
func (f *Fleet) KillEtcd(id string) error { return f.kill(id, EtcdUnit) }

func (f *Fleet) kill(id, unit string) error {
	m := f.machine(id)
	if m == nil {
		return fmt.Errorf("kill %s on %s: the machine is off", unit, id)
	}
	return m.KillUnit(unit, syscall.SIGKILL)
}

// PowerOff cuts the power of a machine, while AWS still reports the instance as running. With Lose,
// AWS also terminates the instance.
func (f *Fleet) PowerOff(id string) error {
	h := f.Host(id)
	if h == nil {
		return fmt.Errorf("power off: no host %s", id)
	}
	h.powerOff()
	return nil
}

// PowerOn boots a machine that is off, with its old disks.
func (f *Fleet) PowerOn(id string) error {
	h := f.Host(id)
	if h == nil {
		return fmt.Errorf("power on: no host %s", id)
	}
	if err := h.boot(); err != nil {
		return fmt.Errorf("power on %s: %w", id, err)
	}
	return nil
}

// Lose cuts the power of a machine, and terminates its instance.
func (f *Fleet) Lose(id string) error {
	return errors.Join(f.PowerOff(id), f.Cloud.TerminateInstance(id))
}

// Host returns the host of an instance, or nil if the instance never had a host. The host of a
// terminated instance is off.
func (f *Fleet) Host(id string) *Host {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hosts[id]
}

// Hosts returns the hosts that are on, sorted by address. It omits those of a [SeparateGroup].
func (f *Fleet) Hosts() []*Host {
	f.mu.Lock()
	defer f.mu.Unlock()
	var on []*Host
	for _, h := range f.hosts {
		if h.Machine() != nil && !f.Excluded(h.group) {
			on = append(on, h)
		}
	}
	slices.SortFunc(on, func(a, b *Host) int { return a.Addr.Compare(b.Addr) })
	return on
}

func (f *Fleet) newHost(inst fakeaws.Instance) *Host {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.made++
	h := &Host{ID: inst.ID, Name: fmt.Sprintf("h%d", f.made), Addr: inst.PrivateIP, metadata: inst.MetadataURL, fleet: f, etcd: f.etcd}
	h.Quorumd = f.cfg.Binaries.Quorumd
	h.group, h.ports = inst.Group, f.portsOf(inst.Group)
	if len(f.volumes) > 0 {
		h.volume, f.volumes = f.volumes[0], f.volumes[1:]
	}
	h.Dir = filepath.Join(f.cfg.Dir, h.Name)
	h.Logs.Agent = filepath.Join(f.cfg.Logs, inst.ID+".quorumd.log")
	h.Logs.Etcd = filepath.Join(f.cfg.Logs, inst.ID+".etcd.log")
	f.hosts[inst.ID] = h
	return h
}
