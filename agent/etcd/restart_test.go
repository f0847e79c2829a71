package etcd

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestRequestRestarts checks that a second command joins open requests, and that a command after a failure
// begins again.
func TestRequestRestarts(t *testing.T) {
	t.Parallel()
	all, ctx := clientsOf(t, etcdproc.Start(t, abc, etcdproc.Options{})), testContext(t)
	want := func(states string) []model.RestartRequest {
		t.Helper()
		got, requests := "", lockOf(t, all["i-c"]).Restarts
		for _, r := range requests {
			got += fmt.Sprintf("%s %s%s;", r.Instance, r.State, r.Err)
		}
		if got != states {
			t.Fatalf("got the requests %q, want %q", got, states)
		}
		return requests
	}
	request := func(ofAll, wantJoined bool) {
		t.Helper()
		if _, joined, err := all["i-b"].RequestRestarts(ctx, ofAll); err != nil || joined != wantJoined {
			t.Fatalf("joined: %t, error: %v; want %t and none", joined, err, wantJoined)
		}
	}
	end := func(r model.RestartRequest, state model.RequestState, why string) {
		r.State, r.Err = state, why
		must(t, all["i-a"].EndRestartRequest(ctx, r))
	}
	request(true, false)
	first := want("i-a open;i-b open;i-c open;")
	end(first[0], model.RequestRestarted, "")
	request(true, true)
	end(first[0], model.RequestFailed, " late") // this request has another revision by now
	end(first[1], model.RequestFailed, " bad")
	want("i-a open;i-b failed bad;i-c open;")
	request(false, false)
	if !want("i-b open;")[0].Always {
		t.Error("the request for one member depends on a pending change")
	}
}

// TestStoredRestart checks the stored format. A value that cannot be read must stop all restarts.
func TestStoredRestart(t *testing.T) {
	for value, want := range map[string]model.RestartRequest{
		`{"version":1,"state":"failed","always":true,"error":"bad"}`: {State: model.RequestFailed, Always: true, Err: "bad"},
		`{"version":2,"state":"open"}`:                               {State: model.RequestFailed, Err: "key k: version 2 needs a newer quorumd"},
	} {
		if d := cmp.Diff(want, decodeRestart("", &mvccpb.KeyValue{Key: []byte("k"), Value: []byte(value)})); d != "" {
			t.Errorf("%s (-want +got):\n%s", value, d)
		}
	}
}
