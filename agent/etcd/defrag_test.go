package etcd

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestRequestDefrags checks that Defragment deletes the instance's request after a success, and
// adds the error to the request after a failure.
func TestRequestDefrags(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, abc, etcdproc.Options{})
	all, ctx := clientsOf(t, cl), testContext(t)
	wantRequests := func(want ...model.DefragRequest) {
		t.Helper()
		if d := cmp.Diff(want, lockOf(t, all["i-c"]).Defrags); d != "" {
			t.Errorf("requests to defragment (-want +got):\n%s", d)
		}
	}
	// Without a request, Defragment must not create one.
	must(t, all["i-a"].Defragment(ctx, cl.Member("i-a").ClientURL))
	wantRequests()
	for range 2 { // the second request replaces the first
		ids, err := all["i-a"].RequestDefrags(ctx)
		must(t, err)
		if d := cmp.Diff([]model.InstanceID{"i-a", "i-b", "i-c"}, ids); d != "" {
			t.Errorf("instances that RequestDefrags returned (-want +got):\n%s", d)
		}
		wantRequests(model.DefragRequest{Instance: "i-a"}, model.DefragRequest{Instance: "i-b"}, model.DefragRequest{Instance: "i-c"})
		must(t, all["i-b"].Defragment(ctx, cl.Member("i-b").ClientURL))
		wantRequests(model.DefragRequest{Instance: "i-a"}, model.DefragRequest{Instance: "i-c"})
		if err := all["i-a"].Defragment(ctx, "http://127.0.0.1:1"); err == nil {
			t.Error("Defragment returned no error for a closed port")
		}
		left := lockOf(t, all["i-c"]).Defrags
		if len(left) != 2 || !strings.HasPrefix(left[0].Err, "defragment: ") || left[1].Err != "" {
			t.Errorf("after a failed defragmentation, the requests are %+v, want two, the first one with an error", left)
		}
	}
}

// TestDefragmentUnresponsive checks that a defragmentation succeeds although the member does not
// respond to anything for 15 s. With pings, gRPC would close the connection after 13 s.
func TestDefragmentUnresponsive(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m := cl.Member("i-a")
	c := clientOf(t, m, cl.ClientURLs(), func(cfg *Config) {
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(
			func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
				if method == pb.Maintenance_Defragment_FullMethodName {
					cc.Connect()
					for s := cc.GetState(); s != connectivity.Ready && cc.WaitForStateChange(ctx, s); s = cc.GetState() {
					}
					m.Pause()
					time.AfterFunc(15*time.Second, m.Resume)
				}
				return invoke(ctx, method, req, reply, cc, opts...)
			}))
	})
	must(t, c.Defragment(testContext(t), m.ClientURL))
}

// TestRequestDefragsOfUnknownMember checks the advice for a member that has joined a fixed list during the
// NOSPACE alarm. It cannot write its node's name to etcd until the alarm has ended.
func TestRequestDefragsOfUnknownMember(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"one"}, etcdproc.Options{})
	_, err := clientsOf(t, cl)["one"].RequestDefrags(testContext(t))
	if err == nil || !strings.HasSuffix(err.Error(), ": quorumd defrag") {
		t.Errorf("got %v, want the advice to defragment each member on its own", err)
	}
}
