package advice

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/disrupt"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// Voters returns a report about each voter. If this node has no member, the reports have no
// state, because the agent knows only the member list. It then ignores the voters that were saved
// to disk, because a node that has lost its member no longer updates them.
func Voters(p *know.Pass) []know.MemberReport {
	hasMember := p.View.Record.Cluster != 0
	if all := p.AllReports(); len(all) > 0 && (hasMember || !p.View.Members.Ever()) {
		return all
	}
	var all []know.MemberReport
	for _, v := range model.VotersOf(p.List) {
		all = append(all, know.MemberReport{Voter: v})
	}
	return all
}

// UnstableVoter is a voter that keeps crashing. cause names it, and says that.
type UnstableVoter struct {
	know.MemberReport
	cause string
}

// UnstableVoters returns the voters that keep crashing.
func UnstableVoters(p *know.Pass) (out []UnstableVoter) {
	for _, v := range Voters(p) {
		if m, listed := p.List.Find(v.Member); listed && disrupt.IsUnstable(p, m) {
			out = append(out, UnstableVoter{v, fmt.Sprintf("etcd on %s keeps crashing (%d times%s)", v.Name(), disrupt.Crashes(p, m), lastExit(p, v))})
		}
	}
	return out
}

// lastExit returns why a voter's etcd has last ended, after a comma, or "" if its agent does not report that.
func lastExit(p *know.Pass, v know.MemberReport) string {
	var exit model.Exit
	if r := p.View.Peers[v.Instance].Value.Vitals; v.Member == p.Own {
		exit = p.View.Vitals.Value.Exits.Last
	} else if r != nil {
		exit = r.Exits.Last
	}
	return strings.TrimSuffix(", "+ExitText(exit), ", ")
}

// UntilStable says when the agents trust an unstable voter again.
var UntilStable = "counts as healthy when it has run for " + waits.Stable.String()

// UnstableWarning warns about voters that keep crashing. It has the same name during a crash and between two
// crashes, so that an alert can fire.
func UnstableWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	if all := UnstableVoters(p); len(all) > 0 {
		warn(string(model.MemberUnstable), "%s, so the other nodes do not reboot; a member %s; to read etcd's log, run on %s: %s",
			CausesOf(all), UntilStable, all[0].Name(), EtcdJournal(p))
	}
}

// CausesOf says of each of these voters that it keeps crashing.
func CausesOf(all []UnstableVoter) string {
	var causes []model.Statement
	for _, v := range all {
		causes = append(causes, model.Statement{Node: v.Instance, Text: v.cause})
	}
	return model.SayOnce(causes, "; ")
}

// HeldLong returns how long a node has held the lock, and whether that is unusual. The age can be wrong,
// because it begins by the holder's clock. So no action depends on it.
func HeldLong(p *know.Pass, h model.Holder) (time.Duration, bool) {
	age := p.Now.Sub(h.Since)
	return age, !h.Since.IsZero() && age > waits.LockHeldLongAfter
}
