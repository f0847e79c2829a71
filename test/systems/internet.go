//go:build e2e && linux

package systems

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/test/fakeaws"
	"github.com/quorumd/quorumd/test/lab"
	"github.com/quorumd/quorumd/test/testca"
)

// Mirror is a second name of the registry, in addition to quay.io.
const Mirror = "mirror.example.com"

// Internet is one HTTPS server in the lab, with the names of all servers that a node needs.
type Internet struct {
	Registry *Registry
	S3       *S3

	addr    netip.Addr
	ca      *testca.CA
	apis    []string // the names of the emulated AWS
	etcdctl string
}

// NewInternet starts the server, which ends with the lab. The directory etcd contains the programs
// for etcd's image.
func NewInternet(ctx context.Context, l *lab.Lab, addr netip.Addr, cloud *fakeaws.Cloud, etcd string) (_ *Internet, err error) {
	in := &Internet{addr: addr, etcdctl: filepath.Join(etcd, "etcdctl"), apis: []string{"route53.amazonaws.com"}}
	for _, service := range []string{"autoscaling", "ec2", "ssm"} {
		in.apis = append(in.apis, service+"."+cloud.Region()+".amazonaws.com")
	}
	if in.ca, err = testca.New("internet"); err != nil {
		return nil, err
	}
	if in.Registry, err = newRegistry(ctx, etcd); err != nil {
		return nil, err
	}
	in.S3 = &S3{region: cloud.Region(), buckets: map[string]*url.URL{}}
	place, err := l.AddNet("internet", addr)
	if err != nil {
		return nil, err
	}
	ln, err := l.Listen(place, netip.AddrPortFrom(addr, 443).String())
	if err != nil {
		return nil, err
	}
	aws := cloud.Handler()
	server := &http.Server{
		ErrorLog: log.New(io.Discard, "", 0), // hosts lose their power in the middle of requests
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case slices.Contains(in.apis, r.Host):
				aws.ServeHTTP(w, r)
			case slices.Contains(registries, r.Host):
				in.Registry.ServeHTTP(w, r)
			default:
				in.S3.ServeHTTP(w, r)
			}
		}),
	}
	// Serve returns when the lab closes the listener.
	go func() { _ = server.Serve(tls.NewListener(ln, &tls.Config{GetCertificate: in.certificate})) }()
	return in, nil
}

var registries = []string{"quay.io", Mirror}

func (in *Internet) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	cert, key, err := in.ca.Issue(testca.Leaf{Name: "internet", DNS: []string{hello.ServerName}})
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	return &pair, err
}

// connect makes a host that is off find and trust the server.
func (in *Internet) connect(h *lab.Host) error {
	hosts, err := h.ReadFile("/etc/hosts")
	if err != nil {
		return err
	}
	names := slices.Concat(in.apis, registries, in.S3.names())
	hosts = append(hosts, in.addr.String()+" "+strings.Join(names, " ")+"\n"...)
	return errors.Join(
		h.WriteFile("/etc/hosts", hosts, 0o644),
		h.WriteFile("/etc/ssl/certs/ca-certificates.crt", in.ca.PEM, 0o644))
}
