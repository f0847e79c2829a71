package etcd

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestLoginAfterTimeout gives the client a token with an index that etcd has not reached, as after a
// restore with etcdutl. etcd does not respond to calls with such a token. Then the cluster loses its
// quorum, and the client must keep its valid token.
func TestLoginAfterTimeout(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a", "i-b"}, etcdproc.Options{})
	m, ctx := cl.Member("i-a"), t.Context()
	enableAuth(t, m, "secret", map[string]string{"root": "root"}, "")
	var logins atomic.Int32
	// etcd refuses each token when the call's deadline has passed, and this response sometimes arrives
	// in time. So etcd must not learn the deadline.
	hideDeadline := func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if strings.HasSuffix(method, "/Authenticate") {
			logins.Add(1)
		}
		hidden, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		if err := invoke(hidden, method, req, reply, cc, opts...); ctx.Err() == nil {
			return err
		}
		return ctx.Err()
	}
	c := clientOf(t, m, []string{m.ClientURL}, withPassword(t, "root", "secret"), func(c *Config) {
		c.DialOptions = append(c.DialOptions, grpc.WithChainUnaryInterceptor(hideDeadline))
	})
	e, err := c.acquire(m.ClientURL)
	must(t, err)
	defer c.release(e)
	readBriefly := func() error {
		ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		defer cancel()
		return errOf(c.Lock(ctx))
	}
	e.login.set("old.999999999")
	wantClass(t, "read with the old token", readBriefly(), NoResponse)
	eventually(t, "the client has logged in again", func() bool { return readBriefly() == nil })

	valid := e.login.current()
	cl.Member("i-b").Kill()
	e.login.replaced = time.Time{}
	before := logins.Load()
	for range 3 {
		wantClass(t, "read without quorum", readBriefly(), NoResponse)
	}
	if token, n := e.login.current(), logins.Load()-before; token != valid || n != 1 {
		t.Errorf("without quorum, the client has the token %q after %d logins, want %q and one login", token, n, valid)
	}
}
