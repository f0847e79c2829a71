package etcd

import (
	"fmt"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestWithdraw checks that results stay, and that no withdrawn defragmentation looks like a complete one.
func TestWithdraw(t *testing.T) {
	t.Parallel()
	all, ctx := clientsOf(t, etcdproc.Start(t, abc, etcdproc.Options{})), testContext(t)
	c := all["i-a"]
	_, _, err := c.RequestRestarts(ctx, true)
	must(t, err)
	_, err = c.RequestDefrags(ctx)
	must(t, err)
	first := lockOf(t, c).Restarts[0]
	first.State = model.RequestRestarted
	must(t, c.EndRestartRequest(ctx, first))
	must(t, all["i-b"].EndDefragRequest(ctx, ""))
	for _, want := range []string{"[i-b i-c] [i-a i-c]", "[] []"} {
		restarts, err := c.WithdrawRestarts(ctx)
		must(t, err)
		defrags, err := c.WithdrawDefrags(ctx)
		must(t, err)
		if got := fmt.Sprint(restarts, defrags); got != want {
			t.Errorf("got the withdrawn restarts and defragmentations %s, want %s", got, want)
		}
	}
	l := lockOf(t, all["i-c"])
	if len(l.Restarts) != 1 || l.Restarts[0].State != model.RequestRestarted {
		t.Errorf("got the requests %+v, want only the result of i-a", l.Restarts)
	}
	if got, want := fmt.Sprint(l.Defrags), "[{i-a withdrawn by quorumd cancel} {i-c withdrawn by quorumd cancel}]"; got != want {
		t.Errorf("got the requests %s, want %s", got, want)
	}
}
