//go:build e2e && linux

package systemdlab

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/units"
)

func TestMain(m *testing.M) { os.Exit(Main(m.Run)) }

// within returns the context for all waits of a test. Its timeout is much longer than a boot, which
// takes 3 s on an idle machine.
func within(t *testing.T) context.Context {
	t.Helper()
	const d = 10 * time.Minute
	ctx, cancel := context.WithTimeoutCause(t.Context(), d, result.NotWithin(d))
	t.Cleanup(cancel)
	return ctx
}

func newLab(t *testing.T) *Lab {
	t.Helper()
	l, err := New(within(t), Options{Logf: LinesTo(t.Output())}) // the first run builds the root file system
	if err != nil {
		result.Fatal(t, err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

func addHost(t *testing.T, l *Lab, n int) *Host {
	t.Helper()
	h, err := l.AddHost(HostSpec{
		Name: fmt.Sprintf("h%d", n), Hostname: fmt.Sprintf("i-%017x", n),
		Addr: netip.AddrFrom4([4]byte{10, 77, 0, byte(10 + n)}),
	})
	if err != nil {
		result.Fatal(t, err)
	}
	return h
}

func mustExec(t *testing.T, ctx context.Context, h *Host, argv ...string) string {
	t.Helper()
	out, err := h.Exec(ctx, argv...)
	if err != nil {
		result.Fatal(t, err)
	}
	return strings.TrimSpace(string(out))
}

func TestHost(t *testing.T) {
	l := newLab(t)
	ctx := within(t)
	h := addHost(t, l, 1)
	if err := h.WriteFile("/etc/quorumd/before", []byte("boot"), 0o600); err != nil {
		result.Fatal(t, err)
	}
	begin := time.Now()
	if err := h.Start(ctx); err != nil {
		result.Fatal(t, err)
	}
	t.Logf("boot time: %.2fs", time.Since(begin).Seconds())

	if got := mustExec(t, ctx, h, "hostname"); got != "i-00000000000000001" {
		t.Errorf("hostname %q, want i-00000000000000001", got)
	}
	if got := mustExec(t, ctx, h, "cat", "/etc/machine-id"); got != h.Spec.MachineID {
		t.Errorf("machine id %q, want %q", got, h.Spec.MachineID)
	}
	if got := mustExec(t, ctx, h, "stat", "-c", "%a", "/etc/quorumd/before"); got != "600" {
		t.Errorf("the file has mode %s, want 600", got)
	}
	if err := h.WriteFile("/run/after", []byte("boot"), 0o644); err != nil {
		result.Fatal(t, err)
	}
	if got := mustExec(t, ctx, h, "cat", "/run/after"); got != "boot" {
		t.Errorf("/run/after contains %q, want boot", got)
	}
	if _, err := h.Exec(ctx, "sh", "-c", "echo why >&2; exit 3"); err == nil {
		t.Error("Exec returned no error for a failed command")
	} else if !strings.Contains(err.Error(), "why") {
		t.Errorf("the error of a failed command does not contain its stderr: %v", err)
	}
	// systemd and logind must be on the host's own system bus.
	for _, name := range []string{"org.freedesktop.systemd1", "org.freedesktop.login1"} {
		out := mustExec(t, ctx, h, "busctl", "call", "org.freedesktop.DBus", "/org/freedesktop/DBus",
			"org.freedesktop.DBus", "NameHasOwner", "s", name)
		if out != "b true" {
			t.Errorf("NameHasOwner for %s returned %q, want \"b true\"", name, out)
		}
	}
	if out, err := h.Journal(ctx, "systemd-logind.service"); err != nil {
		result.Error(t, err)
	} else if !bytes.Contains(out, []byte("New seat")) {
		t.Errorf("the journal of logind does not contain \"New seat\":\n%s", out)
	}
	if err := h.Shutdown(ctx); err != nil {
		result.Fatal(t, err)
	}
	if out, err := h.Journal(ctx, "systemd-logind.service"); err != nil {
		result.Error(t, fmt.Errorf("the journal cannot be read while the host is off: %w", err))
	} else if len(out) == 0 {
		t.Error("the journal of logind is empty while the host is off")
	}
	if _, err := h.Exec(ctx, "true"); err == nil {
		t.Error("Exec returned no error on a host that is off")
	}
}

func TestReboot(t *testing.T) {
	l := newLab(t)
	ctx := within(t)
	h := addHost(t, l, 1)
	if err := h.Start(ctx); err != nil {
		result.Fatal(t, err)
	}
	first := h.BootID()
	if got := mustExec(t, ctx, h, "cat", "/proc/sys/kernel/random/boot_id"); got != first {
		t.Errorf("the boot id inside the host is %q, but the lab reports %q", got, first)
	}
	if err := h.WriteFile("/var/lib/kept", nil, 0o644); err != nil {
		result.Fatal(t, err)
	}
	mustExec(t, ctx, h, "touch", "/run/after")
	mustExec(t, ctx, h, "systemctl", "reboot")
	begin := time.Now()
	second, err := h.WaitReboot(ctx, first)
	if err != nil {
		result.Fatal(t, err)
	}
	if err := h.WaitReady(ctx); err != nil {
		result.Fatal(t, err)
	}
	t.Logf("reboot time: %.2fs", time.Since(begin).Seconds())
	if got := mustExec(t, ctx, h, "cat", "/proc/sys/kernel/random/boot_id"); got != second {
		t.Errorf("the boot id inside the host is %q, but the lab reports %q", got, second)
	}
	mustExec(t, ctx, h, "test", "-e", "/var/lib/kept")
	if _, err := h.Exec(ctx, "test", "-e", "/run/after"); err == nil {
		t.Error("/run survived the reboot")
	}
}

// TestPowerOff checks that a host boots again after a power failure. It also checks that a new host
// can use the name and the address of a retired host, but gets a new disk.
func TestPowerOff(t *testing.T) {
	l := newLab(t)
	ctx := within(t)
	h := addHost(t, l, 1)
	if err := h.Start(ctx); err != nil {
		result.Fatal(t, err)
	}
	first := h.BootID()
	begin := time.Now()
	h.PowerOff()
	took := time.Since(begin)
	t.Logf("power-off time: %.3fs", took.Seconds())
	if h.Running() {
		t.Error("the host still runs after PowerOff")
	}
	if took > time.Second {
		result.Error(t, result.As(result.Late, fmt.Errorf("PowerOff took %s, want at most 1 s", took)))
	}
	if err := h.Start(ctx); err != nil { // the power returns, and the host has the same disk
		result.Fatal(t, err)
	}

	if err := h.Retire(); err != nil {
		result.Fatal(t, err)
	}
	if err := addHost(t, l, 2).Retire(); err != nil { // a host that never booted
		result.Fatal(t, err)
	}
	if out, err := h.Journal(ctx, ""); err != nil {
		result.Fatal(t, fmt.Errorf("journal of a retired host: %w", err))
	} else if len(out) == 0 {
		t.Error("the journal of a retired host is empty")
	}
	again := addHost(t, l, 1) // the name and the address of the retired host
	if err := again.Start(ctx); err != nil {
		result.Fatal(t, err)
	}
	mustExec(t, ctx, again, "test", "!", "-e", "/var/log/journal/"+h.Spec.MachineID)
	if again.BootID() == first {
		t.Error("two hosts have the same boot id")
	}
}

// TestListen starts two servers in this process. Both hosts must reach the server on the lab's
// network. The other server listens at the metadata address of one host, and only that host must
// reach it.
func TestListen(t *testing.T) {
	l := newLab(t)
	ctx := within(t)
	aws, err := l.AddNet("aws", netip.MustParseAddr("10.77.0.2"))
	if err != nil {
		result.Fatal(t, err)
	}
	h, other := addHost(t, l, 1), addHost(t, l, 2)
	for addr, where := range map[string]Place{"10.77.0.2:80": aws, h.MetadataAddr().String(): h} {
		ln, err := l.Listen(where, addr)
		if err != nil {
			result.Fatal(t, err)
		}
		srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, addr) })}
		go srv.Serve(ln)
		t.Cleanup(func() { srv.Close() })
	}
	for _, h := range l.Hosts() {
		if err := h.Start(ctx); err != nil {
			result.Fatal(t, err)
		}
	}
	for _, addr := range []string{"10.77.0.2:80", h.MetadataAddr().String()} {
		if got := mustExec(t, ctx, h, "curl", "-sS", "http://"+addr); got != addr {
			t.Errorf("the server at %s responded with %q, want its address", addr, got)
		}
	}
	if _, err := other.Exec(ctx, "curl", "-sS", "-m", "2", "http://"+h.MetadataAddr().String()); err == nil {
		t.Error("a host can read the metadata of another host")
	}
	if err := h.LinkDown(); err != nil {
		result.Fatal(t, err)
	}
	if _, err := h.Exec(ctx, "curl", "-sS", "-m", "1", "http://10.77.0.2"); err == nil {
		t.Error("a host without a link reached the server")
	}
	if err := h.LinkUp(); err != nil {
		result.Fatal(t, err)
	}
	mustExec(t, ctx, h, "curl", "-sS", "--retry", "5", "--retry-connrefused", "http://10.77.0.2")
}

