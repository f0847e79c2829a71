package issuer

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumd/quorumd/test/kit/bubble"
	"github.com/quorumd/quorumd/test/kit/long"
)

var epoch = time.Date(2026, 11, 22, 10, 0, 0, 0, time.UTC)

// store simulates the SSM parameter with the CA.
type store struct {
	value    string
	err      error
	requests int
	created  int
	// Create calls before first, so that a test can let another agent create the parameter.
	before func()
	// mu protects err while the issuer runs in a goroutine.
	mu sync.Mutex
}

// fail lets all later requests return err.
func (s *store) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

func (s *store) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

func (s *store) Read(context.Context) (string, error) {
	s.requests++
	return s.value, s.failure()
}

func (s *store) Create(_ context.Context, ca string) error {
	if s.before != nil {
		s.before()
	}
	if s.value == "" {
		s.value = ca
		s.created++
	}
	return s.failure()
}

// node is one machine with its own clock.
type node struct {
	t      *testing.T
	issuer *Issuer
	cfg    Config
	clock  time.Duration // how far the machine's clock is ahead
	member bool
	off    time.Time // the machine is off until this time
	ready  bool      // has renewed its certificates since its start, with a correct clock
}

func newNode(t *testing.T, s *store, address string, life time.Duration) *node {
	t.Helper()
	dir := t.TempDir()
	n := &node{t: t}
	n.cfg = Config{
		CAFile: filepath.Join(dir, "tls", "ca.pem"), ServerFile: filepath.Join(dir, "tls", "server.pem"), PeerFile: filepath.Join(dir, "tls", "peer.pem"),
		Life: life, Address: net.ParseIP(address), Names: []string{"etcd.example.com"}, Store: s,
		Member: func() bool { return n.member }, NoCluster: func(context.Context) error { return nil },
		ClockOffset: func() time.Duration { return n.clock },
	}
	n.issuer = New(n.cfg)
	return n
}

func (n *node) renew(now time.Time) error { return n.issuer.Renew(n.t.Context(), now.Add(n.clock)) }

func (n *node) mustRenew(now time.Time) {
	n.t.Helper()
	if err := n.renew(now); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) content() string {
	n.t.Helper()
	var all []byte
	for _, path := range []string{n.cfg.CAFile, n.cfg.ServerFile, n.cfg.PeerFile} {
		data, err := os.ReadFile(path)
		if err != nil {
			n.t.Fatal(err)
		}
		all = append(all, data...)
	}
	return string(all)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// checkAccepts returns an error if this node would reject the certificates of the other node.
func (n *node) checkAccepts(other *node, now time.Time) error {
	roots := x509.NewCertPool()
	data, err := os.ReadFile(n.cfg.CAFile)
	if err != nil {
		return err
	}
	if !roots.AppendCertsFromPEM(data) {
		return fmt.Errorf("%s has no CA", n.cfg.CAFile)
	}
	for _, t := range other.issuer.targets() {
		c, err := t.read()
		if err != nil {
			return err
		}
		if _, err := c.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now.Add(n.clock), DNSName: other.cfg.Address.String()}); err != nil {
			return fmt.Errorf("%s: %w", t.leaf.name, err)
		}
	}
	return nil
}

