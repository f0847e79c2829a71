package assemble

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/sleep"
	"github.com/quorumd/quorumd/agent/static"
	"github.com/quorumd/quorumd/units"
)

// ServingMember is this node's member, as a client sees it.
type ServingMember struct {
	ID  model.MemberID
	URL string
	// CertificatesEnd is when the first of the certificates that etcd presents, or of their CAs, expires. It is zero without TLS.
	CertificatesEnd time.Time
	// HoldsLock reports whether this node is known to hold the lock.
	HoldsLock bool
}

// servesWithin is longer than an election.
const servesWithin = 10 * time.Second

// CheckMember returns an error unless a linearizable read through this node's member succeeds on a new connection.
// It changes nothing, and needs no agent.
func CheckMember(ctx context.Context, cfg config.Config) (m ServingMember, err error) {
	n := withoutAgent(cfg)
	rec, err := n.store.Load()
	if err != nil {
		return m, err
	}
	if n.certs, err = member.NewCertSets(cfg.Etcd, n.log); err != nil {
		return m, err
	}
	on, err := openPlatform(ctx, cfg, platformOptions{record: rec})
	if err != nil {
		return m, err
	}
	defer on.close()
	conn, err := units.Dial(ctx, units.Options{})
	if err != nil {
		return m, err
	}
	defer conn.Close()
	p := parts{platform: on, conn: conn, cluster: cmp.Or(cfg.Cluster, n.savedName(on.id.InstanceID), "any")} // the reads need no existing key
	self, err := n.connect(ctx, model.Self{Instance: on.id.InstanceID, Address: on.id.PrivateIP.String()}, &p)
	if err != nil {
		return m, err
	}
	defer p.client.Close()
	n.certs.LearnNames(p.unit, p.unit.Address)
	m.URL = self.ClientURL
	if m.ID, err = servingMember(ctx, p.client, m.URL); err != nil {
		return m, err
	}
	p.client.SetEndpoints([]string{m.URL})
	lock, _ := p.client.Lock(ctx) // after an error, it has no holders
	m.HoldsLock = slices.ContainsFunc(lock.Holders, func(h model.Holder) bool { return h.Instance == self.Instance })
	presented := member.Presented{Sets: n.certs, Address: self.Address, IsLocal: static.IsLocal}
	if m.CertificatesEnd, err = presented.Until(ctx, m.URL, rec.PeerURL(self)); err != nil {
		return m, err
	}
	for _, c := range n.certs.Certificates() {
		if isCA := c.File == cfg.Etcd.CAFile || c.File == cfg.Etcd.PeerCAFile; isCA && !c.NotAfter.IsZero() && c.NotAfter.Before(m.CertificatesEnd) {
			m.CertificatesEnd = c.NotAfter
		}
	}
	return m, nil
}

func servingMember(ctx context.Context, client *etcd.Client, url string) (model.MemberID, error) {
	for end := time.Now().Add(servesWithin); ; {
		h, err := client.Probe(ctx, url)
		if err == nil && h.Serves {
			return h.Member, nil
		}
		if time.Now().After(end) || !sleep.For(ctx, 500*time.Millisecond) {
			return 0, cmp.Or(err, errors.New("the member at "+url+" responds, but serves no reads"))
		}
	}
}
