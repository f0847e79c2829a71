package etcd

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestRelieveLeader uses one member, for which etcd accepts a transfer to itself.
func TestRelieveLeader(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m := cl.Member("i-a")
	lt := &lockTest{cl: cl, name: "moves", group: model.MembersGroup, admin: admin(t, m)}
	ctx, a, b := testContext(t), lt.client(t, "i-a"), lt.client(t, "i-b")
	decide := func() model.RelieveLeader {
		l := lockOf(t, a)
		return model.RelieveLeader{ClientURL: m.ClientURL, To: idOf(t, a, m), Count: l.Moves.Count + 1, LockRevision: l.Revision}
	}
	for name, change := range map[string]func() error{
		"another move":     func() error { return b.RelieveLeader(ctx, decide()) },
		"a pause":          func() error { return b.WritePause(ctx, "incident", time.Time{}) },
		"an acquired lock": func() error { return b.AcquireLock(ctx, claim(model.LockForLeave, 1, clusterID(t, b))) },
	} {
		move := decide()
		must(t, change())
		wantError(t, "move after "+name, a.RelieveLeader(ctx, move), ErrLockChanged)
	}
	if got := lockOf(t, b).Moves; got.Count != 1 || got.Revision == 0 {
		t.Errorf("got the moves %+v, want one with a revision", got)
	}
	for value, want := range map[string]int{
		`{"version":1,"count":2,"instance":"i-a","at":"2026-01-02T03:04:05Z"}`: 2,
		`{"version":2,"count":1}`: model.MaxLeaderMoves, `{"version":1,"count":-5}`: model.MaxLeaderMoves, "": model.MaxLeaderMoves,
	} {
		_, err := lt.admin.Put(ctx, a.keys().leaderMoves(), value)
		must(t, err)
		if got := lockOf(t, a).Moves.Count; got != want {
			t.Errorf("value %q: got the count %d, want %d", value, got, want)
		}
	}
}
