package assemble

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/control"
	"github.com/quorumd/quorumd/agent/doctor"
	"github.com/quorumd/quorumd/agent/fleetlock"
	"github.com/quorumd/quorumd/agent/internal/connlimit"
	"github.com/quorumd/quorumd/agent/page"
	"github.com/quorumd/quorumd/agent/peer"
)

// Each server has these limits, so that its clients cannot use up the agent's memory or files. Another
// agent opens at most two connections, and a browser six.
const (
	maxConnections = 128
	maxHeaderBytes = 8 << 10
)

// listen starts the agent's servers. They start before the loop, so that operators can see what the
// agent waits for.
func (n *node) listen(ctx context.Context, g *errgroup.Group) error {
	services := []service{
		{"other agents", "listen.agents", tcp(n.cfg.Listen.Agents), peer.WithBrief(peer.NewServer(n.status, n.certs.Peer), n.briefStatus)},
		{forMetrics, "listen.metrics", tcp(n.cfg.Listen.Metrics), n.metricsServer()},
		{"control", "listen.control", func() (net.Listener, error) { return control.Listen(n.cfg.Listen.Control) }, control.NewServer(control.Agent{Status: n.status, Waiting: n.waitsFor, Headline: n.headline, Submit: n.submit, Locks: n.readLocks, Backup: n.makeBackup, Defrags: n.requestDefrags, Restarts: n.requestRestarts, Certificate: n.noteCertificate, CA: caChanger{n}, QuietWarnings: n.quietWarnings})},
	}
	if addr := n.cfg.Listen.FleetLock; addr != "" {
		srv := fleetlock.NewServer(fleetLock{&n.loop})
		srv.Handler = fleetlock.Restrict(srv.Handler, n.cfg.Listen.FleetLockUsers, n.log)
		services = append(services, service{forFleetLock, "listen.fleetlock", tcp(addr), srv})
	}
	for _, s := range services {
		ln, err := s.open()
		if err != nil && (s.what == forMetrics || s.what == forFleetLock) {
			// Without metrics or FleetLock, the node must still be able to leave the cluster.
			n.log.Error("cannot listen", "for", s.what, "error", err)
			continue
		}
		if err != nil {
			return fmt.Errorf("listen for %s: %w", s.what, err)
		}
		s.server.ErrorLog = slog.NewLogLogger(n.log.Handler(), slog.LevelDebug)
		s.server.MaxHeaderBytes = maxHeaderBytes
		connlimit.Apply(s.server, maxConnections)
		g.Go(func() error { return serveUntil(ctx, s.what, ln, s.server) })
	}
	return nil
}

// service is one of the agent's servers.
type service struct {
	what   string
	key    string // the key of the configuration that sets the address
	listen func() (net.Listener, error)
	server *http.Server
}

// open begins to listen. Its error names the key with which an operator can choose another address.
func (s service) open() (net.Listener, error) {
	ln, err := s.listen()
	switch {
	case err == nil:
		return ln, nil
	case !errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("%w; check %s in quorumd.yaml", err, s.key)
	case s.key == "listen.agents": // each agent expects the others on its own port
		return nil, fmt.Errorf("%w; set %s in quorumd.yaml to a free port, the same on all nodes", err, s.key)
	}
	return nil, fmt.Errorf("%w; set %s in quorumd.yaml to a free port", err, s.key)
}

// These are the names of two services that the agent can do without. If the port of one of them
// cannot be opened, the agent logs an error and continues.
const (
	forMetrics   = "metrics"
	forFleetLock = "FleetLock clients"
)

func tcp(addr string) func() (net.Listener, error) {
	return func() (net.Listener, error) { return net.Listen("tcp", addr) }
}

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

func (n *node) metricsServer() *http.Server {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(withOldMetrics(n.registry), promhttp.HandlerOpts{}))
	mux.Handle("GET /healthz", peer.Handler(n.status))
	if n.cfg.Listen.StatusPage {
		mux.Handle("GET /", page.Handler(n.timeline))
		mux.Handle("GET /v1/status", peer.Handler(func() *peer.Status { return n.status().ForPage() }))
	}
	return &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second}
}

// fleetLockFacts tells quorumd doctor which users may use FleetLock.
func (n *node) fleetLockFacts() doctor.FleetLock {
	l := n.cfg.Listen
	return doctor.FleetLock{Address: l.FleetLock, Users: l.FleetLockUsers, AnyKnown: slices.ContainsFunc(l.FleetLockUsers, func(name string) bool {
		_, known := fleetlock.UserID(name)
		return known
	})}
}
