//go:build e2e && systems && linux

package e2e

import (
	"crypto/tls"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorumd/quorumd/test/world/distros"
)

const tlsPage = "tls.md"

// TestSystemsCA types the commands of docs/tls.md on three machines of quorumd init --nodes.
func TestSystemsCA(t *testing.T) {
	o := newOwnMachines(t, distros.Debian)
	o.offerEtcd()
	o.create()
	pair := o.reloadCertificate()
	writer := o.startWriter("ca/")
	o.replaceStolenCA(pair)
	o.replaceMachineAfterCA()
	o.awaitHealthy()
	o.check(writer)
	t.Logf("%d writes have failed, and the longest pause was %s", writer.Failed(), writer.LongestStall())
	writer.Stop()
	o.replaceLostCA()
	o.check(writer)
}

// reloadCertificate makes the test's clients keep their CAs, but take their certificate from the result for
// each connection, as an application does that never restarts.
func (o *ownMachines) reloadCertificate() *atomic.Pointer[tls.Certificate] {
	var pair atomic.Pointer[tls.Certificate]
	pair.Store(&o.tls.Certificates[0])
	o.tls.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair.Load(), nil }
	return &pair
}

// replaceStolenCA takes the four steps. A thief has a copy of the directory.
func (o *ownMachines) replaceStolenCA(pair *atomic.Pointer[tls.Certificate]) {
	a, b := o.all[0], o.all[1]
	o.computer.run("cd /root; cp -a etcd stolen; cp trusted.pem old-ca.pem; quorumd certificate root --ca stolen/ca.pem >thief.pem")
	a.run("quorumd certificate reports --full-access >/dev/null")

	before := o.etcdRuns()
	o.said(o.computer.run(o.typed(tlsPage, "ca replace --dir")))
	a.await("quorumd status | grep 'OldCAAccepted.*billing, reports'")
	if after := o.etcdRuns(); after != before {
		o.t.Errorf("the first step has restarted etcd: its runs were %s, and are %s", before, after)
	}
	a.run(o.typed(tlsPage, "--write-ca trusted.pem"))
	for _, name := range []string{"/root/billing.pem", "/root/trusted.pem"} {
		o.must(o.computer.WriteFile(name, []byte(a.run("cat "+name)+"\n"), 0o600))
	}
	issued := []byte(a.run("cat /root/billing.pem"))
	next, err := tls.X509KeyPair(issued, issued)
	o.must(err)
	pair.Store(&next)
	o.computer.run(curlWith(a, "thief.pem", "old-ca.pem"))
	o.t.Log(b.run("quorumd ca status"))
	o.show(b)

	b.refuses("quorumd ca finish --yes", "of the old CA: reports")
	out := b.run(o.typed(tlsPage, "ca finish --revoke") + " <<END\nyes\nEND")
	o.t.Log(out)
	o.said(out)
	code := out[strings.LastIndexByte(out, ' ')+1:]
	o.said(o.computer.run(strings.ReplaceAll(o.typed(tlsPage, "5f3a9c1e --dir"), "5f3a9c1e", code)))
	o.computer.refuses(curlWith(a, "thief.pem", "trusted.pem"), "curl: (5")
	a.await("quorumd ca status")
	a.run(o.typed(tlsPage, "--write-ca trusted.pem"))
	o.must(o.computer.WriteFile("/root/trusted.pem", []byte(a.run("cat /root/trusted.pem")+"\n"), 0o600))
	o.computer.refuses("cd /root; openssl verify -CAfile trusted.pem thief.pem", "unable to get local issuer")
}

// curlWith returns a command that reads etcd with files of the operator's computer.
func curlWith(m *plainMachine, cert, ca string) string {
	return fmt.Sprintf("curl -sSf --cacert /root/%s --cert /root/%s https://%s:2379/version", ca, cert, m.Addr())
}

func (o *ownMachines) replaceMachineAfterCA() {
	a, b := o.all[0], o.all[1]
	o.t.Log("a machine is replaced")
	a.run("grep -q 'BEGIN PRIVATE KEY' /etc/quorumd/ca.pem.old-* && ! grep -q REPLACED /etc/quorumd/ca.pem")
	o.refusesScript("stolen", b, "this machine has another CA")
	o.must(o.all[2].Retire())
	o.all = o.all[:2]
	o.computer.run(o.script("etcd", o.addMachine(3)))
	o.awaitHealthy()
	for _, m := range o.all {
		o.computer.run(curlWith(m, "billing.pem", "old-ca.pem") + " && " + curlWith(m, "billing.pem", "trusted.pem"))
		o.computer.refuses(curlWith(m, "thief.pem", "trusted.pem"), "curl: (5")
	}
}

// replaceLostCA takes the steps by hand. Afterwards, the test's clients trust only the new CA.
func (o *ownMachines) replaceLostCA() {
	o.t.Log("the key is lost")
	a := o.all[0]
	o.computer.run("cp /root/trusted.pem /root/old.crt; " + o.typed(tlsPage, "> step1.pem"))
	o.computer.run("cd /root; openssl x509 -in step3.pem >new.crt")
	for _, step := range []string{"step1.pem", "step2.pem", "step3.pem"} {
		for _, m := range o.all {
			o.must(m.WriteFile("/root/step.pem", []byte(o.computer.run("cat /root/"+step)+"\n"), 0o600))
			m.run(o.typed(tlsPage, "sudo install -m 0600"))
			m.await("quorumd ca status") // the agent has read the file
		}
		if step != "step2.pem" {
			a.run("quorumd restart --all")
		}
	}
	o.computer.run("cd /root; cp step3.pem etcd/ca.pem; quorumd init etcd --update; " + o.script("etcd", a))
	o.computer.refuses(fmt.Sprintf("cd /root; curl -sSf --cacert new.crt --cert billing.pem https://%s:2379/version", a.Addr()), "curl: (5")
	o.computer.run("cd /root; quorumd certificate billing --ca etcd/ca.pem --write-ca trusted.pem >billing.pem; cmp trusted.pem new.crt")
	o.useCertificate()
	o.awaitHealthy()
}
