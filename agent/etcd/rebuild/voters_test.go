package rebuild

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// checkVoters compares what a running member's log shows with what the member itself says.
func checkVoters(ctx context.Context, t *testing.T, when string, m *etcdproc.Member, count int) {
	t.Helper()
	c := client(t, m)
	_, err := c.Put(ctx, "sync", when) // etcd saves its commit index with the next entry
	must(t, err)
	list, err := c.MemberList(ctx)
	must(t, err)
	var ids []model.MemberID
	for _, listed := range list.Members {
		if !listed.IsLearner {
			ids = append(ids, model.MemberID(listed.ID))
		}
	}
	got, err := ReadLog(datadir.Dirs{Data: m.Dir})
	must(t, err)
	if want := model.MemberSetOf(ids...); got.Voters != want || len(ids) != count || uint64(got.Member) != list.Header.MemberId {
		t.Errorf("%s: the log of %s shows %+v, want member %x with the %d voters %s", when, m.Name, got, list.Header.MemberId, count, want)
	}
}

// TestVoters follows the members through each kind of change, with and without snapshots in the log.
func TestVoters(t *testing.T) {
	for _, entries := range []string{"100000", "5"} {
		t.Run("snapshot after "+entries, func(t *testing.T) {
			t.Parallel()
			ctx := withTimeout(t)
			cl := etcdproc.Start(t, []string{"i-a", "i-b"}, etcdproc.Options{Args: []string{"--snapshot-count", entries, "--strict-reconfig-check=false"}})
			a, c := cl.Member("i-a"), client(t, cl.Member("i-a"))
			checkVoters(ctx, t, "at the start", a, 2)

			joins := cl.Add("i-c")
			added, err := c.MemberAddAsLearner(ctx, []string{joins.PeerURL})
			must(t, err)
			for i := range 12 {
				checkVoters(ctx, t, fmt.Sprint("with a learner, write ", i), a, 2)
			}
			joins.StartExisting(cl.Members()...)
			must(t, fleetcheck.Until(ctx, 50*time.Millisecond, "the promotion", func(ctx context.Context) error {
				_, err := c.MemberPromote(ctx, added.Member.ID)
				return err
			}))
			checkVoters(ctx, t, "after the promotion", a, 3)
			joins.WaitHealthy() // it refuses clients until it has applied its promotion, which this check awaits
			checkVoters(ctx, t, "after its own promotion", joins, 3)

			joins.Stop()
			_, err = c.MemberRemove(ctx, added.Member.ID)
			must(t, err)
			checkVoters(ctx, t, "after the removal", a, 2)

			a.Kill()
			cl.Member("i-b").Kill()
			job := jobFor(a, "successor")
			must(t, Run(ctx, job, func(string) {}))
			cl.SetToken(job.Token)
			a.StartExisting(a)
			a.WaitHealthy()
			checkVoters(ctx, t, "in a successor", a, 1)
		})
	}
}

// TestVotersOfOpenChanges appends changes that the log does not mark as committed.
func TestVotersOfOpenChanges(t *testing.T) {
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	m.Stop()
	dirs := datadir.Dirs{Data: m.Dir}
	first, err := ReadLog(dirs)
	must(t, err)
	for _, step := range []struct {
		name        string
		term, index uint64 // added to the first end of the log
		adds        uint64
		want        []model.MemberID
	}{
		{"an open change does not count", 0, 1, 7, nil},
		{"a new leader replaces it", 1, 1, 8, nil},
		{"the next change shows that it was committed", 1, 2, 9, []model.MemberID{8}},
	} {
		change, err := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(step.adds), Context: []byte("{}")})
		must(t, err)
		entry := &raftpb.Entry{Term: new(first.End.Term + step.term), Index: new(first.End.Index + step.index), Type: raftpb.EntryConfChange.Enum(), Data: change}
		must(t, changeLog(m, func(w *wal.WAL, state *raftpb.HardState) error { return w.Save(state, []*raftpb.Entry{entry}) }))
		got, err := ReadLog(dirs)
		if want := model.MemberSetOf(append(step.want, first.Member)...); err != nil || got.Voters != want {
			t.Errorf("%s: got the voters %s and the error %v, want %s", step.name, got.Voters, err, want)
		}
	}
	if _, err := ReadLog(datadir.Dirs{Data: t.TempDir()}); !errors.Is(err, ErrNoLog) {
		t.Errorf("an empty directory: got %v, want %v", err, ErrNoLog)
	}
}
