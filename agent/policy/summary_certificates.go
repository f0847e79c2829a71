package policy

import (
	"slices"
	"time"
)

// rejectedCertificate describes the first certificate that prevents connections, or returns "". The
// result own reports whether it is a file of this node that lacks the node's address.
func (p *pass) rejectedCertificate() (why string, own bool) {
	rec := p.record()
	// An adopted member keeps the host names in its URLs, so it needs no certificate for its address.
	joins := !rec.Adopted && (rec.Member != 0 || p.v.Data.Known() && p.v.Data.Value.Empty && !p.etcdRuns())
	serves := p.v.LocalHealth.Known() && p.v.LocalHealth.Value.Serves
	for _, c := range p.v.Certificates.Value {
		switch {
		case c.OnlyIfJoined && joins && !serves:
			return c.Rejected, true
		case !c.OnlyIfJoined && why == "":
			why = c.Rejected
		}
	}
	return why, false
}

// certificateFault returns the cause and the advice if certificates keep this node out of the cluster,
// or hide the cluster's state from it. Otherwise, the summary that it returns is zero.
func (p *pass) certificateFault(s Summary) Summary {
	why, own := p.rejectedCertificate()
	blind := s.State == ClusterUnknown || s.Healthy == 0 && s.Reason == VotersUnhealthy
	fault := Summary{Reason: WarnCertificateRejected, Cause: why, Command: "quorumd explain " + WarnCertificateRejected}
	switch {
	case own && s.Reason != QuorumLost:
		fault.Do = "Give this node a certificate that also has its address. For details, run"
		return fault
	case !blind || p.decision.Reason != "" && p.decision.Reason != ClusterMissing:
		return Summary{}
	case why != "":
		fault.Do = "Replace that certificate. If it has the name that its member advertises, add this name to etcd.member_names. For details, run"
		return fault
	}
	if i := slices.IndexFunc(p.v.Certificates.Value, p.isUnusable); i >= 0 {
		return unusableFile(p.v.Certificates.Value[i])
	}
	if l := p.v.LocalEtcd; s.Voters == 0 && l.Fresh(p.now, p.cfg.StaleAfter) && l.Value.Client.Answer == PortInconclusive {
		return Summary{Reason: s.Reason, Cause: "certificates or a password prevent requests to etcd on this node",
			Do: "Check etcd.ca_file, etcd.cert_file and etcd.username in quorumd.yaml. To see the error, run", Command: "quorumd doctor"}
	}
	return Summary{}
}

// isUnusable reports whether a file has expired, or has never had valid content.
func (p *pass) isUnusable(c Certificate) bool { return c.Rejected == "" && c.NotAfter.Before(p.now) }

func unusableFile(c Certificate) Summary {
	reason, cause := Reason(WarnCertificateInvalid), "cannot be used: "+c.Problem
	if !c.NotAfter.IsZero() {
		reason, cause = WarnCertificateExpiring, "expired on "+c.NotAfter.UTC().Format(time.DateTime)
	}
	return Summary{Reason: reason, Cause: "the certificate " + c.File + " " + cause,
		Do: "Replace this file, and the agent reads it again. For details, run", Command: "quorumd explain " + string(reason)}
}
