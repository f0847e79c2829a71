//go:build e2e && linux

package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/freecpu"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/distros"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// Config configures a fleet. The zero value is a group of three instances.
type Config struct {
	Name  string        // of the group and its cluster; default "etcd"
	Etcd  string        // minor version, a directory of test/world/etcd; default "3.6"
	Agent string        // lines for /etc/quorumd/quorumd.yaml
	Hook  time.Duration // heartbeat timeout of the launch hook and the terminate hook; default 1 min
	IPv6  bool          // whether the hosts have only IPv6 addresses
	Size  int           // desired capacity; default 3
	// NoGroup leaves the call of addGroup to the test.
	NoGroup bool
	// Release is the path of an earlier release, which the hosts get instead of this checkout's agent.
	Release string
	// UsualLog leaves log.level at its default, instead of debug.
	UsualLog bool
	// Bucket is the name of a bucket in S3 for hosts without a System. If it is empty, they have no S3.
	Bucket string
	// NewAddresses gives each instance an address that no earlier instance had. So no machine responds
	// at the address of a terminated instance.
	NewAddresses bool
	// Volumes gives each instance a data volume, and sets etcd.volume. FillVolume can write to a new one.
	Volumes    bool
	FillVolume func(*systemdlab.Volume) error
	// System is the operating system of the hosts. It reads UserData from instance metadata. Without
	// a system, the hosts are small, and the test applies the user-data.
	System *distros.System
	// UserData returns the user-data for System. It is called once, and can upload files to
	// Fleet.Internet.
	UserData func(*Fleet) []byte
	// Provision changes a new host's disk. Booted is called after the boot, before the host gets
	// its user-data.
	Provision func(*systemdlab.Host) error
	Booted    func(context.Context, *systemdlab.Host) error
	// Install sets up a booted host, instead of user-data.
	Install func(context.Context, *systemdlab.Host) error
	// TLS configures the test's etcd clients. PeerTLS configures the test's clients that read the
	// status of an agent. nil disables TLS.
	TLS, PeerTLS *tls.Config
}

func (c *Config) setDefaults() {
	if c.Name == "" {
		c.Name = group
	}
	if c.Etcd == "" {
		c.Etcd = "3.6"
	}
	if c.Size == 0 {
		c.Size = 3
	}
	if c.Hook == 0 {
		c.Hook = time.Minute
	}
}

const (
	agentUnit, etcdUnit = "quorumd.service", "etcd-member.service"

	group  = "etcd" // default name of a fleet's Auto Scaling group
	region = "eu-central-1"
)

// address returns the address in the lab's network whose last byte is number. The emulated AWS has
// the number 2, Fleet.Internet has 3, and the hosts have the numbers from 11 to 250.
func (c *Config) address(number byte) netip.Addr {
	subnet := systemdlab.Subnet
	if c.IPv6 {
		subnet = systemdlab.Subnet6
	}
	a := subnet.Addr().AsSlice()
	a[len(a)-1] = number
	addr, _ := netip.AddrFromSlice(a) // cannot fail, because the slice was an address before
	return addr
}

// awsAddress returns the address of the emulated AWS. The port is not 80, because the AWS SDK
// rejects a URL with an IPv6 address and the default port.
func (c *Config) awsAddress() netip.AddrPort { return netip.AddrPortFrom(c.address(2), 8000) }

// s3Address returns the address of the server with Config.Bucket.
func (c *Config) s3Address() netip.AddrPort { return netip.AddrPortFrom(c.address(2), 9000) }

// Fleet contains a lab and an emulated AWS. Each instance of the emulated AWS is a host of the lab.
// The fleet ends with the test.
type Fleet struct {
	*fleetcheck.Observer
	Lab    *systemdlab.Lab
	Writer *fleetcheck.Writer
	// Internet has the servers that the hosts know by name. It is nil without Config.System.
	Internet *distros.Internet
	// S3 has Config.Bucket.
	S3 *distros.S3

	t   *testing.T
	cfg Config
	bin binaries

	mu      sync.Mutex
	hosts   map[string]*systemdlab.Host   // by instance id, including hosts of terminated instances
	volumes map[string]*systemdlab.Volume // by volume id
	// abrupt reports whether the test has ended, so that machines lose their power without a
	// shutdown.
	abrupt bool
}

