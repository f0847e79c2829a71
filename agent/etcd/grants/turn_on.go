package grants

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// turnOn adds the steps of the first grant.
func (p *plan) turnOn(ctx context.Context, g Grant) error {
	if p.NoAuthentication != "" {
		return refuse("the first grant turns etcd's authentication on, but %s", p.NoAuthentication)
	}
	p.url = p.Voters[0] // this member takes the agent's certificate for a user, so it can also undo the change
	p.ask("This grant turns etcd's authentication on. The agents know only the certificates that a member has issued. " +
		"etcd will refuse each other one, such as a worker's from --ca or --parameter, unless you name it with --keep.")
	if err := p.checkGatewayClients(ctx, g); err != nil {
		return err
	}
	kept, rights := p.keptNames(g)
	if len(kept) == 0 {
		if err := p.checkNoStranger(ctx, rights); err != nil {
			return err
		}
	}
	p.Event += "; authentication is on"
	p.note("etcd's authentication is on.")
	if len(kept) > 0 {
		names := strings.Join(kept, ", ")
		p.ask("These names keep their full access: %s. If one of them uses etcd's HTTP gateway, as Patroni does, grant that one first, because it needs a password.", names)
		p.note("These names still have full access, until each gets a grant: %s", names)
		p.Event += "; full access stays for " + names
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(append(kept, root, p.Agents[0], cmp.Or(p.AgentsLogin.User, root))))) {
		p.makeRoot(name)
	}
	p.steps = append(p.steps, step{"turn authentication on", p.enable})
	return nil
}

// keptNames returns the names that will have full access, and the rights of all others. A user that has a role keeps
// it, because an operator has chosen that. An expired certificate counts, because its open connections still work.
func (p *plan) keptNames(g Grant) (kept []string, rights []Right) {
	kept, rights = slices.Clone(g.Keep), g.rights()
	for _, name := range p.names() {
		switch {
		case name == g.Name:
		case p.isRoot(name), len(p.users[name]) == 0 && p.hasCertificate(name) && !p.certificates[name].Gateway:
			kept = append(kept, name)
		default:
			rights = append(rights, p.rightsOf(name)...)
		}
	}
	slices.Sort(kept)
	return slices.Compact(kept), rights
}

// patroniLeader matches the key that exists only while a Patroni runs. Earlier releases have not saved which
// certificates are for the gateway.
var patroniLeader = regexp.MustCompile(`^` + patroniPrefix + `[^/]+/leader$`)

// checkGatewayClients finds the clients whose certificate has no name. They need a password, which etcd does not
// accept before authentication is on. So only their own grant may turn it on.
func (p *plan) checkGatewayClients(ctx context.Context, g Grant) error {
	var others []string
	for _, name := range p.names() {
		if c := p.certificates[name]; c.Gateway && name != g.Name && c.Expires.After(time.Now()) {
			others = append(others, name)
		}
	}
	keys, err := p.Etcd.KeysFrom(ctx, patroniPrefix, clientv3.GetPrefixRangeEnd(patroniPrefix), 1000)
	if err != nil {
		return err
	}
	keys = slices.DeleteFunc(keys, func(key string) bool { return !patroniLeader.MatchString(key) })
	if i := slices.IndexFunc(keys, func(key string) bool { return !anyHas(g.rights(), key) }); i >= 0 && others == nil {
		others = []string{"the Patroni with the key " + shown(keys[i])}
	}
	const steps = "(docs/clients.md, A Patroni that already runs)"
	switch names := strings.Join(others, " and "); {
	case others != nil && g.Password == "":
		return refuse("the first grant turns etcd's authentication on, and would lock out %s, because a client of etcd's HTTP gateway then needs a password: grant that one first %s", names, steps)
	case others != nil:
		p.ask("etcd will refuse %s until each has its own grant, with a password.", names)
	}
	if g.Password != "" && (p.hasCertificate(g.Name) || len(keys) > 0) {
		p.ask("etcd will refuse %s until you restart it with its password. Pause a Patroni first, or it stops PostgreSQL %s.", g.Name, steps)
	}
	return nil
}

// checkNoStranger refuses if workers or keys show a client that no user would serve.
func (p *plan) checkNoStranger(ctx context.Context, rights []Right) error {
	const first = "the first grant turns etcd's authentication on, and would lock out "
	locks, err := p.Etcd.Locks(ctx)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(locks, func(l model.Lock) bool { return l.Group != model.MembersGroup }); i >= 0 {
		return refuse(first+"the workers of the group %s: add --keep with the name in their certificate", shown(locks[i].Group))
	}
	rights = append(rights, ownKeys)
	for from := "\x00"; ; {
		keys, err := p.Etcd.KeysFrom(ctx, from, noEnd, 1)
		if err != nil || len(keys) == 0 {
			return err
		}
		i := slices.IndexFunc(rights, func(r Right) bool { return r.has(keys[0]) })
		if i < 0 {
			return refuse(first+"the client of the key %.200s: add --keep with the name in its certificate, or add the key's prefix, or delete the key if nothing uses it", shown(keys[0]))
		}
		if from = rights[i].after(); from == noEnd {
			return nil
		}
	}
}

// undoWithin is the time for the end of authentication, also if that of the grant has run out.
const undoWithin = 15 * time.Second

// enable turns authentication on, and off again unless each voter still serves the agent.
func (p *plan) enable(ctx context.Context) error {
	err := p.Etcd.WithAuth(ctx, p.url, func(ctx context.Context, auth clientv3.Auth) error {
		_, err := auth.AuthEnable(ctx)
		return err
	})
	if err != nil {
		return err
	}
	for _, url := range p.Voters {
		refused := p.Etcd.WithAuth(ctx, url, func(ctx context.Context, auth clientv3.Auth) error {
			_, err := auth.UserList(ctx)
			return err
		})
		if refused == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoWithin)
		defer cancel()
		err := p.Etcd.WithAuth(ctx, p.url, func(ctx context.Context, auth clientv3.Auth) error {
			_, err := auth.AuthDisable(ctx)
			return err
		})
		if err != nil {
			return fmt.Errorf("a member does not serve the agent, and authentication can still be on: %w", errors.Join(refused, err))
		}
		return fmt.Errorf("it is off again, because a member did not serve the agent; check that this one runs with client-cert-auth: %w", refused)
	}
	return nil
}
