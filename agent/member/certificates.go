package member

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
)

// CertificateFiles reads this node's certificate files.
type CertificateFiles interface {
	Certificates() []model.Certificate
}

// CertSets contains the certificate files for etcd's client port and for its peer port. A field
// is nil if the configuration names no CA for the port.
type CertSets struct{ Client, Peer *certs.Set }

// NewCertSets reads the files that the configuration names. log can be nil.
func NewCertSets(c config.Etcd, log *slog.Logger) (out CertSets, err error) {
	if c.CAFile != "" {
		if out.Client, err = certs.New(certs.Files{CA: c.CAFile, Cert: c.CertFile, Key: c.KeyFile}, log); err != nil {
			return out, err
		}
	}
	if c.PeerCAFile != "" {
		out.Peer, err = certs.New(certs.Files{CA: c.PeerCAFile, Cert: c.PeerCertFile, Key: c.PeerKeyFile}, log)
	}
	out.Peer.Expect(certs.ForServer | certs.ForClient)
	out.Client.AddMemberNames(c.MemberNames...)
	out.Peer.AddMemberNames(c.MemberNames...)
	out.SetUse(UseOf(c))
	return out, err
}

// UseOf returns when a node with this configuration uses its certificates.
func UseOf(c config.Etcd) certs.Use {
	switch {
	case c.AllowsPlainText():
		return certs.WhereItWorks
	case c.TLS == config.TLSRequired:
		return certs.Always
	}
	return certs.ByURL
}

// SetUse applies to both ports.
func (c CertSets) SetUse(u certs.Use) {
	c.Client.SetUse(u)
	c.Peer.SetUse(u)
}

// Certificates returns the current state of all files, and the rejected certificates of servers.
func (c CertSets) Certificates() []model.Certificate {
	var out []model.Certificate
	for _, set := range []*certs.Set{c.Client, c.Peer} {
		if set == nil {
			continue
		}
		for _, f := range set.Certificates() {
			switch i := slices.IndexFunc(out, func(c model.Certificate) bool { return c.File == f.File }); {
			case i < 0:
				out = append(out, f)
			case f.Refused != "" || out[i].Refused == "" && f.NotAfter.Before(out[i].NotAfter): // both ports use the file
				out[i] = f
			}
		}
	}
	for _, r := range c.rejected() {
		out = append(out, model.Certificate{Rejected: r.String(), Host: r.Host, Flaw: r.Flaw, Early: r.Early, UnknownCA: r.UnknownCA})
	}
	return out
}

// LearnNames tells the certificates the names that the members advertise, as far as this node knows
// them before it has read the member list. Members that existed before quorumd can have certificates
// with only their host names. The parameter address is this node's IP address.
func (c CertSets) LearnNames(u *etcdunit.Unit, address string) {
	if c.Client == nil && c.Peer == nil {
		return
	}
	if rec, err := u.Store.Load(); err == nil { // the caller reports a record that cannot be read
		c.Client.AddMemberURLs(rec.Endpoints...)
		for _, v := range rec.Voters {
			c.Peer.AddMemberURLs(v.PeerURL)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	// After an error, the names stay unknown. If a certificate needs them, its rejection is reported.
	if etcd, err := u.NextStart(ctx); err == nil {
		c.Client.SetOwnURLs(address, strings.Split(etcd.Option("advertise-client-urls").Text, ","))
		c.Peer.SetOwnURLs(address, strings.Split(etcd.Option("initial-advertise-peer-urls").Text, ","))
	}
}

// rejected describes the certificates of servers that this node has rejected recently.
func (c CertSets) rejected() []certs.Rejection {
	return slices.Concat(c.Client.Rejections(), c.Peer.Rejections())
}

// memberCertificates adds the checks that only a node with etcd needs to the state of the files.
type memberCertificates struct {
	CertificateFiles
	sets CertSets
	unit *etcdunit.Unit
	// presented are the operator's certificates that etcd presents if the agent configures it.
	presented []presentedFile
}

// presentedFile is a certificate, and the host for which it must be valid.
type presentedFile struct {
	set  *certs.Set
	host string
}

// CheckMember prepares the certificates for the connections to the members, and returns
// files with the additional checks. issued says whether the agents issue the certificates.
func (c CertSets) CheckMember(files CertificateFiles, issued bool, u *etcdunit.Unit) CertificateFiles {
	c.LearnNames(u, u.Address)
	if u.Config.HasOwner() {
		files = withOwnersCertificates(files, u)
	}
	m := memberCertificates{CertificateFiles: files, sets: c, unit: u}
	if !issued && !u.Self.OwnSettings { // [etcdunit.Unit.JoinObstacles] checks the unit's own files
		cert, key := u.Config.ServerPair()
		server, _ := certs.New(certs.Files{CA: u.Config.CAFile, Cert: cert, Key: key}, nil) // nil without TLS
		m.presented = []presentedFile{{server.Expect(certs.ForServer), cmp.Or(u.Node().ClientHost(), u.Address)}, {c.Peer, cmp.Or(u.Node().Host, u.Address)}}
	}
	return m
}

// Certificates implements [CertificateFiles].
func (m memberCertificates) Certificates() []model.Certificate {
	if len(m.sets.rejected()) > 0 { // an operator has possibly corrected etcd's unit
		m.sets.LearnNames(m.unit, m.unit.Address)
	}
	out := m.CertificateFiles.Certificates()
	for _, file := range m.presented {
		if why, lacksAddress := file.set.WhyRefused(file.host); lacksAddress {
			out = append(out, model.Certificate{Rejected: why, OnlyIfJoined: true})
		}
	}
	return out
}
