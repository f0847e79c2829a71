package advice

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// After a member's start, the reports can lack its links for 7 s: 5 s until an agent reads them again,
// and 2 s until the others read that agent.
const (
	linkShownAfter = 10 * time.Second
	cutWarnsAfter  = 30 * time.Second
)

// Track records since when voters have not reached each other, and since when peer URLs have been wrong.
func Track(p *know.Pass) {
	was, next := p.State.Links, model.LinkTracking{}
	for _, l := range p.Cuts() {
		if next.CutSince == nil {
			next.CutSince = map[model.Link]time.Time{}
		}
		next.CutSince[l] = know.TrackSince(was.CutSince[l], p.Now, true)
	}
	for _, m := range p.List.Members {
		if _, wrong := wrongPeerURL(p, m); wrong {
			if next.WrongURLSince == nil {
				next.WrongURLSince = map[model.MemberID]time.Time{}
			}
			next.WrongURLSince[m.ID] = know.TrackSince(was.WrongURLSince[m.ID], p.Now, true)
		}
	}
	p.State.Links = next
}

// wrongPeerURL returns the report of a member's agent that the member's peer URL does not lead to its
// node. It ignores a report whose URL etcd would refuse, or that the member list has outdated.
func wrongPeerURL(p *know.Pass, m model.Member) (model.WrongPeerURL, bool) {
	w := p.View.WrongPeerURL
	if m.ID != p.Own {
		f := p.View.Peers[p.List.Instance(m)]
		if w = f.Value.WrongPeerURL; !f.Known() || f.Value.Member != m.ID {
			return w, false
		}
	}
	inUse := func(o model.Member) bool { return slices.Contains(o.PeerURLs, w.Correct) }
	isCurrent := p.HasList && slices.Contains(m.PeerURLs, w.Listed)
	return w, isCurrent && model.IsPeerURL(w.Correct) && !slices.ContainsFunc(p.List.Members, inUse)
}

// lastingCuts returns the pairs of voters that have had no connection for a time.
func lastingCuts(p *know.Pass, d time.Duration) know.Cuts {
	return slices.DeleteFunc(p.Cuts(), func(l model.Link) bool { return !p.Reached(p.State.Links.CutSince[l].Add(d)) })
}

// urlFix describes a wrong peer URL, and has the command that corrects it on this node.
type urlFix struct {
	cause   string
	command model.Command
}

// fixOf returns false unless a member's peer URL has been wrong for some time, and a voter serves.
func fixOf(p *know.Pass, m model.Member) (urlFix, bool) {
	w, wrong := wrongPeerURL(p, m)
	if !wrong || !p.Reached(p.State.Links.WrongURLSince[m.ID].Add(linkShownAfter)) {
		return urlFix{}, false
	}
	command, serves := p.Etcdctl(model.UpdateMember(m.ID, w.Correct))
	return urlFix{fmt.Sprintf("the peer URL %s of %s does not lead to that node", w.Listed, p.MemberName(m.ID)), command}, serves
}

// LinkFault is a lasting fault of the connections between the members. Agents do not end it.
type LinkFault struct {
	// MayFail is how many of the healthy voters can fail, so that a quorum of the others still reach each other.
	MayFail int
	Reason  model.Reason
	Cause   string
	Step    model.NextStep
}

// FindLinkFault returns zero if no wrong peer URL and no cut between healthy voters is known.
func FindLinkFault(p *know.Pass) LinkFault {
	var f LinkFault
	var causes []string
	cuts := lastingCuts(p, linkShownAfter)
	if len(cuts) > 0 {
		causes = append(causes, p.DescribeCuts(cuts))
		f.Reason, f.Step = model.VotersDisconnected, stepForCut(p, cuts[0])
	}
	for _, m := range p.List.Members {
		fix, wrong := fixOf(p, m)
		if !wrong {
			continue
		}
		if causes = append(causes, fix.cause); f.Step.Kind != model.StepRun {
			f.Reason, f.Step = model.WarnPeerURLWrong, model.Run("Correct the peer URL of "+p.MemberName(m.ID)+". Run as root on this node", fix.command)
		}
	}
	if len(causes) == 0 {
		return LinkFault{}
	}
	f.Cause = strings.Join(causes, "; ")
	f.MayFail = max(0, p.Connected(cuts)-model.Quorum(len(p.List.Voters())))
	return f
}

// stepForCut names the peer port only if TCP connections to it fail. Certificates and proxies also cut links.
func stepForCut(p *know.Pass, cut model.Link) model.NextStep {
	a, _ := p.List.Find(cut.A)
	b, _ := p.List.Find(cut.B)
	first, second := p.List.Instance(a), p.List.Instance(b)
	do := "The cause is unknown. Check the peer certificates of %[1]s and %s, and what lies between them. To read etcd's error, run on %[1]s"
	blocksPort := func(t know.Trouble) bool {
		return t.Kind == know.PeerPortBlocked && (slices.Contains(t.Nodes, first) || slices.Contains(t.Nodes, second))
	}
	if slices.ContainsFunc(p.Troubles, blocksPort) {
		do = "Allow connections to etcd's peer port between %[1]s and %s. To read the error, run on %[1]s"
	}
	if cause := proxyCause(p); cause != "" && (cut.A == p.Own || cut.B == p.Own) {
		return model.Decide("On this node, "+cause+". "+exemptPeers+". For details, run", model.Explain(model.WarnPeerProxy))
	}
	return model.Decide(fmt.Sprintf(do, p.MemberName(cut.A), p.MemberName(cut.B)), EtcdJournal(p)).On(first)
}

// LinkWarnings warns about lasting cuts, and about a wrong peer URL or a proxy of this node's member.
func LinkWarnings(p *know.Pass, warn func(name, format string, args ...any)) {
	proxyWarning(p, warn)
	if cuts := lastingCuts(p, cutWarnsAfter); len(cuts) > 0 {
		warn(string(model.VotersDisconnected), "%s; for the next step, run: quorumd status", p.DescribeCuts(cuts))
	}
	if me, listed := p.List.Find(p.Own); listed {
		if fix, wrong := fixOf(p, me); wrong {
			warn(model.WarnPeerURLWrong, "%s; run as root on this node: %s", fix.cause, fix.command)
		}
	}
}
