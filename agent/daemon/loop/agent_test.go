package loop

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/vitals"
	"github.com/quorumd/quorumd/test/kit/bubble"
)

// world simulates everything that the agent connects to: AWS, systemd, and a cluster with the
// voters a, b and c. The agent runs on node a. The test can terminate this node's instance.
type world struct {
	// The embedded parts are nil, so a method that no test expects panics.
	Platform
	Cluster
	Machine

	mu         sync.Mutex
	target     model.Target
	metaErr    error
	state      model.LifecycleState
	desired    int
	list       model.MemberList
	leader     model.MemberID
	lock       model.Lock
	unit       model.Unit
	report     func(model.Unit, error)
	record     model.Record
	data       model.Data
	did        []string                 // the calls that change something, in their order
	fail       map[string]error         // the error that a call returns the next time, by the call's name
	block      map[string]chan struct{} // the channel that a call waits for, by the call's name
	beats      []time.Time              // when the agent sent heartbeats
	groupErr   error
	probeErr   error // error of all requests to etcd
	groupReads int   // how often the group was read
	complete   string
	completeAt time.Time
	status     []string
	more       func(*Deps) // adds or replaces dependencies of the agent
	cfg        model.Config

	rebootSources map[model.RebootSource]RebootWatcher
}

const selfURL = "http://10.0.0.1"

func newWorld() *world {
	member := func(id model.MemberID, name, host string) model.Member {
		return model.Member{ID: id, Name: name, PeerURLs: []string{"http://" + host + ":2380"}, ClientURLs: []string{"http://" + host + ":2379"}}
	}
	return &world{
		target: model.TargetInService, state: model.StateInService, desired: 3, leader: 1,
		list: model.MemberList{Cluster: 77, Via: 2, Members: []model.Member{
			member(1, "i-a", "10.0.0.1"), member(2, "i-b", "10.0.0.2"), member(3, "i-c", "10.0.0.3")}},
		cfg:    model.DefaultConfig(),
		lock:   model.Lock{Slots: 1},
		unit:   model.Unit{Load: "loaded", Active: "active", Sub: "running", MainPID: 7},
		record: model.Record{Instance: "i-a", Member: 1, Cluster: 77, EtcdStarted: true},
		data:   model.Data{Member: 1, Cluster: 77},
		fail:   map[string]error{}, block: map[string]chan struct{}{},
	}
}

// latency is how long each simulated call takes. Without this delay, an observation and an action
// could have the same time, and the agent could not tell which was first.
const latency = time.Millisecond

// note records a call, and returns the error that the test has set for this call.
func (w *world) note(name string) error {
	time.Sleep(latency)
	w.mu.Lock()
	w.did = append(w.did, name)
	err, block := w.fail[name], w.block[name]
	delete(w.fail, name)
	w.mu.Unlock()
	if block != nil {
		<-block
	}
	return err
}

func (w *world) actions() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.did)
}

func (w *world) wantActions(t *testing.T, want ...string) {
	t.Helper()
	if got := w.actions(); !slices.Equal(got, want) {
		t.Errorf("the actions are %q, want %q", got, want)
	}
}

// terminate makes the group terminate this node's instance.
func (w *world) terminate() {
	w.set(func() { w.target, w.state, w.desired = model.TargetTerminated, model.StateTerminatingWait, 2 })
}

func (w *world) set(f func()) { w.mu.Lock(); defer w.mu.Unlock(); f() }

