package grants

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// lab is a real etcd that takes its users from certificates, with the client of an agent.
type lab struct {
	Cluster
	t      *testing.T
	ctx    context.Context
	ca     *etcdproc.CA
	member *etcdproc.Member
	agent  *etcd.Client
}

func newLab(t *testing.T) *lab {
	t.Parallel()
	l := &lab{t: t, ctx: t.Context(), ca: etcdproc.NewCA(t)}
	cert, key := l.ca.Issue("quorumd", etcdproc.IPs(t)...)
	l.member = etcdproc.Start(t, []string{"a"}, etcdproc.Options{Args: []string{"--bcrypt-cost=4"},
		ClientTLS: &etcdproc.ServerTLS{CertFile: cert, KeyFile: key, ClientCAFile: l.ca.File}}).Member("a")
	set, err := certs.New(certs.Files{CA: l.ca.File, Cert: cert, Key: key}, nil)
	l.must(err)
	l.agent, err = etcd.New(etcd.Config{Cluster: "main", Self: model.Self{Instance: "a"}, TLS: set})
	l.must(err)
	t.Cleanup(func() { l.agent.Close() })
	l.Cluster = Cluster{Etcd: l.agent, Agents: []string{"quorumd"}, Voters: []string{l.member.ClientURL}, Compacts: true}
	l.agent.SetEndpoints(l.Voters)
	return l
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) tlsOf(name string) *tls.Config {
	cert, key := l.ca.Issue(name)
	config, err := transport.TLSInfo{TrustedCAFile: l.ca.File, CertFile: cert, KeyFile: key}.ClientConfig()
	l.must(err)
	return config
}

// client has a certificate that the agents do not know.
func (l *lab) client(name string) *clientv3.Client {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{l.member.ClientURL}, TLS: l.tlsOf(name), Logger: zap.NewNop()})
	l.must(err)
	l.t.Cleanup(func() { c.Close() })
	return c
}

// issue saves a certificate as a member does.
func (l *lab) issue(name string, gateway bool) *clientv3.Client {
	l.must(l.agent.NoteCertificate(l.ctx, model.ClientCertificate{Name: name, Warn: time.Now(), Expires: time.Now().Add(time.Hour), Gateway: gateway}))
	return l.client(name)
}

func (l *lab) put(c *clientv3.Client, key string) {
	l.t.Helper()
	_, err := c.Put(l.ctx, key, "")
	l.must(err)
}

func prefixes(name string, all ...string) Grant { return Grant{Name: name, Prefixes: all} }

// grant returns its questions.
func (l *lab) grant(g Grant) string {
	l.t.Helper()
	o, err := l.Grant(l.ctx, g, false)
	l.must(err)
	return strings.Join(o.Questions, "\n")
}

func (l *lab) wantText(got, want string) {
	l.t.Helper()
	if !strings.Contains(got, want) || want == "" && got != "" {
		l.t.Errorf("got %q, want %q", got, want)
	}
}

// refused returns a function for the results of a change, which must be a refusal.
func (l *lab) refused(want string) func(Outcome, error) {
	return func(_ Outcome, err error) {
		l.t.Helper()
		if !errors.Is(err, model.ErrRefused) {
			l.t.Fatalf("got %v, want a refusal with %q", err, want)
		}
		l.wantText(err.Error(), want)
	}
}

// can checks whether a client reads (r) and writes (w) a key.
func (l *lab) can(c *clientv3.Client, key, want string) {
	l.t.Helper()
	_, read := c.Get(l.ctx, key)
	_, write := c.Delete(l.ctx, key)
	got := ""
	for i, err := range []error{read, write} {
		if err == nil {
			got += "rw"[i : i+1]
		} else if !errors.Is(err, rpctypes.ErrPermissionDenied) {
			l.t.Fatal(err)
		}
	}
	if got != want {
		l.t.Errorf("the rights for %s are %q, want %q", key, got, want)
	}
}

func (l *lab) wantList(authentication bool, want string) {
	l.t.Helper()
	list, err := l.List(l.ctx)
	l.must(err)
	var lines []string
	for _, a := range list.Applications {
		lines = append(lines, strings.TrimSpace(a.Name+" "+string(a.Access)+" "+Describe(a.Rights)))
	}
	if got := strings.Join(lines, "; "); got != want || list.Authentication != authentication {
		l.t.Errorf("the list is %q with authentication = %t, want %q and %t", got, list.Authentication, want, authentication)
	}
}

var errCut = errors.New("the connection is cut")

// failing lets a number of calls pass. The next one has its effect, but its response is lost.
type failing struct {
	Etcd
	left *int
}

func (f failing) after(err error) error {
	if *f.left--; *f.left == -1 {
		return errCut
	}
	return err
}

func (f failing) WithAuth(ctx context.Context, url string, call func(context.Context, clientv3.Auth) error) error {
	return f.after(f.Etcd.WithAuth(ctx, url, call))
}

func (f failing) SaveRevocation(ctx context.Context, name string, r etcd.Revocation) error {
	return f.after(f.Etcd.SaveRevocation(ctx, name, r))
}

// failingAfter returns the cluster for one command.
func (l *lab) failingAfter(calls int) Cluster {
	c := l.Cluster
	c.Etcd = failing{c.Etcd, &calls}
	return c
}
