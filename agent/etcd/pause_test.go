package etcd

import (
	"context"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

func TestPause(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	for name, f := range map[string]func(*testing.T, *lockTest){
		"race": testPauseRace, "lateResume": testLateResume, "unreadable": testUnreadablePause, "watch": testPauseWatch,
	} {
		for _, group := range []string{model.MembersGroup, "web"} {
			t.Run(name+"/"+group, func(t *testing.T) {
				f(t, &lockTest{cl: cl, name: name + "." + group, group: group, admin: admin(t, cl.Member("i-a"))})
			})
		}
	}
}

// testPauseRace writes a pause that the holder has not read when it marks its slot.
func testPauseRace(t *testing.T, lt *lockTest) {
	ctx, a, b := testContext(t), lt.client(t, "i-a"), lt.client(t, "i-b")
	for reason, stopped := range map[model.LockReason]bool{
		model.LockForReboot: true, model.LockForFleetLock: true, model.LockForLeave: false, model.LockForOperator: false, model.LockForDefrag: false,
	} {
		must(t, a.AcquireLock(ctx, claim(reason, 1, clusterID(t, a))))
		revision := a.LastRead().Holders[0].Revision
		must(t, b.WritePause(ctx, "incident", time.Time{}))
		if stopped {
			wantError(t, "mark the slot during a pause", a.MarkInProgress(ctx, revision), ErrPaused)
			must(t, b.WritePause(ctx, "incident", time.Now().Add(-time.Second)))
		}
		must(t, a.MarkInProgress(ctx, revision))
		must(t, a.ReleaseLock(ctx, 0, lockOf(t, a).Holders[0].Revision))
		must(t, a.DeletePause(ctx, lockOf(t, a).Pause.Revision))
	}
}

func testLateResume(t *testing.T, lt *lockTest) {
	ctx, a, b := testContext(t), lt.client(t, "i-a"), lt.client(t, "i-b")
	until := time.Date(2100, 1, 2, 3, 4, 5, 0, time.UTC)
	must(t, a.WritePause(ctx, "first", time.Time{}))
	first := lockOf(t, a).Pause.Revision
	must(t, b.WritePause(ctx, "second", until))
	wantError(t, "end a pause that was replaced", a.DeletePause(ctx, first), ErrLockChanged)
	got := lockOf(t, a).Pause
	if want := (model.Pause{Why: "second", Instance: "i-b", Since: got.Since, Until: until, Revision: first + 1}); got != want {
		t.Errorf("got the pause %#v, want %#v", got, want)
	}
}

// testUnreadablePause checks that a value that cannot be read stops reboots, but no other use of the lock.
func testUnreadablePause(t *testing.T, lt *lockTest) {
	ctx, a := testContext(t), lt.client(t, "i-a")
	for value, want := range map[string]string{
		"": "end of JSON", "yes": "invalid character", "{}": "version is missing", `{"version":1,"until":"soon"}`: "parsing time",
		`{"version":2,"why":[],"until":"2001-01-01T00:00:00Z"}`: "needs a newer quorumd",
		`{"version":1,"until":"9999-12-31T23:00:00-05:00"}`:     "invalid year",
	} {
		_, err := lt.admin.Do(ctx, clientv3.OpPut(a.keys().pause(), value))
		must(t, err)
		p := lockOf(t, a).Pause
		if !p.Active(time.Now()) || !strings.Contains(p.Err, want) {
			t.Errorf("value %q: got the pause %#v, want an active one with the error %q", value, p, want)
		}
		must(t, a.AcquireLock(ctx, claim(model.LockForLeave, 1, clusterID(t, a))))
		must(t, a.ReleaseLock(ctx, 0, lockOf(t, a).Holders[0].Revision))
		must(t, a.DeletePause(ctx, p.Revision))
	}
	if p := lockOf(t, a).Pause; p != (model.Pause{}) {
		t.Errorf("got the pause %#v after its deletion, want none", p)
	}
}

func testPauseWatch(t *testing.T, lt *lockTest) {
	a, b := lt.client(t, "i-a"), lt.client(t, "i-b")
	ctx, cancel := context.WithCancel(testContext(t))
	changes, done := make(chan struct{}, 1000), make(chan error, 1)
	go func() { done <- a.Watch(ctx, func() { changes <- struct{}{} }) }()
	eventually(t, "the watch reports the pause", func() bool { // the watch can begin after the first change
		must(t, b.WritePause(ctx, "incident", time.Now().Add(time.Hour)))
		return len(changes) > 0
	})
	cancel()
	<-done
}

// TestPauseWithRole checks that a worker needs no permission outside its group's lock.
func TestPauseWithRole(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m, ctx := cl.Member("i-a"), testContext(t)
	c := clientOf(t, m, cl.ClientURLs(), withPassword(t, "web", "secret"), func(c *Config) { c.Group = "web" })
	enableAuth(t, m, "secret", map[string]string{"root": "root", "web": "web"}, string(c.keys()))
	must(t, c.WritePause(ctx, "incident", time.Time{}))
	must(t, c.DeletePause(ctx, lockOf(t, c).Pause.Revision))
}

// TestPauseInstance checks that only a plain name reaches the texts, which show it without quotes.
func TestPauseInstance(t *testing.T) {
	longest := strings.Repeat("a", 253)
	for name, want := range map[string]model.InstanceID{longest: model.InstanceID(longest), longest + "a": "", "i-a\ni-b": ""} {
		got := decodePause(&mvccpb.KeyValue{Value: []byte(encode(wirePause{Version: wireVersion, Instance: name}))})
		if got.Err != "" || got.Instance != want {
			t.Errorf("the pause of %q has the instance %q and the error %q, want %q and no error", name, got.Instance, got.Err, want)
		}
	}
}
