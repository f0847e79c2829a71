//go:build e2e && linux

package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
)

// caLab is a cluster of quorumd init --nodes whose CA a test replaces. The operator's directory is on the first
// machine. The tests use only commands of all releases with quorumd ca, so QUORUMD_E2E_AGENT can show their faults.
type caLab struct {
	*staticCluster
	home *plainMachine
}

const (
	oldCAAccepted, oldCAStored = "OldCAAccepted", "OldCAStored"
	finishCA                   = "quorumd ca finish --yes"
	// finishWithin is the time for the restarts of all members.
	finishWithin = 5 * time.Minute
)

func startCALab(t *testing.T, machines byte, settings ...string) caLab {
	t.Parallel()
	s := startEmptyHosts(t, machines)
	l := caLab{s, s.all[0]}
	s.installList(s.all, nodeList(l.all)+" "+l.offerAgent(), settings...)
	s.awaitHealthy()
	return l
}

// offerAgent serves the agent's binary on each machine, and returns the flags that name it. Otherwise each
// command would pack that binary into the script again.
func (l caLab) offerAgent() (flags string) {
	agent, err := buildAgent()
	l.must(err)
	return l.offerBinary(agent, "127.0.0.1:8000")
}

func (l caLab) offerBinary(agent, address string) (flags string) {
	hash, err := sum(agent)
	l.must(err)
	for _, m := range l.all {
		ln, err := l.lab.Listen(m.Host, address)
		l.must(err)
		serve := func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, agent) }
		go func() { _ = http.Serve(ln, http.HandlerFunc(serve)) }() // the lab closes the listener
	}
	return "--binary-url http://" + address + "/quorumd --binary-sha256 " + hash
}

// client has what an application has read at its start. Without CAs, it accepts each server, as a thief does.
type client struct {
	pair tls.Certificate
	cas  *x509.CertPool
}

// issue returns a client with a certificate from a member. Its trusted CAs are those of --write-ca.
func (l caLab) issue(name string) client {
	l.home.await("cd /root; quorumd certificate " + name + " --full-access --write-ca trusted.pem 2>said >pair.pem; ! grep 'will not warn' said")
	c := client{l.readPair(), x509.NewCertPool()}
	c.cas.AppendCertsFromPEM([]byte(l.home.run("cat /root/trusted.pem")))
	return c
}

// steal returns a client with a certificate from the key that the directory has now.
func (l caLab) steal() client {
	l.home.run("cd /root; quorumd certificate root --ca etcd/ca.pem >pair.pem")
	return client{pair: l.readPair()}
}

func (l caLab) readPair() tls.Certificate {
	pem, err := l.home.ReadFile("/root/pair.pem")
	l.must(err)
	pair, err := tls.X509KeyPair(pem, pem)
	l.must(err)
	return pair
}

// ask sends a request through a new connection. It returns false only if TLS has refused a certificate, and
// an error if the result is unknown, so that a closed port never counts as a refusal.
func (l caLab) ask(ctx context.Context, m *plainMachine, c client) (bool, error) {
	cfg := &tls.Config{RootCAs: c.cas, InsecureSkipVerify: c.cas == nil,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c.pair, nil }}
	web := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DialContext: l.lab.Dial, TLSClientConfig: cfg, DisableKeepAlives: true}}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("https://%s:2379/v3/kv/range", m.Addr()), strings.NewReader(`{"key":"YQ==","serializable":true}`))
	l.must(err)
	resp, err := web.Do(request)
	if text := fmt.Sprint(err); strings.Contains(text, "tls: unknown certificate authority") || strings.Contains(text, "signed by unknown authority") {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		return false, fmt.Errorf("%s: %s", resp.Status, body)
	}
	return true, nil
}

// reads reports whether a client can read a key from a member. It waits for a member that restarts.
func (l caLab) reads(m *plainMachine, c client) (ok bool) {
	l.t.Helper()
	l.until("an answer of "+m.Name(), func(ctx context.Context) (err error) {
		ok, err = l.ask(ctx, m, c)
		return err
	})
	return ok
}

