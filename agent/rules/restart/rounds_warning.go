package restart

import (
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/model/warn"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// RoundWarning warns until each member refuses plain text, or is back without TLS.
func RoundWarning(p *know.Pass, w *warn.List) {
	own := p.View.Change.Value.TLS
	if own.Goal == 0 && own.Obstacle == "" {
		return
	}
	all := nodes(p, p.Config.StaleAfter)
	left := slices.DeleteFunc(slices.Clone(all), func(n node) bool { return n.hasArrived(own.Goal) || n.Open }) // an open member has its own warning
	if len(left) == 0 && own.Obstacle == "" {
		return
	}
	cause := problem.AcceptsPlainText
	if own.Goal == model.TLSNone {
		cause = problem.StillHasTLS
	}
	state := cause.With(say.Count(len(left)), say.Count(len(all)))
	_, why := NextRound(p, p.Config.StaleAfter)
	if other, found := disagreement(all, own); found && why.Reason == "" {
		why = other
	}
	isNext := func(n node) bool {
		return n.HasRound() && !slices.ContainsFunc(all, func(o node) bool { return o.LagsBehind(n.TLSState) })
	}
	// The status prints the settings on the first node by name, unless another unit is already edited.
	slices.SortFunc(all, func(a, b node) int { return strings.Compare(a.name.String(), b.name.String()) })
	manual, hasManual := know.First(all, func(n node) bool { return n.Manual && isNext(n) && n.Next != n.Runs })
	if !hasManual {
		manual, hasManual = know.First(all, func(n node) bool { return n.Manual && isNext(n) })
	}
	switch {
	case why.Reason == model.ChangeUnsafe:
		w.Add(problem.RoundBlocked, why.Text())
	case RoundTasks(p) != nil && !own.Open:
		w.Add(problem.RoundRuns, state, why.Text())
	case why.Reason == model.HealthUnknown:
		w.Add(problem.RoundUnknown, state, why.Text())
	case hasManual:
		w.Add(problem.RoundByHand, state, manual.name)
	case !slices.ContainsFunc(all, func(n node) bool { return n.HasRound() }):
		w.Add(problem.TLSUnfinished, state)
	default:
		w.Add(problem.RoundPending, state)
	}
}

// hasArrived relies on the advertised URL while a member's agent knows nothing, so that a reboot raises no warning.
func (n node) hasArrived(goal model.TLSStage) bool {
	switch {
	case goal == model.TLSNone:
		return n.Runs <= model.TLSNone && hasScheme(n.Member, "http")
	case n.Runs != 0:
		return n.Runs == model.TLSOnly
	}
	return !slices.ContainsFunc(slices.Concat(n.PeerURLs, n.ClientURLs), func(u string) bool { return !model.IsHTTPS(u) })
}
