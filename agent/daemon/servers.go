package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/api"
	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/fleetlock"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/member/platform"
	"github.com/quorumd/quorumd/agent/status/doctor"
)

// Each server has these limits, so that its clients cannot use up the agent's memory or files. Another
// agent opens at most two connections, and a browser six.
const (
	maxConnections = 128
	maxHeaderBytes = 8 << 10
)

// listen starts the agent's servers. They start before the loop, so that operators can see what the
// agent waits for. It returns the services whose ports the agent leaves to etcd.
func (n *node) listen(ctx context.Context, g *errgroup.Group, etcd etcdListens) (left []service, err error) {
	n.ports = newPortKeeper(n.store, n.cfg.Listen.Ports(), n.log)
	for _, s := range n.services() {
		switch err := n.open(ctx, g, s, etcd); {
		case errors.As(err, new(platform.Refusal)):
			left = append(left, s)
		case err != nil:
			return nil, err
		}
	}
	ln, err := control.Listen(n.cfg.Listen.Control)
	if err != nil {
		return nil, fmt.Errorf("listen for control: %w; check listen.control in quorumd.yaml", err)
	}
	n.serve(ctx, g, "control", ln, control.NewServer(control.Agent{Status: n.status, Waiting: n.waitsFor, Headline: n.headline, Submit: n.submit, Locks: n.readLocks, Events: n.readEvents, Backup: n.makeBackup, Defrags: n.requestDefrags, Restarts: n.requestRestarts, Withdraw: n.withdrawRequests, Certificate: n.noteCertificate, Access: n.access, AcceptLoss: n.acceptLoss, AcceptRecovery: n.acceptRecovery, CA: caChanger{n}, QuietWarnings: n.quietWarnings}))
	return left, nil
}

// service is one of the agent's servers on a TCP port.
type service struct {
	what   string
	port   config.Port
	server *http.Server
}

// isOptional reports whether the agent runs without the service. Without metrics or FleetLock, the node must
// still be able to leave the cluster.
func (s service) isOptional() bool { return s.what == forMetrics || s.what == forFleetLock }

func (n *node) services() []service {
	ports := n.cfg.Listen.Ports()
	all := []service{
		{forAgents, ports[0], n.agentsServer()},
		{forMetrics, ports[1], n.metricsServer()},
	}
	if n.cfg.Listen.FleetLock != "" {
		srv := fleetlock.NewServer(fleetLock{&n.loop})
		srv.Handler = fleetlock.Restrict(srv.Handler, n.cfg.Listen.FleetLockUsers, n.log)
		all = append(all, service{forFleetLock, ports[2], srv})
	}
	return all
}

// open starts a service. Of the errors of an optional one, it returns only a [platform.Refusal].
func (n *node) open(ctx context.Context, g *errgroup.Group, s service, etcd etcdListens) error {
	ln, err := n.ports.open(s.port, etcd)
	switch {
	case err == nil:
		if s.what == forAgents && n.certs.Peer != nil {
			ln = n.certs.Peer.Listener(ln)
		}
		n.serve(ctx, g, s.what, ln, s.server)
	case errors.As(err, new(platform.Refusal)):
		return err
	case s.isOptional():
		n.log.Error("cannot listen", "for", s.what, "error", err)
	default:
		return fmt.Errorf("listen for %s: %w", s.what, err)
	}
	return nil
}

func (n *node) serve(ctx context.Context, g *errgroup.Group, what string, ln net.Listener, srv *http.Server) {
	srv.ErrorLog = slog.NewLogLogger(n.log.Handler(), slog.LevelDebug)
	srv.MaxHeaderBytes = maxHeaderBytes
	api.LimitConnections(srv, maxConnections)
	g.Go(func() error { return serveUntil(ctx, what, ln, srv) })
}

// portsEvery is how often the agent checks a port that it can do without, or that a stopped etcd can need.
const portsEvery = 5 * time.Second

// openLeft starts each service as soon as etcd does not need its port. It waits for one that is not optional.
func (n *node) openLeft(ctx context.Context, g *errgroup.Group, left []service, etcdResponds func(context.Context) bool) error {
	for _, s := range left {
		try := func(ctx context.Context) (struct{}, error) {
			etcd := n.etcdListens(ctx)
			n.ports.observe(s.port, s.port.Blocks(etcd.lists) == "" && etcdResponds(ctx), time.Now())
			return struct{}{}, n.open(ctx, g, s, etcd)
		}
		if !s.isOptional() {
			if _, err := await(ctx, n, needPort, try); err != nil {
				return err
			}
			continue
		}
		g.Go(func() error {
			_, err := try(ctx)
			if err != nil {
				n.log.Error("cannot listen", "for", s.what, "error", err)
			}
			for err != nil && sleep.For(ctx, portsEvery) {
				_, err = try(ctx)
			}
			return nil
		})
	}
	return nil
}

// yieldPorts returns an error if etcd does not run, and its settings now have one of the agent's ports. systemd
// then starts the agent again, without that port. The result is nil when ctx ends.
func (n *node) yieldPorts(ctx context.Context) error {
	for sleep.For(ctx, sleep.UntilBeat(n.started, portsEvery)) {
		if p := n.published(); p != nil && !p.View.Unit.Value.Down() {
			continue
		}
		if err := n.ports.checkOpened(n.etcdListens(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// forAgents is the name of the only service with TLS.
const forAgents = "other agents"

// These are the names of two services that the agent can do without. If the port of one of them
// cannot be opened, the agent logs an error and continues.
const (
	forMetrics   = "metrics"
	forFleetLock = "FleetLock clients"
)

// serveUntil serves until ctx ends. Then it gives open requests two seconds to finish.
func serveUntil(ctx context.Context, what string, ln net.Listener, srv *http.Server) error {
	stop := context.AfterFunc(ctx, func() {
		// ctx has ended, so Shutdown needs another context.
		end, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		if srv.Shutdown(end) != nil {
			srv.Close()
		}
	})
	defer stop()
	if err := peer.Serve(srv, ln); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve %s: %w", what, err)
	}
	return nil
}

// metricsServer has no authentication, so only a client on loopback gets free texts.
func (n *node) metricsServer() *http.Server {
	metrics := promhttp.HandlerFor(n.registry, promhttp.HandlerOpts{})
	serving := func(view func(*peer.Status) *peer.Status, public bool) http.Handler {
		mux, status := http.NewServeMux(), peer.Handler(func() *peer.Status { return view(n.status()) })
		mux.Handle("GET /metrics", metrics)
		mux.Handle("GET /healthz", status)
		if n.cfg.Listen.StatusPage {
			mux.Handle("GET /", api.Page(func() any { return n.timeline(public) }))
			mux.Handle("GET /v1/status", status)
		}
		return mux
	}
	handler := api.ByClient(serving((*peer.Status).ForPage, false), serving((*peer.Status).ForStrangers, true))
	return &http.Server{Handler: handler, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second}
}

// fleetLockFacts tells quorumd doctor which users may use FleetLock.
func (n *node) fleetLockFacts() doctor.FleetLock {
	l := n.cfg.Listen
	return doctor.FleetLock{Address: l.FleetLock, Users: l.FleetLockUsers, AnyKnown: slices.ContainsFunc(l.FleetLockUsers, func(name string) bool {
		_, known := fleetlock.UserID(name)
		return known
	})}
}