func (w *world) Target(context.Context) (model.Target, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.target, w.metaErr
}
func (w *world) Spot(context.Context) (model.SpotInterruption, error) {
	return model.SpotInterruption{}, nil
}
func (w *world) Group(context.Context) (model.Group, error) {
	time.Sleep(latency)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.groupReads++
	if w.groupErr != nil {
		return model.Group{}, w.groupErr
	}
	return model.Group{Name: "g", ARN: "arn:g", Desired: w.desired, ClusterTag: "4d",
		Hooks: []model.Hook{{Name: "bye", Transition: model.TransitionTerminating, Timeout: time.Minute, Global: 100 * time.Minute}},
		Instances: []model.GroupInstance{{ID: "i-a", State: w.state},
			{ID: "i-b", State: model.StateInService}, {ID: "i-c", State: model.StateInService}}}, nil
}
func (w *world) Instances(_ context.Context, ids []model.InstanceID) (map[model.InstanceID]model.Instance, error) {
	out := map[model.InstanceID]model.Instance{}
	for _, id := range ids {
		out[id] = model.Instance{State: model.InstanceRunning}
	}
	return out, nil
}
func (w *world) Heartbeat(context.Context, string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.beats = append(w.beats, time.Now())
	return nil
}
func (w *world) Complete(_ context.Context, hook string, r model.HookResult) error {
	w.set(func() { w.complete, w.completeAt = hook+" "+string(r), time.Now() })
	return w.note("complete-hook")
}
func (w *world) WriteTag(context.Context, string) error  { return w.note("write-tag") }
func (w *world) DeleteTag(context.Context, string) error { return w.note("delete-tag") }
func (w *world) ReplaceTag(context.Context, model.ClusterID, model.ClusterID) error {
	return w.note("replace-tag")
}
func (w *world) SetEndpoints([]string) {}
func (w *world) Members(context.Context) (model.MemberList, error) {
	time.Sleep(latency)
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.list
	l.Members = slices.Clone(l.Members)
	return l, w.probeErr
}
func (w *world) Probe(_ context.Context, url string) (model.Health, error) {
	time.Sleep(latency)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.list.Members {
		if m.ClientURLs[0] == url && w.probeErr == nil {
			return model.Health{Cluster: 77, Member: m.ID, Leader: w.leader, Term: 2, Committed: 9, Applied: 9, Serves: true}, nil
		}
	}
	return model.Health{}, errors.New("connection refused")
}
func (w *world) AddLearner(context.Context, model.InstanceID, string) (model.MemberID, error) {
	return 9, w.note("add-learner")
}
func (w *world) LinkInstance(context.Context, model.MemberID, model.InstanceID) error {
	return w.note("link-instance")
}
func (w *world) Promote(context.Context, model.MemberID) error { return w.note("promote") }
func (w *world) Remove(_ context.Context, which model.RemoveMember) error {
	w.set(func() {
		w.list.Members = slices.DeleteFunc(w.list.Members, func(m model.Member) bool { return m.ID == which.Member })
	})
	return w.note("remove-member")
}
func (w *world) MoveLeader(_ context.Context, to model.MemberID) error {
	w.set(func() { w.leader = to })
	return w.note("move-leader")
}
func (w *world) SaveReport(context.Context, model.SaveReport) error {
	return w.note("save-report")
}
func (w *world) AwaitCompaction(context.Context, string) error { return nil }

func (w *world) Defragment(context.Context, string) error { return w.note("defragment") }

func (w *world) EndDefragRequest(context.Context, string) error { return w.note("end-defrag-request") }
func (w *world) ExtendLog(context.Context) error                { return nil }
func (w *world) EndNoSpace(context.Context) error               { return w.note("end-no-space") }
func (w *world) Version(context.Context) (string, error)        { return "3.6.16", nil }
func (w *world) ClusterVersion(context.Context, []string) (string, error) {
	return "3.6.0", nil
}
func (w *world) Lock(context.Context) (model.Lock, error) {
	time.Sleep(latency)
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.lock
	l.Holders = slices.Clone(l.Holders)
	return l, nil
}
func (w *world) AcquireLock(_ context.Context, t model.LockClaim) error {
	w.set(func() {
		w.lock.LastAcquired = 5
		w.lock.Holders = []model.Holder{{Instance: "i-a", Boot: "b1", Member: t.Member, Cluster: t.Cluster, Reason: t.Reason, Phase: t.Phase, Client: t.Client, Revision: 5}}
	})
	return w.note("acquire-lock")
}
func (w *world) MarkInProgress(context.Context, int64) error {
	w.set(func() { w.lock.Holders[0].Phase, w.lock.Holders[0].Revision = model.InProgress, 6 })
	return w.note("mark-in-progress")
}
func (w *world) ReleaseLock(context.Context, int, int64) error {
	w.set(func() { w.lock.Holders = nil })
	return w.note("release-lock")
}
func (w *world) LastRead() model.Lock {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.lock
	l.Holders = slices.Clone(l.Holders)
	return l
}
func (w *world) KeepQueued(ctx context.Context, _ model.KeepQueued, _ func()) error {
	<-ctx.Done()
	return ctx.Err()
}
func (w *world) watchUnit(ctx context.Context, report func(model.Unit, error)) error {
	w.mu.Lock()
	w.report = report
	u := w.unit
	w.mu.Unlock()
	report(u, nil)
	<-ctx.Done()
	return ctx.Err()
}

