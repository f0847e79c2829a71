package grants

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
)

// Admission is the request of quorumd certificate.
type Admission struct {
	Name    string `json:"name"`
	Gateway bool   `json:"gateway,omitempty"`
	// FullAccess is the operator's decision that this name can do everything, next to other applications.
	FullAccess bool `json:"full_access,omitempty"`
}

// readWithin keeps an outage from delaying a renewal for long.
const readWithin = 8 * time.Second

// Admit returns a [model.Refusal] if a certificate would give a further name full access without a decision. While
// etcd does not serve, it judges by last, the certificates that the agent has read before.
func (c Cluster) Admit(ctx context.Context, a Admission, last []model.ClientCertificate) (Outcome, error) {
	reading, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	s, err := c.read(reading)
	p := &plan{state: s}
	isPermanent := c.isPermanent(a.Name) && !a.Gateway
	if isPermanent {
		p.note("%s", onlyNewCA(a.Name))
	}
	switch {
	case err != nil && isPermanent && !a.FullAccess && !slices.ContainsFunc(last, func(c model.ClientCertificate) bool { return c.Name == a.Name }):
		return Outcome{}, c.needsDecision(a)
	case errors.Is(err, rpctypes.ErrPermissionDenied) && !a.FullAccess: // authentication is on, and the agent may not read the users
		return p.Outcome, nil
	case err != nil && a.FullAccess:
		p.note("If etcd's authentication is on, run the command again later, because the agent cannot create the user now.")
		return p.Outcome, nil
	case err != nil && otherNames(a.Name, last) != nil:
		return Outcome{}, refuse("%s is a further name, and the agent cannot tell whether it would get full access: try again when etcd serves, or add --full-access\n%s", a.Name, err)
	case err != nil:
		return p.Outcome, nil
	case s.enabled:
		return p.admitUser(ctx, a)
	}
	var known []model.ClientCertificate
	for _, name := range s.names() {
		if s.hasCertificate(name) {
			known = append(known, s.certificates[name])
		}
	}
	if others := otherNames(a.Name, known); others != nil && !a.FullAccess {
		return Outcome{}, furtherName(a, others)
	}
	if !s.hasCertificate(a.Name) {
		p.Event = a.Name + " gets a certificate with full access"
	}
	return p.Outcome, nil
}

// otherNames returns the names of the valid certificates, or nil for a renewal.
func otherNames(name string, all []model.ClientCertificate) (others []string) {
	for _, c := range all {
		if c.Name == name {
			return nil
		}
		if c.Expires.After(time.Now()) {
			others = append(others, c.Name)
		}
	}
	return others
}

// grantCommand returns a grant that an operator can adapt.
func (a Admission) grantCommand() string {
	command := shell.Command("quorumd access grant", a.Name, "--prefix", "/"+a.Name+"/")
	if _, isPreset := presets[a.Name]; isPreset {
		command = shell.Command("quorumd access grant", a.Name, "--preset", a.Name)
	}
	if a.Gateway || presets[a.Name].usesGateway {
		command += " --password-file " + shell.Quote(a.Name+".password")
	}
	return command
}

func furtherName(a Admission, others []string) error {
	full := shell.Command("quorumd certificate", a.Name, "--full-access")
	if a.Gateway {
		full += " --gateway"
	}
	if len(others) > 3 {
		others = append(slices.Clip(others[:3]), "others")
	}
	return refuse("etcd's authentication is off, so %s could read and delete the keys of %s, and those of quorumd\n"+
		"To give it only its own keys, which turns authentication on, run:\n    %s\nTo give it full access, as a worker needs, run:\n    %s",
		a.Name, strings.Join(others, ", "), a.grantCommand(), full)
}

// admitUser is for a cluster with authentication, where the user decides what a certificate can do.
func (p *plan) admitUser(ctx context.Context, a Admission) (Outcome, error) {
	switch {
	case p.isRevoked(a.Name):
		return Outcome{}, refuse("%s is revoked: choose another name, or let it in again with 'quorumd access grant'", a.Name)
	case p.certificates[a.Name].Gateway && !a.Gateway:
		return Outcome{}, refuse("%s uses etcd's HTTP gateway, which would refuse this certificate: add --gateway, or if that has changed, first run: %s", a.Name, shell.Command("quorumd certificate --forget", a.Name))
	case !a.FullAccess && !p.hasUser(a.Name):
		p.note("etcd has no user %s, so this certificate reaches no key without a login or a grant, such as: %s", a.Name, a.grantCommand())
	case p.isRoot(a.Name) && !a.Gateway:
		if !a.FullAccess && !p.hasCertificate(a.Name) {
			return Outcome{}, p.needsDecision(a)
		}
		p.Event = a.Name + " gets a certificate with full access"
		return p.Outcome, nil
	case !a.FullAccess, p.isRoot(a.Name):
	case len(p.users[a.Name]) > 0, p.hasRole(a.Name):
		return Outcome{}, refuse("%s has a grant, and --full-access would widen it, also for its earlier certificates\n"+
			"To renew the certificate with the same rights, omit --full-access. For full access, choose another name.", a.Name)
	case a.Gateway:
		return Outcome{}, refuse("with authentication, a client of etcd's HTTP gateway needs a password: %s", a.grantCommand())
	default:
		if err := etcd.CheckApplicationName(a.Name); err != nil {
			return Outcome{}, refuse("%s", err)
		}
		p.makeRoot(a.Name)
		p.note("Each certificate for the name %s now has full access, also an earlier one.", a.Name)
		p.Event = a.Name + " is granted full access"
	}
	return p.apply(ctx, false)
}

// needsDecision refuses the first certificate for a user with the role root.
func (c Cluster) needsDecision(a Admission) error {
	text := a.Name + " would get full access: add --full-access, or give an application its own keys with 'quorumd access grant'"
	if c.isPermanent(a.Name) {
		text += "\n" + onlyNewCA(a.Name)
	}
	return refuse("%s", text)
}
