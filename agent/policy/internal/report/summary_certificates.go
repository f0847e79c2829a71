package report

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// rejectedCertificate describes the first certificate that prevents connections, or returns "". The
// result own reports whether it is a file of this node that lacks the node's address.
func rejectedCertificate(p *know.Pass) (why string, own bool) {
	rec := p.Record()
	// An adopted member keeps the host names in its URLs, so it needs no certificate for its address.
	joins := !rec.Adopted && (rec.Member != 0 || p.View.Data.Known() && p.View.Data.Value.Empty && !p.EtcdRuns())
	serves := p.View.LocalHealth.Known() && p.View.LocalHealth.Value.Serves
	for _, c := range p.View.Certificates.Value {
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
func certificateFault(p *know.Pass, s model.Summary, question *model.Summary) model.Summary {
	why, own := rejectedCertificate(p)
	blind := s.State == model.ClusterUnknown || s.Healthy == 0 && s.Reason == model.VotersUnhealthy
	fault := model.Summary{Reason: model.WarnCertificateRejected, Cause: why, Command: "quorumd explain " + model.WarnCertificateRejected}
	switch {
	case own && s.Reason != model.QuorumLost:
		fault.Do = "Give this node a certificate that also has its address. For details, run"
		return fault
	case !blind || isSpecific(question):
		return model.Summary{}
	case why != "":
		fault.Do = "Replace that certificate. If it has the name that its member advertises, add this name to etcd.member_names. For details, run"
		return fault
	}
	if i := slices.IndexFunc(p.View.Certificates.Value, func(c model.Certificate) bool { return isUnusable(p, c) }); i >= 0 {
		return unusableFile(p.View.Certificates.Value[i])
	}
	if l := p.View.LocalEtcd; s.Voters == 0 && l.Fresh(p.Now, p.Config.StaleAfter) && l.Value.Client.Answer == model.PortInconclusive {
		return model.Summary{Reason: s.Reason, Cause: "certificates or a password prevent requests to etcd on this node",
			Do: "Check etcd.ca_file, etcd.cert_file and etcd.username in quorumd.yaml. To see the error, run", Command: "quorumd doctor"}
	}
	return model.Summary{}
}

// isUnusable reports whether a file has expired, or has never had valid content.
func isUnusable(p *know.Pass, c model.Certificate) bool {
	return c.Rejected == "" && c.NotAfter.Before(p.Now)
}

func unusableFile(c model.Certificate) model.Summary {
	reason, cause := model.Reason(model.WarnCertificateInvalid), "cannot be used: "+c.Problem
	if !c.NotAfter.IsZero() {
		reason, cause = model.WarnCertificateExpiring, "expired on "+c.NotAfter.UTC().Format(time.DateTime)
	}
	return model.Summary{Reason: reason, Cause: "the certificate " + c.File + " " + cause,
		Do: "Replace this file, and the agent reads it again. For details, run", Command: "quorumd explain " + string(reason)}
}
