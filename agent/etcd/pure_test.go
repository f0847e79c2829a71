package etcd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/quorumd/quorumd/agent/model"
)

// TestReachable checks that reachableURLs replaces hosts that work only on the member's own
// machine. Members that ran before quorumd was installed may use etcd's default, which is
// localhost.
func TestReachable(t *testing.T) {
	for _, tt := range []struct {
		client, peer string
		want         string
	}{
		{"http://localhost:2379", "http://10.0.0.1:2380", "http://10.0.0.1:2379"},
		{"https://127.0.0.1:2379,https://etcd0.example.com:2379", "https://etcd0.example.com:2380", "https://etcd0.example.com:2379,https://etcd0.example.com:2379"},
		{"http://[::1]:2379", "http://[fd00::1]:2380", "http://[fd00::1]:2379"},
		{"http://0.0.0.0:2379", "http://10.0.0.1:2380", "http://10.0.0.1:2379"},
		{"http://[::]:2379", "http://[fd00::1]:2380", "http://[fd00::1]:2379"},
		{"http://10.0.0.1:2379", "http://10.0.0.9:2380", "http://10.0.0.1:2379"},
		{"http://127.0.0.1:2379", "http://127.0.0.1:2380", "http://127.0.0.1:2379"}, // all members run on one machine
	} {
		got := strings.Join(reachableURLs(strings.Split(tt.client, ","), []string{tt.peer}), ",")
		if got != tt.want {
			t.Errorf("the client URLs %s with the peer URL %s became %s, want %s", tt.client, tt.peer, got, tt.want)
		}
	}
	if got := reachableURLs(nil, []string{"http://10.0.0.1:2380"}); got != nil {
		t.Errorf("a member that has not started has the client URLs %v, want none", got)
	}
}

func TestClassify(t *testing.T) {
	conn := func(text string) error {
		return status.Error(codes.Unavailable, `connection error: desc = "`+text+`"`)
	}
	for _, tt := range []struct {
		err  error
		want ErrClass
	}{
		{nil, NoError},
		{context.DeadlineExceeded, NoResponse},
		{rpctypes.ErrNoLeader, NoResponse},
		{rpctypes.ErrTimeout, NoResponse},
		{rpctypes.ErrUnhealthy, NoResponse},
		{rpctypes.ErrTooManyLearners, Refused},
		{rpctypes.ErrMemberLearnerNotReady, Refused},
		{rpctypes.ErrNoSpace, Refused},
		{rpctypes.ErrPermissionDenied, Inconclusive},
		{rpctypes.ErrAuthFailed, Inconclusive},
		{ErrNoFreeSlot, Refused},
		{ErrLockChanged, Refused},
		{ErrNowVoter, Refused},
		{errors.New("anything"), Inconclusive},
		{conn("transport: Error while dialing: dial tcp 127.0.0.1:1: connect: connection refused"), NoResponse},
		{conn("transport: authentication handshake failed: context deadline exceeded"), NoResponse},
		{conn("transport: authentication handshake failed: read: connection reset by peer"), Inconclusive},
		{conn("error reading server preface: connection reset by peer"), Inconclusive},
		{conn("error reading server preface: read tcp 127.0.0.1:2: i/o timeout"), NoResponse},
		{conn("transport: authentication handshake failed: x509: certificate signed by unknown authority"), Inconclusive},
		{conn("transport: authentication handshake failed: tls: first record does not look like a TLS handshake"), Inconclusive},
		{conn("error reading server preface: remote error: tls: certificate required"), Inconclusive},
		{conn("error reading server preface: http2: frame too large"), Inconclusive},
		{joinErrors([]error{context.DeadlineExceeded, ErrNoFreeSlot}), NoResponse},
		{joinErrors([]error{context.DeadlineExceeded, rpctypes.ErrAuthFailed}), Inconclusive},
		{fmt.Errorf("probe: %w", joinErrors([]error{ErrNoFreeSlot, ErrNotFirst})), Refused},
	} {
		if got := Classify(tt.err); got != tt.want {
			t.Errorf("Classify(%v) = %q, want %q", tt.err, got, tt.want)
		}
	}
}

func TestAlarmOf(t *testing.T) {
	for _, tt := range []struct {
		line, alarm string
		ok          bool
	}{
		{"memberID:42 alarm:NOSPACE ", "NOSPACE", true},
		{"memberID:42  alarm:CORRUPT", "CORRUPT", true},
		{"memberID: 42 alarm: CORRUPT", "CORRUPT", true},
		{"memberID:43 alarm:NOSPACE ", "NOSPACE", false},
		{"etcdserver: no leader", "", false},
		{"memberID:42", "", false},
	} {
		if alarm, ok := alarmOf(tt.line, 42); ok != tt.ok || alarm != tt.alarm {
			t.Errorf("alarmOf(%q) returned %q and %v, want %q and %v", tt.line, alarm, ok, tt.alarm, tt.ok)
		}
	}
}

