package assemble

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent"
	"github.com/quorumd/quorumd/agent/certs"
	"github.com/quorumd/quorumd/agent/policy"
	"github.com/quorumd/quorumd/units/launch"
)

// This file lets the agent work with members that existed before quorumd, and whose certificates have
// only their host names.

// learnNames tells the certificates the names that the members advertise, as far as this node knows
// them before it has read the member list. The parameter address is this node's IP address.
func (c certificates) learnNames(u *etcdUnit, address string) {
	if c.client == nil && c.peer == nil {
		return
	}
	if rec, err := u.store.Load(); err == nil { // the caller reports a record that cannot be read
		c.client.AddMemberURLs(rec.Endpoints...)
		for _, v := range rec.Voters {
			c.peer.AddMemberURLs(v.PeerURL)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	// After an error, the names stay unknown. If a certificate needs them, its rejection is reported.
	if client, peer, err := u.advertisedURLs(ctx); err == nil {
		c.client.SetOwnURLs(address, strings.Split(client, ","))
		c.peer.SetOwnURLs(address, strings.Split(peer, ","))
	}
}

// certificates returns the certificates with which a restore connects to members and agents.
func (r *Restore) certificates() (certificates, error) {
	c, err := newCertificates(r.cfg.Etcd, nil)
	if err == nil {
		c.learnNames(r.unit, r.self.Address)
	}
	return c, err
}

// advertisedURLs returns the URLs that etcd's unit advertises, separated by commas.
func (u *etcdUnit) advertisedURLs(ctx context.Context) (client, peer string, err error) {
	s, err := u.conn.Service(ctx, u.cfg.Unit)
	if err != nil {
		return "", "", err
	}
	etcd := launch.Read(s.Unit) // an unknown value is empty, and does not affect the other one
	return etcd.Option("advertise-client-urls").Text, etcd.Option("initial-advertise-peer-urls").Text, nil
}

// rejected describes the certificates of servers that this node has rejected recently.
func (c certificates) rejected() []string {
	return slices.Concat(c.client.Rejected(), c.peer.Rejected())
}

// memberCertificates adds the checks that only a node with etcd needs to the state of the files.
type memberCertificates struct {
	agent.CertificateFiles
	sets certificates
	unit *etcdUnit
	// presented are the operator's certificates that etcd presents if the agent configures it.
	presented []*certs.Set
}

// checkMemberCertificates prepares the certificates for the connections to the members, and returns
// files with the additional checks.
func (n *node) checkMemberCertificates(files agent.CertificateFiles, u *etcdUnit) agent.CertificateFiles {
	n.certs.learnNames(u, u.address)
	m := memberCertificates{CertificateFiles: files, sets: n.certs, unit: u}
	if n.cfg.Certificates.CA == "" {
		cert, key := n.cfg.Etcd.ServerPair()
		server, _ := certs.New(certs.Files{CA: n.cfg.Etcd.CAFile, Cert: cert, Key: key}, nil) // nil without TLS
		m.presented = []*certs.Set{server, n.certs.peer}
	}
	return m
}

// Certificates implements [agent.CertificateFiles].
func (m memberCertificates) Certificates() []policy.Certificate {
	if len(m.sets.rejected()) > 0 { // an operator has possibly corrected etcd's unit
		m.sets.learnNames(m.unit, m.unit.address)
	}
	out := m.CertificateFiles.Certificates()
	for _, set := range m.presented {
		if why := set.NotValidFor(m.unit.address); why != "" {
			out = append(out, policy.Certificate{Rejected: why, OnlyIfJoined: true})
		}
	}
	return out
}
