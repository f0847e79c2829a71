package etcdunit

import (
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/host/static"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/testca"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// testHosts is the DNS of a machine with the addresses 10.0.0.7, 10.1.0.7 and fd00::c.
var testHosts = systemAddresses{
	lookup: func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if known, ok := map[string]string{"n7.example.com": "10.0.0.7", "peer7.example.com": "10.1.0.7", "n8.example.com": "10.0.0.8", "debian": "127.0.1.1"}[host]; ok {
			host = known
		}
		ip, err := netip.ParseAddr(host)
		if err != nil {
			return nil, &net.DNSError{Err: "no such host", Name: host}
		}
		return []netip.Addr{ip}, nil
	},
	isLocal: func(a netip.Addr) bool {
		return slices.Contains([]string{"10.0.0.7", "10.1.0.7", "fd00::c"}, a.String())
	},
}

// listedUnit returns the unit of a listed node, before it has read etcd's unit.
func listedUnit(t *testing.T, entry string) *Unit {
	t.Helper()
	e, err := model.ParseNodeEntry(entry)
	if err != nil {
		t.Fatal(err)
	}
	at := func(host string) netip.Addr {
		if found, _ := testHosts.lookup(t.Context(), "ip", host); testHosts.isLocal(found[0]) {
			return found[0]
		}
		return e.Local
	}
	n := static.Node{NodeEntry: e, Address: at(e.Host), ClientAddress: at(e.ClientHost())}
	u := &Unit{Config: config.Default().Etcd, Self: model.Self{Instance: e.Name}, Address: n.Address.String(), Store: record.Store{Dir: t.TempDir()},
		DropIns: units.Dirs{System: t.TempDir()}, node: n, listed: true, addresses: testHosts}
	if err := u.Store.Save(model.Record{Instance: e.Name, Member: 1, Cluster: 9}); err != nil {
		t.Fatal(err)
	}
	return u
}

// unitWith returns a unit with a command, and with an environment file that has the given variables without ETCD_.
func unitWith(t *testing.T, command, variables string) launch.Unit {
	t.Helper()
	var lines string
	for v := range strings.FieldsSeq(variables) {
		lines += "ETCD_" + v + "\n"
	}
	return launch.Unit{Name: "etcd.service", Start: []launch.Command{{Argv: strings.Fields(command)}}, Environment: []string{"ETCD_NAME=host7"},
		EnvironmentFiles: []launch.EnvironmentFile{{Path: writeFile(t, "etcd.env", []byte(lines))}}}
}

