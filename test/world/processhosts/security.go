//go:build linux

package processhosts

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/testca"
)

// Security configures TLS and authentication of a fleet. The zero value disables both.
type Security struct {
	// Clients makes etcd present a certificate to its clients. ClientCerts makes etcd also require
	// a certificate from each client.
	Clients, ClientCerts bool
	// Peers turns on mutual TLS between members, and between agents.
	Peers bool
	// Issued makes the agents issue all certificates themselves. Its value is the lifetime of each
	// certificate, for example a minute. Clients, ClientCerts and Peers must be set, too.
	Issued time.Duration
	// User and Password are the agents' credentials. etcd checks them only after a call of
	// [Fleet.EnableAuth].
	User, Password string
	// OpenGateway leaves out the certificate for etcd's HTTP gateway that an operator must add to ClientCerts and User.
	OpenGateway bool
}

// These are files in [Host.CertDir]. A pair is a certificate and its key, for example server.pem
// and server.key.
const (
	caFile     = "ca.pem"
	ServerPair = "server" // etcd presents this certificate to clients
	ClientPair = "client" // the agent presents this certificate to etcd
	PeerPair   = "peer"   // members and agents present this certificate to each other
	// GatewayPair has no common name. etcd's HTTP gateway forwards requests with it.
	GatewayPair = "gateway"
)

// authorities contains the CAs that the hosts of a fleet trust. The first CA issues new
// certificates.
type authorities struct {
	mu  sync.Mutex
	all []*testca.CA
}

func newAuthorities() (*authorities, error) {
	ca, err := testca.New("ca 1")
	if err != nil {
		return nil, err
	}
	return &authorities{all: []*testca.CA{ca}}, nil
}

func (a *authorities) list() []*testca.CA {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.all)
}

// CAParameter is the SSM parameter in which the agents save their CA if Security.Issued is set.
const CAParameter = "/quorumd/etcd/ca"

// authorities returns the CAs that the test's own clients trust. The first CA issues the
// certificates of these clients.
func (f *Fleet) authorities() ([]*testca.CA, error) {
	if f.cfg.Security.Issued == 0 {
		return f.ca.list(), nil
	}
	ca, err := testca.Parse([]byte(f.Cloud.Parameter(CAParameter)))
	if err != nil {
		return nil, fmt.Errorf("read the CA of the agents: %w", err)
	}
	return []*testca.CA{ca}, nil
}

// AddAuthority adds a new CA. A host trusts the new CA after the next call of Certify. To replace
// the old CA, call UseAuthority, and later ForgetAuthorities.
func (f *Fleet) AddAuthority() error {
	ca, err := testca.New("another ca")
	if err != nil {
		return err
	}
	f.ca.mu.Lock()
	defer f.ca.mu.Unlock()
	f.ca.all = append(f.ca.all, ca)
	return nil
}

// UseAuthority makes the newest CA issue the certificates.
func (f *Fleet) UseAuthority() {
	f.ca.mu.Lock()
	defer f.ca.mu.Unlock()
	slices.Reverse(f.ca.all)
}

// ForgetAuthorities removes all CAs except the CA that issues certificates.
func (f *Fleet) ForgetAuthorities() {
	f.ca.mu.Lock()
	defer f.ca.mu.Unlock()
	f.ca.all = f.ca.all[:1]
}

// CertDir returns the directory with the host's certificates.
func (h *Host) CertDir() string { return filepath.Join(h.Dir, "tls") }

// Certify replaces the CA bundle and all certificates of the host, one file after the other.
func (h *Host) Certify() error {
	var bundle []byte
	for _, ca := range h.fleet.ca.list() {
		bundle = append(bundle, ca.PEM...)
	}
	if err := testca.Replace(filepath.Join(h.CertDir(), caFile), bundle); err != nil {
		return err
	}
	for _, pair := range []string{ServerPair, ClientPair, PeerPair} {
		if err := h.CertifyAs(pair, time.Time{}); err != nil {
			return err
		}
	}
	return h.install(GatewayPair, testca.Leaf{})
}

// CertifyAs replaces one certificate and its key. If expiry is zero, the new certificate expires
// tomorrow.
func (h *Host) CertifyAs(pair string, expiry time.Time) error {
	l := testca.Leaf{
		Name: h.fleet.cfg.Security.User, NotAfter: expiry,
		// When a member connects, etcd checks that the member's certificate contains the source
		// address of the connection. On these hosts, the source address is always 127.0.0.1.
		IPs: []net.IP{h.Addr.AsSlice(), net.IPv4(127, 0, 0, 1)},
	}
	if !expiry.IsZero() {
		l.NotBefore = expiry.Add(-time.Hour)
	}
	return h.install(pair, l)
}

// CertifyName replaces one certificate with one that has a host name, but no IP address.
func (h *Host) CertifyName(pair, name string) error {
	return h.install(pair, testca.Leaf{Name: h.fleet.cfg.Security.User, DNS: []string{name}})
}

func (h *Host) install(pair string, l testca.Leaf) error {
	cert, key, err := h.fleet.ca.list()[0].Issue(l)
	if err != nil {
		return err
	}
	path := filepath.Join(h.CertDir(), pair)
	return errors.Join(testca.Replace(path+".pem", cert), testca.Replace(path+".key", key))
}

