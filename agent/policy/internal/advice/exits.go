package advice

import (
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/internal/problem"
	"github.com/quorumd/quorumd/agent/internal/say"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// ExitText says why etcd has ended. If the cause is unknown, it has etcd's last error.
func ExitText(e model.Exit) say.Text {
	if known, ok := problem.Exits[string(e.Cause)]; ok {
		return known.Cause.With()
	}
	if e.Status+e.Message == "" {
		return say.Text{}
	}
	return problem.OtherExit.With(say.Name(e.Status), say.Error(e.Message))
}

// readsDamage reports whether the agent fails to read etcd's files, with an error that can be about their content.
func readsDamage(p *know.Pass) bool {
	data := p.View.Data
	hasOtherCause := slices.ContainsFunc([]string{"find etcd's data directory", "permission denied", "input/output error"}, func(text string) bool {
		return strings.Contains(data.Err, text)
	})
	return data.Err != "" && !data.TimedOut && !hasOtherCause
}
