package loop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/daemon/core"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/vitals"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/status/events"
)

// Options are the settings of an Agent.
type Options struct {
	Self   model.Self
	Policy model.Config
	// Poll is the interval between reads of instance metadata.
	Poll time.Duration
	// Endpoints are the configured client URLs of etcd. If there are none, the agent uses the URLs of
	// the members that it knows.
	Endpoints []string
	// ClientURL returns the client URL of the member on a host.
	ClientURL func(host string) string
	// Watchdog is the timeout of systemd's watchdog; 0 disables it.
	Watchdog time.Duration
	// Record is the saved state, read from disk at start.
	Record model.Record
	// Crashes is the saved count of etcd's crashes. The agent publishes it until it has read etcd's unit.
	Crashes int
	Log     *slog.Logger
	// Metrics registers the agent's metrics. Default: a new registry.
	Metrics prometheus.Registerer
	// Events gets each decision and the end of each action. Default: a recorder whose events are not stored.
	Events *events.Recorder
	// Origin aligns the regular polls: each one begins a multiple of its interval after this time.
	// Default: the time of New.
	Origin time.Time
	// Now is the clock. Default: time.Now.
	Now func() time.Time
}

// Pass is the result of one iteration of the agent's loop: a decision, and the observations (View)
// on which it is based. A published Pass does not change.
type Pass struct {
	Seq      uint64
	At       time.Time
	View     model.View
	Decision model.Decision
}

// Agent observes one node and its cluster, and decides and acts in a loop. Create it with New, and
// call Run once.
type Agent struct {
	opts          Options
	deps          Deps
	facts         *factStore
	sources       [model.NumSources]*observer // an entry is nil if this node does not observe that source
	rebootSources map[model.RebootSource]RebootWatcher
	rounds        *rounds
	metrics       *metrics
	log           *slog.Logger
	now           func() time.Time

	published atomic.Pointer[Pass]

	awsPauses [model.NumSources]awsPause

	ended   chan endedAction // receives the outcome of the running action; capacity 1
	tasks   tasks
	scripts chan struct{} // full while scripts run; capacity 1
	review  review
	ports   portHistory                           // only the observer of the local etcd uses it
	vitals  vitals.History                        // only the observer of the vital signs uses it
	saving  chan struct{}                         // full while the record is being saved; capacity 1
	waiting map[string]chan<- model.AnswerRequest // where to send the answer, by request id; guarded by facts.mu
	status  *throttle                             // sends the status that systemd shows
	// outgrown counts the entries that this process has requested for [model.OutgrowLog].
	outgrown atomic.Int64

	// Only the loop's goroutine uses the following fields.
	seq       uint64                  // number of decisions so far
	quiet     bool                    // see [core.Work.Quiet]
	warned    map[string]string       // details of the active warnings, by name
	decisions logFilter               // selects the decisions and failures to log
	cluster   model.ClusterState      // the last logged state of the cluster
	interrupt context.CancelCauseFunc // cancels the newest action
}

// New creates an agent.
func New(opts Options, deps Deps) *Agent {
	if opts.Now == nil {
		opts.Now = time.Now
	}
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	if opts.Metrics == nil {
		opts.Metrics = prometheus.NewRegistry()
	}
	if opts.Events == nil {
		opts.Events = events.NewRecorder(opts.Policy.Role, events.RecorderState{}, events.Downtime{}, opts.Log)
	}
	if opts.Poll <= 0 {
		opts.Poll = time.Second
	}
	a := &Agent{
		opts: opts, deps: deps, log: opts.Log, now: opts.Now,
		metrics: newMetrics(opts.Metrics, opts.Policy.LockGroup, opts.Self),
		rounds:  newRounds(cmp.Or(opts.Origin, time.Now())),
		ended:   make(chan endedAction, 1),
		scripts: make(chan struct{}, 1),
		saving:  make(chan struct{}, 1),
		waiting: make(map[string]chan<- model.AnswerRequest),
		tasks:   tasks{running: make(map[model.Task]context.CancelCauseFunc)},
		review:  review{due: newSignal(), backupDue: newSignal()},
		cluster: model.ClusterOK,

		rebootSources: deps.Machine.RebootSources(),
	}
	if deps.Backups != nil {
		a.metrics.backups = newBackupMetrics(opts.Metrics)
		a.registerRestoreTest(opts.Metrics)
	}
	if deps.Probes != nil {
		opts.Metrics.MustRegister(vitalsCollector{a.Published})
	}
	if deps.Backups != nil && opts.Policy.LogEvery != 0 {
		a.registerLoss(opts.Metrics)
	}
	a.registerBreaks(opts.Metrics)
	a.facts = newFactStore(core.New(opts.Policy, opts.Poll, opts.Self, opts.Record, opts.Now()), opts.Now, opts.Log)
	a.facts.View.Unit.Value.Crashes = opts.Crashes
	for s := range a.rebootSources {
		// Add each configured reboot source before its first observation. Otherwise the agent would
		// treat the source as removed from the configuration, and forget that it has already
		// rebooted for this source.
		a.facts.View.RebootSignals[s] = model.Fact[model.RebootSignal]{}
	}
	if deps.Control != nil {
		a.facts.View.JoinObstacles.Err = "the first check has not ended"
	}
	a.status = newThrottle(statusSpacing, a.showStatus)
	a.createObservers()
	for s, o := range a.sources {
		asksAWS := opts.Policy.Platform.Hooks && awsSources.Has(model.Source(s))
		if o != nil && !asksAWS {
			o.rounds = a.rounds
		}
	}
	return a
}

// awsSources are not polled in rounds on AWS. A round can come sooner than the interval, and AWS limits the
// rate of requests.
var awsSources = model.SetOf(model.SourceGroup, model.SourceInstances, model.SourceTagged, model.SourceRegion, model.SourceStore)

