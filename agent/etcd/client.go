package etcd

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
)

// Config configures a Client.
type Config struct {
	// Cluster is part of every key: /quorumd/<Cluster>/.
	Cluster string
	// Group is the name of the group of nodes that share a lock with this node. Default
	// model.MembersGroup.
	Group string
	// Self is this node. Calls try the node's own member last, because it is often unavailable.
	Self model.Self
	// TLS contains the certificates for https endpoints. Default: the client trusts the system's
	// CAs, and has no certificate.
	TLS *certs.Set
	// PeerTLS contains etcd's own peer certificate, for requests to https peer URLs.
	PeerTLS *certs.Set
	// MetricsURL is the metrics port of this node's member. It has no TLS, whatever the certificates require.
	MetricsURL string
	// Username and PasswordFile are for clusters that use etcd's authentication.
	Username, PasswordFile string
	// DialContext opens connections. Default: plain TCP, never through a proxy.
	DialContext func(ctx context.Context, addr string) (net.Conn, error)
	// DialOptions are added to every connection, for example to count calls.
	DialOptions []grpc.DialOption
	// Log receives warnings about this node's entry in the queue for the lock, for example that the
	// entry has expired. Default: no log.
	Log *slog.Logger
}

// timing contains the client's timeouts and intervals. Tests change them.
type timing struct {
	call    time.Duration // limit of a call to one endpoint, except a probe
	probe   time.Duration // limit of each call of a probe
	between time.Duration // from a sample to the read that is timed for the next one
	stagger time.Duration // without a response after this time, a read also calls the next endpoint
	idle    time.Duration // an unused connection is closed after this time
	ttl     time.Duration // time to live of the lease of the queue entries
	renew   time.Duration // interval between renewals of that lease
	reread  time.Duration // a waiting node reads the lock at least this often
	// After a change, KeepQueued wakes the agent, which then usually reads the lock. KeepQueued
	// waits this long for the agent's result. After that, it reads the lock itself.
	share time.Duration
	retry time.Duration // pause after a failed attempt to enter the queue
	leave time.Duration // timeout for leaving the queue after the caller's context has ended
	// hashPause is how long a comparison may block a member.
	hashPause time.Duration
}

func defaultTiming() timing {
	return timing{
		call:    2 * time.Second,
		probe:   time.Second,
		between: 1500 * time.Millisecond,
		stagger: 300 * time.Millisecond,
		idle:    time.Minute,
		// The queue entry must survive the election of a new leader, and a restart of the agent. So a FleetLock
		// client keeps its place if the agent is away for less than ttl minus renew, which is 40 seconds.
		ttl:    60 * time.Second,
		renew:  20 * time.Second,
		reread: 5 * time.Minute,
		share:  500 * time.Millisecond,
		retry:  time.Second,
		leave:  5 * time.Second,
		// A client renews a lease after a third of its time, so a lease of five seconds survives this pause.
		hashPause: 2 * time.Second,
	}
}

// Client talks to one etcd cluster. Its methods are safe for concurrent use.
type Client struct {
	metricsRequests singleflight.Group // by URL

	cfg      Config
	timing   timing
	password *password // nil if Config has no user name
	logins   sync.WaitGroup
	lease    lease

	// The last known state of the lock. lockMu guards these fields.
	lockMu   sync.Mutex
	seen     *lockView     // result of the last read
	nextRead chan struct{} // closed at the next read of the lock
	position positions

	mu         sync.Mutex
	closed     bool
	endpoints  []string // the URLs from SetEndpoints, without a slash at the end
	avoided    []string // the URLs from Avoid
	pool       map[string]*endpoint
	last       string // URL of the endpoint that responded last
	leaderURL  string // URL of the endpoint that was the leader at its last probe, or empty
	compaction knownCompaction
	storedHash storedHash
}

