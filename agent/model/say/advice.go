package say

import (
	"slices"
	"unicode/utf8"
)

// FitAdvice is like [Text.Fit] for a text that a person will follow. It only leaves out the openings, names a single
// node once, and counts the nodes of a list. No instruction is lost, so the result can be longer than room.
func (t Text) FitAdvice(room int) string {
	l := layOut(t)
	excess := func() int { return utf8.RuneCountInString(l.String()) - room }
	for i, p := range slices.Backward(l.parts) {
		l.parts[i].leftOut = p.rank == opening && excess() > 0
	}
	if excess() > 0 {
		l.nameOnce()
	}
	for i, p := range l.pieces {
		if len(p.names) > 1 {
			l.takeShortForm(i, excess)
		}
	}
	return l.String()
}

const thatNode = "that node"

// nameOnce replaces each later mention of a node, unless the line also names another one.
func (l *layout) nameOnce() {
	var mentions []*piece
	for i, p := range l.pieces {
		if p.kind == node && l.shows(p.part) {
			mentions = append(mentions, &l.pieces[i])
		}
	}
	if len(mentions) < 2 || slices.ContainsFunc(mentions, func(p *piece) bool { return p.words != mentions[0].words || len(p.words) <= len(thatNode) }) {
		return
	}
	for _, p := range mentions[1:] {
		p.words = thatNode
	}
}
