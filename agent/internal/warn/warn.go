// Package warn makes warnings from their declarations.
package warn

import (
	"strings"

	"github.com/quorumd/quorumd/agent/internal/problem"
	"github.com/quorumd/quorumd/agent/internal/say"
	"github.com/quorumd/quorumd/agent/model"
)

// List collects the warnings of one decision.
type List struct {
	Config model.Config
	All    []model.Warning
}

// Add adds a declared warning with its values.
func (w *List) Add(p *problem.Problem, values ...say.Text) {
	w.AddAs(p.Name, p.Cause.With(values...), w.Config.Advise(p.Step, values...))
}

// AddAs adds a warning whose cause or step is that of another problem.
func (w *List) AddAs(name string, cause say.Text, step model.NextStep) {
	w.All = append(w.All, model.Warning{Name: name, Detail: detailOf(cause, step), Cause: cause, Step: step})
}

func detailOf(cause say.Text, step model.NextStep) string {
	detail := cause.String()
	if step.Do != "" {
		detail += "; " + strings.ToLower(step.Do[:1]) + step.Do[1:]
	}
	if step.Command != "" {
		detail += ": " + step.Command
	}
	return detail
}

// Last returns the warning that was just added.
func (w *List) Last() *model.Warning { return &w.All[len(w.All)-1] }

// Describe returns a warning's cause and step as the detail of a verdict.
func Describe(cfg model.Config, p *problem.Problem, values ...say.Text) string {
	return detailOf(p.Cause.With(values...), cfg.Advise(p.Step, values...))
}
