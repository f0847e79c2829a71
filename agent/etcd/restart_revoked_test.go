package etcd

import (
	"fmt"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestEndWatches checks that a repeat restarts no member twice, and that only restarts after the revocation count.
func TestEndWatches(t *testing.T) {
	t.Parallel()
	c, ctx := clientsOf(t, etcdproc.Start(t, abc, etcdproc.Options{}))["i-a"], testContext(t)
	want := func(name, text string) {
		t.Helper()
		if w, err := c.EndWatches(ctx, name); err != nil || fmt.Sprintf("%v again=%t", w.Instances, w.Again) != text {
			t.Fatalf("%s: got %+v, %v; want %s", name, w, err, text)
		}
	}
	restart := func(indexes ...int) {
		for _, i := range indexes {
			r := lockOf(t, c).Restarts[i]
			r.State = model.RequestRestarted
			must(t, c.EndRestartRequest(ctx, r))
		}
	}
	must(t, c.SaveRevocation(ctx, "first", Revocation{}))
	want("first", "[i-a i-b i-c] again=false")
	restart(2)
	want("first", "[i-a i-b] again=false")

	must(t, c.SaveRevocation(ctx, "second", Revocation{}))
	want("second", "[i-a i-b i-c] again=true")
	restart(0, 1, 2)
	want("first", "[] again=false")
	want("second", "[i-a i-b] again=false")
}
