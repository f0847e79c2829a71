package know

import (
	"strings"

	"github.com/quorumd/quorumd/agent/internal/problem"
	"github.com/quorumd/quorumd/agent/internal/say"
	"github.com/quorumd/quorumd/agent/model"
)

// Warnings collects the warnings of one decision.
type Warnings struct {
	Config model.Config
	All    []model.Warning
}

// Add adds a declared warning with its values. The result is valid until the next call.
func (w *Warnings) Add(p *problem.Problem, values ...say.Text) *model.Warning {
	return w.AddAs(p.Name, p.Cause.With(values...), w.Config.Advise(p.Step, values...))
}

// AddAs adds a warning whose cause or step is that of another problem.
func (w *Warnings) AddAs(name string, cause say.Text, step model.NextStep) *model.Warning {
	detail := cause.String()
	if step.Do != "" {
		detail += "; " + strings.ToLower(step.Do[:1]) + step.Do[1:]
	}
	if step.Command != "" {
		detail += ": " + step.Command
	}
	w.All = append(w.All, model.Warning{Name: name, Detail: detail, Cause: cause, Step: step})
	return &w.All[len(w.All)-1]
}

// Describe returns a warning's cause and step as the detail of a verdict.
func (p *Pass) Describe(warning *problem.Problem, values ...say.Text) string {
	return (&Warnings{Config: p.Config}).Add(warning, values...).Detail
}

// VoterCount compares the number of voters with the number that the cluster should have.
func (p *Pass) VoterCount(have, want int) say.Text {
	return problem.VoterCount.On(p.Config.Platform.Words).With(say.Count(have), say.Count(want))
}
