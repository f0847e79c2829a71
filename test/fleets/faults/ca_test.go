//go:build faults && linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/test/kit/testca"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

func caSuites() []suite {
	return []suite{
		{name: "a new CA", cfg: secured(minuteCerts), waits: true, scenarios: []scenario{
			{name: "the CA replaced while nodes are off or replaced, and a certificate revoked", within: 8 * time.Minute, run: replaceCA},
		}},
		{name: "an expired CA", cfg: secured(minuteCerts), waits: true, fresh: true, scenarios: []scenario{
			{name: "the CA expires, and is replaced", within: 6 * time.Minute, blind: true, run: expiredCA},
		}},
	}
}

// application has the files of a client.
type application struct{ pair, cas string }

// issue gives an application a new certificate and the CAs, as a member writes them.
func (w *world) issue(name string) application {
	a := application{filepath.Join(w.Dir(), name+".pem"), filepath.Join(w.Dir(), name+"-ca.pem")}
	out := get(w.command(w.threeHosts()[0], "certificate", name, "--full-access", "--write-ca", a.cas))
	const end = "-----END PRIVATE KEY-----\n"
	pair, _, _ := strings.Cut(out, end)
	must(testca.Replace(a.pair, []byte(pair+end)))
	return a
}

// curl reads etcd with a client that is not written in Go.
func (w *world) curl(h *processhosts.Host, pair, cas string) error {
	out, err := exec.CommandContext(w.ctx, "curl", "-sSf", "--noproxy", "*", "--cacert", cas, "--cert", pair, h.ClientURL()+"/version").CombinedOutput()
	if err != nil {
		return fmt.Errorf("curl with %s and %s to %s: %w: %s", pair, cas, h.ID, err, out)
	}
	return nil
}

// caCommand runs a command that changes the parameter, and returns its output.
func (w *world) caCommand(args ...string) string {
	return get(w.command(w.Hosts()[0], slices.Concat([]string{"ca"}, args, []string{"--parameter", processhosts.CAParameter, "--region", w.Cloud.Region()})...))
}

// awaitOutput repeats a command until its output has a text. The command may fail.
func (w *world) awaitOutput(h *processhosts.Host, text string, args ...string) {
	must(w.awaitWhile("the text "+text, func() error { return nil }, func() error {
		if out, _ := w.command(h, args...); !strings.Contains(out, text) {
			return fmt.Errorf("quorumd %s on %s prints:\n%s", args, h.ID, out)
		}
		return nil
	}))
}

func (w *world) finishRefuses(h *processhosts.Host, why string) {
	if out, err := w.command(h, "ca", "finish", "--yes"); err == nil || !strings.Contains(out, why) {
		must(fmt.Errorf("quorumd ca finish must refuse with %q, but has ended with %v:\n%s", why, err, out))
	}
}

func codeIn(out string) string {
	return strings.TrimPrefix(regexp.MustCompile(`quorumd ca forget \w+`).FindString(out), "quorumd ca forget ")
}

