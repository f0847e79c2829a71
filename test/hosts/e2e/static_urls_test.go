//go:build e2e && packages && linux

package e2e

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/quorumd/quorumd/test/kit/testca"
)

// Each machine of these tests has a second network. The machine etcd-a has 10.78.0.1 in it, and so on.
func secondAddress(n int) string { return fmt.Sprintf("10.78.0.%d", n+1) }

// addNetwork gives the machines their second address, and the names NAME.peers.test and NAME.clients.test.
func (s *staticCluster) addNetwork() {
	for n, m := range s.all {
		m.run("ip addr add " + secondAddress(n) + "/24 dev eth0")
		for k, o := range s.all {
			m.run(fmt.Sprintf("printf '%s %s.peers.test\\n%s %[2]s.clients.test\\n' >>/etc/hosts", secondAddress(k), o.Name(), o.Addr()))
		}
	}
}

// takeOver follows the manual, with another configuration.
func (s *staticCluster) takeOver(config string) {
	s.installPackage()
	for _, m := range s.all {
		m.run("cat >/etc/quorumd/quorumd.yaml <<'END'\ncluster: payments\n" + config + "\nEND")
	}
	s.onAll("systemctl enable --now quorumd")
	for _, m := range s.all {
		m.await(s.commands(takeOverPage, "grep 'member .* adopted'"))
	}
}

// memberOf returns the line of the member list that has a text, as its id and the rest.
func memberOf(m *plainMachine, text string) (id, rest string) {
	id, rest, _ = strings.Cut(m.run("etcdctl member list | grep -F '"+text+"'"), ", ")
	return id, rest
}

// awaitSuccessor waits until a member is gone, and another one has the given line in the member list.
func (s *staticCluster) awaitSuccessor(via *plainMachine, old, rest string) {
	s.t.Helper()
	via.await("etcdctl member list >/run/members; cat /run/members; grep -F '" + rest + "' /run/members | grep -v " + old)
	s.awaitHealthy()
}

const loseData = "systemctl stop quorumd etcd; rm -r /var/lib/etcd/default/member; systemctl start quorumd"

