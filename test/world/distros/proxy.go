//go:build e2e && linux

package distros

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// The proxy of the manual's example.
const (
	proxyName = "proxy.example.com"
	proxyPort = 3128
)

// RequireProxy starts a proxy that presents certificates from [Internet.PrivateCA] for all servers. The hosts
// then know no name but the proxy's. Call it before the first host boots.
func (in *Internet) RequireProxy(l *systemdlab.Lab) error {
	ln, err := l.Listen(in.place, netip.AddrPortFrom(in.addr, proxyPort).String())
	if err != nil {
		return err
	}
	in.behindProxy = true
	// Serve returns when the lab closes the listener.
	go func() { _ = in.server.Serve(tls.NewListener(tunnels{ln}, &tls.Config{GetCertificate: in.certificate})) }()
	return nil
}

// tunnels accepts the connections that begin with the request CONNECT.
type tunnels struct{ net.Listener }

func (t tunnels) Accept() (net.Conn, error) {
	for {
		conn, err := t.Listener.Accept()
		if err != nil || openTunnel(conn) {
			return conn, err
		}
		conn.Close()
	}
}

func openTunnel(conn net.Conn) bool {
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second)) // fails only if the read fails, too
	if r, err := http.ReadRequest(bufio.NewReader(conn)); err != nil || r.Method != http.MethodConnect {
		return false
	}
	_, err := io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
	return err == nil && conn.SetDeadline(time.Time{}) == nil
}
