package report

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/shell"
)

// clientCertificateWarnings warns about certificates of applications that expire soon. It also uses a
// stale member list, so that a failed read does not end the alert.
func clientCertificateWarnings(p *know.Pass, warn func(name, format string, args ...any)) {
	for _, c := range p.View.Members.Value.Certificates {
		if p.Now.Before(c.Warn) {
			continue
		}
		verb := "expires"
		if p.Now.After(c.Expires) {
			verb = "expired"
		}
		warn(model.WarnClientCertificate, "the certificate of %s %s on %s; issue it again on a member, and replace the application's file; if it is no longer used, run: %s",
			c.Name, verb, c.Expires.UTC().Format(time.DateTime), shell.Command("quorumd certificate --forget", c.Name))
	}
}
