package upload

import (
	"os"
	"sync"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
)

func TestLogEndsWithLastWrites(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	c, u := l.client(l.member(0), ""), l.uploader(l.member(0))
	u.Every = time.Hour
	for u.start(); u.current.Load() == nil || u.current.Load().IsZero(); sleep.For(l.ctx, 5*time.Millisecond) {
		l.ok(l.ctx.Err())
	}
	l.puts(c, "/last", 1)
	if u.stop(); !l.stored("/last") {
		t.Error("the uploader has dropped its open segment")
	}
}

// TestLogNoticesEmptiedMember replaces the data between two intervals, so that no request to etcd fails.
func TestLogNoticesEmptiedMember(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	m := l.member(0)
	u := l.uploader(m)
	l.puts(l.client(m, ""), "/old", 30)
	u.start().sync().stop()

	var mu sync.Mutex
	reports, paused, resume, ended := 0, make(chan struct{}), make(chan struct{}), make(chan error, 2)
	go func() {
		ended <- u.UploadLog(l.ctx, func(model.ClusterID, time.Time) {
			mu.Lock()
			defer mu.Unlock()
			switch reports++; reports {
			case 3: // the first two are from before the first interval
				close(paused)
				<-resume
			case 5:
				ended <- nil
			}
		})
	}()
	select {
	case <-paused:
	case err := <-ended:
		t.Fatal(err)
	}
	m.Stop()
	l.ok(os.RemoveAll(m.Dir))
	l.etcd.StartAll()
	l.puts(l.client(m, ""), "/new", 1)
	u.reconnect(m)
	if close(resume); <-ended == nil {
		t.Fatal("the uploader reports that the store has all writes, but reads beyond the end of the new log")
	}
}

func TestMarksOfOthersAreNoWrites(t *testing.T) {
	t.Parallel()
	a := newLogLab(t, 1)
	b, m := a.fork(t), a.member(0)
	first, second, c := a.uploader(m).start().sync(), b.uploader(m).start().sync(), a.client(m, "")
	a.puts(c, "/key", 1)
	state := func() [3]int {
		return [3]int{len(a.segments()), len(b.segments()), int(got(c.Status(a.ctx, m.ClientURL)).RaftIndex)}
	}
	first.sync()
	second.sync()
	before := state()
	// The method sync adds an entry itself, so wait for the next intervals without it.
	for until := time.Now().Add(5 * first.Every); first.current.Load().Before(until) || second.current.Load().Before(until); sleep.For(a.ctx, first.Every) {
		a.ok(a.ctx.Err())
	}
	if after := state(); after != before {
		t.Errorf("without writes, the numbers of segments and entries have grown from %v to %v", before, after)
	}
}
