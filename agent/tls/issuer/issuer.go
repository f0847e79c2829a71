package issuer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
)

// Config configures an [Issuer]. GatewayFile, Group, Hosts, Names, CopyFile, CheckStore, View and Log are optional. With a [File],
// NoCluster and ClockOffset are optional, too.
type Config struct {
	// CAFile contains the CAs that this node accepts. ServerFile and PeerFile each contain a
	// certificate with its key. The certificate in ServerFile is for etcd's clients, and the one in
	// PeerFile for other nodes.
	CAFile, ServerFile, PeerFile string
	// GatewayFile contains the certificate with which etcd's HTTP gateway forwards requests, and its key.
	GatewayFile string
	// CopyFile gets a copy of these files. It must be in a place that a rollback of the system leaves alone.
	CopyFile string
	// CheckStore returns an error if such a rollback has taken the store back.
	CheckStore func() error
	// Life is how long a certificate is valid.
	Life time.Duration
	// Address is this node's private address.
	Address net.IP
	// Hosts are the DNS names and IP addresses of this node in a list of nodes. The certificates in
	// ServerFile and PeerFile are valid for them.
	Hosts []string
	// Names are further DNS names and IP addresses under which clients connect to etcd.
	Names []string
	// Group is the id of the Unix group that can read the keys. If it is 0, only root can read them.
	Group int
	Store Store
	// Member reports whether this node is a member of a cluster. It also returns true if that is
	// unknown.
	Member func() bool
	// NoCluster returns an error if this node's cluster exists, or if that is unknown. The Issuer
	// then creates no CA, because existing members would reject its certificates.
	NoCluster func(context.Context) error
	// ClockOffset returns how far this machine's clock was ahead of AWS's clock at the last
	// response from AWS.
	ClockOffset func() time.Duration
	// View returns the agent's observations, which have the other agents' answers from a [Shared] store.
	View func() model.View
	Log  *slog.Logger
}

// Store keeps the CA and its key, in an SSM parameter or in a [File].
type Store interface {
	// Read returns "" if the CA does not exist.
	Read(ctx context.Context) (string, error)
	// Create changes nothing if the CA exists.
	Create(ctx context.Context, ca string) error
}

// Issuer keeps the certificates of this node valid.
type Issuer struct {
	cfg Config

	mu sync.Mutex // protects the files, and the next three fields
	// acceptedCAs is the correct content of CAFile. It is nil until the Issuer has read the CA from
	// the store, and after a failed renewal.
	acceptedCAs []byte
	// stored is the content of the store that CAFile is from, without the key.
	stored authority
	// copyFails reports whether the last attempt to write CopyFile has failed.
	copyFails bool

	change   atomic.Pointer[Change]
	answer   atomic.Pointer[answer]
	failures int                    // number of failed renewals in a row
	problem  atomic.Pointer[string] // why the last renewals have failed, or nil
	checked  chan struct{}
}

// New returns an Issuer. It does nothing before [Issuer.Renew] or [Issuer.Run].
func New(cfg Config) *Issuer {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.ClockOffset == nil {
		cfg.ClockOffset = func() time.Duration { return 0 }
	}
	if cfg.CheckStore == nil {
		cfg.CheckStore = func() error { return nil }
	}
	return &Issuer{cfg: cfg, checked: make(chan struct{}, 1)}
}

const (
	// checkEvery is the longest time between two checks of the files.
	checkEvery = time.Minute
	// warnAfter is the number of failures in a row after which the agent warns.
	warnAfter = 3
	// maxOffset is how far this machine's clock can differ from AWS's clock. If the difference is
	// larger, the agent issues no certificates.
	maxOffset = time.Minute
)

// Run renews the certificates until ctx ends. The other methods can be called while it runs.
func (i *Issuer) Run(ctx context.Context) error {
	tick := time.NewTicker(i.interval())
	defer tick.Stop()
	for ctx.Err() == nil {
		now, relies := time.Now(), i.anotherAsks()
		i.recordResult(i.renew(ctx, now, i.dueFiles(now), !relies))
		select {
		case i.checked <- struct{}{}:
		default: // the receiver has not seen the last one yet
		}
		i.awaitCheck(ctx, tick, relies)
	}
	return nil
}

// Checked signals to one receiver that [Issuer.Run] has checked the files, and has possibly written some.
func (i *Issuer) Checked() <-chan struct{} { return i.checked }

