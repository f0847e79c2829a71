package model

import (
	"cmp"
	"slices"
	"strings"
)

// TLSStage says how far a member has come from plain text to TLS. Members of neighboring stages work together, so
// a cluster moves in rounds. In each round, each member restarts once, with the next stage.
type TLSStage int

// The stages. The zero value means unknown.
const (
	// TLSNone has no certificates.
	TLSNone TLSStage = iota + 1
	// TLSLoaded serves clients with and without TLS. It can reach a peer port with TLS, but its own has none.
	TLSLoaded
	// TLSPeers also has TLS on its peer port, which cannot serve both.
	TLSPeers
	// TLSOnly refuses plain text.
	TLSOnly
)

// Toward returns the stage after one round on the way to a goal.
func (s TLSStage) Toward(goal TLSStage) TLSStage { return s + TLSStage(cmp.Compare(goal, s)) }

// PeerScheme returns the scheme of the peer URL at this stage.
func (s TLSStage) PeerScheme() string {
	if s >= TLSPeers {
		return "https"
	}
	return "http"
}

// ForNewMember returns the stage at which a member starts whose node has this goal.
func (s TLSStage) ForNewMember(peerURL string, all []InitialMember) TLSStage {
	needsCertificates := slices.ContainsFunc(all, func(m InitialMember) bool { return IsHTTPS(m.PeerURL) })
	switch {
	case IsHTTPS(peerURL):
		return max(s, TLSPeers)
	case s == TLSNone && !needsCertificates:
		return TLSNone
	}
	return TLSLoaded
}

// IsHTTPS reports whether a URL asks for TLS.
func IsHTTPS(url string) bool { return strings.HasPrefix(url, "https://") }

// WithScheme returns a URL with another scheme.
func WithScheme(scheme, url string) string {
	_, rest, _ := strings.Cut(url, "://")
	return scheme + "://" + rest
}

// TLSState is a node's part in turning TLS on or off. Without etcd.tls, it can have only an Obstacle.
type TLSState struct {
	// Goal is what etcd.tls asks for. Runs is what new connections to etcd show, and Next is what its unit would start.
	Goal, Runs, Next TLSStage
	// PeerScheme is what etcd's peer port speaks, or "". Unlike Runs, it is also known while the member does not serve.
	PeerScheme string
	// Obstacle is what an operator must correct on this node before a round.
	Obstacle string
	// Manual reports whether an operator writes etcd's settings. Settings are those that the unit lacks for the next round.
	Manual   bool
	Settings []string
	// Reaches are the peer URLs that respond to a new connection from this node, and whose agents have accepted its
	// certificate. Unreached describes the first failure.
	Reaches   []string
	Unreached string

	// Closed reports whether the member has once served with TLS only, and no round can end that now. The
	// remaining fields are set only for such a member.
	Closed bool
	// Open reports whether its etcd runs with a plain listener anyway.
	Open bool
	// PlainStart is a URL without TLS at which its unit would listen. Rewrites reports whether the agent's own drop-in
	// has gone back, which each start by the agent repairs.
	PlainStart string
	Rewrites   bool
}

// RefusesStart reports whether etcd cannot start until an operator has corrected its unit.
func (t TLSState) RefusesStart() bool { return t.PlainStart != "" && !t.Rewrites }

// PlainStartText says why a closed member does not start with a plain URL.
func PlainStartText(url string) string {
	return "etcd's unit would listen at " + url + ", but this member must refuse plain text: put the newest files back"
}

// HasRound reports whether the member is known to need a further round.
func (t TLSState) HasRound() bool { return t.Goal != 0 && t.Runs != 0 && t.Runs != t.Goal && !t.Open }

// LagsBehind reports whether the member needs a round before another one can take its next. What its unit would
// start after a crash counts, too.
func (t TLSState) LagsBehind(other TLSState) bool {
	if other.Goal > other.Runs {
		return min(t.Runs, t.Next) < other.Runs
	}
	return max(t.Runs, t.Next) > other.Runs
}

// SkipsPhase reports whether TLS is required before the clients could move to it. If a member already refuses plain
// text, they have moved, and the only way is forward.
func (t TLSState) SkipsPhase(oneIsClosed bool) bool {
	return t.Goal == TLSOnly && t.Runs < TLSPeers && !t.Open && !oneIsClosed
}

// Round describes the member's next round, or returns "".
func (t TLSState) Round() string {
	switch {
	case !t.HasRound():
		return ""
	case t.Runs < t.Goal:
		return map[TLSStage]string{TLSNone: "TLS beside plain text for clients", TLSLoaded: "TLS between the members", TLSPeers: "only TLS for clients"}[t.Runs]
	}
	return map[TLSStage]string{TLSOnly: "plain text beside TLS for clients", TLSPeers: "plain text between the members", TLSLoaded: "only plain text for clients"}[t.Runs]
}

// UpdatePeerURL gives the peer URLs of this node's voter the scheme that its etcd speaks.
type UpdatePeerURL struct {
	Member MemberID
	Scheme string
}

func (UpdatePeerURL) Kind() string            { return "update-peer-url" }
func (a UpdatePeerURL) Key() string           { return a.Kind() }
func (UpdatePeerURL) ChangedSources() Sources { return SetOf(SourceMembers, SourceChange) }
func (UpdatePeerURL) VoteCost() VoteCost      { return LeavesVotes }

// RequestRound does what quorumd restart --all does, but only once for a round, and never after a failure. So
// the agents do not repeat a round that an operator has canceled.
type RequestRound struct {
	// Round names the goal and the members.
	Round string
}

func (RequestRound) Kind() string            { return "request-round" }
func (a RequestRound) Key() string           { return a.Kind() + "/" + a.Round }
func (RequestRound) ChangedSources() Sources { return SetOf(SourceLock) }
func (RequestRound) VoteCost() VoteCost      { return LeavesVotes }
