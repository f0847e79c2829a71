// Package core is the decision loop of one agent. It uses no goroutines, no I/O and no clock. It
// keeps the agent's observations, lets package rules decide, and returns which action to begin,
// which tasks must run, and how often to observe each source.
//
// A driver writes its observations into [Core.View], calls [Core.Pass], and does the [Work] that
// Pass returns. Package agent is the driver on a real node. Package test/sim drives many agents in
// virtual time. A Core is not safe for concurrent use.
package core

import (
	"slices"
	"strconv"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules"
)

// keepOutcomes is how long the agent keeps the outcome of an action. From these outcomes, the agent
// knows which lifecycle hooks it has completed, and a hook can be open for up to 48 hours.
const keepOutcomes = 48 * time.Hour

// Core is the state of one agent between its decisions.
type Core struct {
	// View has the newest observations. State is what the last decision has stored for the next
	// one.
	View  model.View
	State model.State
	// Next makes the decision. It is [rules.Next], except in tests that replace it with a faulty
	// version.
	Next func(model.Config, model.State, model.View) (model.State, model.Decision)

	cfg      model.Config
	poll     time.Duration // the interval between two reads of instance metadata
	running  []model.Task
	ending   []model.Task                   // tasks that were stopped, but have not ended yet
	watched  []model.InstanceID             // the instances to look up in EC2
	requests int                            // how many requests the agent has received
	reasons  map[model.Concern]model.Reason // the last reason of each concern
	// lockRevision is the revision of the lock after this agent's last transaction on the lock.
	// lockWritten is when that transaction ended.
	lockRevision int64
	lockWritten  time.Time
	// calmSince is zero while something happens in the cluster. See noteActivity.
	calmSince time.Time
}

// New returns the Core of an agent that starts now. The parameter poll is the interval between two
// reads of instance metadata.
func New(cfg model.Config, poll time.Duration, self model.Self, record model.Record, now time.Time) *Core {
	return &Core{
		Next: rules.Next, cfg: cfg, poll: poll, reasons: make(map[model.Concern]model.Reason),
		View: model.View{
			Started: now, Self: self, Record: record,
			Health:        make(map[model.MemberID]model.Fact[model.Health]),
			Peers:         make(map[model.InstanceID]model.Fact[model.Peer]),
			RebootSignals: make(map[model.RebootSource]model.Fact[model.RebootSignal]),
			Outcomes:      make(map[string]model.Outcome),
		},
	}
}

// Work is what the driver must do after a call of [Core.Pass].
type Work struct {
	// Decision has the action to begin, if there is one. The driver calls [Core.EndAction] when
	// the action has ended.
	Decision model.Decision
	// Changed lists the concerns whose reason has changed.
	Changed []model.Concern
	// Start and Stop are the tasks to start and to stop. The driver calls [Core.TaskEnded] when a
	// stopped task has ended.
	Start []model.Task
	Stop  []Stop
	// Every lists the interval between two observations of each source. An interval of 0 means that
	// the driver must not observe the source.
	Every [model.NumSources]time.Duration
	// Quiet reports whether nothing has happened in the cluster for a minute.
	Quiet bool
	// Now lists the sources that the driver must observe immediately.
	Now model.Sources
	// Save is a record to write to disk, or nil. The driver calls [Core.Saved] after it has written
	// the record.
	Save *model.Record
}

// Stop names a task that the driver must stop. The driver cancels the context of the task with the
// cause in the field Why, see [model.ErrStillQueued].
type Stop struct {
	Task model.Task
	Why  error
}

// Complete adds the facts that follow from other facts to a copy of [Core.View] with the current time.
func (c *Core) Complete(v *model.View) {
	if c.cfg.Platform.HasOwner {
		v.UseMembersAsList()
	}
}

// Pass makes one decision. The parameter v is a view from [Core.Complete].
func (c *Core) Pass(v model.View) Work {
	var w Work
	c.State, w.Decision = c.Next(c.cfg, c.State, v)
	d := w.Decision
	for _, concern := range model.Concerns() {
		if r := d.Verdicts[concern].Reason; c.reasons[concern] != r {
			c.reasons[concern] = r
			w.Changed = append(w.Changed, concern)
		}
	}
	c.updateTasks(d.Tasks, &w)
	w.Quiet = c.noteActivity(&v, &d)
	c.setIntervals(d.Tasks, &w)
	switch {
	case v.InFlight != nil:
	case d.Action != nil:
		c.View.InFlight = &model.InFlight{Action: d.Action, Started: v.Now}
	default:
		w.Save = c.updatedRecord()
		for _, s := range [...]model.Source{model.SourceMembers, model.SourceHealth, model.SourceLock} {
			if d.TooOld[s] && len(v.Requests) > 0 { // a client waits for the answer to its request
				w.Now |= model.SetOf(s)
			}
		}
		if d.TooOld[model.SourceLogin] && v.Login.Known() { // this node has the lock, so the others wait
			w.Now |= model.SetOf(model.SourceLogin)
		}
		if d.TooOld[model.SourceChange] && v.Change.Known() { // an operator or the other nodes wait for this check
			w.Now |= model.SetOf(model.SourceChange)
		}
	}
	return w
}

