package report

import (
	"fmt"
	"strings"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/disrupt"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// unstableVoter is a voter that keeps crashing. cause names it, and says that.
type unstableVoter struct {
	know.MemberReport
	cause string
}

func unstableVoters(p *know.Pass) (out []unstableVoter) {
	for _, v := range summaryVoters(p) {
		if m, listed := p.List.Find(v.Member); listed && disrupt.IsUnstable(p, m) {
			out = append(out, unstableVoter{v, fmt.Sprintf("etcd on %s keeps crashing (%d times)", v.Name(), disrupt.Crashes(p, m))})
		}
	}
	return out
}

// untilStable says when the agents trust an unstable voter again.
var untilStable = "counts as healthy when it has run for " + waits.Stable.String()

// unstableWarning has the same name during a crash and between two crashes, so that an alert can fire.
func unstableWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	if all := unstableVoters(p); len(all) > 0 {
		warn(string(model.MemberUnstable), "%s, so the other nodes do not reboot; a member %s; to read etcd's log, run on %s: %s",
			causesOf(all), untilStable, all[0].Name(), etcdJournal(p))
	}
}

func causesOf(all []unstableVoter) string {
	var causes []string
	for _, v := range all {
		causes = append(causes, v.cause)
	}
	return strings.Join(causes, ", ")
}

// summarizeUnstable changes the summary of a working cluster if voters keep crashing. It returns how many of
// them serve at the moment. The caller subtracts these from s.Healthy last, because for the other advice, a
// cluster without a healthy voter is down.
func (a *adviser) summarizeUnstable(s *model.Summary) (serving int) {
	all := unstableVoters(a.Pass)
	if len(all) == 0 || s.State == model.ClusterDown || s.State == model.ClusterUnknown {
		return 0
	}
	for _, v := range all {
		if _, serves := lastServed(a.Pass, v.MemberReport); serves {
			serving++
		}
	}
	if serving >= s.Healthy {
		s.State, s.MayFail = model.ClusterAtRisk, 0
	} else if state, mayFail := model.StateOf(s.Voters, s.Healthy-serving, s.Desired); serving > 0 {
		s.State, s.MayFail = state, mayFail
	}
	s.Cause = strings.TrimSuffix(causesOf(all)+"; "+s.Cause, "; ")
	// A wait for the next start would never end, and the next crash would change the advice again.
	if s.Kind == model.StepNothing || s.Kind == model.StepWait {
		v := all[0]
		s.Reason = model.MemberUnstable
		s.NextStep = model.Decide("Find out why etcd crashes, for example for lack of memory. It "+untilStable+". To read its log, run on "+v.Name(),
			etcdJournal(a.Pass)).On(v.Instance)
	}
	return serving
}
