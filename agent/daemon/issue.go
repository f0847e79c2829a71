package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/member/platform"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/lifecycle"
)

// Without these methods, each agent would ask AWS, or none.
var _ issuer.Shared = (*lifecycle.Parameter)(nil)

// issuer returns the issuer of this node's certificates, or nil if the agents issue no
// certificates. A node that is not a member yet waits here for its first certificates, because it
// cannot connect to other nodes without them.
func (n *node) issuer(ctx context.Context, on platform.Platform, image etcdImage) (*issuer.Issuer, error) {
	if n.cfg.Certificates.CA == "" {
		return nil, nil
	}
	cfg, err := on.IssuerConfig(ctx, n.cfg)
	if err != nil {
		return nil, err
	}
	cfg.Member, cfg.View, cfg.Log = n.hasMember, n.view(model.Self{}), n.log
	if aws := on.AWS; aws != nil {
		wait := imageWait{image: image, heartbeat: aws.Heartbeat, hook: n.cfg.Lifecycle.LaunchHook, end: n.started.Add(n.cfg.Lifecycle.LaunchTimeout)}
		cfg.NoCluster = func(ctx context.Context) error {
			g, err := n.noCluster(ctx, aws)
			if err != nil {
				return err
			}
			if err := wait.check(ctx, g, time.Now()); err != nil {
				return err
			}
			n.markCAUnused(ctx, aws, g)
			return nil
		}
	}
	i := issuer.New(cfg)
	_ = i.Repair() // before the agent trusts any other node; each renewal and each start of etcd reports an error
	if n.hasMember() {
		return i, nil
	}
	_, err = await(ctx, n, needCertificates, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, i.Renew(ctx, time.Now())
	})
	return i, err
}

// unfitCA returns why the CA cannot issue this node's certificates, or nil. Other findings report a store that cannot be read.
func (n *node) unfitCA(ctx context.Context, on platform.Platform) error {
	if n.cfg.Certificates.CA == "" {
		return nil
	}
	cfg, err := on.IssuerConfig(ctx, n.cfg)
	if err == nil {
		err = issuer.Check(ctx, cfg.Store, cfg.ServerHosts(), time.Now())
	}
	if errors.As(err, new(issuer.Unfit)) {
		return err
	}
	return nil
}

// noCluster returns the group, or an error if this node or its group already has a cluster. The agent
// must then not create a new CA, because the members would reject the certificates of this new CA.
func (n *node) noCluster(ctx context.Context, aws *lifecycle.Client) (g model.Group, err error) {
	if g, err = aws.Group(ctx); err != nil || n.hasNoCAYet(ctx, aws, g) {
		return g, err
	}
	const firstCA = "; a cluster without TLS gets its first CA with etcd.tls: optional, while all its agents respond"
	if n.hasMember() {
		return g, errors.New("the node is a member of a cluster that uses the CA; create the parameter again with the CA and its key" + firstCA)
	}
	if g.ClusterTag != "" {
		return g, fmt.Errorf("the members and clients of cluster %s use the CA; create the parameter again with the CA and its key; "+
			"if the key is lost, store a new CA in it (docs/tls.md, Replace the CA by hand)"+firstCA, g.ClusterTag)
	}
	return g, nil
}

// issuedCertificates has the certificates that the agent itself issues and renews.
type issuedCertificates struct {
	member.CertSets
	files  config.Certificates
	issuer *issuer.Issuer // nil in quorumd doctor, which does not renew certificates
	// inFile reports whether each node has its own copy of the CA.
	inFile bool
	// oldCA describes what is left to do while a member accepts a replaced CA, and storedCA while only the
	// store has one. Otherwise they return "".
	oldCA, storedCA func() string
}

// Certificates returns only the files that an operator may have to correct. It omits certificates
// that the agent can renew, even if they expire soon.
func (c issuedCertificates) Certificates() []model.Certificate {
	problem, ancestor := "", ""
	if c.issuer != nil {
		problem, ancestor = c.issuer.Problem(), c.issuer.Change().AcceptedAncestor()
	}
	all := c.CertSets.Certificates()
	ca, _, _ := c.files.Files()
	for i, f := range all {
		if f.File == ca {
			all[i].Issues, all[i].OldCA, all[i].StoredCA, all[i].Ancestor = true, c.oldCA(), c.storedCA(), ancestor
		}
		if c.inFile && f.UnknownCA {
			why := ", so it was replaced, or that node has another CA than the one in " + c.files.CA
			all[i].Rejected, all[i].Flaw, all[i].OtherCA = f.Rejected+why, f.Flaw+why, true
		}
	}
	return overdueFiles(append(all, gatewayFile(c.files, problem)...), c.files, problem, time.Now())
}

// gatewayFile returns the state of the certificate of etcd's gateway. A member of an earlier release lacks
// this file, and works without it. So a missing file counts only if the agent fails to issue it.
func gatewayFile(c config.Certificates, problem string) []model.Certificate {
	f := model.Certificate{File: c.GatewayFile(), OfGateway: true}
	pair, err := certs.ReadPair(f.File, f.File)
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case err == nil:
		f.NotAfter = pair.Leaf.NotAfter
	case !missing:
		f.Problem = err.Error()
	case problem == "":
		return nil
	}
	return []model.Certificate{f}
}

// followGatewayFile keeps etcd's next start in line with the file of its gateway, until ctx ends.
func followGatewayFile(ctx context.Context, i *issuer.Issuer, unit *etcdunit.Unit) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-i.Checked():
			unit.FollowGatewayFile(ctx)
		}
	}
}

// overdueFiles returns the files that an operator may have to correct: the CA file, damaged or
// expired files, and certificates whose renewal fails. The agent renews a certificate when a third
// of its lifetime is left. If the renewal fails, the certificate is overdue when only 30 % is left.
func overdueFiles(all []model.Certificate, c config.Certificates, problem string, now time.Time) (out []model.Certificate) {
	ca, _, _ := c.Files()
	for _, f := range all {
		if f.File != ca && f.Problem == "" {
			if left := f.NotAfter.Sub(now); left > 0 && (problem == "" || f.Refused == "" && left > 3*c.Lifetime/10) {
				continue
			}
			f.Renewal = problem
		}
		out = append(out, f)
	}
	return out
}
