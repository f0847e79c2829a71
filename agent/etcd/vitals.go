package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/vitals"
)

// Sample returns what the metrics of this node's member show about its vital signs, and how long a read takes if
// [Client.Probe] has made one. That time is also set after an error.
func (c *Client) Sample(ctx context.Context, ports Ports) (vitals.Sample, error) {
	m, err := c.localMetrics(ctx, ports, func(m memberMetrics) error {
		if !m.hasLeader.Known {
			return errors.New("the metrics are not those of etcd")
		}
		return nil
	})
	read, hasLeader := c.takeRead(ports.Client)
	if !hasLeader && m.hasLeader.Value != 1 {
		read = model.Sign[time.Duration]{}
	}
	read = cmp.Or(c.takeReadBetween(ctx, ports.Client, read), read)
	if err != nil {
		return vitals.Sample{Read: read}, fmt.Errorf("read the vital signs of etcd: %w", err)
	}
	s := m.sample()
	s.Read = read
	return s, nil
}

// timedRead is the time of a probe's read, or of the probe's vain wait.
type timedRead struct {
	took      model.Sign[time.Duration]
	hasLeader bool
}

// timeOf returns the time of a call that has succeeded or timed out. Any other failure says nothing about the speed.
func (c *Client) timeOf(began time.Time, err error) model.Sign[time.Duration] {
	if took := time.Since(began); err == nil || took >= c.timing.probe {
		return model.Measured(took)
	}
	return model.Sign[time.Duration]{}
}

// timeRead records a call of a probe.
func (c *Client) timeRead(e *endpoint, began time.Time, err error, hasLeader bool) {
	if took := c.timeOf(began, err); took.Known {
		c.mu.Lock()
		defer c.mu.Unlock()
		e.read = timedRead{took, hasLeader}
		if took.Value >= model.SlowRequest {
			e.slowAt = began
		}
	}
}

// doubtFor is how long the probes' times do not count after a slow one. To replace only the slow ones would give each
// of them a second chance, and so hide an etcd that is slow for most requests.
const doubtFor = 30 * time.Second

// takeReadBetween returns the time of the read since the last sample, if there was one. It plans the next one if a
// probe was recently slow. The agent makes all its requests at the same moment. On a busy processor, a probe therefore
// waits for the agent's own work, above all for etcd's metrics, which a typical request of a client does not.
func (c *Client) takeReadBetween(ctx context.Context, clientURL string, probe model.Sign[time.Duration]) (took model.Sign[time.Duration]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.pool[normalize(clientURL)]
	if e == nil {
		return took
	}
	took, e.between = e.between, took
	if !probe.Known || probe.Value >= c.timing.probe { // the agent's work does not explain a timeout
		return model.Sign[time.Duration]{}
	}
	if time.Since(e.slowAt) < doubtFor {
		time.AfterFunc(c.timing.between, func() { c.readBetween(context.WithoutCancel(ctx), e.url) })
	}
	return took
}

// readBetween times a read for the next sample.
func (c *Client) readBetween(ctx context.Context, url string) {
	e, err := c.acquire(url)
	if err != nil {
		return // the sample then has the probe's time
	}
	defer c.release(e)
	began := time.Now()
	took := c.timeOf(began, c.probeRead(ctx, e))
	c.mu.Lock()
	defer c.mu.Unlock()
	e.between = took
}

// takeRead returns the newest read of a member once, and whether that probe has shown a leader.
func (c *Client) takeRead(clientURL string) (model.Sign[time.Duration], bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var r timedRead
	if e := c.pool[normalize(clientURL)]; e != nil {
		r, e.read = e.read, timedRead{}
	}
	return r.took, r.hasLeader
}

func (m memberMetrics) sample() vitals.Sample {
	counters := vitals.Counters{Process: int64(m.started.Value * 1000)}
	counters.Moves, _ = m.moves.count()
	counters.Committed, _ = m.committed.count()
	counters.Applied, _ = m.applied.count()
	m.addClients(&counters)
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
