package status

import (
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/advice"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// This file has the first moments of an agent, in which it knows too little to count the healthy voters.

// awaitsFirstProbe reports whether a voter lacks only its first probe to count as healthy.
func awaitsFirstProbe(a *adviser) bool {
	return slices.ContainsFunc(a.unhealthy, func(v know.MemberReport) bool {
		h := a.View.Health[v.Member]
		hasFailed := h.Err != "" || v.IsStuck() || v.State == know.Starting || a.State.Terminated[v.Instance]
		return !h.Ever() && !hasFailed && a.willProbe(v)
	})
}

// willProbe reports whether a probe of a voter can follow. It needs the voter's client URL from the member list.
func (a *adviser) willProbe(v know.MemberReport) bool {
	if list := a.View.Members; !list.Ever() {
		return list.Err == ""
	}
	m, _ := a.List.Find(v.Member)
	return a.HasList && len(m.ClientURLs) > 0
}

func notAskedCause(a *adviser) cause { return a.is(problem.NotAsked) }

func awaitFirstProbe(a *adviser) model.NextStep {
	return a.Wait(a.Advise(problem.NotAsked.Step), advice.AMoment, checkThisNode(a))
}