// Reason returns the last reason of a concern, for example why the agent does not reboot this node.
func (c *Core) Reason(of model.Concern) model.Reason { return c.reasons[of] }

// EndAction records how the running action ended. The parameter lock is the last known state of
// the lock. If the action has changed the lock, this state already contains the change. EndAction
// returns the outcome, and the sources that the driver must observe now. result can be nil.
func (c *Core) EndAction(end time.Time, result model.Result, err error, lock model.Lock) (model.Outcome, model.Sources) {
	v, act, began := &c.View, c.View.InFlight.Action, c.View.InFlight.Started
	v.InFlight = nil
	v.Last = model.LastAction{Action: act, Ended: end}
	r := v.Outcomes[act.Key()].After(began, end, err).WithResult(result)
	v.Outcomes[act.Key()] = r
	for key, old := range v.Outcomes {
		if end.Sub(old.Ended) > keepOutcomes {
			delete(v.Outcomes, key)
		}
	}
	now := model.Affected(act)
	if w, ok := act.(model.WriteRecord); ok {
		// The new record can contain a proposal for the initial cluster. To agree on it, this agent
		// needs reports from the other agents that are newer than the record.
		now |= model.SetOf(model.SourcePeers)
		if err == nil {
			if v.Record.Undo != nil && w.Record.Undo == nil {
				c.forgetUndone()
			}
			v.Record = w.Record
		}
	}
	if err != nil {
		return r, now
	}
	if model.OnlyFailures(act) {
		delete(v.Outcomes, act.Key())
	}
	if ans, ok := model.Answer(act); ok {
		c.Withdraw(ans.ID)
	}
	if model.ReflectsAction(act, v.Self, lock) {
		// The action's transaction has also returned the lock, so the next decision need not wait
		// until the agent reads the lock again.
		c.lockRevision, c.lockWritten = lock.Revision, end
		v.Lock = model.Observed(lock, began)
		now &^= model.SetOf(model.SourceLock)
	}
	return r, now
}

// Outdated reports whether a read of the lock has returned an old state, because it began before
// this agent's last change of the lock. The parameter began is the time when the read began.
func (c *Core) Outdated(l model.Lock, began time.Time) bool {
	return l.Revision < c.lockRevision && began.Before(c.lockWritten)
}

// RecordOutcome records the outcome of one attempt of a task. result can be nil.
func (c *Core) RecordOutcome(key string, began, end time.Time, result model.Result, err error) model.Outcome {
	r := c.View.Outcomes[key].After(began, end, err).WithResult(result)
	c.View.Outcomes[key] = r
	return r
}

// Request adds a request for the next decision, and returns the request's id.
func (c *Core) Request(r model.Request) (id string) {
	c.requests++
	r.ID = strconv.Itoa(c.requests)
	c.View.Requests = append(slices.Clone(c.View.Requests), r)
	return r.ID
}

// Withdraw removes a request whose client no longer waits for an answer. It reports whether the
// running action would answer the request.
func (c *Core) Withdraw(id string) (begun bool) {
	v := &c.View
	v.Requests = slices.DeleteFunc(slices.Clone(v.Requests), func(r model.Request) bool { return r.ID == id })
	if v.InFlight == nil {
		return false
	}
	ans, ok := model.Answer(v.InFlight.Action)
	return ok && ans.ID == id
}

// updatedRecord returns the record with the current client URLs and voters of the cluster, or nil
// if the saved record already has them. With these URLs, the node finds the cluster again while AWS
// is unavailable.
func (c *Core) updatedRecord() *model.Record {
	r, list := c.View.Record, c.View.Members
	if !list.Known() || r.Instance != c.View.Self.Instance || r.Cluster != list.Value.Cluster {
		return nil
	}
	var urls []string
	for _, m := range list.Value.Members {
		urls = append(urls, m.ClientURLs...)
	}
	voters := model.VotersOf(list.Value)
	if len(urls) == 0 || slices.Equal(urls, r.Endpoints) && slices.Equal(voters, r.Voters) {
		return nil
	}
	r.Endpoints, r.Voters = urls, voters
	return &r
}

// Saved records that the driver has written the record [Work.Save] to disk.
func (c *Core) Saved(r *model.Record) { c.View.Record = *r }