// PasswordFile returns the path of the file with the agent's password for etcd.
func (h *Host) PasswordFile() string { return filepath.Join(h.Dir, "password") }

// writeSecrets writes the certificates and the password of a new host. It returns the paths of
// these files as lines for the section etcd of the agent's configuration.
func (h *Host) writeSecrets() (lines string, err error) {
	s := h.fleet.cfg.Security
	if s.Issued != 0 {
		return "", nil
	}
	var b strings.Builder
	name := func(key, file string) { fmt.Fprintf(&b, "  %s: %s\n", key, filepath.Join(h.CertDir(), file)) }
	if s.Clients {
		name("ca_file", caFile)
		name("server_cert_file", ServerPair+".pem")
		name("server_key_file", ServerPair+".key")
	}
	if s.ClientCerts {
		name("cert_file", ClientPair+".pem")
		name("key_file", ClientPair+".key")
	}
	if s.ClientCerts && s.User != "" && !s.OpenGateway {
		fmt.Fprintf(&b, "  environment: {ETCD_CLIENT_CERT_FILE: %[1]s.pem, ETCD_CLIENT_KEY_FILE: %[1]s.key}\n", filepath.Join(h.CertDir(), GatewayPair))
	}
	if s.Peers {
		name("peer_ca_file", caFile)
		name("peer_cert_file", PeerPair+".pem")
		name("peer_key_file", PeerPair+".key")
	}
	if s.Clients || s.Peers {
		if err := h.Certify(); err != nil {
			return "", err
		}
	}
	if s.User != "" {
		fmt.Fprintf(&b, "  username: %s\n  password_file: %s\n", s.User, h.PasswordFile())
		err = os.WriteFile(h.PasswordFile(), []byte(s.Password+"\n"), 0o600)
	}
	return b.String(), err
}

func (s Security) clientScheme() string { return scheme(s.Clients) }
func (s Security) peerScheme() string   { return scheme(s.Peers) }

func scheme(secure bool) string {
	if secure {
		return "https"
	}
	return "http"
}

// clientTLS returns the TLS configuration of the test's own clients.
func (f *Fleet) clientTLS() *tls.Config {
	usual := testca.Client(f.cfg.Security.User, f.authorities)
	current := func() *tls.Config { return cmp.Or(f.ownTLS.Load(), usual) }
	cfg := usual.Clone()
	cfg.VerifyConnection = func(cs tls.ConnectionState) error { return current().VerifyConnection(cs) }
	cfg.GetClientCertificate = func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return current().GetClientCertificate(r)
	}
	return cfg
}

// UseClientTLS makes all of the test's clients behave like an application from their next connection on. They
// trust only the given CAs, and read their certificate with its key from a file for each connection.
func (f *Fleet) UseClientTLS(cas []byte, pairFile string) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(cas)
	f.ownTLS.Store(&tls.Config{
		VerifyConnection: func(cs tls.ConnectionState) error {
			opts := x509.VerifyOptions{Roots: roots, DNSName: cs.ServerName, Intermediates: x509.NewCertPool()}
			for _, c := range cs.PeerCertificates[1:] {
				opts.Intermediates.AddCert(c)
			}
			_, err := cs.PeerCertificates[0].Verify(opts)
			return err
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			data, err := os.ReadFile(pairFile)
			if err != nil {
				return nil, err
			}
			pair, err := tls.X509KeyPair(data, data)
			return &pair, err
		},
	})
}

// Client returns a client for this fleet's etcd. If Config.Security requires them, the client uses
// a certificate and a password. The caller must close the client.
func (f *Fleet) Client(endpoints ...string) (*clientv3.Client, error) {
	s := f.cfg.Security
	if s == (Security{}) {
		return Client(endpoints...)
	}
	cfg := clientv3.Config{Endpoints: endpoints, DialTimeout: 2 * time.Second, Logger: zap.NewNop()}
	if s.Clients {
		cfg.TLS = f.clientTLS()
	}
	if !s.ClientCerts { // otherwise etcd reads the user from the certificate, and needs no password
		cfg.Username, cfg.Password = s.User, s.Password
	}
	return clientv3.New(cfg)
}

// agentClient returns an HTTP client that can read the status of agents.
func (f *Fleet) agentClient() *http.Client {
	if !f.cfg.Security.Peers {
		return http.DefaultClient
	}
	return &http.Client{Transport: &http.Transport{TLSClientConfig: f.clientTLS(), DisableKeepAlives: true}}
}

// EnableAuth creates the user Security.User in etcd, and turns on authentication. It does nothing
// if Security.User is "", or if authentication is already on.
func (f *Fleet) EnableAuth(ctx context.Context) error {
	if f.cfg.Security.User == "" {
		return nil
	}
	client, err := f.Client(f.Endpoints()...)
	if err != nil {
		return err
	}
	defer client.Close()
	if now, err := client.AuthStatus(ctx); err != nil || now.Enabled {
		return err
	}
	return fleetcheck.EnableAuth(ctx, client, f.cfg.Security.User, f.cfg.Security.Password)
}