// New creates a client. It does not connect yet.
func New(cfg Config) (*Client, error) {
	if cfg.Cluster == "" || strings.Contains(cfg.Cluster, "/") {
		return nil, errors.New("cluster name is empty or contains a slash")
	}
	if cfg.Group == "" {
		cfg.Group = model.MembersGroup
	}
	if strings.Contains(cfg.Group, "/") {
		return nil, errors.New("name of the lock group contains a slash")
	}
	if cfg.Self.Instance == "" || strings.Contains(string(cfg.Self.Instance), "/") {
		return nil, errors.New("instance id is empty or contains a slash")
	}
	if (cfg.Username == "") != (cfg.PasswordFile == "") {
		return nil, errors.New("user name and password file must be set together")
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	timing := defaultTiming()
	if cfg.Group != model.MembersGroup {
		// Thousands of workers can wait for the lock, and etcd's leader must process each renewal. So
		// workers renew their leases less often.
		timing.ttl, timing.renew = 2*timing.ttl, 2*timing.renew
	}
	c := &Client{cfg: cfg, timing: timing, pool: map[string]*endpoint{}, nextRead: make(chan struct{})}
	if cfg.Username != "" {
		c.password = &password{file: certs.NewSecret(cfg.PasswordFile)}
	}
	return c, nil
}

// Close closes all connections. Running calls fail.
func (c *Client) Close() error {
	c.mu.Lock()
	pool := c.pool
	c.pool, c.closed = map[string]*endpoint{}, true
	c.mu.Unlock()
	for _, e := range pool {
		e.close()
	}
	c.logins.Wait()
	return nil
}

// SetEndpoints sets the client URLs of the members, in any order. Frequent calls are cheap, because
// the client keeps the connections of unchanged URLs.
func (c *Client) SetEndpoints(urls []string) {
	endpoints := make([]string, 0, len(urls))
	for _, u := range urls {
		if u = normalize(u); u != "" && !slices.Contains(endpoints, u) {
			endpoints = append(endpoints, u)
		}
	}
	c.mu.Lock()
	c.endpoints = endpoints
	dropped := c.sweepLocked(time.Now())
	c.mu.Unlock()
	for _, e := range dropped {
		e.close()
	}
}

// sweepLocked removes connections from the pool that were unused for a minute. It returns them, so
// that the caller can close them. It keeps the connections to c.endpoints.
func (c *Client) sweepLocked(now time.Time) []*endpoint {
	for _, u := range c.endpoints {
		if e := c.pool[u]; e != nil {
			e.used = now
		}
	}
	var dropped []*endpoint
	for u, e := range c.pool {
		if e.busy == 0 && now.Sub(e.used) > c.timing.idle {
			dropped = append(dropped, e)
			delete(c.pool, u)
		}
	}
	return dropped
}

// acquire returns the endpoint of a URL. The caller must release the endpoint after use.
func (c *Client) acquire(url string) (*endpoint, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, errClosed
	}
	e := c.pool[url]
	if e == nil {
		var err error
		if e, err = c.dial(url, pingInterval); err != nil {
			return nil, err
		}
		c.pool[url] = e
	}
	e.busy++
	return e, nil
}

func (c *Client) release(e *endpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.busy--
	e.used = time.Now()
}

// order returns the endpoints' URLs in the order in which a call tries them.
func (c *Client) order() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	own := normalize(c.cfg.Self.ClientURL)
	rank := func(u string) int {
		e := c.pool[u]
		switch {
		case slices.Contains(c.avoided, u):
			return 5
		case u == own:
			return 4
		case e != nil && e.failed:
			return 3
		case u == c.leaderURL: // a follower would only forward the request to the leader
			return 0
		case u == c.last:
			return 1
		}
		return 2
	}
	urls := slices.Clone(c.endpoints)
	slices.SortStableFunc(urls, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	return urls
}

// recordCall records whether an endpoint responded.
func (c *Client) recordCall(e *endpoint, err error) {
	if errors.Is(err, context.Canceled) {
		return // a canceled call does not show whether the endpoint responds
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e.failed = err != nil && Classify(err) != Refused
	if err == nil {
		c.last = e.url
	}
}

func normalize(url string) string { return strings.TrimRight(strings.TrimSpace(url), "/") }