// unitStates implements Member for world, because world already has another method named Watch.
type unitStates struct{ *world }

func (u unitStates) Watch(ctx context.Context, report func(model.Unit, error)) error {
	return u.watchUnit(ctx, report)
}
func (u unitStates) State(context.Context) (model.Unit, error) {
	time.Sleep(latency)
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.unit, nil
}
func (w *world) Watch(ctx context.Context, _ func()) error    { <-ctx.Done(); return ctx.Err() }
func (w *world) Allow(context.Context) error                  { return w.note("allow-etcd") }
func (w *world) Start(context.Context, model.StartEtcd) error { return w.note("start-etcd") }
func (w *world) Stop(_ context.Context, _ model.StopEtcd) error {
	err := w.note("stop-etcd")
	w.mu.Lock()
	w.unit = model.Unit{Load: "loaded", Active: "inactive", Sub: "dead"}
	u, report := w.unit, w.report
	w.mu.Unlock()
	report(u, nil)
	return err
}
func (w *world) Data() (model.Data, error) { w.mu.Lock(); defer w.mu.Unlock(); return w.data, nil }
func (w *world) Archive(string) (string, error) {
	return "/archive", w.note("archive-data")
}
func (w *world) Save(r model.Record) error {
	was := w.record.Terminating
	w.set(func() { w.record = r })
	if r.Terminating != was {
		return w.note("write-record")
	}
	return nil
}
func (w *world) Peer(context.Context, string) (model.Peer, error) {
	return model.Peer{}, errors.New("no agent there")
}
func (w *world) Ready() error    { return nil }
func (w *world) Watchdog() error { return nil }
func (w *world) Status(s string) error {
	w.set(func() { w.status = append(w.status, s) })
	return nil
}

func (w *world) Login(context.Context) (model.Login, error)          { return model.Login{}, nil }
func (w *world) WatchLogin(ctx context.Context, _ func()) error      { <-ctx.Done(); return ctx.Err() }
func (w *world) RebootSources() map[model.RebootSource]RebootWatcher { return w.rebootSources }
func (w *world) Rebooters(context.Context) ([]model.Rebooter, error) { return nil, nil }
func (w *world) InactiveUnits(context.Context) ([]string, error)     { return nil, nil }
func (w *world) RunScripts(context.Context, model.ScriptsWhen) error { return nil }
func (w *world) HasScripts(model.ScriptsWhen) bool                   { return false }
func (w *world) Certificates() []model.Certificate                   { return nil }
func (w *world) KeepState(context.Context) (string, error)           { return "", nil }
func (w *world) Region(context.Context) (model.Region, error)        { return model.Region{}, nil }

// Tagged shows that each instance already has its tag.
func (w *world) Tagged(_ context.Context, of model.ClusterID) (map[model.InstanceID]model.TaggedInstance, error) {
	return map[model.InstanceID]model.TaggedInstance{"i-a": {Cluster: of}, "i-b": {Cluster: of}, "i-c": {Cluster: of}}, nil
}

// deps returns the parts that each node has.
func (w *world) deps() Deps {
	return Deps{Platform: w, Machine: w, Cluster: w, Peers: w, Member: unitStates{w}}
}

// quietProbes find nothing.
type quietProbes struct{ Probes }

