package events

import (
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// reportWithin is the time in which the report of another node arrives. An idle agent reads etcd every 5 seconds.
const reportWithin = 15 * time.Second

// Memory is what a node saves, so that it recognizes a change across a restart of its agent.
type Memory struct {
	// Since is when this node began to record. It does not log what had ended before.
	Since time.Time `json:"since"`
	Boot  string    `json:"boot"`
	// Member and Cluster are this node's last ids. They stay after it has left.
	Member  model.MemberID  `json:"member,omitzero"`
	Cluster model.ClusterID `json:"cluster,omitzero"`
	// HasServed reports whether this node has ever seen its cluster serve.
	HasServed bool `json:"has_served,omitempty"`
	// Stopped is when the last agent has stopped. It is zero after a crash.
	Stopped time.Time `json:"stopped,omitzero"`
	// Outage is zero unless the cluster does not serve this node.
	Outage Beginning `json:"outage,omitzero"`
}

// RecorderState is what must be stored, and whether etcd can take it.
type RecorderState struct {
	Events List
	// Open has the periods that this node watches, and shares at their end.
	Open   List
	Memory Memory
	Etcd   Etcd
}

// Etcd is what the agent's last decision knew about the events in etcd.
type Etcd struct {
	// Cluster is 0 while no member responds.
	Cluster  model.ClusterID
	Revision int64
	MayWrite bool
}

// Recorder has the events that one node knows. It is safe for concurrent use.
type Recorder struct {
	log  *slog.Logger
	role model.Role

	mu        sync.Mutex
	state     RecorderState
	running   List
	unsettled List
	changed   chan struct{}

	// v is the view of the last decision, and before is the memory of the last agent.
	v       *model.View
	before  Memory
	waits   map[string]wait
	members memberHistory
	service service
	work    work

	downtime Downtime
	// ownAbsence is zero unless this agent has started after one.
	ownAbsence Beginning
	// wasSafe reports whether this agent has seen the cluster without a risk.
	wasSafe bool
}

// NewRecorder continues with what the last agent has saved, which can be nothing.
func NewRecorder(role model.Role, saved RecorderState, down Downtime, log *slog.Logger) *Recorder {
	r := &Recorder{log: log, role: role, before: saved.Memory, downtime: down, changed: make(chan struct{}), waits: map[string]wait{}}
	r.state.Memory, r.state.Memory.Stopped, r.state.Open = saved.Memory, time.Time{}, saved.Open
	r.setEvents(saved.Events)
	return r
}

// State also returns a channel that is closed at the next change.
func (r *Recorder) State() (RecorderState, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state, r.changed
}

// Shown returns the events with the present outage and the open periods. Those are not shared before their end, because
// this node can be the only one without a connection. It lacks each removal that a later report has explained.
func (s RecorderState) Shown() List {
	all := slices.DeleteFunc(s.Events.With(s.Open...), func(e Event) bool {
		return e.Kind == Removal && e.Cause == UnknownCause && slices.ContainsFunc(s.Events, func(known Event) bool { return explainsRemoval(known, e) })
	})
	if s.Memory.Outage.Time.IsZero() {
		return all
	}
	e := newEvent(Outage, s.Memory.Outage)
	e.Result = "this is the view of one node"
	return all.With(e)
}

// Learn adds the events from another place.
func (r *Recorder) Learn(others List) { r.update(func() { r.add(others...) }) }

// Done records what an operator's command has done outside of the agent's loop. It has failed if err is set.
func (r *Recorder) Done(kind Kind, node model.InstanceID, began time.Time, detail string, err error) {
	e, outcome, result := newEvent(kind, Beginning{Time: began, Node: node, Cause: Operator, Detail: detail}), Done, ""
	if err != nil {
		outcome, result = Failed, err.Error()
	}
	r.Learn(List{ended(e, time.Now(), outcome, result)})
}

// Decided records what a decision shows, and the beginning of its action. The view must not change afterwards.
func (r *Recorder) Decided(v *model.View, d *model.Decision) {
	r.update(func() {
		if r.v = v; r.state.Memory.Since.IsZero() {
			r.begin()
		}
		r.watchReboots()
		if r.role != model.RoleWorker {
			r.watchOwnMember()
			r.watchOtherMembers()
			r.watchElection()
			r.watchData()
			r.watchService(d.Summary)
			r.watchPeriods(d)
			r.findUnseenOutage()
		}
		r.beginAction(d)
		for _, e := range r.running {
			r.watchEnd(e, d)
		}
		r.settle()
		r.state.Etcd = r.etcd(d.Summary)
		maps.DeleteFunc(r.waits, func(_ string, w wait) bool { return w.view != v })
	})
}

// begin takes the present for the past, because nothing says when it came about.
func (r *Recorder) begin() {
	rec := r.record()
	r.state.Memory = Memory{Since: Moment(r.v.Now), Boot: r.v.Self.Boot, Member: rec.Member, Cluster: rec.Cluster}
}

func (r *Recorder) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.state
	change()
	if old.Memory != r.state.Memory || old.Etcd != r.state.Etcd || !slices.Equal(old.Open, r.state.Open) {
		r.notify()
	}
}

