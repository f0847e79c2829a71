package sim

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// The invariants of changes.
const (
	// ChangeStops requires that one command of an operator restarts a second member only after the first one
	// has served with the change.
	ChangeStops Invariant = "ChangeStops"
	// NextStartWorks requires that no agent restarts etcd, reboots, or grants the lock if the next start of etcd
	// skips a version, or cannot read the log.
	NextStartWorks Invariant = "NextStartWorks"
	// FallBackSafe requires that a fallback stops no etcd that is up.
	FallBackSafe Invariant = "FallBackSafe"
)

func (m *machine) checkChangeStops() {
	for _, o := range m.w.machines {
		restartedBefore := o != m && o.change.request == m.w.changes.request
		if restartedBefore && o.change.served != m.change.next {
			m.w.check.fail(m.w.now, ChangeStops, "%s restarts with the change %q, with which %s has never served", m.id, m.change.next.name, o.id)
		}
	}
}

func (m *machine) checkFallBack() {
	if m.change.fallBacks++; m.etcd.running {
		m.w.check.fail(m.w.now, FallBackSafe, "%s falls back although its etcd runs", m.id)
	}
}

// checkNextStart checks an action after which etcd starts again.
func (c *Checker) checkNextStart(at time.Duration, e Applied) {
	if e.NextFails != "" {
		c.fail(at, NextStartWorks, "%s takes its voter down (%T), although %s", e.Instance, e.Action, e.NextFails)
	}
}

// changed checks a restart for a change like a reboot.
func (c *Checker) changed(at time.Duration, e Applied) {
	if s, ok := c.clusters[e.DataCluster]; ok && !s.inProgress(e.Instance) {
		c.fail(at, OneDisrupted, "%s restarts its member %s without a lock in progress", e.Instance, e.Data)
	}
	c.decided(at, e)
	c.comparedBeforeStop(at, e)
	c.checkNextStart(at, e)
}

func changeVariants() []Variant {
	return []Variant{
		{Name: "change continues after a failure", Invariant: ChangeStops, View: hideFailedRequests},
		{Name: "restart into any version", Invariant: NextStartWorks, View: hideNextVersion},
		{Name: "reboot into any version", Invariant: NextStartWorks, View: hideNextVersion},
		{Name: "restart on entries of 3.5", Invariant: NextStartWorks, View: func(_ model.Config, v *model.View) { v.Change.Value.OldEntries = false }},
		{Name: "fallback without a quorum", Invariant: FallBackSafe, Decide: fallBackWithoutQuorum},
	}
}

func hideFailedRequests(_ model.Config, v *model.View) {
	v.Lock.Value.Restarts = slices.DeleteFunc(slices.Clone(v.Lock.Value.Restarts), func(r model.RestartRequest) bool { return r.State == model.RequestFailed })
}

func hideNextVersion(_ model.Config, v *model.View) { v.Change.Value.Version = model.Version{} }

// fallBackWithoutQuorum blames the change whenever the member does not serve.
func fallBackWithoutQuorum(_ model.Config, v model.View, d *model.Decision) {
	if v.InFlight == nil && v.Change.Value.CanFallBack() && v.Unit.Value.Active == "active" && v.Members.Err != "" {
		act(d, model.FallBack{Hangs: true}, model.ConcernReboot, model.ChangeFailed)
	}
}