// TestStaticOwnURLs takes over members with host names, a network for peers, other names than their nodes, and
// TLS that only etcd's unit sets. Each member is replaced by one with the same settings.
func TestStaticOwnURLs(t *testing.T) {
	s := startStatic(t)
	a, b, c := s.all[0], s.all[1], s.all[2]
	s.addNetwork()
	ca, err := testca.New("etcd")
	s.must(err)
	var initial []string
	for n, m := range s.all {
		initial = append(initial, fmt.Sprintf("m%d=https://%s.peers.test:2380", n, m.Name()))
		m.run("systemctl stop etcd; rm -r /var/lib/etcd/default")
	}
	for n, m := range s.all {
		for file, leaf := range map[string]testca.Leaf{"peer": {DNS: []string{m.Name() + ".peers.test"}}, "server": {DNS: []string{m.Name() + ".clients.test"}}, "client": {Name: "root"}} {
			cert, key, err := ca.Issue(leaf)
			s.must(err)
			m.run(fmt.Sprintf("mkdir -p /etc/etcd; cd /etc/etcd; echo '%s' >ca.pem; echo '%s' >%s.pem; echo '%s' >%[3]s.key", ca.PEM, cert, file, key))
		}
		m.run(fmt.Sprintf(`printf 'ETCD_%%s\n' NAME=m%d INITIAL_CLUSTER=%s INITIAL_CLUSTER_STATE=new LISTEN_METRICS_URLS=%s \
			LISTEN_PEER_URLS=https://%s:2380 INITIAL_ADVERTISE_PEER_URLS=https://%s.peers.test:2380 LISTEN_CLIENT_URLS=https://%s:2379 ADVERTISE_CLIENT_URLS=https://%[5]s.clients.test:2379 \
			CERT_FILE=/etc/etcd/server.pem KEY_FILE=/etc/etcd/server.key TRUSTED_CA_FILE=/etc/etcd/ca.pem CLIENT_CERT_AUTH=true \
			PEER_CERT_FILE=/etc/etcd/peer.pem PEER_KEY_FILE=/etc/etcd/peer.key PEER_TRUSTED_CA_FILE=/etc/etcd/ca.pem PEER_CLIENT_CERT_AUTH=true >/etc/default/etcd`,
			n, strings.Join(initial, ","), m.url(2381), secondAddress(n), m.Name(), m.Addr()))
		m.env += " ETCDCTL_ENDPOINTS=https://" + m.Name() + ".clients.test:2379 ETCDCTL_CACERT=/etc/etcd/ca.pem ETCDCTL_CERT=/etc/etcd/client.pem ETCDCTL_KEY=/etc/etcd/client.key"
	}
	// etcd-b has its name and its peer URL as flags.
	b.run(`sed -i '/_NAME=\|ADVERTISE_PEER/d' /etc/default/etcd; mkdir -p /etc/systemd/system/etcd.service.d
		printf '[Service]\nUnsetEnvironment=ETCD_NAME\nExecStart=\nExecStart=/usr/bin/etcd --name m1 --initial-advertise-peer-urls https://etcd-b.peers.test:2380\n' >/etc/systemd/system/etcd.service.d/override.conf
		systemctl daemon-reload`)
	for _, m := range s.all {
		m.run("systemctl start --no-block etcd")
	}
	a.await("etcdctl put kept yes")
	s.takeOver("platform: {kind: static, nodes: [etcd-a=10.78.0.1, etcd-b=10.78.0.2, etcd-c=10.78.0.3]}\naccepted_warnings: [CertificateExpiring]\n" +
		"etcd: {unit: etcd.service, data_dir: /var/lib/etcd/default, ca_file: /etc/etcd/ca.pem, cert_file: /etc/etcd/client.pem, key_file: /etc/etcd/client.key}")
	s.awaitHealthy()

	c.await("quorumd status --verbose | grep '^cluster-version *[0-9.]*s *$'")

	t.Log("doctor and rejoin name the obstacle until the operator has followed the manual")
	c.run("quorumd doctor | grep '^warn *CannotJoin .*could not join again.*ETCD_INITIAL_CLUSTER.*/etc/default/etcd:2'")
	c.refuses("quorumd rejoin --yes", "delete this setting from /etc/default/etcd")
	s.installGuard()
	for _, m := range s.all {
		if out := m.run("quorumd doctor"); strings.Contains(out, "CannotJoin") {
			t.Errorf("%s has an obstacle:\n%s", m.Name(), out)
		}
	}

	t.Log("a node loses its data while its name does not resolve: its member stays")
	old, rest := memberOf(a, "m2")
	c.run("cp /etc/hosts /run/hosts; grep -v etcd-c.peers /run/hosts >/etc/hosts; " + loseData)
	for _, m := range []*plainMachine{c, a} {
		m.await("quorumd status | grep -E '^(etcd|details:) .*CannotJoin.*etcd-c.peers.test:2380 does not resolve'")
	}
	s.show(c)
	c.refuses("quorumd doctor", "FAIL  CannotJoin")
	c.refuses("quorumd restore --join", "its data stays")
	if id, _ := memberOf(a, "m2"); id != old {
		t.Fatalf("the member %s was replaced by %s", old, id)
	}
	c.run("cat /run/hosts >/etc/hosts")
	s.awaitSuccessor(a, old, rest)

	t.Log("a new machine has the old unit")
	old, rest = memberOf(a, "m1")
	b.run("systemctl stop quorumd etcd; rm -r /var/lib/etcd/default /var/lib/quorumd; systemctl start quorumd")
	s.awaitSuccessor(a, old, rest)

	t.Log("a node joins again for the second time")
	old, rest = memberOf(a, "m2")
	c.run("systemctl restart quorumd")
	c.await("quorumd rejoin --yes")
	s.awaitSuccessor(a, old, rest)
	c.run("etcdctl get kept | grep yes")
}

