package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/agent/model/warn"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/advice"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// ownersExpireSoon replaces model.ExpiresSoon if etcd has an owner, because an operator must then plan a restart of
// each node's control plane. It is less than 30 days, at which many programs renew a certificate on their own.
const ownersExpireSoon = 28 * 24 * time.Hour

// certificateWarnings warns about certificates that cannot be used or renewed, or that expire soon.
func certificateWarnings(p *know.Pass, w *warn.List) {
	if why := advice.RejectedCertificate(p).Rejected; why != "" {
		w.Add(problem.CertificateRejected, say.Detail(why))
	}
	all := p.View.Certificates.Value
	next := p.View.Change.Value.Certificate
	if isNamed := func(c model.Certificate) bool { return c.File == next.File && c.WhyUnusable(p.Now) != "" }; next.Refused != "" && !next.Early && !slices.ContainsFunc(all, isNamed) {
		all = append(slices.Clone(all), next)
	}
	for _, c := range all {
		if found, text := certificateProblem(p, c); found != nil {
			w.Add(found, text, say.File(c.File), say.Name(c.Setting), say.Time(c.NotAfter), say.Error(cmp.Or(c.Problem, c.Renewal)))
			w.Last().File = c.File
		}
	}
}

// certificateProblem returns the worst problem of a file with its text, or nil.
func certificateProblem(p *know.Pass, c model.Certificate) (_ *problem.Problem, text say.Text) {
	expiring := problem.CertificateExpiring
	isCA, soon := c.Issues || c.OwnersCA, model.ExpiresSoon
	switch {
	case isCA:
		expiring = problem.CAHasExpired
	case c.Setting != "":
		expiring = problem.PresentedExpiring
	case c.OfAPIServer:
		expiring = problem.APIServerExpiring
	}
	if p.Config.Platform.HasOwner && c.Setting == "" {
		soon = ownersExpireSoon
	}
	ends := expiry(p, c.NotAfter)
	if c.EndsWith != "" {
		ends = problem.WithCA.With(ends, say.Name(c.EndsWith))
	}
	switch {
	case c.Rejected != "":
	case c.Problem != "" && c.NotAfter.IsZero():
		return problem.CertificateInvalid, text
	case c.Problem != "":
		return problem.CertificateChanged, text
	case c.NotIssued():
		return problem.NotIssued, text
	case c.Renewal != "":
		return problem.CertificateRenewal, text
	case c.Refused != "":
		return problem.CertificateRefused, say.Detail(c.Refused)
	case c.NotAfter.Before(p.Now):
		return expiring, ends
	case c.OldCA != "":
		return problem.OldCAAccepted, say.Detail(c.OldCA)
	case isCA && c.IsDue(p.Now, model.CAExpiresSoon):
		return problem.CAExpiring, ends
	case c.StoredCA != "":
		return problem.OldCAStored, say.Detail(c.StoredCA)
	case c.Ancestor != "":
		return problem.AncestorAccepted, say.Detail(c.Ancestor)
	case c.NotLoaded:
		return problem.CANotLoaded, text
	case c.IsDue(p.Now, soon):
		return expiring, ends
	}
	return nil, text
}

func expiry(p *know.Pass, end time.Time) say.Text {
	if p.Now.After(end) {
		return problem.Expired.With(say.Time(end))
	}
	return problem.Expires.With(say.Time(end))
}

// clientCertificateWarnings warns about certificates of applications that expire soon. It also uses a
// stale member list, so that a failed read does not end the alert.
func clientCertificateWarnings(p *know.Pass, w *warn.List) {
	for _, c := range p.View.Members.Value.Certificates {
		if !p.Now.Before(c.Warn) {
			w.Add(problem.ClientCertificateExpiring, say.Name(c.Name), expiry(p, c.Expires), say.Command(shell.Command("quorumd certificate --forget", c.Name)))
		}
	}
}
