package etcdchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units"
)

// Changes implements [loop.Control]. The agent's sandbox hides etcd's process, so Changes reads the unit
// as soon as it sees a new run, and saves that description.
type Changes struct {
	Unit *etcdunit.Unit
	// EndUploads cancels the uploads of backups before a restart.
	EndUploads func()
	// AgentPorts returns the ports that the agent has opened. It is nil without an agent.
	AgentPorts func() []config.Port

	mu     sync.Mutex
	starts record.Starts
	// saves is false for quorumd doctor, which writes nothing to the state directory.
	saves     bool
	saveErr   string // the last error, which is logged once
	reported  string // the version that the member has last reported
	checksums checksums
	version   knownVersion
	log       scannedLog
}

// NewChanges returns the observer of a unit's changes. It saves nothing until [Changes.Keep] is called.
func NewChanges(u *etcdunit.Unit, endUploads func()) *Changes {
	return &Changes{Unit: u, EndUploads: endUploads, starts: u.Store.LoadStarts(), checksums: checksums{}}
}

// Keep makes c save what it observes from now on. The agent calls it before it writes etcd's settings, while
// the unit still describes the etcd that runs. Keep also completes a fallback of an earlier agent process.
func (c *Changes) Keep(ctx context.Context) error {
	c.mu.Lock()
	c.saves = true
	err := c.endFallback(ctx)
	c.mu.Unlock()
	_, _ = c.Observe(ctx, model.Health{}, time.Time{}) // the loop observes again, and reports an error
	return err
}

// Observe implements [loop.Control].
func (c *Changes) Observe(ctx context.Context, own model.Health, since time.Time) (model.Change, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetVersionBefore(since)
	state, next, err := c.read(ctx)
	if errors.Is(err, units.ErrNoUnit) {
		return model.Change{}, nil
	}
	if err != nil {
		return model.Change{}, err
	}
	c.reported = own.Version
	c.noteRun(state, next, own.Serves && !c.lostRoom(own))
	c.save()
	s, active := c.starts, state.ActiveState == units.ActiveStateActive
	change := model.Change{Runs: state.Running(), JoinQuota: next.joinQuota, Certificate: next.certificate}
	change.Version, _ = model.ParseVersion(next.Etcd)
	if state.InvocationID != s.RunBefore && state.InvocationID != "" {
		change.RestartedFor = s.Slot
	}
	c.compare(&change, next.Launch)
	if c.Unit.OtherChanges != nil && active {
		change.Pending = append(change.Pending, c.Unit.OtherChanges(ctx)...)
	}
	if s.Run == state.InvocationID && state.Running() && sameStart(s.Failed, next.Launch) {
		change.Failure = s.Failure
		change.NewConfig = s.Failure != "" && c.Unit.HasNewConfig != nil && c.Unit.HasNewConfig()
	}
	change.OldEntries, change.Unusable = c.obstacles(ctx, next)
	return change, nil
}

// unknownStart is pending while the agent does not know with which settings etcd runs.
const unknownStart = "files that are newer than etcd's process"

// compare adds how the next start differs from the earlier ones, and whether it has a fallback.
func (c *Changes) compare(change *model.Change, next record.Launch) {
	s := c.starts
	if s.Served != nil {
		change.Served, _ = model.ParseVersion(s.Served.Etcd)
		change.Unproven, change.ServedQuota = differences(*s.Served, next), s.Served.Quota
	}
	if s.Served != nil && s.Running != nil {
		change.Suspect = differences(*s.Served, *s.Running)
	}
	// If the unit has not set a quota before either, a wrapper can set one that the agent does not see.
	if last := cmp.Or(s.Running, s.Served, &record.Launch{}); next.Quota != defaultQuota || cmp.Or(last.Quota, defaultQuota) != defaultQuota {
		change.Quota = next.Quota
	}
	switch {
	case s.Running != nil:
		change.Pending = differences(*s.Running, next)
	case s.Run != "":
		change.Pending = append(slices.Clone(change.Unproven), unknownStart)
	}
	switch {
	case change.Unproven != nil:
		_, change.NoFallback = c.fallbackFor(next)
	case change.Pending != nil && (s.Served == nil || s.Running == nil):
		change.NoFallback = "it does not know with which settings etcd has served"
	}
}

// read returns the state of etcd's unit, and its next start.
func (c *Changes) read(ctx context.Context) (units.UnitState, nextStart, error) {
	state, service, err := c.Unit.Conn.StateAndService(ctx, c.Unit.Config.Unit)
	if err != nil {
		return state, nextStart{}, err
	}
	return state, c.readNext(ctx, service), nil
}

// lostRoom reports whether the member has a lower quota than the etcd that has last served, and no room in it.
// Such a member serves reads, but stops the writes of the whole cluster.
func (c *Changes) lostRoom(own model.Health) bool {
	served := c.starts.Served
	return served != nil && own.Quota > 0 && own.Quota < served.Quota && !own.HasRoom()
}