func (r *Recorder) notify() {
	close(r.changed)
	r.changed = make(chan struct{})
}

// etcd allows no write to a cluster that is not this node's, that has an alarm, or that awaits a restore.
func (r *Recorder) etcd(s model.Summary) Etcd {
	list := &r.v.Members.Value
	if !r.v.Members.Known() {
		return Etcd{}
	}
	if r.role == model.RoleWorker { // there can be thousands, so they read only when an operator asks
		return Etcd{Cluster: list.Cluster}
	}
	awaitsRestore := slices.ContainsFunc(r.v.Breaks, func(b model.Break) bool { return !b.Settled })
	// A node with a new disk reports the removal of its old member at once, because it may never join.
	isOwn := list.Cluster == r.state.Memory.Cluster || list.Cluster == r.work.removesFrom
	return Etcd{Cluster: list.Cluster, Revision: list.EventsRevision, MayWrite: isOwn && s.State != model.ClusterDown && !awaitsRestore}
}

func (r *Recorder) add(news ...Event) {
	old, all := r.state.Events, r.state.Events.With(news...)
	if slices.Equal(old, all) {
		return
	}
	r.setEvents(all)
	r.notify()
	r.logEnded(old)
}

func (r *Recorder) setEvents(all List) {
	r.state.Events = all
	r.running = slices.DeleteFunc(slices.Clone(all), func(e Event) bool { return !e.IsRunning() })
	r.unsettled = slices.DeleteFunc(slices.Clone(all), func(e Event) bool { return e.IsRunning() || e.IsComplete() })
}

// addOnce is for an event that each decision shows again.
func (r *Recorder) addOnce(e Event) {
	if r.isNew(e.ID) {
		r.add(e)
	}
}

// isNew reports whether the last decision lacked a condition that this one has.
func (r *Recorder) isNew(condition string) bool {
	_, known := r.waits[condition]
	r.hasLasted(condition)
	return !known
}

type wait struct {
	since time.Time
	view  *model.View // the last one with the condition
}

// hasLasted reports whether each decision has had a condition for so long that no other report is on its way.
func (r *Recorder) hasLasted(condition string) bool {
	return r.v.Now.Sub(r.lastsSince(condition)) >= reportWithin
}

// lastsSince returns since when each decision has had a condition.
func (r *Recorder) lastsSince(condition string) time.Time {
	since := model.FirstOf(r.waits[condition].since, r.v.Now)
	r.waits[condition] = wait{since, r.v}
	return since
}

// isAhead reports whether a time comes from a clock that was wrong.
func (r *Recorder) isAhead(t time.Time) bool { return t.After(r.v.Now) }

// own returns an event of this node.
func (r *Recorder) own(kind Kind, at time.Time, cause Cause, detail string) Event {
	return newEvent(kind, Beginning{Time: at, Node: r.v.Self.Instance, Member: r.state.Memory.Member, Cause: cause, Detail: detail})
}

func newEvent(kind Kind, b Beginning) Event {
	return Event{ID: NewID(kind, string(b.Node), strconv.FormatInt(b.Time.UnixMilli(), 10)), Kind: kind, Beginning: b}
}

// ownRunning finds this node's running event of a kind.
func (r *Recorder) ownRunning(kind Kind) (Event, bool) {
	for _, e := range r.running {
		if e.Kind == kind && r.isOwn(e) {
			return e, true
		}
	}
	return Event{}, false
}

func (r *Recorder) isOwn(e Event) bool { return e.Node == r.v.Self.Instance }

func (r *Recorder) end(e Event, outcome Outcome, result string) {
	r.add(ended(e, r.v.Now, outcome, result))
}

func ended(e Event, at time.Time, outcome Outcome, result string) Event {
	e.End = End{Ended: at, Outcome: outcome, Result: result}
	return e
}

// record returns an empty record instead of one that was copied from another instance.
func (r *Recorder) record() *model.Record {
	if r.v.Record.Instance != r.v.Self.Instance {
		return &model.Record{}
	}
	return &r.v.Record
}