// TestEtcd runs a cluster on three hosts, with the released unit etcd-member.service.
func TestEtcd(t *testing.T) {
	l := newLab(t)
	ctx := within(t)
	bin, err := checkout.Etcd(ctx, "3.6", os.Stderr)
	if err != nil {
		result.Fatal(t, err)
	}
	var cluster, endpoints []string
	for n := 1; n <= 3; n++ {
		h := addHost(t, l, n)
		cluster = append(cluster, fmt.Sprintf("%s=http://%s:2380", h.Name(), h.Addr()))
		endpoints = append(endpoints, fmt.Sprintf("http://%s:2379", h.Addr()))
	}
	begin := time.Now()
	for _, h := range l.Hosts() {
		provisionEtcd(t, h, bin, strings.Join(cluster, ","))
		// Use Boot, because Start would wait for the first etcd, which becomes ready only after the
		// second one has started.
		if err := h.Boot(); err != nil {
			result.Fatal(t, err)
		}
	}
	for _, h := range l.Hosts() {
		if err := h.WaitReady(ctx); err != nil {
			result.Fatal(t, err)
		}
	}
	t.Logf("boot time of three hosts with etcd: %.2fs", time.Since(begin).Seconds())

	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, DialOptions: []grpc.DialOption{
		grpc.WithContextDialer(l.DialGRPC)}})
	if err != nil {
		result.Fatal(t, err)
	}
	defer client.Close()
	if _, err := client.Put(ctx, "a", "1"); err != nil {
		result.Fatal(t, err)
	}
	members, err := client.MemberList(ctx)
	if err != nil {
		result.Fatal(t, err)
	}
	if len(members.Members) != 3 {
		t.Fatalf("got the members %v, want three", members.Members)
	}
	// Switch one host off. The other two must accept a write, and the first host must return later.
	h := l.Hosts()[0]
	h.PowerOff()
	if err := fleetcheck.Until(ctx, 100*time.Millisecond, "a write while one of three hosts is off", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		_, err := client.Put(ctx, "a", "2")
		return err
	}); err != nil {
		result.Fatal(t, err)
	}
	if err := h.Start(ctx); err != nil {
		result.Fatal(t, err)
	}
	out := mustExec(t, ctx, h, "/opt/bin/etcdctl", "get", "--print-value-only", "a")
	if out != "2" {
		t.Errorf("%s has the value %q, want 2, which was written while this host was off", h.Name(), out)
	}
}

