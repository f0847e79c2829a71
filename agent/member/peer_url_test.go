package member

import (
	"context"
	"net"
	"net/netip"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
)

// TestWrongPeerURL has a machine with the addresses 127.0.0.2 and 127.0.0.3, at which etcd listens, and
// 127.0.0.4. Another machine listens at 127.0.0.1.
func TestWrongPeerURL(t *testing.T) {
	port := "0"
	for _, host := range []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"} {
		l, err := net.Listen("tcp", net.JoinHostPort(host, port))
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		_, port, _ = net.SplitHostPort(l.Addr().String())
	}
	at := func(n string) string { return "http://127.0.0." + n + ":" + port }
	for name, tt := range map[string]struct {
		listed, advertised, address string
		joined                      bool
		want                        string
	}{
		"the URL is right":                    {listed: at("2"), address: "127.0.0.2"},
		"the peers have their own network":    {listed: at("3"), address: "127.0.0.2"},
		"a name that is local only here":      {listed: "http://localhost:" + port, address: "127.0.0.2"},
		"another machine has the old address": {listed: at("1"), advertised: at("1"), address: "127.0.0.2", want: at("2")},
		"the unit has the new URL":            {listed: at("1"), advertised: at("3"), address: "127.0.0.2", want: at("3")},
		"etcd listens at another address":     {listed: at("4"), address: "127.0.0.2", want: at("2")},
		"an adopted etcd is stopped":          {listed: at("1"), address: "127.0.0.4"},
		"a joined etcd is stopped":            {listed: at("4"), address: "127.0.0.4", joined: true},
		"a joined etcd cannot start":          {listed: at("1"), address: "127.0.0.4", joined: true, want: at("4")},
	} {
		c := PeerURLChecker{Self: model.Self{Address: tt.address},
			Advertised: func(context.Context) []string { return []string{tt.advertised} },
			IsLocal:    func(a netip.Addr) bool { return a.IsLoopback() && a.String() != "127.0.0.1" }}
		if got := c.WrongPeerURL(t.Context(), []string{tt.listed}, !tt.joined); got.Correct != tt.want {
			t.Errorf("%s: got %+v, want the correct URL %q", name, got, tt.want)
		}
	}
}