func writeFile(t *testing.T, name string, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestNewMemberSettings checks the settings with which etcd runs after the agent has added its drop-in.
func TestNewMemberSettings(t *testing.T) {
	const peer = "INITIAL_ADVERTISE_PEER_URLS="
	for name, tt := range map[string]struct{ entry, command, variables, want, client string }{
		"a host name": {"a=n7.example.com", "etcd", "",
			"a http://n7.example.com:2380 http://10.0.0.7:2380 http://n7.example.com:2379 http://10.0.0.7:2379,http://127.0.0.1:2379", "http://n7.example.com:2379"},
		"two networks": {"a=peer7.example.com client=10.0.0.7", "etcd", "",
			"a http://peer7.example.com:2380 http://10.1.0.7:2380 http://10.0.0.7:2379 http://10.0.0.7:2379,http://127.0.0.1:2379", "http://10.0.0.7:2379"},
		"NAT": {"a=192.0.2.7 local=10.0.0.7", "etcd", "",
			"a http://192.0.2.7:2380 http://10.0.0.7:2380 http://192.0.2.7:2379 http://10.0.0.7:2379,http://127.0.0.1:2379", "http://192.0.2.7:2379"},
		"the unit's networks": {"a=10.1.0.7", "etcd", peer + "https://peer7.example.com:2390 LISTEN_PEER_URLS=https://0.0.0.0:2390 ADVERTISE_CLIENT_URLS=http://10.0.0.7:2379 LISTEN_CLIENT_URLS=http://10.0.0.7:2379",
			"host7 https://peer7.example.com:2390 https://0.0.0.0:2390 http://10.0.0.7:2379 http://10.0.0.7:2379", "http://10.0.0.7:2379"},
		"the unit's spelling of IPv6": {"a=fd00::c", "etcd", "NAME=c " + peer + "http://[FD00:0:0::C]:2380",
			"c http://[FD00:0:0::C]:2380 http://[fd00::c]:2380 http://[fd00::c]:2379 http://[fd00::c]:2379,http://127.0.0.1:2379", "http://[fd00::c]:2379"},
		"the unit's flags": {"a=10.0.0.7", "etcd --name b --initial-advertise-peer-urls http://debian:2380,http://10.1.0.7:2380 --data-dir /x --advertise-client-urls http://10.0.0.8:2379", "",
			"b http://debian:2380,http://10.1.0.7:2380 http://10.0.0.7:2380 http://10.0.0.8:2379 http://10.0.0.7:2379,http://127.0.0.1:2379", "http://10.0.0.7:2379"},
	} {
		u, unit := listedUnit(t, tt.entry), unitWith(t, tt.command, tt.variables)
		u.locate(t.Context(), launch.Read(unit))
		m := u.planMember(launch.Read(unit), "/data", model.StartEtcd{Initial: []model.InitialMember{{Name: "a", PeerURL: "A"}, {Name: "b", PeerURL: "B"}}})
		next := launch.Read(withDropIn(unit, m.written))
		var got []string
		for _, option := range []string{"name", "initial-advertise-peer-urls", "listen-peer-urls", "advertise-client-urls", "listen-client-urls"} {
			got = append(got, next.Option(option).Text)
		}
		if strings.Join(got, " ") != tt.want || u.Self.ClientURL != tt.client {
			t.Errorf("%s: etcd gets %q, and the agent uses %s; want %q and %s", name, got, u.Self.ClientURL, tt.want, tt.client)
		}
		if initial := next.Option("initial-cluster").Text; !strings.HasPrefix(initial, got[0]+"=A,") || strings.HasSuffix(initial, ","+got[0]+"=B") {
			t.Errorf("%s: etcd has the name %s, but the initial cluster %s", name, got[0], initial)
		}
		for _, v := range m.written {
			if flag := "--" + strings.ToLower(strings.ReplaceAll(v.Name[len("ETCD_"):], "_", "-")); slices.Contains(next.Args, flag) {
				t.Errorf("%s: etcd gets both %s and %s, so it refuses to start", name, v.Name, flag)
			}
		}
		if found := u.obstaclesOf(t.Context(), unit); found != nil {
			t.Errorf("%s: got the obstacles %q, want none", name, found)
		}
	}
}

// TestOwnTLS checks that the agent's client certificate never replaces the certificates of the unit.
func TestOwnTLS(t *testing.T) {
	u := listedUnit(t, "a=10.0.0.7")
	u.Config.CAFile, u.Config.CertFile, u.Config.KeyFile = "/ca", "/client", "/client-key"
	own := launch.Read(unitWith(t, "etcd", "INITIAL_ADVERTISE_PEER_URLS=https://peer7.example.com:2380 CERT_FILE=/server KEY_FILE=/key LISTEN_METRICS_URLS=http://10.1.0.7:9000"))
	u.locate(t.Context(), own)
	for _, v := range u.planMember(own, "/data", model.StartEtcd{}).written {
		if strings.HasSuffix(v.Name, "_FILE") || strings.Contains(v.Name, "CERT") {
			t.Errorf("the agent sets %s=%s", v.Name, v.Value)
		}
	}
	if diff := cmp.Diff(etcd.Ports{Client: "https://10.0.0.7:2379", Peer: "https://peer7.example.com:2380", Metrics: "http://10.1.0.7:9000"}, u.Ports); diff != "" {
		t.Errorf("the ports that the agent checks (-want +got):\n%s", diff)
	}
}

// TestWhoKeepsOwnSettings checks that an instance uses the unit's URL only after an adoption, also if that
// member is gone, and that a new machine of a list does not lose TLS to old settings.
func TestWhoKeepsOwnSettings(t *testing.T) {
	u, own := listedUnit(t, "a=10.0.0.7"), launch.Read(unitWith(t, "etcd", "INITIAL_ADVERTISE_PEER_URLS=http://n7.example.com:2380"))
	check := func(when, want string) {
		t.Helper()
		u.Self.OwnSettings = false // the agent starts again
		if u.locate(t.Context(), own); u.Self.PeerURL != want {
			t.Errorf("%s: the peer URL is %s, want %s", when, u.Self.PeerURL, want)
		}
	}
	u.Config.PeerCAFile = "/ca"
	check("on a new machine with TLS", "https://10.0.0.7:2380")
	u.Config.PeerCAFile, u.listed = "", false
	check("on a new instance", "http://10.0.0.7:2380")
	for _, rec := range []model.Record{{Instance: "a", Member: 1, Cluster: 9, Adopted: true}, {Instance: "a"}, {Instance: "a", Member: 2, Cluster: 9}} {
		if err := u.Store.Save(rec); err != nil {
			t.Fatal(err)
		}
		check("with the member "+rec.Member.String(), "http://n7.example.com:2380")
	}
	u.Self.Instance = "b"
	check("on a copy of the disk", "http://10.0.0.7:2380")
	u.listed = true
	check("on a new machine", "http://n7.example.com:2380")
	if err := u.write(permanentDropIn, false, u.environment(model.StartEtcd{})); err != nil {
		t.Fatal(err)
	}
	check("with the drop-in of an older agent", "http://10.0.0.7:2380")
}

func TestJoinObstacles(t *testing.T) {
	ca, err := testca.New("test")
	if err != nil {
		t.Fatal(err)
	}
	files := func(l testca.Leaf) string {
		cert, key, err := ca.Issue(l)
		if err != nil {
			t.Fatal(err)
		}
		return " PEER_CERT_FILE=" + writeFile(t, "cert", cert) + " PEER_KEY_FILE=" + writeFile(t, "key", key)
	}
	const own = "INITIAL_ADVERTISE_PEER_URLS=https://n7.example.com:2380"
	valid := files(testca.Leaf{DNS: []string{"n7.example.com"}})
	for _, tt := range []struct{ command, variables, dropIn, want string }{
		{"etcd", own + valid + " INITIAL_CLUSTER_STATE=existing INITIAL_CLUSTER_TOKEN=x FORCE_NEW_CLUSTER=false", "", ""},
		{"etcd --config-file " + writeFile(t, "etcd.yaml", nil), "", "", "uses the configuration file"},
		{"etcd --initial-cluster a=x", own, "", "sets ETCD_INITIAL_CLUSTER, which would override the current members"},
		{"etcd", "INITIAL_CLUSTER_STATE=new", "", "etcd.env:1"},
		{"etcd", "", `Environment="X=1" "ETCD_INITIAL_CLUSTER_STATE=new"`, "ETCD_INITIAL_CLUSTER_STATE=new instead of existing"},
		{"etcd", "", "#Environment=ETCD_INITIAL_CLUSTER_STATE=new", ""},
		{"etcd", "NAME=x", "", "ETCD_NAME=x instead of a"},
		{"etcd", own + " DISCOVERY_SRV=example.com", "", "sets ETCD_DISCOVERY_SRV"},
		{"etcd", "DISCOVERY=https://discovery.example.com/x", "", "sets ETCD_DISCOVERY,"},
		{"docker run etcd", "", "", "does not pass ETCD_NAME to its container"},
		{"etcd", "INITIAL_ADVERTISE_PEER_URLS=http://gone.example.com:2380", "", "http://gone.example.com:2380 does not resolve (no such host)"},
		{"etcd", "INITIAL_ADVERTISE_PEER_URLS=http://n8.example.com:2380", "", "leads to 10.0.0.8, which is not an address of this machine"},
		{"etcd", "INITIAL_ADVERTISE_PEER_URLS=http://localhost:2380", "", "instead of http://10.0.0.7:2380"},
		{"etcd", "INITIAL_ADVERTISE_PEER_URLS=http://:2380", "", "instead of http://10.0.0.7:2380"},
		{"etcd", own + " PEER_TRUSTED_CA_FILE=/missing/ca.pem", "", "/missing/ca.pem does not exist"},
		{"etcd", own + " PEER_TRUSTED_CA_FILE=/run/missing/ca.pem", "", ""},
		{"etcd", "INITIAL_ADVERTISE_PEER_URLS=http://n7.example.com:2380" + files(testca.Leaf{}), "", ""},
		{"etcd", own + files(testca.Leaf{}), "", "is not valid for n7.example.com"},
		{"etcd", own + files(testca.Leaf{NotAfter: time.Now().Add(-time.Minute)}), "", "expired on"},
		{"etcd", own + valid + " PEER_KEY_FILE=" + writeFile(t, "key", []byte("x")), "", "cannot be used with its key"},
	} {
		u, unit := listedUnit(t, "a=10.0.0.7"), unitWith(t, tt.command, tt.variables)
		unit.Environment = append(unit.Environment, "ETCD_INITIAL_CLUSTER_STATE=new") // the agent's drop-in overrides this
		unit.Sources = []string{"etcd.service", writeFile(t, "override.conf", []byte("[Service]\n"+tt.dropIn+"\n"))}
		u.locate(t.Context(), launch.Read(unit))
		found := u.obstaclesOf(t.Context(), unit)
		if tt.want == "" && found != nil || tt.want != "" && (len(found) != 1 || !strings.Contains(found[0], tt.want)) {
			t.Errorf("%s with %s %s: got the obstacles %q, want only %q", tt.command, tt.variables, tt.dropIn, found, tt.want)
		}
	}
}

// TestCertificatesStillToCome checks that files which can appear at etcd's start keep no node out.
func TestCertificatesStillToCome(t *testing.T) {
	u, unit := listedUnit(t, "a=10.0.0.7"), unitWith(t, "etcd", "CERT_FILE=/missing/server.pem")
	u.Config.CAFile, u.listed, unit.Environment = "/ca", false, nil
	u.locate(t.Context(), launch.Read(unit))
	check := func(when string, want int) {
		t.Helper()
		if found := u.obstaclesOf(t.Context(), unit); len(found) != want {
			t.Errorf("%s: got the obstacles %q, want %d", when, found, want)
		}
	}
	check("on a new node", 0)
	if err := u.Store.Save(model.Record{Instance: "a", Member: 1, Cluster: 9, EtcdStarted: true}); err != nil {
		t.Fatal(err)
	}
	check("after etcd has run", 1)
	unit.StartPre = []launch.Command{{Argv: []string{"/opt/fetch-certificates"}}}
	check("with a command before etcd", 0)
}

// TestURLsNotKnown checks the units whose URLs differ from those with which the agent would add its learner.
func TestURLsNotKnown(t *testing.T) {
	u, script := listedUnit(t, "a=10.0.0.7"), unitWith(t, "/opt/start-etcd", "")
	u.locate(t.Context(), launch.Read(script))
	if err := u.Store.Save(model.Record{Instance: "a", Member: 1, Cluster: 9, Adopted: true, Voters: []model.Voter{{Member: 1, Instance: "a", PeerURL: "http://n7.example.com:2380"}}}); err != nil {
		t.Fatal(err)
	}
	for want, unit := range map[string]launch.Unit{"starts a script": script, "restart quorumd": unitWith(t, "etcd", "INITIAL_ADVERTISE_PEER_URLS=http://n7.example.com:2380")} {
		if found := u.obstaclesOf(t.Context(), unit); len(found) != 1 || !strings.Contains(found[0], want) {
			t.Errorf("got the obstacles %q, want only %q", found, want)
		}
	}
	if err := u.Store.Save(model.Record{Instance: "a", Member: 1, Cluster: 9, Voters: []model.Voter{{Member: 1, Instance: "a", PeerURL: "http://10.0.0.6:2380"}}}); err != nil {
		t.Fatal(err)
	}
	if found := u.obstaclesOf(t.Context(), script); found != nil {
		t.Errorf("the agent's own member has a new address: got the obstacles %q, want none", found)
	}
}

func TestRoutes(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	_, port, _ := net.SplitHostPort(ln.Addr().String())
	routes := Routes{"127.0.0.9": {netip.MustParseAddr("127.0.0.3"), netip.MustParseAddr("127.0.0.2")}}
	for _, host := range []string{"127.0.0.9", "127.0.0.2"} {
		conn, err := routes.Dial(t.Context(), host+":"+port)
		if err != nil {
			t.Fatalf("connect to %s: %v", host, err)
		}
		conn.Close()
	}
}
