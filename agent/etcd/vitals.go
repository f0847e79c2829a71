package etcd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/quorumd/quorumd/agent/internal/vitals"
	"github.com/quorumd/quorumd/agent/model"
)

// Sample returns what the metrics of this node's member show about its vital signs.
func (c *Client) Sample(ctx context.Context, ports Ports) (vitals.Sample, error) {
	m, err := c.localMetrics(ctx, ports, func(m memberMetrics) error {
		if !m.hasLeader.Known {
			return errors.New("the metrics are not those of etcd")
		}
		return nil
	})
	if err != nil {
		return vitals.Sample{}, fmt.Errorf("read the vital signs of etcd: %w", err)
	}
	return m.sample(), nil
}

func (m memberMetrics) sample() vitals.Sample {
	counters := vitals.Counters{Process: int64(m.started.Value * 1000)}
	counters.Moves, _ = m.moves.count()
	counters.Applied, _ = m.applied.count()
	if m.syncSeconds.Known {
		counters.Syncs, _ = m.syncs.count()
		counters.SyncTime = time.Duration(m.syncSeconds.Value * float64(time.Second))
	}
	s := vitals.Sample{Etcd: model.Measured(counters), Planned: m.defragments.Value > 0}
	open, hasOpen := m.openFiles.count()
	if limit, _ := m.maxFiles.count(); hasOpen && limit > 0 {
		s.Files = model.Measured(model.OpenFiles{Open: int64(open), Limit: int64(limit)})
	}
	return s
}

// Accepts reports whether a member responds on a new connection to its client port. [Client.Probe] keeps its
// connection, so it does not notice that. The result is unknown if certificates prevent the request.
func (c *Client) Accepts(ctx context.Context, clientURL string) model.Sign[bool] {
	u, err := url.Parse(clientURL)
	if err != nil {
		return model.Sign[bool]{}
	}
	resp, err := c.httpGet(ctx, clientURL, "/version")
	if err == nil {
		resp.Body.Close()
		return model.Measured(true)
	}
	// A port that serves only gRPC closes the connection after such a request, but it has accepted it.
	if answerOf(u.Scheme, err) == model.PortUnresponsive && (ctx.Err() != nil || isDialError(err)) {
		return model.Measured(false)
	}
	return model.Sign[bool]{}
}
