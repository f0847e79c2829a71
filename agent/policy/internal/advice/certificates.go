package advice

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// RejectedCertificate describes the first certificate that prevents connections, or returns "". The
// result own reports whether it is a file of this node that lacks the node's address.
func RejectedCertificate(p *know.Pass) (why string, own bool) {
	rec := p.Record()
	isNew := p.DirIsEmpty() && !p.EtcdRuns()
	// An adopted member keeps the host names in its URLs, so it needs no certificate for its address.
	joins := !rec.Adopted && (rec.Member != 0 || isNew)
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

// certificateFault returns the fault of certificates that keep this node out of the cluster, or hide the
// cluster's state from it. Otherwise it returns zero.
func (a *Adviser) certificateFault(s model.Summary) model.Fault {
	p := a.Pass
	why, own := RejectedCertificate(p)
	blind := s.State == model.ClusterUnknown || s.Healthy == 0 && s.Reason == model.VotersUnhealthy
	otherCA := slices.IndexFunc(p.View.Certificates.Value, func(c model.Certificate) bool { return c.OtherCA })
	expiredCA := slices.IndexFunc(p.View.Certificates.Value, func(c model.Certificate) bool { return c.Issues && c.Problem == "" && isUnusable(p, c) })
	switch {
	case expiredCA >= 0: // open connections can hide it, but no new one works
		return certificateStep(model.WarnCAExpiring, "the CA expired on "+p.View.Certificates.Value[expiredCA].NotAfter.UTC().Format(time.DateTime),
			"If this machine's clock is right, replace the CA, and then restart each etcd")
	case own:
		return certificateStep(model.WarnCertificateRejected, why, "Give this node a certificate that also has its address")
	case otherCA >= 0 && (blind || p.Record().Member == 0):
		return certificateStep(model.WarnCertificateRejected, p.View.Certificates.Value[otherCA].Rejected,
			"Give all nodes the same file, and restart the agent where you have replaced it. If a cluster exists, use the file of its members")
	case a.JoinNeedsOperator():
		return model.Fault{}
	case !blind:
		return OwnCertificateFault(p)
	case why != "":
		return rejectedFault(why)
	}
	if i := slices.IndexFunc(p.View.Certificates.Value, func(c model.Certificate) bool { return isUnusable(p, c) }); i >= 0 {
		return unusableFile(p.View.Certificates.Value[i])
	}
	if l := p.View.LocalEtcd; s.Voters == 0 && l.Fresh(p.Now, p.Config.StaleAfter) && l.Value.Client.Answer == model.PortInconclusive {
		return model.Fault{Urgency: model.BlocksMember, Reason: s.Reason, Cause: "certificates or a password prevent requests to etcd on this node",
			Step: model.Decide("Check etcd.ca_file, etcd.cert_file and etcd.username in quorumd.yaml. To see the error, run on this node", model.CmdDoctor.With())}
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
	rejected := slices.IndexFunc(all, func(c model.Certificate) bool {
		return !c.OnlyIfJoined && strings.HasPrefix(c.Rejected, "the certificate of "+p.View.Self.Address+" ")
	})
	switch {
	case max(file, rejected) < 0 || !lacksConnections(p):
		return model.Fault{}
	case file >= 0:
		return unusableFile(all[file])
	}
	return rejectedFault(all[rejected].Rejected)
}

// lacksConnections reports whether this node's member runs, but does not serve, or does not reach another voter.
func lacksConnections(p *know.Pass) bool {
	if p.Own == 0 || !p.EtcdRuns() {
		return false
	}
	serves := p.View.LocalHealth.Known() && p.View.LocalHealth.Value.Serves
	return !serves || slices.ContainsFunc(p.Cuts(), func(l model.Link) bool { return l.A == p.Own || l.B == p.Own })
}

func rejectedFault(why string) model.Fault {
	if strings.Contains(why, " is not valid before ") {
		return certificateStep(model.WarnClockWrong, why, "Compare the time of this node with the other nodes, and correct the wrong clock")
	}
	return certificateStep(model.WarnCertificateRejected, why, "Replace that certificate. If it has the name that its member advertises, add this name to etcd.member_names")
}

func certificateStep(why model.Reason, cause, do string) model.Fault {
	return model.Fault{Urgency: model.BlocksMember, Reason: why, Cause: cause, Step: model.Decide(do+". For details, run", model.Explain(why))}
}

// isUnusable reports whether a file has expired, or has never had valid content.
func isUnusable(p *know.Pass, c model.Certificate) bool {
	return c.Rejected == "" && !c.NotIssued() && c.NotAfter.Before(p.Now)
}

func unusableFile(c model.Certificate) model.Fault {
	reason, cause := model.Reason(model.WarnCertificateInvalid), "cannot be used: "+c.Problem
	if !c.NotAfter.IsZero() {
		reason, cause = model.WarnCertificateExpiring, "expired on "+c.NotAfter.UTC().Format(time.DateTime)
	}
	if c.Setting != "" {
		return certificateStep(reason, "the certificate that etcd presents at "+c.File+" "+cause, "Replace the file in etcd's setting "+c.Setting+" on this node")
	}
	return certificateStep(reason, "the certificate "+c.File+" "+cause, "Replace this file on this node, and the agent reads it again")
}
