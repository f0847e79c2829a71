package etcd

import (
	"context"
	"sync"

	"google.golang.org/grpc/connectivity"
)

// Reconnect connects to the members again at once, and waits for the first connection, at most as long as for a probe.
// Between two of gRPC's own attempts, a call fails with the error of the last one, although etcd can serve again.
func (c *Client) Reconnect(ctx context.Context) {
	ctx, connected := context.WithTimeout(ctx, c.timing.probe)
	defer connected()
	var attempts sync.WaitGroup
	for _, url := range c.order() {
		e, err := c.acquire(url)
		if err != nil {
			continue // the next call reports the error
		}
		attempts.Go(func() {
			defer c.release(e)
			conn := e.cl.ActiveConnection()
			conn.ResetConnectBackoff()
			// In each other state, a call has a connection, or waits for one.
			conn.WaitForStateChange(ctx, connectivity.TransientFailure)
			connected()
		})
	}
	attempts.Wait()
}
