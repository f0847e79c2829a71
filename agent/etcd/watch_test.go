package etcd

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestWatch checks that Watch calls onChange when the lock changes, and returns when its context
// ends.
func TestWatch(t *testing.T) {
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	watcher, other := clientOf(t, cl.Member("i-a"), cl.ClientURLs()), clientOf(t, cl.Member("i-a"), cl.ClientURLs())
	list, err := other.Members(testContext(t))
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	changes := make(chan struct{}, 16)
	done := make(chan error, 1)
	go func() {
		done <- watcher.Watch(ctx, func() {
			select {
			case changes <- struct{}{}:
			default:
			}
		})
	}()
	// The watch can begin after the first change, so repeat the change until onChange is called.
	deadline := time.After(testTimeout)
	for seen := false; !seen; {
		must(t, other.AcquireLock(ctx, model.LockClaim{Reason: model.LockForLeave, Phase: model.Reserved, Member: list.Via, Cluster: list.Cluster}))
		must(t, other.ReleaseLock(ctx, 0, lockOf(t, other).Holders[0].Revision))
		select {
		case <-changes:
			seen = true
		case <-time.After(50 * time.Millisecond):
		case err := <-done:
			t.Fatal(err)
		case <-deadline:
			result.Fatal(t, result.As(result.Late, errors.New("Watch has not called onChange after a change")))
		}
	}
	cancel()
	if err := <-done; err == nil {
		t.Error("Watch returned no error after its context was canceled, want one")
	}
}

// TestWatchReportsJoinAgain checks that a join key causes a second call. The first one can come before
// the learner exists, and the coordinator would then find it only seconds later.
func TestWatchReportsJoinAgain(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	c, ctx := clientOf(t, cl.Member("i-a"), cl.ClientURLs()), testContext(t)
	calls := make(chan struct{}, 100)
	go func() { _ = c.Watch(ctx, func() { calls <- struct{}{} }) }()
	// The watch can begin after a write, so repeat the write. Each write causes at most one call at
	// once, so there are more calls than writes only if Watch reports a write twice.
	repeat := time.After(0)
	for writes, seen := 0, 0; seen <= writes; {
		select {
		case <-repeat:
			must(t, c.write(ctx, cl.ClientURLs()[0], func(ctx context.Context, e *endpoint) error {
				_, err := e.cl.Put(ctx, c.joinPrefix()+"i-b", "http://b:2380")
				return err
			}))
			writes, repeat = writes+1, time.After(4*addDelay)
		case <-calls:
			seen++
		case <-ctx.Done():
			t.Fatalf("Watch has called onChange %d times for %d writes of a join key, want more calls than writes", seen, writes)
		}
	}
}

// TestWatchOfWorker checks that a worker's Watch calls onChange when the number of slots changes,
// but not when a holder changes. Otherwise each reboot could wake thousands of workers.
func TestWatchOfWorker(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	web := func(c *Config) { c.Group = "web" }
	watcher, other := clientOf(t, cl.Member("i-a"), cl.ClientURLs(), web), clientOf(t, cl.Member("i-a"), cl.ClientURLs(), web)
	ctx, cancel := context.WithCancel(t.Context())
	changes, done := make(chan struct{}, 100), make(chan error, 1)
	go func() { done <- watcher.Watch(ctx, func() { changes <- struct{}{} }) }()
	slots := 1
	setSlots := func() { slots++; must(t, other.SetSlots(ctx, slots)) }
	for seen := false; !seen; { // repeat the change, because the watch can begin after the first one
		setSlots()
		select {
		case <-changes:
			seen = true
		case <-time.After(50 * time.Millisecond):
		}
	}
	must(t, other.AcquireLock(ctx, claim(rebooting, 0, clusterID(t, other))))
	must(t, other.ReleaseLock(ctx, 0, other.LastRead().Holders[0].Revision))
	setSlots()
	<-changes // events arrive in order, so an event for the lock would have arrived before this one
	cancel()
	<-done
	if n := len(changes); n != 0 {
		t.Errorf("Watch called onChange %d times after changes of a holder, want no such call", n)
	}
}