// TestHealthAlarms checks that health distinguishes the member's own alarms from those of others,
// because etcd reports all of them. But ReadOnly must be true for any NOSPACE alarm, because the
// whole cluster then refuses writes. The same holds for CorruptAlarm.
func TestHealthAlarms(t *testing.T) {
	for line, want := range map[string]model.Health{
		"memberID:42 alarm:NOSPACE ": {Member: 42, NoSpace: true, ReadOnly: true},
		"memberID:43 alarm:NOSPACE ": {Member: 42, ReadOnly: true},
		"memberID:42 alarm:CORRUPT ": {Member: 42, Corrupt: true, CorruptAlarm: true},
		"memberID:43 alarm:CORRUPT ": {Member: 42, CorruptAlarm: true},
	} {
		st := &clientv3.StatusResponse{Header: &pb.ResponseHeader{MemberId: 42}, Errors: []string{line}}
		if got := health(st); got != want {
			t.Errorf("health with the alarm %q returned %+v, want %+v", line, got, want)
		}
	}
}

func TestConfig(t *testing.T) {
	self := model.Self{Instance: "i-a"}
	for what, cfg := range map[string]Config{
		"no cluster":                  {Self: self},
		"slash in the cluster's name": {Cluster: "a/b", Self: self},
		"no instance":                 {Cluster: "a"},
		"password missing":            {Cluster: "a", Self: self, Username: "u"},
	} {
		if _, err := New(cfg); err == nil {
			t.Errorf("New accepted a configuration with this problem: %s", what)
		}
	}
}

// TestEndpoints checks in which order the client tries its endpoints, and when it closes unused
// connections.
func TestEndpoints(t *testing.T) {
	dials := 0
	c, err := New(Config{
		Cluster: "x", Self: model.Self{Instance: "i-a", ClientURL: "http://own:1"},
		DialContext: func(context.Context, string) (net.Conn, error) {
			dials++
			return nil, errors.New("no network")
		},
	})
	must(t, err)
	wantClass(t, "read the members without endpoints", errOf(c.Members(t.Context())), NoResponse)
	c.SetEndpoints([]string{"http://own:1/", "http://b:1", "http://c:1", "http://b:1/"})
	want := func(when string, urls ...string) {
		t.Helper()
		if got := c.order(); fmt.Sprint(got) != fmt.Sprint(urls) {
			t.Errorf("the order of the endpoints is %v, want %v (%s)", got, urls, when)
		}
	}
	want("at first", "http://b:1", "http://c:1", "http://own:1")
	c.last = "http://c:1"
	want("c responded", "http://c:1", "http://b:1", "http://own:1")
	wantClass(t, "probe without a connection", errOf(c.Probe(t.Context(), "http://c:1/")), NoResponse)
	want("c failed", "http://b:1", "http://c:1", "http://own:1")
	c.recordProbe(c.pool["http://c:1"], nil, true)
	want("c is the leader", "http://c:1", "http://b:1", "http://own:1")
	c.recordProbe(c.pool["http://c:1"], errors.New("refused"), false)
	want("the leader failed", "http://b:1", "http://c:1", "http://own:1")
	c.last = "http://own:1"
	want("own member responded", "http://b:1", "http://c:1", "http://own:1")
	if _, err := c.Probe(t.Context(), "nonsense"); err == nil {
		t.Error("Probe returned no error for an invalid URL")
	}

	// The client keeps the connection to an endpoint while SetEndpoints lists it. It closes the
	// connection to any other endpoint after a minute without calls.
	e := c.pool["http://c:1"]
	c.mu.Lock()
	dropped := len(c.sweepLocked(time.Now().Add(time.Hour)))
	c.mu.Unlock()
	if dropped != 0 || c.pool["http://c:1"] != e {
		t.Error("the client closed the connection to an endpoint that SetEndpoints still lists")
	}
	c.SetEndpoints([]string{"http://b:1"})
	if c.pool["http://c:1"] != e {
		t.Error("the connection to an unlisted endpoint is closed, want it open for a minute")
	}
	e.used = time.Now().Add(-time.Hour)
	c.SetEndpoints([]string{"http://b:1"})
	if c.pool["http://c:1"] != nil {
		t.Error("the client kept the connection to an endpoint that was unused for an hour")
	}
	must(t, c.Close())
	wantClass(t, "read the lock with a closed client", errOf(c.Lock(t.Context())), NoResponse)
	if dials == 0 {
		t.Error("the client has not used the configured DialContext")
	}
}

