//go:build linux

package processhosts

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"
)

// serveEcho sends all data back to the sender until the test ends.
func serveEcho(t *testing.T, addr netip.AddrPort) {
	t.Helper()
	echo, err := net.Listen("tcp", addr.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = echo.Close() })
	go func() {
		for {
			c, err := echo.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				_, _ = io.Copy(c, c) // ends with the connection
			}()
		}
	}()
}

// TestLink checks that a link delays data but does not change it, even if segments are lost. A link
// that is cut or closed must close its connections.
func TestLink(t *testing.T) {
	s, p, err := pickNet()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Return()
	f := &Fleet{cfg: Config{Links: Links{Delay: 20 * time.Millisecond, Loss: 0.2}}, ports: p}
	h := &Host{Addr: s.Addr(firstHost), fleet: f}
	serveEcho(t, netip.AddrPortFrom(h.Addr, uint16(p.etcdPeer)))
	l, err := f.newLink(h)
	if err != nil {
		t.Fatal(err)
	}
	defer l.close()
	began := time.Now()
	c, err := net.Dial("tcp", l.ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	sent := make([]byte, 40*segmentSize+7)
	rand.Read(sent)
	go func() {
		_, _ = c.Write(sent)              // missing data is detected below
		_ = c.(*net.TCPConn).CloseWrite() // so that the echo ends
	}()
	got, err := io.ReadAll(c)
	if err != nil {
		t.Error(err)
	}
	if !bytes.Equal(got, sent) {
		t.Errorf("the link changed the data: %d bytes were sent, and %d bytes arrived", len(sent), len(got))
	}
	// 41 segments are sent in each direction, and each is lost with a probability of 0.2. So at
	// least one segment is almost certainly lost, which causes a delay of 240 ms.
	if took := time.Since(began); took < 240*time.Millisecond || took > 20*time.Second {
		t.Errorf("the data took %s, want 240 ms to 20 s", took)
	}
	if c, err = net.Dial("tcp", l.ln.Addr().String()); err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(make([]byte, 1)); err != nil { // wait until the connection works
		t.Fatal(err)
	}
	f.cut.Store(true)
	l.cutAll()
	if _, err := c.Read(make([]byte, 1)); err == nil {
		t.Error("a connection still works after its link was cut")
	}
	read := func() error {
		c, err := net.Dial("tcp", l.ln.Addr().String())
		if err != nil {
			return err
		}
		t.Cleanup(func() { c.Close() })
		if _, err := c.Write([]byte("x")); err != nil {
			return err
		}
		_, err = c.Read(make([]byte, 1))
		return err
	}
	if read() == nil {
		t.Error("a cut link forwarded data")
	}
	f.cut.Store(false)
	if err := read(); err != nil {
		t.Errorf("the restored link does not forward data: %v", err)
	}
	if c, err = net.Dial("tcp", l.ln.Addr().String()); err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	l.close()
	if _, err := c.Read(make([]byte, 1)); err == nil {
		t.Error("a connection still works after its link was closed")
	}
}
