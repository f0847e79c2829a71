package advice

import (
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// RejectedCertificate returns the first certificate that prevents connections, or zero.
func RejectedCertificate(p *know.Pass) (first model.Certificate) {
	rec := p.Record()
	isNew := p.DirIsEmpty() && !p.EtcdRuns()
	// An adopted member keeps the host names in its URLs, so it needs no certificate for its address.
	joins := !rec.Adopted && (rec.Member != 0 || isNew)
	serves := p.View.LocalHealth.Known() && p.View.LocalHealth.Value.Serves
	for _, c := range p.View.Certificates.Value {
		switch {
		case c.OnlyIfJoined && joins && !serves:
			return c
		case !c.OnlyIfJoined && first.Rejected == "" && c.Rejected != "":
			first = c
		}
	}
	return first
}

// certificateFault returns the fault of certificates that keep this node out of the cluster, or hide the
// cluster's state from it. Otherwise it returns zero.
func (a *Adviser) certificateFault(s model.Summary) model.Fault {
	p := a.Pass
	rejected := RejectedCertificate(p)
	blind := s.State == model.ClusterUnknown || s.Healthy == 0 && s.Reason == model.VotersUnhealthy
	otherCA := slices.IndexFunc(p.View.Certificates.Value, func(c model.Certificate) bool { return c.OtherCA })
	expiredCA := slices.IndexFunc(p.View.Certificates.Value, func(c model.Certificate) bool {
		isCA := c.Issues || c.OwnersCA
		return isCA && c.Problem == "" && isUnusable(p, c)
	})
	switch {
	case expiredCA >= 0: // open connections can hide it, but no new one works
		return fault(p, model.BlocksMember, problem.CAExpired, say.Time(p.View.Certificates.Value[expiredCA].NotAfter))
	case rejected.OnlyIfJoined:
		return fault(p, model.BlocksMember, problem.LacksAddress, say.Detail(rejected.Rejected))
	case otherCA >= 0 && (blind || p.Record().Member == 0):
		return fault(p, model.BlocksMember, problem.OtherCA, say.Detail(p.View.Certificates.Value[otherCA].Rejected))
	case a.JoinNeedsOperator():
		return model.Fault{}
	case !blind:
		return OwnCertificateFault(p)
	case rejected.Rejected != "":
		return rejectedFault(p, rejected)
	}
	if i := slices.IndexFunc(p.View.Certificates.Value, func(c model.Certificate) bool { return isUnusable(p, c) }); i >= 0 {
		return unusableFile(p, p.View.Certificates.Value[i])
	}
	if l := p.View.LocalEtcd; s.Voters == 0 && l.Fresh(p.Now, p.Config.StaleAfter) && l.Value.Client.Answer == model.PortInconclusive {
		f := fault(p, model.BlocksMember, problem.CertificateUnusable)
		f.Reason = s.Reason
		return f
	}
	return model.Fault{}
}

// OwnCertificateFault returns the fault of a certificate of this node that explains why its member does not serve, or
// has no connection to another one. The agents can still read each other then, on connections from before.
func OwnCertificateFault(p *know.Pass) model.Fault {
	all := p.View.Certificates.Value
	file := slices.IndexFunc(all, func(c model.Certificate) bool {
		return isUnusable(p, c) && (c.Problem != "" || !c.NotAfter.IsZero())
	})
	rejected := slices.IndexFunc(all, func(c model.Certificate) bool { return c.Host != "" && c.Host == p.View.Self.Address })
	switch {
	case max(file, rejected) < 0 || !lacksConnections(p):
		return model.Fault{}
	case file >= 0:
		return unusableFile(p, all[file])
	}
	return rejectedFault(p, all[rejected])
}

// lacksConnections reports whether this node's member runs, but does not serve, or does not reach another voter.
func lacksConnections(p *know.Pass) bool {
	if p.Own == 0 || !p.EtcdRuns() {
		return false
	}
	serves := p.View.LocalHealth.Known() && p.View.LocalHealth.Value.Serves
	return !serves || slices.ContainsFunc(p.Cuts(), func(l model.Link) bool { return l.A == p.Own || l.B == p.Own })
}

func rejectedFault(p *know.Pass, c model.Certificate) model.Fault {
	if c.Early {
		return fault(p, model.BlocksMember, problem.TooEarly, say.Detail(c.Rejected))
	}
	return fault(p, model.BlocksMember, problem.Rejected, say.Detail(c.Rejected))
}

// isUnusable reports whether a file of etcd or the agent has expired, is refused, or has never had valid content. One
// that is not valid yet points to a clock.
func isUnusable(p *know.Pass, c model.Certificate) bool {
	isOwn := c.Rejected == "" && !c.OfAPIServer
	return isOwn && !c.NotIssued() && (c.NotAfter.Before(p.Now) || c.Refused != "" && !c.Early)
}

func unusableFile(p *know.Pass, c model.Certificate) model.Fault {
	found, expired := problem.FileInvalid, problem.FileExpired
	if c.Setting != "" {
		found, expired = problem.PresentedInvalid, problem.PresentedExpired
	}
	if c.HasExpired(p.Now) {
		found = expired
	} else if c.Refused != "" {
		c.Problem = "it " + c.Refused
	}
	return fault(p, model.BlocksMember, found, say.File(c.File), say.Name(c.Setting), say.Time(c.NotAfter), say.Error(c.Problem))
}
