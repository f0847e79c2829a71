package doctor

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// maxNamedApplications keeps the finding on one line.
const maxNamedApplications = 3

// SharedWithoutAuthentication returns the checklist's entry for an etcd whose authentication is off, or
// nothing if at most one of the certificates is still valid. A single application has no keys to hide from another.
func SharedWithoutAuthentication(certificates []model.ClientCertificate, now time.Time) (lacks []string) {
	var names []string
	for _, c := range certificates {
		if c.Expires.After(now) {
			names = append(names, c.Name)
		}
	}
	count := len(names)
	if count < 2 {
		return nil
	}
	if count > maxNamedApplications {
		names = append(names[:maxNamedApplications], "...")
	}
	return []string{fmt.Sprintf("no authentication, so each of the %d applications with a certificate (%s) can read all keys, remove members and delete the lock; "+
		"give each one its own keys with quorumd access grant (docs/security.md, Applications)", count, strings.Join(names, ", "))}
}
