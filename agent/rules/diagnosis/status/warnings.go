package status

import (
	"cmp"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/advice"
)

// This file puts the warnings into the order of the situations. Each situation comes before each warning, and
// the heavier warning comes first.

// afterRecovery stands for the reports of the recoveries, which are too long for the first line. The warnings have them.
const afterRecovery say.Phrase = "writes may be missing after a recovery"

func byWeight(warnings []model.Warning) []model.Warning {
	weight := func(w model.Warning) problem.Traits { return problem.Warning(w.Name).Traits.Weight() }
	return slices.SortedStableFunc(slices.Values(warnings), func(x, y model.Warning) int { return cmp.Compare(weight(y), weight(x)) })
}

// withWarnings gives both lines to the first warning if the match has nothing to do. It also adds each warning about an
// outage to the first line, unless that line already says that etcd is down. etcd's own words also come before a wait or a search.
func (a *adviser) withWarnings(m match, warnings []model.Warning) (match, Situation) {
	row := a.table[m.row]
	warnings = byWeight(warnings)
	causes := func(name string) (all say.Text) {
		for _, w := range warnings {
			if w.Name == name {
				all = say.Join(all, w.Cause)
			}
		}
		return all
	}
	if m.step.Kind == model.StepNothing && len(warnings) > 0 {
		first := warnings[0]
		m.reason, m.text, m.step = model.Reason(first.Name), causes(first.Name), a.stepFor(first)
		if first.Name == problem.Recovered.Name {
			m.text = afterRecovery.With()
		}
		row = Situation{Problem: &problem.Problem{Name: problem.OnlyWarning, Runbook: cmp.Or(problem.Warning(first.Name).RunbookOn(a.Config.Platform.Words), row.Runbook)}}
	} else if w, found := advice.MessageInstead(a.Pass, m.state, m.step, warnings); found {
		text := say.Join(w.Cause, m.text)
		if m.step.Kind == model.StepWait { // the message must not look like the cause of a reboot or an election
			text = say.Join(m.text, w.Cause)
		}
		m.text, m.step = text, w.Step
		row = Situation{Problem: &problem.Problem{Name: row.Name, Runbook: problem.Warning(w.Name).Runbook}}
	}
	named := []string{string(m.reason)}
	for _, w := range warnings {
		if problem.Warning(w.Name).Traits.Has(problem.Outage) && m.state.Serves() && !slices.Contains(named, w.Name) {
			m.text, named = say.JoinBy(": ", problem.AlsoWarns.With(m.text, say.Reason(w.Name)), causes(w.Name)), append(named, w.Name)
		}
	}
	return m, row
}

// stepFor returns the step of a warning. It refers to the explanation unless the warning has a command that says more.
func (a *adviser) stepFor(w model.Warning) model.NextStep {
	explanation := model.Explain(w.Name).Value()
	switch {
	case w.Step.Kind == model.StepNothing, w.Step.Command == model.CmdStatus.String():
		return a.Advise(problem.ForSteps, explanation)
	case w.Step.Command == "":
		return a.Advise(problem.ForDetails, w.Step.Words, explanation)
	}
	return w.Step
}