func (quietProbes) Links(context.Context, string) (model.Links, error) {
	return model.Links{Reaches: []model.MemberID{2, 3}}, nil
}
func (quietProbes) GatewayDue(time.Time, int) bool                                             { return false }
func (quietProbes) Sample(context.Context, *model.View) vitals.Sample                          { return vitals.Sample{} }
func (quietProbes) SampleNetwork(context.Context, *vitals.Sample, map[model.InstanceID]string) {}
func (quietProbes) PresentedCertificates(context.Context, time.Time, string, string) []model.Certificate {
	return nil
}

// usualUnit is a unit without changes or obstacles, whose etcd has its port open.
type usualUnit struct{ Control }

func (usualUnit) PortTaken(context.Context) bool                  { return true }
func (usualUnit) JoinObstacles(context.Context) ([]string, error) { return nil, nil }
func (usualUnit) Observe(context.Context, model.Health, time.Time) (model.Change, error) {
	return model.Change{}, nil
}

// run starts an agent in the world. The agent stops at the end of the test, or when the returned
// function is called.
func (w *world) run(t *testing.T, log *slog.Logger) (*Agent, func()) {
	t.Helper()
	deps := w.deps()
	if w.more != nil {
		w.more(&deps)
	}
	a := New(Options{
		Self:   model.Self{Instance: "i-a", Boot: "b1", PeerURL: selfURL + ":2380", ClientURL: selfURL + ":2379"},
		Policy: w.cfg, Record: w.record, Log: log,
		ClientURL: func(h string) string { return "http://" + h + ":2379" },
	}, deps)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- a.Run(ctx) }()
	stop := sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run returned the error %v, want none", err)
		}
	})
	t.Cleanup(stop)
	return a, stop
}

func wantReason(t *testing.T, a *Agent, c model.Concern, want model.Reason) {
	t.Helper()
	if got := a.Published().Decision.Verdicts[c].Reason; got != want {
		t.Errorf("the reason of %s is %s, want %s", c, got, want)
	}
}

func TestIdle(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld()
		a, _ := w.run(t, nil)
		time.Sleep(time.Minute)
		for c, want := range map[model.Concern]model.Reason{model.ConcernRequest: model.Idle, model.ConcernReboot: model.Idle,
			model.ConcernElection: model.HasLeader, model.ConcernLeave: model.Idle, model.ConcernCluster: model.Idle, model.ConcernJoin: model.Healthy} {
			wantReason(t, a, c, want)
		}
		w.wantActions(t)
	})
}

// TestLeave checks that a terminating node takes every step once, in the right order and without
// delay.
func TestLeave(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld()
		a, _ := w.run(t, nil)
		time.Sleep(time.Minute)
		w.terminate()
		began := time.Now()
		time.Sleep(time.Minute)
		took := w.completeAt.Sub(began)
		w.wantActions(t, "write-record", "acquire-lock", "mark-in-progress", "move-leader", "remove-member", "stop-etcd", "release-lock", "complete-hook")
		if w.complete != "bye CONTINUE" {
			t.Errorf("the completed hook and its result are %q, want bye CONTINUE", w.complete)
		}
		// The limit is enough for one poll of the metadata and one poll of etcd. If a step waited
		// for any other timer, the node would take longer.
		if took > 1500*time.Millisecond {
			t.Errorf("the hook was completed after %v, want at most 1.5 s", took)
		}
		wantReason(t, a, model.ConcernLeave, model.Left)
	})
}

// TestHeartbeats checks that the agent sends three heartbeats in each timeout of the hook while it
// waits for the lock.
func TestHeartbeats(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld()
		w.lock.Holders = []model.Holder{{Instance: "i-b", Member: 2, Cluster: 77, Reason: model.LockForLeave, Phase: model.InProgress, Revision: 4}}
		w.terminate()
		a, _ := w.run(t, nil)
		time.Sleep(5*time.Minute + time.Second)
		w.mu.Lock()
		n := len(w.beats)
		w.mu.Unlock()
		if n < 15 || n > 17 {
			t.Errorf("the agent sent %d heartbeats in 5 minutes, want 15 to 17 (one every 20 s, which is a third of the hook's timeout)", n)
		}
		wantReason(t, a, model.ConcernLeave, model.AwaitLock)
	})
}