// recordResult counts failures in a row, and logs a warning after the third one. At the first
// failure, a third of the certificate's life is left, so there is enough time for further attempts.
func (i *Issuer) recordResult(err error) {
	if err == nil {
		if i.failures >= warnAfter {
			i.cfg.Log.Info("certificates can be renewed again")
		}
		i.failures = 0
		i.problem.Store(nil)
		return
	}
	i.failures++
	if i.failures == warnAfter {
		i.cfg.Log.Warn("cannot renew certificates, the old ones stay in use", "error", err)
	}
	if i.failures >= warnAfter {
		problem := err.Error()
		i.problem.Store(&problem)
	}
}

// Problem returns why certificates are not renewed, or "". It is safe for concurrent use.
func (i *Issuer) Problem() string {
	if p := i.problem.Load(); p != nil {
		return *p
	}
	return ""
}

// target is one certificate of this node.
type target struct {
	file string
	leaf leaf
}

func (c Config) ownHosts() []string { return append([]string{c.Address.String()}, c.Hosts...) }

// ServerHosts returns each name and address that the CA must be allowed to sign for this node.
func (c Config) ServerHosts() []string { return append(c.ownHosts(), c.Names...) }

func (i *Issuer) targets() []target {
	c := i.cfg
	server := leaf{name: NodeName, hosts: c.ServerHosts(), spare: loopback, life: c.Life}
	// The peer certificate contains no names that other machines share. etcd looks up each name, and
	// accepts the certificate from each address that it finds.
	peer := leaf{name: PeerName, hosts: c.ownHosts(), spare: loopback[:1], life: c.Life}
	all := []target{{c.ServerFile, server}, {c.PeerFile, peer}}
	if c.GatewayFile != "" {
		// This certificate has no common name, because etcd takes that name for the user of each request that
		// the gateway forwards without a login. It is the last one, because a member works without it.
		all = append(all, target{c.GatewayFile, leaf{units: []string{"quorumd-gateway"}, life: c.Life, clientOnly: true}})
	}
	return all
}

// Renew issues the certificates that must be replaced, for example because they expire soon. It
// reads the CA from the store only if a file must be written, once after the agent has started, and after
// a change by [Replace] or [ForgetOld].
func (i *Issuer) Renew(ctx context.Context, now time.Time) error {
	return i.renew(ctx, now, i.dueFiles(now), true)
}

// renew is like Renew. due has the files to replace, with the reason for each file. Without ask, it does
// not ask whether the store has changed.
func (i *Issuer) renew(ctx context.Context, now time.Time, due map[string]string, ask bool) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if err := i.repair(); err != nil {
		return err
	}
	err := i.followStore(ctx, now, due, ask)
	// The files count even if the store fails, because an earlier release has left no copy.
	if cas := readOrNil(i.cfg.CAFile); len(certs.Parse(cas)) > 0 && (err == nil || loadCopy(i.cfg.CopyFile).CAs == "") {
		i.noteSave(i.saveCopy(cas))
	}
	return err
}

// followStore writes the files that are due, or that differ from the store.
func (i *Issuer) followStore(ctx context.Context, now time.Time, due map[string]string, ask bool) error {
	current, _ := smallfile.Read(i.cfg.CAFile, smallfile.MaxText) // ignore the error, because a file that cannot be read is written again
	upToDate := len(due) == 0 && len(i.acceptedCAs) > 0 && bytes.Equal(current, i.acceptedCAs)
	if upToDate && (!ask || !i.storeHasNextStage(ctx)) {
		return nil
	}
	i.acceptedCAs = nil
	began := time.Now()
	ca, err := i.authority(ctx, now)
	if err != nil {
		return err
	}
	i.noteAnswer(began)
	if offset := i.cfg.ClockOffset(); offset.Abs() > maxOffset {
		return fmt.Errorf("this machine's clock differs from that of AWS by %s: start its NTP client", offset.Abs().Round(time.Second))
	}
	last := i.lastAccepted(current)
	if err := cmp.Or(i.checkNewCAs(ca, last), i.check(ca, current, now)); err != nil {
		return err
	}
	accepted, err := i.updateCAFile(ca, current, last, ca.keptBy(last))
	if err != nil {
		return err
	}
	for _, t := range i.targets() {
		if why := cmp.Or(t.otherIssuer(ca), due[t.file]); why != "" {
			if err := i.issue(ca, t, now, why); err != nil {
				return err
			}
		}
	}
	i.acceptedCAs = accepted
	if ca.issuer != nil && certs.StateOf("", "", certs.Chain{ca.issuer}, nil).IsDue(now, model.CAExpiresSoon) {
		i.cfg.Log.Warn("the CA expires within a year; replace it (docs/tls.md, Replace the CA)", "expires", date(ca.issuer.NotAfter))
	}
	return nil
}

