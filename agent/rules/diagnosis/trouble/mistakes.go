package trouble

import (
	"regexp"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/model/warn"
)

// refusedAfter outlasts a client that corrects its request.
const refusedAfter = time.Minute

var refusals = [model.NumRefusalKinds]*problem.Problem{
	model.RefusedInvalid: problem.RequestsRefused, model.RefusedCompacted: problem.RefusedCompacted,
	model.RefusedDenied: problem.RefusedDenied, model.RefusedLease: problem.RefusedLease,
}

// mistakeWarnings warns about clients that harm themselves or the data, while etcd is well.
func (s *survey) mistakeWarnings(w *warn.List) {
	hasDeleted := func(n *node) bool { return n.Clients.Deletion.Keys > 0 }
	if n := s.highest(hasDeleted, func(n *node) float64 { return float64(n.Clients.Deletion.Keys) }); n != nil {
		d := n.Clients.Deletion
		w.Add(problem.KeysDeleted, say.Count(d.Keys), say.Count(d.Of), about(max(d.Ago, time.Second)))
	}
	isRefusing := func(n *node) bool { return n.Clients.Refusals.For >= refusedAfter }
	_, userMissing := s.TroubleOf(problem.UserMissing) // the refused requests are then the agent's own
	if n := s.highest(isRefusing, func(n *node) float64 { return float64(n.Clients.Refusals.For) }); n != nil && !userMissing {
		r := n.Clients.Refusals
		kind, step := refusals[r.Kind], refusals[r.Kind].Step
		if slices.ContainsFunc(n.Log.Repeated, namesUser) {
			step = problem.InLog[step]
		}
		w.AddAs(kind.Name, kind.Cause.With(say.Node(n.id), about(r.For), say.Count(r.Revisions)), w.Config.Advise(step, say.Node(n.id)).On(n.id))
	}
}

var aboutUser = regexp.MustCompile(`failed to apply request|auth|password`)

// namesUser reports whether the lines with this message say whose request etcd has refused.
func namesUser(m model.RepeatedMessage) bool { return aboutUser.MatchString(m.Message) }
