package fakeaws

import (
	"net/http"
	"slices"
	"strings"
	"time"
)

// Statuses of an instance refresh. The values are AWS's.
const (
	RefreshInProgress = "InProgress"
	RefreshSuccessful = "Successful"
	RefreshCancelling = "Cancelling"
	RefreshCancelled  = "Cancelled"
)

// RefreshConfig contains the preferences of an instance refresh. The zero value is AWS's default.
type RefreshConfig struct {
	// MinHealthy and MaxHealthy are percentages of the desired capacity. The refresh keeps at least
	// MinHealthy in service. If MaxHealthy is above 100, it launches new instances before it
	// terminates old ones. The defaults are those of the group's maintenance policy, or else 90 and 100.
	MinHealthy, MaxHealthy *int
	// Warmup is how long a new instance must be in service before the refresh counts it as healthy.
	Warmup time.Duration
	// SkipMatching skips instances that already have the group's template version.
	SkipMatching bool
	// TemplateVersion is the group's new template version, if set.
	TemplateVersion string
}

// Refresh is a copy of the state of an instance refresh.
type Refresh struct {
	ID, Group  string
	Status     string
	Reason     string
	Start, End time.Time // End is zero while the refresh is active
	Percent    int
	Remaining  int // instances that are not replaced yet
	MinHealthy int
	MaxHealthy int
	Warmup     time.Duration
	Skip       bool
}

// refresh is the Cloud's internal record of an instance refresh.
type refresh struct {
	Refresh
	old   []*machine // instances to replace, including those already replaced
	total int
}

func (r *refresh) active() bool {
	return r.Status == RefreshInProgress || r.Status == RefreshCancelling
}

// StartRefresh is the StartInstanceRefresh action. It returns the refresh's id.
func (c *Cloud) StartRefresh(name string, cfg RefreshConfig) (id string, err error) {
	switch {
	case cfg.MaxHealthy != nil && cfg.MinHealthy == nil:
		return "", invalid("MinHealthyPercentage must be specified if MaxHealthyPercentage is specified.")
	case cfg.Warmup < 0:
		return "", invalid("InstanceWarmup must not be negative")
	}
	err = c.changeGroup(name, func(g *group) error {
		percent := g.refreshPercentages(cfg)
		if err := percent.check(); err != nil {
			return err
		}
		if g.activeRefresh() != nil {
			return &Error{http.StatusBadRequest, "InstanceRefreshInProgress",
				"An Instance Refresh is already in progress and blocks the execution of this Instance Refresh."}
		}
		if strings.HasPrefix(g.ImageID, "resolve:ssm:") && (cfg.SkipMatching || cfg.TemplateVersion != "") {
			return invalid("Skip matching and a desired configuration are not supported if the launch template takes its image from a parameter.")
		}
		if cfg.TemplateVersion != "" {
			g.version = cfg.TemplateVersion
		}
		r := &refresh{Refresh: Refresh{ID: uuid(c.ids.activities), Group: g.Name, Status: RefreshInProgress, Start: c.now(),
			MinHealthy: percent.MinHealthy, MaxHealthy: percent.MaxHealthy, Warmup: cfg.Warmup, Skip: cfg.SkipMatching}}
		for _, m := range g.liveMembers() {
			if !cfg.SkipMatching || m.TemplateVersion != g.version {
				r.old = append(r.old, m)
			}
		}
		r.total = len(r.old)
		r.Remaining = r.total
		g.refreshes = append(g.refreshes, r)
		id = r.ID
		c.emit(Event{Kind: RefreshStarted, Group: g.Name, Note: id})
		return nil
	})
	return id, err
}

// CancelRefresh is the CancelInstanceRefresh action. No further instance is replaced. It returns
// the refresh's id.
func (c *Cloud) CancelRefresh(name string) (id string, err error) {
	err = c.changeGroup(name, func(g *group) error {
		r := g.activeRefresh()
		if r == nil || r.Status == RefreshCancelling {
			return &Error{http.StatusBadRequest, "ActiveInstanceRefreshNotFound", "No in progress or pending Instance Refresh found for Auto Scaling group " + g.Name}
		}
		r.Status, r.Reason, id = RefreshCancelling, "Cancelled due to user request.", r.ID
		return nil
	})
	return id, err
}