// replaceCA follows docs/tls.md. From the first to the last step, the test's clients trust only the old CA.
func replaceCA(w *world) error {
	billing, revoked := w.issue("billing"), w.issue("reports")
	oldCA := revoked.cas
	w.UseClientTLS(get(os.ReadFile(oldCA)), billing.pair)

	ids, leader := w.followers()
	must(w.PowerOff(ids[0]))
	etcds := w.processes(processhosts.EtcdUnit)
	w.caCommand("replace")
	w.awaitOutput(w.Host(leader), ids[1]+"  has certificates of the new CA", "ca", "status")
	w.finishRefuses(w.Host(leader), ids[0]+" cannot be checked")
	must(w.PowerOn(ids[0]))
	get(w.Settle(w.ctx))
	must(sameProcesses(etcds, w.processes(processhosts.EtcdUnit)))
	must(replaceLeader(w))
	get(w.Settle(w.ctx))

	hosts := w.threeHosts()
	w.awaitOutput(hosts[1], "still have a certificate of it: billing, reports;", "status")
	w.issue("billing")
	w.finishRefuses(hosts[1], "quorumd ca finish --revoke reports")
	for _, h := range hosts {
		must(errors.Join(w.curl(h, billing.pair, oldCA), w.curl(h, billing.pair, billing.cas), w.curl(h, revoked.pair, oldCA)))
	}

	code := w.finishTwice(hosts)
	must(replaceLeader(w)) // the parameter still has the old CA
	get(w.Settle(w.ctx))
	onlyNewCA := func() {
		for _, h := range w.threeHosts() {
			must(errors.Join(w.curl(h, billing.pair, oldCA), w.curl(h, billing.pair, billing.cas)))
			if w.curl(h, revoked.pair, oldCA) == nil {
				must(fmt.Errorf("%s accepts a certificate of the old CA", h.ID))
			}
		}
	}
	onlyNewCA()
	w.caCommand("forget", code)
	w.awaitOutput(w.threeHosts()[0], "The last replacement is complete.", "ca", "status")
	onlyNewCA()
	return w.awaitWrites(w.writer.Acked() + 5)
}

// finishTwice interrupts quorumd ca finish after its first step, and kills that agent. Then two operators
// continue at the same time. It returns the code that both get.
func (w *world) finishTwice(hosts []*processhosts.Host) string {
	args := []string{"ca", "finish", "--revoke", "reports", "--yes"}
	ctx, interrupt := context.WithCancel(w.ctx)
	defer interrupt()
	first := exec.CommandContext(ctx, w.Binaries().Quorumd, args...)
	first.Env = append(os.Environ(), hosts[0].AgentEnv()...)
	must(first.Start())
	err := w.awaitLog(hosts[0], 0, "ended the old CA", "an operator")
	interrupt()
	_ = first.Wait() // it fails because of the interruption
	must(errors.Join(err, w.KillAgent(hosts[0].ID)))
	must(w.awaitLog(hosts[1], 0, "ended the old CA"))
	w.awaitOutput(hosts[1], hosts[0].ID+"  accepts the old CA until its etcd restarts", "ca", "status")

	var other string
	ended := make(chan error, 1)
	go func() {
		var err error
		other, err = w.command(hosts[2], args...)
		ended <- err
	}()
	out, err := w.command(hosts[1], args...)
	must(errors.Join(err, <-ended))
	if codeIn(out) == "" || codeIn(out) != codeIn(other) {
		must(fmt.Errorf("the two commands must print the same code:\n%s\n%s", out, other))
	}
	return codeIn(out)
}

// expiredCA starts a cluster shortly before the end of its CA, and follows docs/tls.md after that end.
func expiredCA(w *world) error {
	const life, left = 10 * 365 * 24 * time.Hour, 75 * time.Second
	end := time.Now().Add(left)
	w.states.caExpiresAt(end)
	w.Cloud.SetParameter(processhosts.CAParameter, get(issuer.NewCA("etcd", end.Add(-life))))
	must(w.Launch(3))
	must(w.awaitAllKeys())
	hosts := w.threeHosts()
	w.awaitOutput(hosts[0], "CAExpiring", "status")
	for _, h := range hosts {
		must(w.awaitAdvice(h, "the CA expired on"))
	}
	if out := w.caCommand("replace"); !strings.Contains(out, "restart each etcd") {
		return fmt.Errorf("the command does not say that etcd needs a restart:\n%s", out)
	}
	for _, h := range hosts {
		must(w.awaitWhile(h.ID+" to get the new CA", func() error { return nil }, func() error {
			if w.advises(h, "the CA expired on") == nil {
				return errors.New("its status says that the CA has expired")
			}
			return nil
		}))
	}
	for _, h := range hosts {
		must(w.KillEtcd(h.ID))
	}
	must(w.awaitAllKeys())
	billing := w.issue("billing")
	w.caCommand("forget", codeIn(get(w.command(hosts[0], "ca", "finish", "--yes"))))
	return errors.Join(w.curl(hosts[0], billing.pair, billing.cas), w.awaitWrites(w.writer.Acked()+5))
}