// TestMayHaveArrived checks that mayHaveArrived returns true for every error after which etcd may
// have applied the write.
func TestMayHaveArrived(t *testing.T) {
	unavailable := func(text string) error { return status.Error(codes.Unavailable, text) }
	for _, tt := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{unavailable(`connection error: desc = "transport: Error while dialing: dial tcp 127.0.0.9:1: connect: connection refused"`), false},
		{&endpointError{"http://a:1", unavailable(`connection error: desc = "transport: Error while dialing: dial tcp 127.0.0.9:1: connect: connection refused"`)}, false},
		{unavailable(`last connection error: connection error: desc = "transport: authentication handshake failed: EOF"`), false},
		{unavailable(`connection error: desc = "error reading server preface: EOF"`), false},
		{rpctypes.ErrPermissionDenied, false},
		{rpctypes.ErrTooManyRequests, false},
		{rpctypes.ErrTimeout, true},
		{rpctypes.ErrLeaderChanged, true},
		{unavailable("error reading from server: EOF"), true},
		{unavailable(`connection error: desc = "error reading from server: EOF"`), true},
		{unavailable(`closing transport due to: connection error: desc = "error reading from server: EOF", received prior goaway: code: NO_ERROR`), true},
		{unavailable("the connection is draining"), true},
		{status.Error(codes.Internal, "stream terminated by RST_STREAM with error code: INTERNAL_ERROR"), true},
		{status.Error(codes.Unknown, "anything"), true},
		{context.DeadlineExceeded, true},
	} {
		if got := mayHaveArrived(tt.err); got != tt.want {
			t.Errorf("mayHaveArrived(%v) returned %v, want %v", tt.err, got, tt.want)
		}
	}
}

// TestBrokenConnection breaks a connection during a call, and checks that mayHaveArrived returns
// true. gRPC's error is different if the server first sends the HTTP/2 frame GOAWAY, as etcd does
// when it stops.
func TestBrokenConnection(t *testing.T) {
	for _, goaway := range []bool{false, true} {
		t.Run(fmt.Sprintf("goaway=%v", goaway), func(t *testing.T) {
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			must(t, err)
			conns := make(chan net.Conn, 1)
			conn, err := grpc.NewClient("passthrough:"+listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
			must(t, err)
			defer conn.Close()
			var server *grpc.Server
			stopped := make(chan struct{})
			server = grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
				if goaway {
					conn.WaitForStateChange(s.Context(), connectivity.Connecting) // gRPC can send a call before it reports Ready
					go func() { server.GracefulStop(); close(stopped) }()
					conn.WaitForStateChange(s.Context(), connectivity.Ready) // wait until the client has received goaway
				}
				(<-conns).Close()
				<-s.Context().Done()
				return nil
			}))
			go func() { _ = server.Serve(&oneListener{listener, conns}) }()
			_, err = pb.NewKVClient(conn).Txn(t.Context(), &pb.TxnRequest{})
			if err == nil || !mayHaveArrived(err) {
				t.Errorf("mayHaveArrived must return true after a broken connection: got %s", describe(err))
			}
			if goaway != strings.Contains(err.Error(), "goaway") {
				t.Errorf("goaway=%t: got the error %v, want the word goaway in it only if the server sent GOAWAY", goaway, err)
			}
			server.Stop()
			if goaway {
				<-stopped
			}
		})
	}
}

// oneListener passes the accepted connection to the test, so that the test can break it.
type oneListener struct {
	net.Listener
	conns chan net.Conn
}

func (l *oneListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		select {
		case l.conns <- conn:
		default:
		}
	}
	return conn, err
}

// TestAttemptsError checks that the combined error of several endpoints is short. It must contain
// equal errors only once, and only the cause from gRPC's long texts.
func TestAttemptsError(t *testing.T) {
	refused := status.Error(codes.Unavailable, `connection error: desc = "transport: Error while dialing: dial tcp 127.0.0.9:1: connect: connection refused"`)
	err := joinErrors([]error{
		&endpointError{"http://a:1", rpctypes.ErrUnhealthy},
		&endpointError{"http://b:1", rpctypes.ErrUnhealthy},
		&endpointError{"http://c:1", refused},
		errNoEndpoints,
	})
	want := "http://a:1, http://b:1: etcdserver: unhealthy cluster; http://c:1: connection refused; no endpoint is known"
	if err.Error() != want {
		t.Errorf("text of the combined error:\ngot  %s\nwant %s", err, want)
	}
}