// TestHour simulates an hour with certificates that are valid for 60 s. Nodes are replaced or
// reboot, their clocks are wrong for some time, and AWS sometimes does not respond. Nodes that run
// with a correct clock must always accept each other's certificates.
func TestHour(t *testing.T) {
	long.Test(t)
	const life, every = time.Minute, 5 * time.Second // Run checks the files 12 times in each lifetime
	random := rand.New(rand.NewPCG(1, 2))
	s := &store{}
	nodes := make([]*node, 3)
	launched := 0
	launch := func(i int) {
		launched++
		nodes[i] = newNode(t, s, fmt.Sprintf("10.0.0.%d", launched), life)
	}
	for i := range nodes {
		launch(i)
	}
	happened := map[string]int{}
	var outage time.Time
	for now := epoch; now.Before(epoch.Add(time.Hour)); now = now.Add(time.Second) {
		i := random.IntN(len(nodes))
		switch n := nodes[i]; random.IntN(100) {
		case 0:
			happened["replaced"]++
			launch(i)
		case 1:
			happened["rebooted"]++
			n.ready, n.off, n.issuer = false, now.Add(time.Duration(random.IntN(180))*time.Second), New(n.cfg)
		case 2:
			happened["wrong clock"]++
			n.ready, n.clock = false, time.Duration(random.IntN(9)-4)*37*time.Minute+time.Hour
		case 3:
			happened["corrected clock"]++
			n.ready, n.clock = false, 0
		case 4:
			happened["outage"]++
			outage = now.Add(10 * time.Second)
		}
		if s.err = nil; now.Before(outage) {
			s.err = errors.New("AWS does not respond")
		}
		for _, n := range nodes {
			if now.Sub(epoch)%every == 0 && !now.Before(n.off) && n.renew(now) == nil && n.clock == 0 {
				n.ready, n.member = true, true
			}
		}
		if now.Sub(epoch)%every == every-time.Second {
			checkAllAccept(t, nodes, now)
		}
	}
	t.Logf("number of events: %v; requests for the CA: %d", happened, s.requests)
	if s.created != 1 || len(happened) != 5 {
		t.Errorf("%d CAs were created, want 1; the simulated events are %v, want all five kinds", s.created, happened)
	}
}

// checkAllAccept checks that all nodes that are ready accept each other's certificates.
func checkAllAccept(t *testing.T, nodes []*node, now time.Time) {
	t.Helper()
	for _, a := range nodes {
		for _, b := range nodes {
			if !a.ready || !b.ready {
				continue
			}
			if err := a.checkAccepts(b, now); err != nil {
				t.Fatalf("after %s, %s rejects the certificate of %s: %v", now.Sub(epoch), a.cfg.Address, b.cfg.Address, err)
			}
		}
	}
}

// TestRequests checks how often an agent reads the CA from AWS if its certificates are valid for 30
// days. It must read the CA once when it starts, and once for each renewal.
func TestRequests(t *testing.T) {
	s := &store{}
	n := newNode(t, s, "10.0.0.1", 30*24*time.Hour)
	n.mustRenew(epoch)
	s.requests = 0
	first := n.content()
	for day := range 60 {
		n.mustRenew(epoch.Add(time.Duration(day) * 24 * time.Hour))
		if same := n.content() == first; same != (day < 20) {
			t.Errorf("the files are unchanged on day %d: %t, want %t, because Renew must replace them on day 20", day, same, day < 20)
		}
	}
	if s.requests != 2 {
		t.Errorf("the agent read the CA %d times for two renewals, want 2", s.requests)
	}
	n.issuer = New(n.cfg)
	now := n.content()
	n.mustRenew(epoch.Add(59 * 24 * time.Hour))
	if n.content() != now {
		t.Error("the agent replaced valid certificates after a restart")
	}
	if n := s.requests - 2; n != 1 {
		t.Errorf("the agent read the CA %d times after a restart, want 1", n)
	}
}

// TestTwoAgentsCreateCA lets two agents create a CA at the same time. Both agents must then use the
// CA that AWS has accepted.
func TestTwoAgentsCreateCA(t *testing.T) {
	s := &store{}
	a, b := newNode(t, s, "10.0.0.1", time.Hour), newNode(t, s, "10.0.0.2", time.Hour)
	s.before = func() { s.before = nil; b.mustRenew(epoch) }
	a.mustRenew(epoch)
	must(t, errors.Join(a.checkAccepts(b, epoch), b.checkAccepts(a, epoch)))
	if s.created != 1 {
		t.Errorf("the agents created %d CAs, want 1", s.created)
	}
}

// TestLostCA deletes the SSM parameter with the CA. While a cluster exists, agents must not create
// another CA, because the members would not accept certificates of the new CA.
func TestLostCA(t *testing.T) {
	s := &store{}
	n := newNode(t, s, "10.0.0.1", time.Hour)
	n.mustRenew(epoch)
	files := n.content()
	s.value = ""
	n.cfg.NoCluster = func(context.Context) error { return errors.New("cluster 1f exists") }
	n.issuer = New(n.cfg)
	if err := n.renew(epoch.Add(50 * time.Minute)); err == nil || !strings.Contains(err.Error(), "cluster 1f exists") || s.value != "" {
		t.Errorf("Renew without the CA of an existing cluster returned %v, want an error about the cluster", err)
	}
	if n.content() != files {
		t.Error("the agent changed its certificate files without a CA, want the old ones")
	}
}