func provisionEtcd(t *testing.T, h *Host, bin, cluster string) {
	t.Helper()
	h.Bind(filepath.Join(bin, "etcd"), "/opt/bin/etcd")
	h.Bind(filepath.Join(bin, "etcdctl"), "/opt/bin/etcdctl")
	dropIn := fmt.Sprintf(`[Service]
Environment=ETCD_NAME=%[1]s ETCD_INITIAL_CLUSTER=%[3]s ETCD_INITIAL_CLUSTER_STATE=new
Environment=ETCD_LISTEN_PEER_URLS=http://%[2]s:2380 ETCD_INITIAL_ADVERTISE_PEER_URLS=http://%[2]s:2380
Environment=ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 ETCD_ADVERTISE_CLIENT_URLS=http://%[2]s:2379
`, h.Name(), h.Addr(), cluster)
	unit, err := units.File("etcd-member.service")
	if err != nil {
		result.Fatal(t, err)
	}
	user, err := units.File("sysusers-etcd.conf")
	if err != nil {
		result.Fatal(t, err)
	}
	for path, text := range map[string][]byte{
		"/etc/systemd/system/etcd-member.service":                unit,
		"/etc/systemd/system/etcd-member.service.d/50-test.conf": []byte(dropIn),
		"/etc/sysusers.d/etcd.conf":                              user,
	} {
		if err := h.WriteFile(path, text, 0o644); err != nil {
			result.Fatal(t, err)
		}
	}
	if err := h.Enable("etcd-member.service"); err != nil {
		result.Fatal(t, err)
	}
}