// TestStaticListedURLs gives nodes whose units have no URLs a host name, an address for clients, and NAT.
func TestStaticListedURLs(t *testing.T) {
	s := startStatic(t)
	a, b, c := s.all[0], s.all[1], s.all[2]
	s.addNetwork()
	// Only the other machines know the public address of etcd-c, so its agent cannot use that address.
	const public = "10.78.0.99"
	for _, m := range []*plainMachine{a, b} {
		s.must(m.Translate(netip.MustParseAddr(public), c.Addr()))
	}
	b.run("ip addr add fd00:78::b/64 dev eth0 nodad")
	a.run("ip addr add fd00:78::a/64 dev eth0 nodad")
	c.run("ip addr add fd00:78::c/64 dev eth0 nodad")
	s.takeOver(fmt.Sprintf("platform: {kind: static, nodes: [etcd-a=etcd-a.peers.test client=etcd-a.clients.test, 'etcd-b=[FD00:78:0::B] client=%s', etcd-c=%s local=%s]}\n"+
		"etcd: {unit: etcd.service, data_dir: /var/lib/etcd/default}", b.Addr(), public, c.Addr()))
	s.installGuard()
	s.awaitHealthy()
	for _, step := range []struct {
		m, via *plainMachine
		want   string
	}{
		{c, a, "etcd-c, http://" + public + ":2380, http://" + public + ":2379, false"},
		{b, a, "etcd-b, http://[fd00:78::b]:2380, " + b.url(2379) + ", false"},
		{a, b, "etcd-a, http://etcd-a.peers.test:2380, http://etcd-a.clients.test:2379, false"},
	} {
		old, _ := memberOf(step.via, step.m.Name())
		step.m.run("sed -i '/_URLS=/d' /etc/default/etcd; " + loseData)
		s.awaitSuccessor(step.via, old, step.want)
		step.m.run("quorumd doctor")
	}

	t.Log("a name that does not resolve")
	b.run("cp /etc/hosts /run/hosts; grep -v etcd-a.clients /run/hosts >/etc/hosts")
	b.await("quorumd status | grep 'ListUnavailable.*etcd-a.clients.test of the node etcd-a does not resolve'")
	b.run("cat /run/hosts >/etc/hosts")
	s.awaitHealthy()

	t.Log("a node with a host name gets a new address")
	s.follow(a, "sudo systemctl stop quorumd\n       sudo systemctl stop etcd")
	a.run("ip addr del 10.78.0.1/24 dev eth0; ip addr add 10.78.0.11/24 dev eth0")
	for _, m := range s.all {
		m.run("sed 's/^10.78.0.1 /10.78.0.11 /' /etc/hosts >/run/hosts; cat /run/hosts >/etc/hosts")
	}
	a.run("systemctl restart quorumd")
	s.awaitHealthy()
}

// TestStaticSRV takes over members that have found each other with SRV records. The agents read their list there.
func TestStaticSRV(t *testing.T) {
	s := startStatic(t)
	a, c := s.all[0], s.all[2]
	for _, m := range s.all {
		conn, err := s.lab.ListenUDP(m.Host, netip.MustParseAddrPort("127.0.0.1:53"))
		s.must(err)
		go s.serveZone(conn) // ends with the lab
		m.run("systemctl stop etcd; rm -r /var/lib/etcd/default; echo nameserver 127.0.0.1 >/etc/resolv.conf")
	}
	for _, m := range s.all {
		m.run(fmt.Sprintf(`sed -i '/_CLUSTER=\|ADVERTISE_PEER/d' /etc/default/etcd
			printf 'ETCD_%%s\n' DISCOVERY_SRV=srv.test INITIAL_ADVERTISE_PEER_URLS=http://%s.srv.test:2380 >>/etc/default/etcd; systemctl start --no-block etcd`, m.Name()))
	}
	a.await("etcdctl put kept yes")
	s.takeOver("platform: {kind: static, srv: srv.test, size: 3}\netcd: {unit: etcd.service, data_dir: /var/lib/etcd/default}")
	s.awaitHealthy()
	c.run("quorumd doctor | grep '^warn *CannotJoin .*ETCD_DISCOVERY_SRV.*/etc/default/etcd'")
	s.installGuard()
	old, rest := memberOf(a, "http://etcd-c.srv.test:2380")
	c.run(loseData)
	s.awaitSuccessor(a, old, rest)
	c.run("etcdctl get kept | grep yes")
}

// serveZone is the DNS server of srv.test. It has etcd's SRV records, and the address of each machine.
func (s *staticCluster) serveZone(conn *net.UDPConn) {
	for buf := make([]byte, 1500); ; {
		n, from, err := conn.ReadFromUDPAddrPort(buf)
		if err != nil {
			return
		}
		var msg dnsmessage.Message
		if msg.Unpack(buf[:n]) != nil || len(msg.Questions) != 1 {
			continue
		}
		q := msg.Questions[0]
		msg.Response, msg.Authoritative, msg.Additionals = true, true, nil
		for _, m := range s.all {
			host, head := dnsmessage.MustNewName(m.Name()+".srv.test."), dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}
			switch {
			case q.Type == dnsmessage.TypeSRV && q.Name.String() == "_etcd-server._tcp.srv.test.":
				msg.Answers = append(msg.Answers, dnsmessage.Resource{Header: head, Body: &dnsmessage.SRVResource{Port: 2380, Target: host}})
			case q.Type == dnsmessage.TypeA && q.Name.String() == host.String():
				msg.Answers = append(msg.Answers, dnsmessage.Resource{Header: head, Body: &dnsmessage.AResource{A: m.Addr().As4()}})
			}
		}
		if out, err := msg.Pack(); err == nil {
			_, _ = conn.WriteToUDPAddrPort(out, from) // ignore the error, because the client repeats its query
		}
	}
}
