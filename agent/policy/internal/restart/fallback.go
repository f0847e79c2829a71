package restart

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// The agent cannot know whether the change is the cause of a failure, so it only tries. A fallback lasts for one
// start. If the cause is another one, such as a full disk, that start fails, too, and leaves nothing to undo.
// An etcd that waits for a quorum does not fail, so the agent leaves it alone.

// maxFallBacks is how often the agent falls back while the member does not serve in between.
const maxFallBacks = 3

func trackFallBacks(p *know.Pass) {
	s := &p.State.Change
	if !p.View.Change.Ever() {
		return
	}
	if ended := p.View.Outcomes[model.FallBack{}.Key()].Ended; ended.After(s.FellBack) {
		s.FellBack, s.FallBacks, s.HealthySince = ended, s.FallBacks+1, time.Time{}
	}
	own := p.View.Health[p.Own]
	s.HealthySince = know.TrackSince(s.HealthySince, p.Now, own.Known() && own.Value.Serves && p.EtcdRuns())
	if s.FallBacks > 0 && !s.HealthySince.IsZero() && p.Reached(s.HealthySince.Add(model.ProvenAfter)) {
		s.FallBacks = 0
	}
}

// keepsFailing reports whether etcd has failed several times in a row, and has no process now.
func keepsFailing(p *know.Pass) bool {
	u := p.View.Unit
	return u.Known() && u.Value.Failure != "" && u.Value.Failing()
}

// hangs reports whether this node has restarted etcd for a change, and the member has not come back although
// the other voters serve. So the quorum is not what it lacks.
func hangs(p *know.Pass) bool {
	if !isLate(p) || !p.State.Change.HealthySince.IsZero() {
		return false
	}
	total, others := p.CountVoters(p.Config.FreshWithin, func(m model.Member) bool { return m.ID != p.Own })
	return others >= max(total-1, model.Quorum(total)) && p.ListIsFresh()
}

// FallBack returns the verdict that starts etcd without a change that has never served. It returns false if
// that is not due.
func FallBack(p *know.Pass) (model.Verdict, bool) {
	c := p.View.Change.Value
	if !c.CanFallBack() || c.Failure != "" || WhyNoFallback(p) != "" {
		return model.Verdict{}, false
	}
	if s := p.State.Change; s.FallBacks > 0 && !p.Reached(s.FellBack.Add(fallBackPause(p))) {
		return model.Verdict{}, false
	}
	var a model.FallBack
	switch {
	case keepsFailing(p):
		a.Cause = p.View.Unit.Value.Failure
	case hangs(p):
		a.Hangs, a.Cause = true, "it did not serve within "+servesWithin.String()
	default:
		return model.Verdict{}, false
	}
	return model.Verdict{Reason: model.ChangeFailed, Detail: "the agent starts etcd without " + Brief(c.Unproven), Action: a}, true
}

// fallBackPause is short if the last action has failed, because that can be a race with systemd's next attempt.
func fallBackPause(p *know.Pass) time.Duration {
	if p.View.Outcomes[model.FallBack{}.Key()].Failures > 0 {
		return 0
	}
	return waits.FallBackAgain
}

// WhyNoFallback returns why the agent does not start etcd without its change, as the end of a sentence. It
// returns "" if the agent does that, or if there is no such change.
func WhyNoFallback(p *know.Pass) string {
	const prefix = "; the agent does not start it as before, because "
	c, rec, last := p.View.Change.Value, p.Record(), p.View.Outcomes[model.FallBack{}.Key()]
	_, terminating := p.InstanceTerminating()
	switch cluster, known := model.ParseVersion(p.View.ClusterVersion.Value); {
	case len(c.Unproven) == 0:
		return ""
	case c.NoFallback != "":
		return prefix + c.NoFallback
	case !rec.EtcdStarted || p.HasNoData() || rec.Recovery.UnderWay():
		return prefix + "this node has no member with data"
	case terminating:
		return prefix + "this node leaves the cluster"
	case known && c.Served != (model.Version{}) && model.CheckVersion(c.Served, cluster) == model.EtcdTooOld:
		return prefix + "the cluster already runs " + cluster.Line()
	case p.State.Change.FallBacks >= maxFallBacks:
		return strings.TrimSuffix(fmt.Sprintf("%s%d such attempts have not helped: %s", prefix, maxFallBacks, last.LastErr), ": ")
	}
	return ""
}

// IsSuspected reports whether a change can be why etcd fails. It is not, if etcd also fails without it.
func IsSuspected(p *know.Pass) bool {
	oldFailsToo := p.State.Change.FallBacks > 0 && p.View.Outcomes[model.FallBack{}.Key()].Done()
	return len(p.View.Change.Value.Unproven) > 0 && !oldFailsToo
}

// FailureText describes a change after its fallback.
func FailureText(c model.Change) string {
	return fmt.Sprintf("etcd has failed with %s on this node (%s), and was started as before", Brief(c.Pending), c.Failure)
}

// Brief names the first differences of a change. A new version also brings several variables.
func Brief(names []string) string {
	if len(names) > 2 {
		return fmt.Sprintf("%s and %d more changes", names[0], len(names)-1)
	}
	return strings.Join(names, " and ")
}