// Published returns the newest Pass, or nil before the first decision.
func (a *Agent) Published() *Pass { return a.published.Load() }

// Run observes, decides and acts until its context ends. Then it waits until the running action has
// ended.
func (a *Agent) Run(until context.Context) error {
	ctx, stop := context.WithCancelCause(context.WithoutCancel(until))
	defer context.AfterFunc(until, func() { stop(model.ErrAgentStopping) })()
	g, ctx := errgroup.WithContext(ctx)
	for _, o := range a.sources {
		if o != nil {
			g.Go(func() error { o.run(ctx); return nil })
		}
	}
	g.Go(func() error {
		if err := a.watchUnit(ctx); err != nil && ctx.Err() == nil {
			return fmt.Errorf("watch etcd's unit: %w", err)
		}
		return nil
	})
	g.Go(func() error { a.watchCluster(ctx); return nil })
	for s, w := range a.rebootSources {
		g.Go(func() error { a.observeRebootSource(ctx, s, w); return nil })
	}
	g.Go(func() error { a.watchLogin(ctx); return nil })
	if b := a.deps.Backups; b != nil {
		g.Go(func() error { a.reviewBackups(ctx); return nil })
		if b.InDirectory() {
			g.Go(func() error { a.identifyStore(ctx); return nil })
			g.Go(func() error { a.keepRoom(ctx); return nil })
		}
	}
	g.Go(func() error { return a.loop(ctx) })
	err := g.Wait()
	a.tasks.stopAll()
	a.startPausedEtcd()
	a.status.stop()
	return err
}

// startPausedEtcd starts etcd if a forced election has stopped it. Otherwise etcd would stay
// stopped, because the agent is about to exit. If the machine is shutting down, systemd refuses the
// start, and etcd starts at the next boot.
func (a *Agent) startPausedEtcd() {
	v := a.facts.snapshot()
	start, paused := rules.ResumePaused(v)
	if !paused {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), awsTimeout) // the context of Run has ended
	defer cancel()
	if err := a.deps.Member.Start(ctx, start); err != nil {
		a.log.Error("cannot start etcd before agent shutdown; start etcd's unit manually", "error", err)
		return
	}
	a.log.Info("started etcd before agent shutdown")
}

// loop makes a decision when an observation has changed, and at the time that the last decision has
// set. It also decides at least every 10 seconds, so that systemd's watchdog does not kill the
// agent.
func (a *Agent) loop(ctx context.Context) error {
	defer a.awaitAction()
	timer := time.NewTimer(0)
	defer timer.Stop()
	ready := false
	var notified time.Time // when systemd's watchdog was last notified
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-a.facts.wakeUps:
			a.rounds.wait(a.quiet)
		case <-timer.C:
		case e := <-a.ended:
			a.finish(e)
		}
		a.facts.clearWake()
		next := a.runPass(ctx)
		if !ready {
			ready = true
			a.notify("ready", a.deps.Machine.Ready())
		}
		// Decisions can follow each other within milliseconds, so do not notify the watchdog after each
		// one. The next notification is still in time, because the loop sleeps for at most half of the
		// watchdog's timeout.
		if now := a.now(); a.opts.Watchdog > 0 && now.Sub(notified) >= a.opts.Watchdog/4 {
			a.notify("watchdog", a.deps.Machine.Watchdog())
			notified = now
		}
		timer.Reset(max(0, min(a.maxSleep(), next.Sub(a.now()))))
	}
}

// maxSleep returns the longest time that the loop sleeps: 10 seconds, or half of the watchdog's
// timeout if that is shorter.
func (a *Agent) maxSleep() time.Duration {
	if a.opts.Watchdog > 0 {
		return min(10*time.Second, a.opts.Watchdog/2)
	}
	return 10 * time.Second
}

func (a *Agent) notify(what string, err error) {
	if err != nil {
		a.log.Warn("cannot notify the service manager", "what", what, "error", err)
	}
}

// runPass makes one decision and begins its action. It returns when to decide again if no
// observation changes before that.
func (a *Agent) runPass(ctx context.Context) time.Time {
	v, w := a.facts.decide()
	began, d := v.Now, w.Decision
	a.seq++
	a.quiet = w.Quiet
	// Publish the decision before acting on it.
	p := &Pass{Seq: a.seq, At: began, View: v, Decision: d}
	a.opts.Events.Decided(&p.View, &p.Decision)
	a.published.Store(p)
	a.avoidWrongMembers(p)
	a.review.notice(d.Evidence)
	changed := a.logChanges(p, w.Changed)
	took := a.now().Sub(began)
	if d.Action != nil {
		a.begin(ctx, d)
	} else if d.Interrupt != "" {
		a.interrupt(errors.New("interrupted, because " + d.Interrupt))
	}
	if changed {
		a.status.trigger()
	}
	a.metrics.update(p, took)
	a.metrics.election.update(p, a.facts.State.Leader)
	a.apply(ctx, w)
	next := began.Add(time.Hour)
	for _, t := range [...]time.Time{d.Recheck, d.Stale} {
		if !t.IsZero() && t.Before(next) {
			next = t
		}
	}
	return next
}

// showStatus sends the reasons of the newest decision to systemd, for the output of systemctl
// status.
func (a *Agent) showStatus() {
	v := a.Published().Decision.Verdicts
	a.notify("status", a.deps.Machine.Status(fmt.Sprintf("leave: %s; coordinator: %s; join: %s; reboot: %s",
		v[model.ConcernLeave].Reason, v[model.ConcernCluster].Reason, v[model.ConcernJoin].Reason, v[model.ConcernReboot].Reason)))
}
