package etcd

import (
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestRequestRound checks that an agent overrules neither quorumd cancel nor a failure.
func TestRequestRound(t *testing.T) {
	t.Parallel()
	c, ctx := clientsOf(t, etcdproc.Start(t, abc[:1], etcdproc.Options{}))["i-a"], testContext(t)
	request := func(round string, want model.RequestState) (got model.RestartRequest) {
		t.Helper()
		must(t, c.RequestRound(ctx, model.RequestRound{Round: round}))
		if all := lockOf(t, c).Restarts; len(all) > 0 {
			got = all[0]
		}
		if got.State != want {
			t.Fatalf("round %s: got %+v, want the state %q", round, got, want)
		}
		return got
	}
	request("1", model.RequestOpen)
	_, err := c.WithdrawRestarts(ctx)
	must(t, err)
	request("1", "")
	r := request("2", model.RequestOpen)
	r.State = model.RequestFailed
	must(t, c.EndRestartRequest(ctx, r))
	request("3", model.RequestFailed)
}
