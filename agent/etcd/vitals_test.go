package etcd

import (
	"context"
	"path"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestSampleTimesReadBetweenRounds delays single reads, as the agent's own work does on a busy processor.
func TestSampleTimesReadBetweenRounds(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m, ctx := cl.Member("i-a"), testContext(t)
	const delay = 10 * model.SlowRequest
	var slow atomic.Bool
	c := clientOf(t, m, cl.ClientURLs(), func(cfg *Config) {
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if path.Base(method) == "Range" && slow.Load() {
				<-time.After(delay)
			}
			return invoke(ctx, method, req, reply, cc, opts...)
		}))
	})
	c.timing.between = 0
	probe := func(isSlow bool) {
		slow.Store(isSlow)
		wantServing(t, c, m)
	}
	// sample also waits for the read that follows, and returns how long both have taken.
	sample := func(nextIsSlow bool) (read, took time.Duration) {
		slow.Store(nextIsSlow)
		began := time.Now()
		s, err := c.Sample(ctx, Ports{Client: m.ClientURL, Metrics: m.MetricsURL})
		must(t, err)
		eventually(t, "a read follows the sample", func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.pool[normalize(m.ClientURL)].between.Known
		})
		return s.Read.Value, time.Since(began)
	}

	probe(true)
	first, took := sample(false)
	if first < delay {
		t.Errorf("the first sample shows %s, want the probe's time of at least %s", first, delay)
	}
	probe(true)
	if read, _ := sample(true); read == 0 || read > took {
		t.Errorf("only the probes are slow: the sample shows %s, but the read between them has taken at most %s", read, took)
	}
	for _, slowProbe := range []bool{false, true} {
		probe(slowProbe)
		if read, _ := sample(true); read < delay {
			t.Errorf("etcd is slow (for the probe: %t): the sample shows %s, want at least %s", slowProbe, read, delay)
		}
	}
}