// New creates a fleet and its group, which launches the first instances.
func New(t *testing.T, cfg Config) *Fleet {
	t.Helper()
	cfg.setDefaults()
	done, err := freecpu.Await(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(done)
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute) // the first run builds etcd and the file system of the hosts
	defer cancel()
	f := &Fleet{t: t, cfg: cfg, hosts: map[string]*systemdlab.Host{}, volumes: map[string]*systemdlab.Volume{}}
	if f.bin, err = build(ctx, cfg.Etcd); err != nil {
		result.Fatal(t, err)
	}
	if cfg.Release != "" {
		f.bin.quorumd = cfg.Release
	}
	if f.Lab, err = systemdlab.New(ctx, systemdlab.Options{Logf: systemdlab.LinesTo(t.Output()), Full: cfg.System != nil}); err != nil {
		result.Fatal(t, err)
	}
	t.Cleanup(func() {
		if err := f.Lab.Close(); err != nil {
			t.Error(err)
		}
	})
	f.startCloud()
	var userData []byte
	if cfg.System != nil {
		if f.Internet, err = distros.NewInternet(ctx, f.Lab, cfg.address(3), f.Cloud, filepath.Dir(f.bin.etcd)); err != nil {
			result.Fatal(t, err)
		}
		userData = cfg.UserData(f)
	}
	t.Cleanup(f.dump) // runs before the cleanups above, while the hosts are on
	f.startWriter()
	t.Cleanup(func() {
		f.Writer.Stop()
		t.Logf("the writer had %d acknowledged writes, and the longest time between two of them was %.2fs", f.Writer.Acked(), f.Writer.LongestStall().Seconds())
	})
	if !cfg.NoGroup {
		f.addGroup(userData)
	}
	return f
}

func (f *Fleet) addGroup(userData []byte) {
	f.t.Helper()
	cfg := f.cfg
	f.must(f.Cloud.AddGroup(fakeaws.GroupConfig{
		Name: cfg.Name, Max: 7, Desired: cfg.Size, UserData: string(userData), DataVolume: cfg.launchVolume(),
		Hooks: []fakeaws.Hook{
			{Name: "quorumd-launch", Transition: fakeaws.Launching, HeartbeatTimeout: cfg.Hook},
			{Name: "quorumd-terminate", Transition: fakeaws.Terminating, HeartbeatTimeout: cfg.Hook},
		},
	}))
}

func (f *Fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		result.Fatal(f.t, err)
	}
}

func (f *Fleet) startWriter() {
	f.Writer = fleetcheck.StartWriter(fleetcheck.WriterConfig{Endpoints: f.Endpoints, Client: f.Client})
}

func (f *Fleet) startCloud() {
	f.t.Helper()
	cloud, err := fakeaws.New(fakeaws.Config{
		Driver: driver{f}, VolumeDriver: driver{f}, Region: region,
		// Use the lowest free address first, so that a replacement gets the address of the old
		// instance. The replacement must still become a new member.
		IPs: fakeaws.NewIPPool(f.cfg.address(11), f.cfg.address(250), !f.cfg.NewAddresses),
	})
	if err != nil {
		result.Fatal(f.t, err)
	}
	f.Observer = &fleetcheck.Observer{Machines: f, Cloud: cloud, ClusterName: f.cfg.Name}
	f.t.Cleanup(func() {
		f.mu.Lock()
		f.abrupt = true // a shutdown takes time, and nothing checks it any more
		f.mu.Unlock()
		f.StopChecks()
		if err := f.Cloud.Close(); err != nil {
			f.t.Error(err)
		}
	})
	aws, err := f.Lab.AddNet("aws", f.cfg.awsAddress().Addr())
	if err != nil {
		result.Fatal(f.t, err)
	}
	ln, err := f.Lab.Listen(aws, f.cfg.awsAddress().String())
	if err != nil {
		result.Fatal(f.t, err)
	}
	if _, err := f.Cloud.Serve(ln); err != nil {
		result.Fatal(f.t, err)
	}
	if f.cfg.Bucket != "" {
		if err := f.serveS3(aws); err != nil {
			result.Fatal(f.t, err)
		}
	}
	f.Watch()
}

func (f *Fleet) serveS3(in systemdlab.Place) error {
	f.S3 = distros.NewS3(region)
	if err := f.S3.AddBucket(f.t.Context(), f.cfg.Bucket); err != nil {
		return err
	}
	ln, err := f.Lab.Listen(in, f.cfg.s3Address().String())
	if err == nil {
		go func() { _ = http.Serve(ln, f.S3) }() // the lab closes the listener
	}
	return err
}

// driver runs each instance of the emulated AWS as a host of the lab.
type driver struct{ f *Fleet }

func (d driver) Start(ctx context.Context, inst fakeaws.Instance) error {
	f := d.f
	number := inst.PrivateIP.AsSlice()
	h, err := f.Lab.AddHost(systemdlab.HostSpec{
		Name: fmt.Sprintf("h%d", number[len(number)-1]), Hostname: inst.ID, Addr: inst.PrivateIP,
	})
	if err != nil {
		return err
	}
	f.mu.Lock()
	f.hosts[inst.ID] = h
	f.mu.Unlock()
	ln, err := f.Lab.Listen(h, h.MetadataAddr().String())
	if err != nil {
		return err
	}
	if _, err := f.Cloud.ServeMetadata(inst.ID, ln); err != nil {
		return err
	}
	if err := f.prepareDisk(h); err != nil {
		return err
	}
	if f.cfg.Volumes {
		if err := h.AllowVolumes(ctx); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, bootWithin)
	defer cancel()
	if f.cfg.System != nil {
		return f.bootSystem(ctx, h)
	}
	if err := h.Boot(); err != nil {
		return err
	}
	if err := h.WaitBooted(ctx); err != nil {
		return err
	}
	if f.cfg.Booted != nil {
		if err := f.cfg.Booted(ctx, h); err != nil {
			return err
		}
	}
	if f.cfg.Install != nil {
		return f.cfg.Install(ctx, h)
	}
	data, err := f.userData()
	if err != nil {
		return err
	}
	return h.Apply(ctx, data)
}