// TestLockAcquiredDespiteError lets etcd respond with an error after the agent has acquired the
// lock. The agent must find out that it holds the lock, and must not acquire it a second time.
func TestLockAcquiredDespiteError(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld()
		w.fail["acquire-lock"] = errors.New("etcdserver: request timed out")
		var log logLines
		w.run(t, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
		w.terminate()
		time.Sleep(time.Minute)
		if n := strings.Count(strings.Join(w.actions(), " "), "acquire-lock"); n != 1 {
			t.Errorf("the lock was acquired %d times, want 1", n)
		}
		if w.complete == "" {
			t.Error("the node did not complete its hook, although it holds the lock")
		}
		if n := log.count("action failed"); n != 1 {
			t.Errorf("the failure to acquire the lock was logged %d times, want 1", n)
		}
	})
}

// TestOutageLoggedOnce checks that an unavailable source is logged once, not at every poll.
func TestOutageLoggedOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld()
		var log logLines
		a, _ := w.run(t, slog.New(slog.NewTextHandler(&log, nil)))
		time.Sleep(10 * time.Second)
		w.set(func() { w.metaErr = errors.New("no route to host") })
		time.Sleep(2 * time.Minute)
		if n := log.count("fact=target"); n != 1 {
			t.Errorf("the outage of instance metadata was logged %d times, want 1", n)
		}
		wantReason(t, a, model.ConcernLeave, model.MetadataUnavailable)
		wantReason(t, a, model.ConcernJoin, model.Healthy)
	})
}

// TestThrottledAWS checks that the agent sends fewer requests while AWS returns errors.
func TestThrottledAWS(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld()
		w.target, w.groupErr = model.TargetTerminated, errors.New("throttled")
		w.lock.Holders = []model.Holder{{Instance: "i-b", Member: 2, Cluster: 77, Reason: model.LockForLeave, Phase: model.InProgress, Revision: 4}}
		a, _ := w.run(t, nil)
		time.Sleep(2 * time.Minute)
		w.mu.Lock()
		reads := w.groupReads
		w.groupErr = nil
		w.mu.Unlock()
		if reads < 10 || reads > 18 {
			t.Errorf("the group was read %d times in 2 minutes of failures, want about one read every 10 s", reads)
		}
		time.Sleep(awsMaxPause + 3*time.Second)
		if v := a.Published().View; !v.Group.Fresh(v.Now, 5*time.Second) {
			t.Errorf("the agent has not read the group within 13 s after the failures ended; its last error was %+v", v.Group.Err)
		}
	})
}

// TestStopWaitsForAction checks that an agent stops only after its running action has ended.
func TestStopWaitsForAction(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld()
		gate := make(chan struct{})
		w.block["remove-member"] = gate
		w.terminate()
		a, stop := w.run(t, nil)
		time.Sleep(5 * time.Second)
		p := a.Published()
		if p.View.InFlight == nil || p.View.InFlight.Action.Kind() != "remove-member" {
			t.Fatalf("the running action is %+v, want remove-member", p.View.InFlight)
		}
		ended := make(chan struct{})
		go func() { stop(); close(ended) }()
		synctest.Wait()
		select {
		case <-ended:
			t.Fatal("the agent stopped before its running action had ended")
		default:
		}
		close(gate)
		<-ended
	})
}

// TestPollNow calls pollNow while a poll is running. A second poll must follow, because the
// running poll can miss the newest change.
func TestPollNow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var began []time.Time
		o := newObserver(time.Hour, func(context.Context) {
			began = append(began, time.Now())
			time.Sleep(time.Second)
		})
		go o.run(t.Context())
		time.Sleep(500 * time.Millisecond)
		called := time.Now()
		o.pollNow() // the first poll is still running
		synctest.Sleep(5 * time.Second)
		if len(began) != 2 || began[1].Before(called) {
			t.Errorf("polls began at %v, want two polls, the second one after the call of pollNow at %v", began, called)
		}
	})
}

// logLines is a log whose lines a test can count.
type logLines struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *logLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logLines) count(sub string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), sub)
}
