package etcd

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestProbeOfSlowMember imitates a slow disk, on which the status and the read each wait for a sync. Such a member
// serves its clients, so it must not count as unhealthy because the two waits add up.
func TestProbeOfSlowMember(t *testing.T) {
	t.Parallel()
	const limit, sync = 4 * time.Second, 2100 * time.Millisecond
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	c := clientOf(t, m, []string{m.ClientURL}, func(cfg *Config) {
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if method == "/etcdserverpb.Maintenance/Status" || method == "/etcdserverpb.KV/Range" {
				<-time.After(sync)
			}
			return invoke(ctx, method, req, reply, cc, opts...)
		}))
	})
	c.timing.probe = limit
	if h, err := c.Probe(testContext(t), m.ClientURL); err != nil || !h.Serves {
		t.Errorf("got %+v and the error %v, want a member that serves", h, err)
	}
}