// These limits are long, because a slow boot must not look like a failed launch, and a slow
// shutdown must not end with a power cut.
const (
	bootWithin     = 2 * time.Minute
	shutdownWithin = 30 * time.Second
)

// Stop ends a machine as EC2 does. It shuts the machine down, and then cuts its power.
func (d driver) Stop(ctx context.Context, id string) error {
	d.f.mu.Lock()
	h, abrupt := d.f.hosts[id], d.f.abrupt
	d.f.mu.Unlock()
	if h == nil {
		return nil // Start failed before it created a host for this instance
	}
	if !abrupt && h.Running() {
		ctx, cancel := context.WithTimeout(ctx, shutdownWithin)
		defer cancel()
		if err := h.Shutdown(ctx); err != nil {
			d.f.t.Logf("%s: the power is cut, because the shutdown failed: %v", id, err)
		}
	}
	return h.Retire()
}

// PowerOff stops a machine that will start again, as EC2's StopInstances does.
func (d driver) PowerOff(ctx context.Context, id string) error {
	h := d.f.hostNow(id)
	ctx, cancel := context.WithTimeout(ctx, shutdownWithin)
	defer cancel()
	if err := h.Shutdown(ctx); err != nil {
		d.f.t.Logf("%s: the power is cut, because the shutdown failed: %v", id, err)
		h.PowerOff()
	}
	return nil
}

// PowerOn boots a stopped machine with its old disk.
func (d driver) PowerOn(ctx context.Context, inst fakeaws.Instance) error {
	h := d.f.hostNow(inst.ID)
	if err := h.Boot(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, bootWithin)
	defer cancel()
	return h.WaitBooted(ctx)
}

// Host returns the host of an instance, even after the instance has terminated.
func (f *Fleet) Host(id string) *systemdlab.Host {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := f.hosts[id]
	if h == nil {
		f.t.Fatalf("no host for instance %s", id)
	}
	return h
}

// hostNow returns the host of an instance, or nil if the host was not created yet.
func (f *Fleet) hostNow(id string) *systemdlab.Host {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hosts[id]
}

// hasProcesses reports whether a unit of an instance's host has processes.
func (f *Fleet) hasProcesses(id, unit string) bool {
	h := f.hostNow(id)
	return h != nil && h.Kill(unit, 0) > 0
}

// ClientURL returns the client URL of an instance's etcd.
func (f *Fleet) ClientURL(inst fakeaws.Instance) string {
	scheme := "http"
	if f.cfg.TLS != nil {
		scheme = "https"
	}
	return scheme + "://" + netip.AddrPortFrom(inst.PrivateIP, 2379).String()
}

// Client returns an etcd client that connects through the lab's network. The caller must close the
// client.
func (f *Fleet) Client(endpoints ...string) (*clientv3.Client, error) {
	return f.clientWith(endpoints)
}

func (f *Fleet) clientWith(endpoints []string, options ...grpc.DialOption) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints: endpoints,
		TLS:       f.cfg.TLS,
		// DialTimeout limits clientv3.New, because a machine that is off never responds.
		DialTimeout:          2 * time.Second,
		DialOptions:          append(options, grpc.WithContextDialer(f.Lab.DialGRPC)),
		DialKeepAliveTime:    2 * time.Second, // a machine without power does not close its connections
		DialKeepAliveTimeout: 2 * time.Second,
		// The client must not log, because many calls fail during these tests.
		Logger: zap.NewNop(),
	})
}

// Status returns the status that an instance's agent publishes.
func (f *Fleet) Status(ctx context.Context, id string) (peer.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	inst, _ := f.Cloud.Instance(id)
	transport, scheme := &http.Transport{DialContext: f.Lab.Dial, TLSClientConfig: f.cfg.PeerTLS}, "http"
	if f.cfg.PeerTLS != nil {
		scheme = "https"
	}
	defer transport.CloseIdleConnections()
	return peer.Fetch(ctx, &http.Client{Transport: transport}, scheme+"://"+netip.AddrPortFrom(inst.PrivateIP, 2382).String())
}

// KillAgent kills the agent of an instance. systemd then starts the agent again.
func (f *Fleet) KillAgent(id string) error {
	if f.Host(id).Kill(agentUnit, syscall.SIGKILL) == 0 {
		return errors.New("no agent ran on " + id)
	}
	return nil
}

// BootID returns the boot id of an instance's machine, or "" while the machine is off.
func (f *Fleet) BootID(id string) string {
	if h := f.hostNow(id); h != nil {
		return h.BootID()
	}
	return ""
}

// Within returns a context that ends after the duration d, or when the test ends.
func (f *Fleet) Within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeoutCause(f.t.Context(), d, result.NotWithin(d))
	f.t.Cleanup(cancel)
	return ctx
}
