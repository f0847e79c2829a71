package etcd

import (
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestReconnect stretches gRPC's pause between two attempts to an hour, so that etcd always starts within it.
func TestReconnect(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	ctx, m := t.Context(), cl.Member("i-a")
	m.Stop()
	c := clientOf(t, m, cl.ClientURLs(), func(cfg *Config) {
		cfg.DialOptions = []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: time.Hour, MaxDelay: time.Hour}})}
	})
	wantClass(t, "read while etcd is stopped", errOf(c.Locks(ctx)), NoResponse, "connection refused")
	cl.StartAll()
	wantClass(t, "read during the pause", errOf(c.Locks(ctx)), NoResponse, "connection refused")
	c.Reconnect(ctx)
	must(t, errOf(c.Locks(ctx)))
}