// TestReplaceCA replaces the CA in three steps. In each step, one agent after another restarts.
// After each restart, all nodes must still accept each other's certificates. If an operator skips a
// step, the agents must refuse the new CA.
func TestReplaceCA(t *testing.T) {
	text := func() string {
		t.Helper()
		ca, err := newAuthority(epoch)
		must(t, err)
		return ca
	}
	cert := func(ca string) string { c, _, _ := strings.Cut(ca, "-----BEGIN PRIVATE KEY"); return c }
	old, fresh := text(), text()
	s := &store{value: old}
	a, b := newNode(t, s, "10.0.0.1", time.Hour), newNode(t, s, "10.0.0.2", time.Hour)
	for _, n := range []*node{a, b} {
		n.mustRenew(epoch)
		n.member = true
	}
	restart := func(n *node) error { n.issuer = New(n.cfg); return n.renew(epoch) }
	files := a.content()
	for _, tooEarly := range []string{fresh, fresh + cert(old), cert(fresh)} {
		s.value = tooEarly
		if err := restart(a); err == nil {
			t.Error("Renew used a CA that etcd does not accept yet, want an error")
		}
		if a.content() != files {
			t.Error("Renew changed the files for a CA that etcd does not accept yet")
		}
	}
	for step, value := range []string{old + cert(fresh), fresh + cert(old), fresh} {
		s.value = value
		for _, n := range []*node{a, b} {
			if err := errors.Join(restart(n), a.checkAccepts(b, epoch), b.checkAccepts(a, epoch)); err != nil {
				t.Errorf("a node failed after step %d, or rejects another node: %v", step+1, err)
			}
		}
	}
	if strings.Contains(a.content(), cert(old)) {
		t.Error("the last step has removed the old CA, but the node still accepts it")
	}
	// If an operator has lost the old key, the parameter contains no key during the first step.
	s.value = cert(fresh) + cert(text())
	must(t, restart(a))
	if err := a.renew(epoch.Add(50 * time.Minute)); err == nil || !strings.Contains(err.Error(), "no private key") {
		t.Errorf("Renew without a private key returned %v, want an error about the key", err)
	}
}

func TestWrongClock(t *testing.T) {
	s := &store{}
	n := newNode(t, s, "10.0.0.1", time.Hour)
	n.clock = -2 * time.Minute
	if err := n.renew(epoch); err == nil || !strings.Contains(err.Error(), "clock differs from that of AWS by 2m0s") {
		t.Errorf("Renew with a wrong clock returned %v, want an error about the clock", err)
	}
	n.clock = 0
	// The node issues a certificate while its clock is a day ahead, because ClockOffset does not
	// show the difference. Then the clock is corrected.
	n.mustRenew(epoch.Add(24 * time.Hour))
	before := n.content()
	n.mustRenew(epoch)
	if n.content() == before {
		t.Error("the agent kept a certificate that is not valid yet, want a new one")
	}
}

func TestDamagedFiles(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077)) // as in the agent's unit
	s := &store{}
	n := newNode(t, s, "10.0.0.1", time.Hour)
	n.mustRenew(epoch)
	for _, path := range []string{n.cfg.CAFile, n.cfg.ServerFile, n.cfg.PeerFile} {
		for _, data := range []string{"", "damaged"} {
			must(t, os.WriteFile(path, []byte(data), 0o600))
			n.mustRenew(epoch)
			if err := n.checkAccepts(n, epoch); err != nil {
				t.Errorf("the node rejects its own certificates after Renew had to replace %s: %v", path, err)
			}
		}
	}
	n.cfg.Names = nil
	n.issuer = New(n.cfg)
	n.mustRenew(epoch)
	c, err := n.issuer.targets()[0].read()
	must(t, err)
	if !slices.Equal(c.DNSNames, []string{"localhost"}) {
		t.Errorf("the certificate has the names %v after etcd.example.com was removed, want only localhost", c.DNSNames)
	}
	for path, want := range map[string]os.FileMode{n.cfg.ServerFile: 0o640, filepath.Dir(n.cfg.ServerFile): 0o755} {
		info, err := os.Stat(path)
		must(t, err)
		if info.Mode().Perm() != want {
			t.Errorf("%s has the mode %v, want %v", path, info.Mode().Perm(), want)
		}
	}
}