func (g *group) activeRefresh() *refresh {
	i := slices.IndexFunc(g.refreshes, func(r *refresh) bool { return r.active() })
	if i < 0 {
		return nil
	}
	return g.refreshes[i]
}

// surge returns how many instances a refresh currently needs above the desired capacity.
func (g *group) surge() int {
	r := g.activeRefresh()
	if r == nil || r.Status != RefreshInProgress || r.MaxHealthy <= 100 || g.isSuspended(ProcessInstanceRefresh) {
		return 0
	}
	extra := max((g.Desired*r.MaxHealthy+99)/100-g.Desired, 1)
	return min(extra, len(r.notTerminated()))
}

// notTerminated returns the instances that the refresh has not terminated yet.
func (r *refresh) notTerminated() []*machine {
	var ms []*machine
	for _, m := range r.old {
		if m.live() {
			ms = append(ms, m)
		}
	}
	return ms
}

// continueRefresh continues a group's instance refresh. The caller holds c.mu.
func (c *Cloud) continueRefresh(g *group) {
	r := g.activeRefresh()
	if r == nil {
		return
	}
	if r.Status == RefreshInProgress && !g.isSuspended(ProcessInstanceRefresh) {
		for _, m := range r.notTerminated() {
			if !c.canReplace(g, r, m) {
				break
			}
			c.beginTermination(m, "instance refresh", r.MaxHealthy <= 100, true)
		}
	}
	c.updateProgress(g, r)
}

// canReplace reports whether enough other instances are in service, so that the refresh can
// terminate m.
func (c *Cloud) canReplace(g *group, r *refresh, m *machine) bool {
	others := 0
	for _, o := range g.liveMembers() {
		if o != m && r.countsAsHealthy(o, c.now()) {
			others++
		}
	}
	least := (g.Desired*r.MinHealthy + 99) / 100
	if r.MaxHealthy <= 100 {
		// For 3 instances, a MinHealthy of 90 % is rounded up to 3 instances, which would prevent
		// every replacement. So allow one replacement if all other instances are in service.
		least = min(least, g.Desired-1)
	}
	return others >= least
}

// updateProgress updates the progress of a refresh, and ends it when it is complete.
func (c *Cloud) updateProgress(g *group, r *refresh) {
	gone, leaving := 0, 0
	for _, m := range r.old {
		switch {
		case m.Lifecycle == "" || m.Group != g.Name || m.InPool():
			gone++
		case m.terminating:
			leaving++
		}
	}
	settled := 0
	for _, m := range g.liveMembers() {
		if !slices.Contains(r.old, m) && r.countsAsHealthy(m, c.now()) {
			settled++
		}
	}
	if done := min(gone, settled); r.Remaining != r.total-done {
		r.Remaining, r.Percent = r.total-done, 100*done/r.total
		c.dirty = true
	}
	switch {
	case r.Status == RefreshCancelling && leaving == 0:
		r.Status = RefreshCancelled
	case r.Status == RefreshInProgress && gone == r.total && len(g.liveMembers()) == g.Desired && g.allHealthy(r, c.now()):
		r.Status, r.Remaining, r.Percent = RefreshSuccessful, 0, 100
	default:
		return
	}
	r.End = c.now()
	c.dirty = true
	c.emit(Event{Kind: RefreshEnded, Group: g.Name, Note: r.ID + " " + r.Status})
}

// countsAsHealthy reports whether an instance is in service. A new instance must also have
// completed its warmup.
func (r *refresh) countsAsHealthy(m *machine, now time.Time) bool {
	return m.Lifecycle == LifecycleInService && (slices.Contains(r.old, m) || !now.Before(m.inServiceAt.Add(r.Warmup)))
}

func (g *group) allHealthy(r *refresh, now time.Time) bool {
	return !slices.ContainsFunc(g.liveMembers(), func(m *machine) bool { return !r.countsAsHealthy(m, now) })
}
