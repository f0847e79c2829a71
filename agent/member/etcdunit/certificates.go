package etcdunit

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/units/launch"
)

// This file judges the certificates that etcd's unit names. What the agent cannot see is no flaw.

// RefusedAtStart returns the first file with which the member would stay out after this start, or zero.
func (u *Unit) RefusedAtStart(etcd *launch.Etcd) model.Certificate {
	hostsOf := func(option string, more ...string) (hosts []string) {
		for _, url := range append(urlsOf(etcd, option, "http"), more...) {
			hosts = append(hosts, hostOf(url))
		}
		return hosts
	}
	f := startFiles{unit: u, etcd: etcd}
	if urlsOf(etcd, "listen-peer-urls", "https://") != nil && urlsOf(etcd, "initial-advertise-peer-urls", "http://") == nil {
		rec, _ := u.Store.Load() // the agent does not run with a damaged record
		f.peerPort(hostsOf("initial-advertise-peer-urls", rec.PeerURL(u.Self))...)
	}
	if urlsOf(etcd, "listen-client-urls", "https://") != nil {
		f.clientPort(slices.Concat(hostsOf("advertise-client-urls", u.Self.ClientURL), []string{u.Address}, u.Config.MemberNames)...)
		if ca := f.path("trusted-ca-file"); ca != "" && u.Config.CertFile != "" { // etcd judges the agent by this file
			f.judge(u.Config.CertFile, u.Config.KeyFile, ca, certs.ForClient, nil)
		}
	}
	return cmp.Or(f.found...)
}

// CertificateObstacles returns why etcd could not use the certificates that an operator's unit names.
func (u *Unit) CertificateObstacles(etcd *launch.Etcd) []string {
	f := startFiles{unit: u, etcd: etcd}
	f.clientPort(hostOf(u.Self.ClientURL))
	f.peerPort(hostOf(u.Self.PeerURL))
	return f.obstacles()
}

// startFiles collects the flaws of one start.
type startFiles struct {
	unit  *Unit
	etcd  *launch.Etcd
	found []model.Certificate
}

func (f *startFiles) obstacles() (texts []string) {
	for _, c := range f.found {
		texts = append(texts, c.WhyUnusable(time.Now())+": replace it")
	}
	return texts
}

// clientPort requires no usage for clients, because only etcd's gateway needs that. One of the hosts is enough.
func (f *startFiles) clientPort(hosts ...string) {
	f.checkCAs(f.path("trusted-ca-file"))
	f.judge(f.path("cert-file"), f.path("key-file"), f.unit.Config.CAFile, certs.ForServer, hosts)
}

// peerPort takes this member's demands for those of the others. One of the hosts is enough.
func (f *startFiles) peerPort(hosts ...string) {
	cert, key, ca := f.path("peer-cert-file"), f.path("peer-key-file"), f.path("peer-trusted-ca-file")
	f.checkCAs(ca)
	before := len(f.found)
	f.judge(cert, key, ca, certs.ForServer, hosts)
	if asks := f.etcd.Option("peer-trusted-ca-file").IsSet() || f.etcd.Option("peer-client-cert-auth").Text == "true"; !asks || len(f.found) > before {
		return
	}
	if f.etcd.Option("peer-client-cert-file").IsSet() {
		cert, key = f.path("peer-client-cert-file"), f.path("peer-client-key-file")
	}
	chain, allowed := f.judge(cert, key, ca, certs.ForClient, nil), f.etcd.Option("peer-cert-allowed-cn").Text
	if chain == nil || allowed == "" {
		return
	}
	if name := chain[0].Subject.CommonName; name != allowed && !slices.Contains(strings.Split(allowed, ","), name) {
		f.refuse(cert, fmt.Sprintf("has the name %q, which etcd's peer-cert-allowed-cn lacks", name))
	}
}

// path returns "" for a file that is unknown. A script can map each path, except those that the agent has set.
func (f *startFiles) path(option string) string {
	path, c := f.etcd.Path(option).Text, f.unit.Config
	if f.etcd.Wrapped && !slices.Contains([]string{c.CAFile, c.CertFile, c.KeyFile, c.ServerCertFile, c.ServerKeyFile, c.PeerCAFile, c.PeerCertFile, c.PeerKeyFile}, path) {
		return ""
	}
	return path
}

func (f *startFiles) refuse(path, why string) {
	if c := (model.Certificate{File: path, Refused: why}); !slices.Contains(f.found, c) {
		f.found = append(f.found, c)
	}
}

// read returns false if the content is unknown.
func (f *startFiles) read(path string) ([]byte, bool) {
	if path == "" {
		return nil, false
	}
	data, err := smallfile.Read(path, launch.MaxFileSize)
	if errors.Is(err, fs.ErrNotExist) && f.unit.mustExist(path) {
		f.refuse(path, "does not exist")
	}
	return data, err == nil
}

func (f *startFiles) checkCAs(path string) {
	if data, known := f.read(path); known && certs.Parse(data) == nil {
		f.refuse(path, "has no certificate that etcd can read")
	}
}

// judge returns the chain of a pair that the other side accepts, or nil.
func (f *startFiles) judge(certFile, keyFile, caFile string, usage certs.Usage, hosts []string) certs.Chain {
	cert, hasCert := f.read(certFile)
	key, hasKey := cert, hasCert // a second read of the same file could find a renewed one
	if keyFile != certFile {
		key, hasKey = f.read(keyFile)
	}
	if !hasCert || !hasKey {
		return nil
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		f.refuse(certFile, fmt.Sprintf("cannot be used with its key (%v)", err))
		return nil
	}
	cas, _ := smallfile.Read(caFile, launch.MaxFileSize) // checkCAs reports an error
	d := certs.Demand{CAs: certs.Parse(cas), Usage: usage, Now: time.Now()}
	d.OtherCAs = d.CAs == nil
	if len(hosts) > 0 {
		d.Host = hosts[max(0, slices.IndexFunc(hosts, func(h string) bool { return pair.Leaf.VerifyHostname(h) == nil }))]
	}
	chain, flaw := certs.Verify(certs.ChainOf(&pair), d)
	if flaw != nil {
		f.found = append(f.found, certs.StateOf(certFile, caFile, chain, flaw))
		return nil
	}
	return chain
}

// mustExist reports whether etcd lacks a file that the agent does not find. The agent's sandbox hides some
// directories. A unit that etcd's unit requires can create files in /run, and all files of a new node.
func (u *Unit) mustExist(path string) bool {
	if slices.ContainsFunc([]string{"/home/", "/root/", "/run/", "/tmp/", "/var/tmp/"}, func(dir string) bool { return strings.HasPrefix(path, dir) }) {
		return false
	}
	rec, _ := u.Store.Load() // the agent does not run with a damaged record
	return u.Self.OwnSettings || rec.EtcdStarted
}
