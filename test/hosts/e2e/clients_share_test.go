//go:build e2e && systems && linux

package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/clients"
)

// TestClientsShare begins with clients that share a cluster without authentication. Two grants then separate Patroni
// and Kubernetes while they run, with the certificates that they have. The Go program gets no grant, and must not notice.
func TestClientsShare(t *testing.T) {
	page, err := clients.ReadPage()
	if err != nil {
		t.Fatal(err)
	}
	login := strings.ReplaceAll(strings.Join(patroniLogin.FindAllString(page.Patroni, -1), ""), "PASSWORD", clients.Password)
	page.Patroni = patroniLogin.ReplaceAllString(page.Patroni, "")
	f := newIssued(t, Config{NewAddresses: true, Agent: "certificates: {ca: " + caParameter + "}\n" + page.Endpoint})
	a := &applications{Fleet: f, page: page}
	ctx := f.Within(forBootstrap + 5*time.Minute)
	a.boot(ctx)
	f.Settle(ctx)
	a.onMember(ctx, `quorumd certificate kubernetes --write-ca ca.pem > kubernetes.pem
quorumd certificate patroni --gateway --full-access > patroni.pem
quorumd certificate billing --full-access > billing.pem`)
	a.deliver(ctx, "kubernetes.pem", "patroni.pem", "billing.pem", "ca.pem")
	a.start(ctx)

	f.step("grants", 2*forOneChange, func(ctx context.Context) {
		a.grantWhileRunning(ctx, login)
		a.check(stage{name: "grants"})
		a.checkSeparation(ctx)
	})
	f.step("replacement", 3*forOneChange, func(ctx context.Context) {
		a.replaceAll(ctx)
		f.Settle(ctx)
		a.check(stage{name: "replacement"})
		a.checkSeparation(ctx)
	})
	f.step("revocation", 3*forOneChange, a.revokeKubernetes)
}

// grantWhileRunning types the two grants of docs/clients.md.
func (a *applications) grantWhileRunning(ctx context.Context, login string) {
	m, grants := a.machine, strings.SplitAfter(a.page.Grants, "\n")
	a.awaitOK(ctx)
	if out := a.onMember(ctx, "! "+strings.ReplaceAll(grants[1], " > kubernetes.pem", " --yes")); !strings.Contains(out, "would lock out patroni") {
		a.t.Fatalf("the grant for Kubernetes does not wait for that of Patroni:\n%s", out)
	}
	a.whilePaused(ctx, func() {
		a.t.Log(a.onMember(ctx, granting(grants[0]+grants[1])+"quorumd access list"))
		config, err := m.ReadFile("/etc/patroni.yaml")
		a.must(err)
		a.must(m.WriteFile("/etc/patroni.yaml", []byte(strings.Replace(string(config), "etcd3:\n", "etcd3:\n"+login, 1)), 0o644))
	})
}

// whilePaused types the steps of docs/clients.md around a change. PostgreSQL must stay primary.
func (a *applications) whilePaused(ctx context.Context, change func()) {
	m := a.machine
	a.typed(ctx, m.Host, "clients.md", "pause --wait")
	change()
	a.typed(ctx, m.Host, "clients.md", "systemctl restart patroni")
	log, err := m.Journal(ctx, clients.Patroni)
	a.must(err)
	a.paused = map[string]int{clients.Patroni: len(log)}
	a.runs[clients.Patroni], err = m.Run(ctx, clients.Patroni)
	a.must(err)
	a.await(ctx, "Patroni to write with its password", func(ctx context.Context) error { return m.SetInPatroni(ctx, "with_password") })
	a.typed(ctx, m.Host, "clients.md", "resume --wait")
	if since, err := m.PrimarySince(ctx); err != nil || since != a.primary {
		a.t.Errorf("PostgreSQL is primary since %s instead of %s: %v", since, a.primary, err)
	}
}

// asKubernetes returns a client with the files of kube-apiserver.
func (a *applications) asKubernetes() *clientv3.Client {
	pem, err := a.machine.ReadFile(clients.Dir + "/kubernetes.pem")
	a.must(err)
	pair, err := tls.X509KeyPair(pem, pem)
	a.must(err)
	cas, err := a.machine.ReadFile(clients.Dir + "/ca.pem")
	a.must(err)
	config := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(cas)
	client, err := clientv3.New(clientv3.Config{Endpoints: a.Endpoints(), TLS: config, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(a.Lab.DialGRPC)}})
	a.must(err)
	return client
}

// checkSeparation reads each prefix with the means of Kubernetes, and with those of Patroni.
func (a *applications) checkSeparation(ctx context.Context) {
	kubernetes := a.asKubernetes()
	defer kubernetes.Close()
	const script = `post() { curl -sS -H Accept: -H "Authorization:$token" --cacert $dir/ca.pem --cert $dir/patroni.pem -d "$2" $url/v3/$1; }
dir=$1 url=$2 token=
token=$(post auth/authenticate '{"name": "patroni", "password": "'$3'"}' | sed 's/.*"token": *"\([^"]*\)".*/\1/')
post kv/range '{"key": "'$(printf %s/ $4 | base64)'", "range_end": "'$(printf %s0 $4 | base64)'", "count_only": true}'`
	for _, prefix := range []string{"/registry", "/service", "/billing", "/quorumd"} {
		got, err := kubernetes.Get(ctx, prefix+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if isOwn := prefix == "/registry"; isOwn && (err != nil || got.Count == 0) || !isOwn && !errors.Is(err, rpctypes.ErrPermissionDenied) {
			a.t.Errorf("Kubernetes reads %s: %v, %v", prefix, got, err)
		}
		want := "permission denied"
		if prefix == "/service" {
			want = `"count"`
		}
		if out := a.exec(ctx, a.machine.Host, "sh", "-ec", script, "sh", clients.Dir, a.Endpoints()[0], clients.Password, prefix); !strings.Contains(out, want) {
			a.t.Errorf("Patroni reads %s: got %s, want %s", prefix, out, want)
		}
	}
}

// revokeKubernetes checks that kube-apiserver reads nothing more, not even through the watch that fills its cache.
func (a *applications) revokeKubernetes(ctx context.Context) {
	m := a.machine
	a.awaitOK(ctx)
	a.whilePaused(ctx, func() {
		out := a.onMember(ctx, "quorumd access revoke kubernetes --yes; quorumd access list")
		if a.t.Log(out); !strings.Contains(out, "pause it first") {
			a.t.Error("the command does not say what its restarts mean for Patroni")
		}
	})
	a.Settle(ctx)
	if err := m.CreateConfigMap(ctx, "revoked"); err == nil {
		a.t.Error("kube-apiserver still writes")
	}
	kubernetes := a.asKubernetes()
	defer kubernetes.Close()
	if _, err := kubernetes.Get(ctx, "/registry/", clientv3.WithPrefix()); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		a.t.Errorf("a read with its certificate: %v", err)
	}
	name := a.writers[0].Acked()[0]
	a.withEtcd(func(client *clientv3.Client) {
		gone, err := client.Delete(ctx, a.writers[0].prefix+name)
		if a.must(err); gone.Deleted != 1 {
			a.t.Fatalf("etcd lacks the ConfigMap %s", name)
		}
	})
	a.must(fleetcheck.StaysTrue(ctx, 5*time.Second, func() error {
		if cached, err := m.ConfigMaps(ctx); err == nil && !cached[name] {
			return fmt.Errorf("kube-apiserver has learned that %s is deleted", name)
		}
		return nil
	}))
	after := stage{name: "revocation"}
	a.checkWriter(ctx, a.writers[1], after)
	a.checkPatroni(ctx, after)
}