func (l caLab) readsAnywhere(c client) bool {
	return slices.ContainsFunc(l.all, func(m *plainMachine) bool { return l.reads(m, c) })
}

func (l caLab) mustRead(who string, c client) {
	l.t.Helper()
	for _, m := range l.all {
		if !l.reads(m, c) {
			l.t.Fatalf("%s is locked out of %s", who, m.Name())
		}
	}
}

func (l caLab) until(what string, check func(context.Context) error) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), forOneChange)
	defer cancel()
	l.must(fleetcheck.Until(ctx, 300*time.Millisecond, what, check))
}

// status returns the status of an agent that has decided.
func (l caLab) status(m *plainMachine) (s peer.Status) {
	l.t.Helper()
	web := &http.Client{Transport: &http.Transport{DialContext: l.lab.Dial, DisableKeepAlives: true}}
	l.until("the status of "+m.Name(), func(ctx context.Context) (err error) {
		s, err = peer.Fetch(ctx, web, m.url(9382))
		return err
	})
	return s
}

func (l caLab) warns(m *plainMachine, name string) bool {
	return slices.ContainsFunc(l.status(m).Decision.Warnings, func(w peer.Warning) bool { return w.Name == name })
}

func (l caLab) awaitWarning(name string, want bool, machines ...*plainMachine) {
	l.t.Helper()
	for _, m := range machines {
		l.until(fmt.Sprintf("the warning %s on %s to be %t", name, m.Name(), want), func(context.Context) error {
			if l.warns(m, name) != want {
				return fmt.Errorf("the warnings are %v", l.status(m).Decision.Warnings)
			}
			return nil
		})
	}
}

// script runs the directory's script on a machine.
func (l caLab) script(m *plainMachine, arguments string) (string, error) {
	script, err := l.home.ReadFile("/root/etcd/install.sh")
	l.must(err)
	l.must(m.WriteFile("/root/install.sh", script, 0o600))
	return m.try(l.t.Context(), "sh -s "+arguments+" </root/install.sh")
}

// install takes the directory to the machines, and waits until their agents have read it.
func (l caLab) install(machines ...*plainMachine) {
	l.t.Helper()
	for _, m := range machines {
		_, err := l.script(m, "")
		l.must(err)
		m.await("quorumd ca status")
	}
}

// replace takes the first step, and returns what the command has printed.
func (l caLab) replace() string {
	out := l.home.run("cd /root; quorumd ca replace --dir etcd")
	l.install(l.all...)
	l.awaitSwitch()
	return out
}

// awaitSwitch waits until each agent reaches all members, and sees the certificates of its own CA.
func (l caLab) awaitSwitch() {
	for _, m := range l.all {
		m.await("out=$(quorumd ca status); echo \"$out\"; ! echo \"$out\" | grep -q 'cannot be checked\\|has no certificate'")
	}
}

// long runs a command that can restart all members.
func (l caLab) long(m *plainMachine, command string) (string, error) {
	ctx, cancel := context.WithTimeout(l.t.Context(), finishWithin)
	defer cancel()
	out, err := m.Exec(ctx, "sh", "-ec", "exec 2>&1; export "+m.env+"; "+command)
	l.t.Logf("%s: %s\n%s", m.Name(), command, out)
	return string(out), err
}

var forgetCommand = regexp.MustCompile(`quorumd ca forget \w+`)

// finish takes the third step, and returns what the command has printed.
func (l caLab) finish(flags string) string {
	l.t.Helper()
	out, err := l.long(l.home, finishCA+" "+flags)
	l.must(err)
	return out
}

// forget takes the last step with the output of finish.
func (l caLab) forget(finished string) {
	l.home.run("cd /root; " + forgetCommand.FindString(finished) + " --dir etcd")
	l.install(l.all...)
}
