package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
)

// endpoint is one client URL with its connection.
type endpoint struct {
	url   string
	cl    *clientv3.Client
	maint clientv3.Maintenance // use maint for Status, because cl.Status opens a new connection each time
	login *login               // nil if Config has no user name

	refusal *refusal   // detects that etcd rejects the client certificate; nil for http URLs
	certs   *certs.Set // nil if Config has no TLS files

	// Guarded by Client.mu.
	busy   int       // number of running calls
	used   time.Time // end of the last call, or the last time when SetEndpoints listed the URL
	failed bool      // the last call or probe failed, but not because etcd refused the request
	read   timedRead // see Client.takeRead
	// slowAt is when the last slow read of a probe began. For both fields, see Client.takeReadBetween.
	slowAt  time.Time
	between model.Sign[time.Duration]

	quota     cached[int64] // only for members whose status has no quota
	v2Keys    cached[bool]  // only for etcd 3.5
	downgrade cached[bool]  // only for etcd 3.5
}

// pingInterval is how often gRPC pings a member during a call. By default, etcd closes connections
// with more than one ping in 5 s.
const pingInterval = 10 * time.Second

// flowWindow is how many bytes of a response a member can send before the agent has read them.
const flowWindow = 1 << 20

// dial creates the endpoint for a URL. gRPC opens the connection later, at the first call. The
// parameter ping is the interval of gRPC's pings, or 0 for no pings. If the member does not respond
// to a ping within 3 s, gRPC closes the connection, and its calls fail.
func (c *Client) dial(rawURL string, ping time.Duration) (*endpoint, error) {
	u, err := url.Parse(rawURL)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, fmt.Errorf("invalid endpoint %q: must be an http or https URL", rawURL)
	}
	dialer, target := c.connect, rawURL
	if c.cfg.TLS.Use() != certs.ByURL {
		dialer, target = c.cfg.TLS.Choosing(dialer), model.WithScheme("https", rawURL)
	}
	e := &endpoint{url: rawURL, used: time.Now(), certs: c.cfg.TLS}
	var opts []grpc.DialOption
	if u.Scheme == "https" || target != rawURL {
		conf := &tls.Config{MinVersion: tls.VersionTLS12} // trusts the CAs of the system
		if c.cfg.TLS != nil {
			conf = c.cfg.TLS.Client(u.Hostname())
		}
		e.refusal = newRefusal(conf)
		dialer = e.refusal.dialer(dialer)
		opts = append(opts, grpc.WithTransportCredentials(e.refusal))
	}
	opts = append(opts,
		grpc.WithContextDialer(dialer),
		grpc.WithNoProxy(),
		// With a fixed window, gRPC does not send a ping after each response to estimate the bandwidth.
		// The only large response is a snapshot, and that comes from this node's own member.
		grpc.WithStaticStreamWindowSize(flowWindow), grpc.WithStaticConnWindowSize(2*flowWindow),
		// Reconnect within a second when a member responds again. gRPC's default is up to two minutes.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{
				BaseDelay: 200 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second,
			},
			MinConnectTimeout: 2 * time.Second,
		}),
		grpc.WithChainUnaryInterceptor(failFast),
	)
	opts = append(opts, c.cfg.DialOptions...)
	if c.password != nil {
		e.login = &login{user: c.cfg.Username, password: c.password, tasks: &c.logins, loginElsewhere: func(ctx context.Context) (string, error) {
			return c.tokenFromOthers(ctx, rawURL)
		}}
		opts = append(opts, grpc.WithPerRPCCredentials(e.login))
	}
	cfg := clientv3.Config{
		Endpoints: []string{target},
		Logger:    zap.NewNop(),
		// DialKeepAliveTimeout also applies to TCP: the connection breaks if the member's machine
		// does not acknowledge data for 3 s.
		DialKeepAliveTime:    ping,
		DialKeepAliveTimeout: 3 * time.Second,
		MaxUnaryRetries:      1, // a single attempt, because this package tries other endpoints itself
		DialOptions:          opts,
		MaxCallSendMsgSize:   math.MaxInt32, // only etcd knows how large a value may be
	}
	if e.cl, err = clientv3.New(cfg); err != nil {
		return nil, fmt.Errorf("endpoint %s: %w", rawURL, err)
	}
	e.maint = clientv3.NewMaintenanceFromMaintenanceClient(
		clientv3.RetryMaintenanceClient(e.cl, e.cl.ActiveConnection()), e.cl)
	return e, nil
}

func (c *Client) connect(ctx context.Context, addr string) (net.Conn, error) {
	if c.cfg.DialContext != nil {
		return c.cfg.DialContext(ctx, addr)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// failFast makes a call fail immediately if no connection can be opened, for example with
// "connection refused". By default, etcd's client waits for a connection, and reports only a
// timeout.
func failFast(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return invoke(ctx, method, req, reply, cc, append(opts, grpc.WaitForReady(false))...)
}

func (e *endpoint) close() { _ = e.cl.Close() } // ignore the error, which means only that the client's own context was canceled

// do calls f with a timeout. If etcd requires a login, do gets a new token and calls f again.
// So f must be safe to repeat.
func (e *endpoint) do(ctx context.Context, bound time.Duration, f func(context.Context, *endpoint) error) error {
	bctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	token := ""
	if e.login != nil {
		token = e.login.current()
	}
	err := f(bctx, e)
	switch {
	case e.login == nil:
	case e.login.needsToken(err):
		err = e.login.repeat(bctx, token, e.cl, func() error { return f(bctx, e) })
	case errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded:
		e.login.replace(ctx, token, e.cl)
	}
	switch {
	case err == nil:
		return nil
	case e.refusal != nil && e.refusal.refused.Load() && status.Code(err) == codes.Unavailable:
		return &endpointError{e.url, &InconclusiveError{e.explain(fmt.Errorf("connection closed after the TLS handshake: %w", err))}}
	case e.refusal != nil && Classify(err) == Inconclusive && status.Code(err) == codes.Unavailable:
		return &endpointError{e.url, &InconclusiveError{e.explain(err)}}
	case ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded):
		return &endpointError{e.url, fmt.Errorf("no response within %s: %w", bound, err)}
	}
	return &endpointError{e.url, err}
}

// explain adds known problems of this node's certificate files to an error, for example that a
// certificate has expired.
func (e *endpoint) explain(err error) error {
	if e.certs == nil {
		return err
	}
	return e.certs.Explain(err)
}