// TestGroup checks that etcd's group can read the certificates, even if the group was created after
// them.
func TestGroup(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can change a file's group")
	}
	n := newNode(t, &store{}, "10.0.0.1", time.Hour)
	n.mustRenew(epoch)
	n.cfg.Group = 4242
	n.issuer = New(n.cfg)
	n.mustRenew(epoch)
	for _, tt := range n.issuer.targets() {
		if !n.issuer.hasGroup(tt.file) {
			t.Errorf("group 4242 cannot read %s", tt.file)
		}
	}
}

// TestProblem checks that the status shows a problem long before the certificate expires, but not
// after a single failure.
func TestProblem(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const life = 12 * time.Hour
		s := &store{}
		n := newNode(t, s, "10.0.0.1", life)
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- n.issuer.Run(ctx) }()
		expect := func(after time.Duration, want string) {
			t.Helper()
			synctest.Sleep(after)
			if got := n.issuer.Problem(); got != want {
				t.Errorf("Problem returned %q, want %q", got, want)
			}
		}
		expect(time.Second, "")
		s.fail(errors.New("AWS does not respond"))
		expect(life*2/3-time.Minute, "")
		expect(4*time.Minute, "AWS does not respond")
		s.fail(nil)
		expect(time.Minute, "")
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// TestEndOfCA checks that the agent warns a year before the CA expires, and that no certificate is
// valid longer than its CA.
func TestEndOfCA(t *testing.T) {
	var log bytes.Buffer
	n := newNode(t, &store{}, "10.0.0.1", 300*24*time.Hour)
	n.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	n.issuer = New(n.cfg)
	for _, day := range []int{0, 1000, 3280, 3649} {
		now := epoch.Add(time.Duration(day) * 24 * time.Hour)
		log.Reset()
		n.mustRenew(now)
		if warned := strings.Contains(log.String(), "the CA expires within a year"); warned != (day == 3649) {
			t.Errorf("day %d: the log contains a warning about the CA: %t, want %t:\n%s", day, warned, day == 3649, &log)
		}
		if err := n.checkAccepts(n, now); err != nil {
			t.Errorf("day %d: the certificate is not valid: %v", day, err)
		}
	}
}

func TestInvalidCA(t *testing.T) {
	ca, err := newAuthority(epoch)
	must(t, err)
	other, err := newAuthority(epoch)
	must(t, err)
	_, key, _ := strings.Cut(other, "-----BEGIN PRIVATE KEY")
	key = "-----BEGIN PRIVATE KEY" + key
	cert, _, _ := strings.Cut(ca, "-----BEGIN PRIVATE KEY")
	for text, want := range map[string]string{
		"":                    "no certificate",
		"x" + ca[:50]:         "not PEM",
		key:                   "no certificate",
		cert + key:            "belongs to none",
		ca + key:              "several private keys",
		ca[:len(ca)-40]:       "not PEM",
		ca + "\nsome words\n": "not PEM",
	} {
		if _, err := parseAuthority(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("parseAuthority returned %v, want an error with %q, for\n%s", err, want, text)
		}
	}
}

// TestAddressesAsNames checks that clients accept the certificate for each of the further names.
func TestAddressesAsNames(t *testing.T) {
	created, err := newAuthority(epoch)
	must(t, err)
	n := newNode(t, &store{value: "\ufeff" + created}, "10.0.0.1", 24*time.Hour) // as from a file that an editor has saved
	n.cfg.Names = []string{"10.0.0.200", "fd00::1", "*.example.com", "10.0.0.1"}
	n.issuer = New(n.cfg)
	n.mustRenew(epoch)
	server, err := n.issuer.targets()[0].read()
	must(t, err)
	for _, host := range []string{"10.0.0.200", "fd00::1", "lb.example.com", "10.0.0.1"} {
		must(t, server.VerifyHostname(host))
	}
	peer, err := n.issuer.targets()[1].read()
	must(t, err)
	if peer.VerifyHostname("10.0.0.200") == nil {
		t.Error("the peer certificate is valid for an address that is only for clients")
	}
	if due := n.issuer.dueFiles(epoch); len(due) > 0 {
		t.Errorf("the new certificates are due again: %v", due)
	}
}
