package upload

import (
	"os"
	"testing"

	"github.com/quorumd/quorumd/agent/backup/replay"
)

// TestLogReachesEarlierSnapshot needs each write between a snapshot and the first upload of the log.
func TestLogReachesEarlierSnapshot(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	c, u := l.client(l.member(0), ""), l.uploader(l.member(0))
	first := u.snapshot()
	revision := l.puts(c, "/early", 3)
	early := l.truth(c)
	l.puts(c, "/later", 3)
	u.start().sync()
	l.wantSame("a revision before the first upload", l.at(replay.Target{Revision: revision}), early)
	if all := got(l.store.List(l.ctx, l.id, 0)); len(all) != 1 {
		t.Errorf("got the snapshots %+v, want only %s", all, first.Name)
	}
}

// TestLogLeavesSnapshotOfOtherHistory creates the cluster again between a snapshot and the first upload of the log. The
// new history is longer, so only its entries differ.
func TestLogLeavesSnapshotOfOtherHistory(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	m := l.member(0)
	u := l.uploader(m)
	l.puts(l.client(m, ""), "/old", 3)
	u.snapshot()
	m.Kill()
	l.ok(os.RemoveAll(m.Dir))
	l.etcd.StartAll()
	c := l.client(m, "")
	l.puts(c, "/new", 20)
	u.reconnect(m)
	u.start().sync()
	l.puts(c, "/newer", 1)
	u.sync()
	l.wantLatest(c)
}
