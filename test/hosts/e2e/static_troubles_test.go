//go:build e2e && packages && linux

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/doctor"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// The tests in this file cause everyday troubles on one node, and read the first two lines of another node's status.

// TestStaticMachineTroubles keeps etcd from running or from serving. Each node has one disk for etcd and the agent's state.
func TestStaticMachineTroubles(t *testing.T) {
	c := startTroubled(t, func(h *systemdlab.Host) error { return h.AddDisk("/var/lib", 1<<30) })
	_, followers := c.leader()
	m, other := followers[0], followers[1]
	of := "the disk of " + m.Name()

	t.Log("the disk hangs")
	agent := m.run("systemctl show --value --property=InvocationID " + agentUnit)
	c.must(m.StallDisk())
	c.names(other, of+" hangs")
	c.names(m, of+" hangs")
	c.shows(m, "a disk that hangs for longer than the watchdog waits", func(v *peer.Vitals) bool { return v.HungSeconds > 35 })
	c.must(m.ThawDisk())
	c.awaitOK()
	m.run("systemctl show --property=InvocationID " + agentUnit + " | grep " + agent)

	t.Log("no inode is left")
	m.run("mkdir /var/lib/many; cd /var/lib/many; seq $(($(df --output=iavail . | tail -1) + 100)) | xargs touch 2>&1 | grep -c 'No space left'")
	c.names(other, of+" has no free inodes")
	m.run("rm -r /var/lib/many")

	t.Log("the process is frozen")
	m.Kill(etcdUnit, syscall.SIGSTOP)
	c.names(other, m.Name(), "frozen")
	m.Kill(etcdUnit, syscall.SIGCONT)
	c.awaitOK()

	t.Log("a client leaks connections")
	other.dropIn("LimitNOFILE=256")
	c.awaitOK()
	leaked := c.leakConnections(other)
	c.shows(other, "a port that accepts no connection", func(v *peer.Vitals) bool { return v.RefusesSeconds > 0 })
	c.names(m, other.Name(), "open files")
	for _, conn := range leaked {
		conn.Close()
	}
	c.awaitOK()

	t.Log("only the journal has the cause of an exit")
	other.run("systemctl stop " + agentUnit + "; systemctl stop " + etcdUnit + "; systemd-run --unit=intruder systemd-socket-activate --accept --listen=" +
		other.Addr().String() + ":2380 true; systemctl start " + agentUnit)
	c.shows(other, "the cause of the exit", func(v *peer.Vitals) bool { return v.Exits.Cause == model.ExitPortTaken })
	c.names(m, other.Name(), "another program uses one of its ports")
	other.run("systemctl stop intruder")
	c.awaitOK()

	t.Log("etcd is killed again and again")
	for n := 1; n <= 3; n++ {
		m.Kill(etcdUnit, syscall.SIGKILL)
		c.shows(m, "the crash", func(v *peer.Vitals) bool { return v.Exits.Crashes == n && v.Exits.Status == "signal 9" })
		m.await("systemctl is-active " + etcdUnit)
	}
	c.names(other, "etcd on "+m.Name()+" keeps crashing (3 times")
}

// leakConnections connects to a member until it accepts no more clients. Each connection makes a request, because
// etcd closes one that does not.
func (c troubled) leakConnections(m *plainMachine) (leaked []net.Conn) {
	pair, err := m.ReadFile("/etc/ssl/certs/etcd/server.pem")
	c.must(err)
	cert, err := tls.X509KeyPair(pair, pair)
	c.must(err)
	ca, err := m.ReadFile("/etc/ssl/certs/etcd/ca.pem")
	c.must(err)
	config := &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: x509.NewCertPool(), ServerName: m.Addr().String()}
	config.RootCAs.AppendCertsFromPEM(ca)
	for {
		raw, err := c.lab.Dial(c.t.Context(), "tcp", m.Addr().String()+":2379")
		c.must(err)
		leaked = append(leaked, raw)
		c.must(raw.SetDeadline(time.Now().Add(10 * time.Second)))
		_, err = tls.Client(raw, config).Write([]byte("GET /version HTTP/1.1\r\nHost: etcd\r\n\r\n"))
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return leaked
		}
		c.must(err)
	}
}

// dropIn restarts etcd with a further setting in its unit.
func (m *plainMachine) dropIn(setting string) {
	m.run(fmt.Sprintf("printf '[Service]\\n%s\\n' >/etc/systemd/system/%[2]s.d/50-trouble.conf; systemctl daemon-reload; systemctl restart %[2]s", setting, etcdUnit))
}

// writeMuch writes 15 MB.
const writeMuch = "for k in $(seq 30); do head -c 500000 /dev/urandom | (" + etcdctlTLS + "put big$k); done"

// TestStaticNetworkTroubles changes the packets that reach one follower.
func TestStaticNetworkTroubles(t *testing.T) {
	c := startTroubled(t)
	leader, followers := c.leader()
	m := followers[0]

	t.Log("only etcd's own traffic is slow, so the cause of the lag is unknown")
	undo, err := m.ThrottlePort(2380, 50_000)
	c.must(err)
	leader.run(writeMuch)
	c.allName("etcd on " + m.Name() + " lags about")
	c.must(undo())
	c.awaitOK()

	t.Log("large packets are lost")
	undo, err = m.LoseLarge(1200)
	c.must(err)
	leader.run("quorumd doctor | grep '" + doctor.WarnLargePacketsLost + ".*" + m.Name() + "'")
	c.allName("drops large packets between "+m.Name()+" and each of", "MTU")
	c.must(undo())
	c.awaitOK()

	t.Log("a quarter of the packets is lost")
	undo, err = m.Lose(25)
	c.must(err)
	loses := "the network of " + m.Name() + " loses"
	c.allName(loses)
	ctx := t.Context()
	c.must(fleetcheck.StaysTrue(ctx, 30*time.Second, func() error {
		s, err := peer.Fetch(ctx, c.client, leader.url(9382))
		if err == nil && !regexp.MustCompile(loses+` about [1-4][05] %`).MatchString(s.Cluster.Text) {
			return fmt.Errorf("got %q, want a loss of about 25 %%", s.Cluster.Text)
		}
		return err
	}))
	c.must(undo())
}

// TestStaticSlowLink has a cluster of its own, because the loss of other troubles counts for two minutes.
func TestStaticSlowLink(t *testing.T) {
	c := startTroubled(t)
	leader, followers := c.leader()
	m := followers[0]
	undo, err := m.Throttle(600_000)
	c.must(err)
	leader.run(writeMuch)
	c.shows(m, "a lag", func(v *peer.Vitals) bool { return v.Lag != nil && v.Lag.Seconds >= 30 })
	c.names(leader, "the network of "+m.Name()+" is slow") // the cause comes before the lag
	c.must(undo())
	c.awaitOK()
}