// noteRun updates what the agent knows about the run of the unit.
func (c *Changes) noteRun(state units.UnitState, next nextStart, serves bool) {
	s := &c.starts
	if !state.Running() {
		return
	}
	if state.InvocationID != s.Run {
		// A file can also seem newer because the clock was wrong, or because it was written again without a change.
		isUsual := sameStart(s.Running, next.Launch) || sameStart(s.Served, next.Launch)
		s.Run, s.Running, s.Failed, s.Failure = state.InvocationID, nil, nil, ""
		if isUsual || !next.changedSince(cmp.Or(state.Started, state.StateChange)) {
			s.Running = &next.Launch
		}
	}
	if next.Etcd != "" && sameStart(s.Running, next.Launch) {
		s.Running = &next.Launch // the version can have been unknown
	}
	switch {
	case state.ActiveState != units.ActiveStateActive:
	case s.Running == nil: // a start that has served long ago, or else the present unit, is a better fallback than none
		s.Served = cmp.Or(s.Served, &next.Launch)
	case serves && time.Since(state.StateChange) >= model.ProvenAfter:
		s.Served = s.Running
	}
}

// save only logs an error, because the state in memory is enough while this agent process runs.
func (c *Changes) save() {
	if !c.saves || c.starts.Run == "" {
		return
	}
	problem := ""
	if err := c.Unit.Store.SaveStarts(c.starts); err != nil {
		problem = err.Error()
	}
	if problem != "" && c.saveErr == "" {
		c.Unit.Log.Warn("cannot save how etcd has started", "error", problem)
	}
	c.saveErr = problem
}

// scanAgain is the pause between two reads of etcd's log, each of which can take a second.
const scanAgain = 5 * time.Second

// scannedLog is the result of the last read of etcd's log.
type scannedLog struct {
	again time.Time
	old   bool
	err   error
}

// obstacles returns what is against the next start.
func (c *Changes) obstacles(ctx context.Context, next nextStart) (oldEntries bool, unusable string) {
	if why := c.takesPort(next); why != "" {
		return false, why
	}
	last := cmp.Or(c.starts.Served, c.starts.Running, &record.Launch{})
	// The version of many units is always unknown, so only a new program must prove that it runs.
	isNewProgram := next.Program != "" && last.SHA256 != next.SHA256
	if isNewProgram && last.Etcd != "" && next.versionErr != nil {
		return false, fmt.Sprintf("the new program does not run (%v): install a working one", next.versionErr)
	}
	hasV2 := func(text string) bool { v, _ := model.ParseVersion(text); return v.Before(model.FirstWithoutV2) }
	if runs := cmp.Or(c.reported, last.Etcd); hasV2(next.Etcd) || runs == "" || !hasV2(runs) {
		return false, ""
	}
	if began := time.Now(); began.After(c.log.again) {
		dirs, err := c.Unit.Dirs().Find(ctx)
		if c.log = (scannedLog{err: err}); err == nil {
			c.log.old, c.log.err = rebuild.HasOldEntries(dirs)
		}
		c.log.again = time.Now().Add(max(scanAgain, 20*time.Since(began)))
	}
	if c.log.err != nil {
		return false, fmt.Sprintf("it is unknown whether etcd %s can read this member's log: %v", next.Etcd, c.log.err)
	}
	return c.log.old, ""
}

// takesPort describes a port of the agent that the next start needs, or returns "". The agent would have to end
// for that start, in the middle of the change.
func (c *Changes) takesPort(next nextStart) string {
	if c.AgentPorts == nil {
		return ""
	}
	for _, p := range c.AgentPorts() {
		if url := p.Blocks(next.listens); url != "" {
			return fmt.Sprintf("the next start would listen at %s, but the agent has that port (%s): give etcd another port", url, p.Key)
		}
	}
	return ""
}

// Apply implements [loop.Control]. It checks the next start again, because systemd reads the unit's files
// again before that start.
func (c *Changes) Apply(ctx context.Context, how model.ApplyChange) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := c.Unit
	if err := u.Conn.Reload(ctx); err != nil {
		return err
	}
	c.version, c.log = knownVersion{}, scannedLog{}
	state, next, err := c.read(ctx)
	if err != nil {
		return err
	}
	oldEntries, unusable := c.obstacles(ctx, next)
	switch version, _ := model.ParseVersion(next.Etcd); {
	case unusable != "":
		return errors.New(unusable)
	case oldEntries, !version.SameLine(how.Version):
		return fmt.Errorf("%s or etcd's log has changed since the agent checked it; run the command again", u.Config.Unit)
	}
	if !how.Corrects { // a slot that this node holds keeps its restart
		c.starts.Slot, c.starts.RunBefore = how.Slot, state.InvocationID
		c.save()
	}
	c.EndUploads()
	return u.Restart(ctx, model.StartEtcd{Initial: how.Initial, TLS: how.TLS})
}