// dueFiles returns the files whose certificates must be replaced, with the reason for each file.
func (i *Issuer) dueFiles(now time.Time) map[string]string {
	due, cas := map[string]string{}, certs.Parse(readOrNil(i.cfg.CAFile))
	for _, t := range i.targets() {
		if why := cmp.Or(t.whyDue(now), t.whyRefused(cas, now)); why != "" {
			due[t.file] = why
		} else if !i.hasGroup(t.file) {
			due[t.file] = "etcd's group cannot read it"
		}
	}
	return due
}

func (i *Issuer) issue(ca *authority, t target, now time.Time, why string) error {
	data, err := ca.issue(t.leaf, now)
	if err != nil {
		return fmt.Errorf("issue %s: %w", t.file, err)
	}
	if err := i.write(t.file, data, 0o640); err != nil {
		return err
	}
	i.cfg.Log.Info("issued certificate", "file", t.file, "cause", why, "expires", date(now.Add(t.leaf.life)))
	return nil
}

func (i *Issuer) write(path string, data []byte, perm os.FileMode) error {
	dir := filepath.Dir(path)
	if err := durable.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	// Set the mode again, because the umask of the agent's unit would prevent etcd's user from reading
	// the directory.
	if err := os.Chmod(dir, 0o755); err != nil {
		return err
	}
	// Write the file under a temporary name first, and rename it after its group is set. So etcd can
	// always read the file.
	next := path + ".new"
	if err := durable.WriteFile(next, data, perm); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if i.cfg.Group != 0 {
		if err := os.Chown(next, -1, i.cfg.Group); err != nil {
			return err
		}
	}
	if err := os.Rename(next, path); err != nil {
		return err
	}
	return durable.SyncDir(dir)
}

// authority reads the CA from the store. If there is no CA and the cluster does not exist yet,
// authority creates a CA.
func (i *Issuer) authority(ctx context.Context, now time.Time) (*authority, error) {
	text, err := i.cfg.Store.Read(ctx)
	if err != nil {
		return nil, err
	}
	if text == "" {
		if err := i.cfg.NoCluster(ctx); err != nil {
			return nil, fmt.Errorf("the SSM parameter with the CA does not exist, and no new one is created: %w", err)
		}
		created, err := newAuthority(now)
		if err != nil {
			return nil, err
		}
		if err := i.cfg.Store.Create(ctx, created); err != nil {
			return nil, err
		}
		// Read the parameter again, because another agent may have created it first.
		if text, err = i.cfg.Store.Read(ctx); err != nil {
			return nil, err
		}
		if text == "" {
			return nil, errors.New("the new SSM parameter with the CA cannot be read yet")
		}
	}
	return parseStored(i.cfg.Store, text)
}

// hasGroup reports whether the file belongs to the configured group. It can belong to another group
// if the configured one was created after the file.
func (i *Issuer) hasGroup(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return !ok || i.cfg.Group == 0 || int(stat.Gid) == i.cfg.Group
}

func (t target) read() (*x509.Certificate, error) {
	data, err := smallfile.Read(t.file, smallfile.MaxText)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(data, data)
	return pair.Leaf, err
}

// otherIssuer returns a reason to replace the certificate if it is not from the current CA, else
// "".
func (t target) otherIssuer(ca *authority) string {
	if ca.issuer == nil {
		return ""
	}
	c, err := t.read()
	if err != nil {
		return err.Error()
	}
	if c.CheckSignatureFrom(ca.issuer) != nil {
		return "it is not from the current CA"
	}
	return ""
}

// whyRefused returns why a node with these CAs refuses the certificate in the file, or "".
func (t target) whyRefused(cas []*x509.Certificate, now time.Time) string {
	chain := certs.Parse(readOrNil(t.file))
	if chain == nil || cas == nil {
		return "" // both files are written again anyway
	}
	if _, flaw := certs.Verify(chain, certs.Demand{CAs: cas, Usage: t.leaf.usage(), Now: now}); flaw != nil {
		return "it " + flaw.Text
	}
	return ""
}

// whyDue returns why the certificate in the file must be replaced, or "".
func (t target) whyDue(now time.Time) string {
	c, err := t.read()
	if err != nil {
		return err.Error()
	}
	life := c.NotAfter.Sub(c.NotBefore) - backdate
	switch left := c.NotAfter.Sub(now); {
	case !t.leaf.describes(c):
		return "the names have changed"
	case now.Before(c.NotBefore), left > t.leaf.life+backdate:
		return "it is not valid yet, or it is valid for too long"
	case left <= life/3:
		return "two thirds of its life have passed"
	}
	return ""
}
