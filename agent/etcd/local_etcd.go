package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// Ports are the URLs of a member's ports. The metrics port uses plain HTTP.
type Ports struct{ Client, Peer, Metrics string }

// LocalEtcd checks all ports of a member in parallel, and returns what they report about the
// member. It works without quorum. A member that has started without quorum responds only on its
// peer port and its metrics port.
//
// LocalEtcd does not know earlier results. So the caller must add how long each port has been in
// its state, and whether the process has responded before.
func (c *Client) LocalEtcd(ctx context.Context, ports Ports) model.LocalEtcd {
	ctx, cancel := context.WithTimeout(ctx, c.timing.probe)
	defer cancel()
	var byStatus, byMetrics, byPeer model.LocalEtcd
	var requests sync.WaitGroup
	requests.Go(func() { c.readClientPort(ctx, ports.Client, &byStatus) })
	requests.Go(func() {
		byMetrics.Metrics.Answer = c.checkPort(ctx, ports.Metrics+"/metrics", func(r io.Reader) error { return readMetrics(&byMetrics, r) })
	})
	requests.Go(func() { byPeer.PeerPort.Answer = c.checkPort(ctx, ports.Peer+"/version", readVersion(&byPeer)) })
	requests.Wait()
	out := byStatus
	out.Metrics, out.PeerPort, out.Leads = byMetrics.Metrics, byPeer.PeerPort, byMetrics.Leads
	if out.Version == "" {
		out.Version = byPeer.Version
	}
	// Also use the metrics port to find out whether there is a leader, because this port needs no
	// password. If etcd requires a login on the client port, it cannot check the password without a
	// leader.
	if byMetrics.Leader != model.LeaderSeenUnknown {
		if out.Leader != model.LeaderSeenSome {
			out.Leader = byMetrics.Leader
		}
		if out.Client.Answer != model.PortAnswers {
			out.Learner, out.Committed, out.Applied = byMetrics.Learner, byMetrics.Committed, byMetrics.Applied
		}
	}
	return out
}

func (c *Client) readClientPort(ctx context.Context, rawURL string, out *model.LocalEtcd) {
	e, err := c.acquire(normalize(rawURL))
	if err == nil {
		defer c.release(e)
		err = e.do(ctx, c.timing.probe, func(ctx context.Context, e *endpoint) error {
			st, err := e.maint.Status(ctx, e.url)
			if err != nil {
				return err
			}
			h := health(st)
			*out = model.LocalEtcd{LeaderID: h.Leader, Term: h.Term, Committed: h.Committed, Applied: h.Applied,
				Learner: h.Learner, NoSpace: h.NoSpace, Corrupt: h.Corrupt, Version: h.Version, Leader: model.LeaderSeenSome}
			if h.Leader == 0 {
				out.Leader = model.LeaderSeenNone
				// Do not read a key. With authentication, that would need a login, which fails without a
				// leader.
				return nil
			}
			// Check that this client has permission to read keys. If it has no permission, its
			// reads always fail, even if etcd is healthy.
			_, err = e.cl.Get(ctx, c.keys().slots(), clientv3.WithCountOnly(), clientv3.WithSerializable())
			return err
		})
	}
	switch Classify(err) {
	case NoResponse:
		out.Client.Answer = model.PortUnresponsive
	case Inconclusive:
		out.Client.Answer = model.PortInconclusive
	default:
		out.Client.Answer = model.PortAnswers
	}
}

// checkPort requests a URL and returns how its port responded.
func (c *Client) checkPort(ctx context.Context, rawURL string, read func(io.Reader) error) model.PortAnswer {
	u, err := url.Parse(rawURL)
	if err != nil {
		return model.PortInconclusive
	}
	// Open a new connection each time, to check that the port still accepts connections.
	transport := c.transport(c.cfg.PeerTLS, u)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, rawURL, nil)
	if err != nil {
		return model.PortInconclusive
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return answerOf(u.Scheme, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		if err := read(io.LimitReader(resp.Body, maxMetrics)); err != nil && ctx.Err() != nil {
			return model.PortUnresponsive // the response began but did not end
		}
	}
	return model.PortAnswers
}

// answerOf returns the state of a port whose request has failed. After a TLS error, the state is
// inconclusive, because etcd itself may be healthy.
func answerOf(scheme string, err error) model.PortAnswer {
	var timeout net.Error
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), errors.As(err, &timeout) && timeout.Timeout():
		return model.PortUnresponsive
	case isDialError(err), scheme != "https":
		return model.PortUnresponsive
	}
	return model.PortInconclusive
}

func isDialError(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

func readVersion(out *model.LocalEtcd) func(io.Reader) error {
	return func(r io.Reader) error {
		var is struct {
			Server string `json:"etcdserver"`
		}
		if err := json.NewDecoder(r).Decode(&is); err != nil {
			return fmt.Errorf("read version: %w", err)
		}
		out.Version = is.Server
		return nil
	}
}

// readMetrics reads the state of raft from a member's metrics. After an error, it changes nothing.
func readMetrics(into *model.LocalEtcd, r io.Reader) error {
	m, err := parseMetrics(r)
	if err != nil {
		return err
	}
	if n, known := m.hasLeader.count(); n > 0 {
		into.Leader = model.LeaderSeenSome
	} else if known {
		into.Leader = model.LeaderSeenNone
	}
	into.Leads, into.Learner = m.isLeader.Value > 0, m.isLearner.Value > 0
	into.Committed, _ = m.committed.count()
	into.Applied, _ = m.applied.count()
	return nil
}
