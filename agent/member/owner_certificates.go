package member

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/host/kubelet"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
)

// ownersCertificates adds what only an operator renews if etcd has an owner: the CAs, and the certificate with which
// Kubernetes' API server connects to etcd. It needs no key of the configuration for them.
type ownersCertificates struct {
	CertificateFiles
	// caFiles has the CA of the client port, and that of the peer port. Each is empty without TLS.
	caFiles [2]string
	// manifests returns the directory of the static pods, and etcdStart when etcd's process began, or zero.
	manifests func() string
	etcdStart func() time.Time
}

func withOwnersCertificates(files CertificateFiles, u *etcdunit.Unit) CertificateFiles {
	manifests := sync.OnceValue(func() string {
		if k := kubelet.Find("/"); k != nil {
			return k.Manifests
		}
		return ""
	})
	return ownersCertificates{files, [2]string{u.Config.CAFile, u.Config.PeerCAFile}, manifests, u.ProcessStart}
}

// Certificates implements [CertificateFiles].
func (o ownersCertificates) Certificates() []model.Certificate {
	all := o.CertificateFiles.Certificates()
	for i, c := range all {
		if c.File != "" && slices.Contains(o.caFiles[:], c.File) {
			all[i].OwnersCA, all[i].NotLoaded = true, issuedAfter(c.File, o.etcdStart())
		}
	}
	for _, file := range o.apiServerFiles() {
		isWatched := slices.ContainsFunc(all, func(c model.Certificate) bool { return c.File == file })
		switch chain, err := readCertificates(file); {
		case isWatched:
			return all
		case err == nil:
			cas, _ := readCertificates(o.caFiles[0]) // the state of that file has the error
			chain, flaw := certs.Verify(chain, certs.Demand{CAs: cas, OtherCAs: cas == nil, Usage: certs.ForClient, Now: time.Now()})
			c := certs.StateOf(file, o.caFiles[0], chain, flaw)
			c.OfAPIServer = true
			return append(all, c)
		case !errors.Is(err, fs.ErrNotExist):
			return append(all, model.Certificate{File: file, Problem: err.Error(), OfAPIServer: true})
		}
	}
	return all
}

// certFlag matches the API server's flag in its manifest, unless it is in a comment.
var certFlag = regexp.MustCompile(`(?m)^[^#\n]*--etcd-certfile=(/[^\s"',]+)`)

// apiServerFiles returns where the API server's certificate can be, with the best place first. kubeadm mounts it at
// the same path as on the host, and keeps it above the directory of etcd's CA. A machine with only etcd has none.
func (o ownersCertificates) apiServerFiles() (files []string) {
	if o.caFiles[0] == "" || o.manifests() == "" {
		return nil
	}
	manifest, _ := smallfile.ReadForeign(filepath.Join(o.manifests(), "kube-apiserver.yaml")) // it is away during a restart
	if m := certFlag.FindSubmatch(manifest); m != nil {
		files = append(files, string(m[1]))
	}
	return append(files, filepath.Join(o.caFiles[0], "../../apiserver-etcd-client.crt"))
}

// issuedAfter reports whether a file has a certificate that is newer than a process. The time of the file would not
// do, because tools write the same content again.
func issuedAfter(file string, start time.Time) bool {
	const inexact = 2 * time.Second  // the kernel gives the time of the boot in seconds
	all, _ := readCertificates(file) // the state of the file has the error
	return !start.IsZero() && slices.ContainsFunc(all, func(c *x509.Certificate) bool { return c.NotBefore.After(start.Add(inexact)) })
}

// readCertificates returns at least one certificate, or an error.
func readCertificates(file string) (all []*x509.Certificate, err error) {
	data, err := smallfile.Read(file, smallfile.MaxText)
	if err != nil {
		return nil, err
	}
	if all = certs.Parse(data); all == nil {
		return nil, fmt.Errorf("%s has no certificate in the format PEM", file)
	}
	return all, nil
}
