package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// testTimeout limits how long tests wait for a condition. It is long, so that a test does not fail
// on a busy machine.
const testTimeout = time.Minute

// clientOf creates the client of an agent on the node of the member m. Its timeouts are long,
// because a busy test machine can delay a healthy member.
func clientOf(t *testing.T, m *etcdproc.Member, urls []string, change ...func(*Config)) *Client {
	t.Helper()
	cfg := Config{
		Cluster: "test",
		Self: model.Self{
			Instance: model.InstanceID(m.Name), Machine: "machine-of-" + m.Name, Boot: "boot-of-" + m.Name,
			PeerURL: m.PeerURL, ClientURL: m.ClientURL,
		},
		Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	}
	for _, f := range change {
		f(&cfg)
	}
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	c.timing.call, c.timing.probe = testTimeout/2, testTimeout/2
	c.SetEndpoints(urls)
	return c
}

// defaultTimeouts sets the default timeouts, so that a test does not wait long for a member that
// does not respond.
func defaultTimeouts(c *Client) *Client {
	usual := defaultTiming()
	c.timing.call, c.timing.probe = usual.call, usual.probe
	return c
}

// clientsOf creates a client for each member.
func clientsOf(t *testing.T, cl *etcdproc.Cluster) map[string]*Client {
	t.Helper()
	out := map[string]*Client{}
	for _, m := range cl.Members() {
		out[m.Name] = clientOf(t, m, cl.ClientURLs())
	}
	return out
}

// admin returns etcd's own client, for changes that bypass this package.
func admin(t *testing.T, m *etcdproc.Member) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{m.ClientURL}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// testContext returns a context for a few calls that must succeed. A test that also waits for
// conditions uses t.Context, because the waits would use up the time of later calls. Each call of a
// Client has its own timeout.
func testContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

func eventually(t *testing.T, what string, f func() bool) {
	t.Helper()
	end := time.Now().Add(testTimeout)
	for time.Now().Before(end) {
		if f() {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	result.Fatal(t, result.As(result.Late, fmt.Errorf("not true within %s: %s", testTimeout, what)))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err == nil {
		return
	}
	if Classify(err) == NoResponse {
		// This call must succeed, so a missing response means that the test machine was too slow.
		err = result.As(result.Late, err)
	}
	result.Fatal(t, err)
}

// wantError checks that a call returned the error want.
func wantError(t *testing.T, call string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		unexpected(t, err, fmt.Errorf("%s: got %s, want the error %q", call, describe(err), want))
	}
}

// wantClass checks that a call returned an error of the class want, and that the error contains all
// texts.
func wantClass(t *testing.T, call string, err error, want ErrClass, texts ...string) {
	t.Helper()
	if Classify(err) != want {
		unexpected(t, err, fmt.Errorf("%s: got %s, want an error of class %s", call, describe(err), want))
		return
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("%s: got %s, want %q in it", call, describe(err), text)
		}
	}
}

// unexpected reports that a call has returned the wrong error got. If the call has timed out, the test
// is only late.
func unexpected(t *testing.T, got, report error) {
	t.Helper()
	if Classify(got) == NoResponse && errors.Is(got, context.DeadlineExceeded) {
		report = result.As(result.Late, report)
	}
	result.Error(t, report)
}

func describe(err error) string {
	if err == nil {
		return "no error"
	}
	return fmt.Sprintf("the error %q of class %s", err, Classify(err))
}

// wantServing checks that a probe reports a member that completes linearizable reads.
func wantServing(t *testing.T, c *Client, m *etcdproc.Member) {
	t.Helper()
	h, err := c.Probe(testContext(t), m.ClientURL)
	must(t, err)
	if !h.Serves {
		t.Errorf("a probe of %s returned %+v, want a member that serves", m.Name, h)
	}
}

// promptly reports an error if f takes longer than 20 s. In this case, f has probably waited for a
// timeout of 30 s, which clientOf sets.
func promptly(t *testing.T, what string, f func()) {
	t.Helper()
	start := time.Now()
	f()
	if took := time.Since(start); took > testTimeout/3 {
		result.Error(t, result.As(result.Late, fmt.Errorf("%s took %s", what, took)))
	}
}

var abc = []string{"i-a", "i-b", "i-c"}

func idOf(t *testing.T, c *Client, m *etcdproc.Member) model.MemberID {
	t.Helper()
	h, err := c.Probe(testContext(t), m.ClientURL)
	must(t, err)
	return h.Member
}

// lead makes a member the leader. A test can then kill the other members without causing an
// election.
func lead(t *testing.T, c *Client, m *etcdproc.Member) {
	t.Helper()
	to := idOf(t, c, m)
	eventually(t, m.Name+" is the leader", func() bool {
		if c.MoveLeader(t.Context(), to) != nil {
			return false
		}
		for _, u := range c.order() {
			if h, err := c.Probe(t.Context(), u); err != nil || h.Leader != to || !h.Serves && !h.Learner {
				return false
			}
		}
		return true
	})
}
