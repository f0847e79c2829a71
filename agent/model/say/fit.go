package say

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// TooLong stands for a text of which no short form fits.
const TooLong = "the cause is too long for this line, and is in the details of quorumd status"

// Fit returns a whole sentence of at most room characters, or else [TooLong]. It leaves out the parts that the phrases
// mark, and takes the short form of a value. It never cuts.
func (t Text) Fit(room int) string {
	l := layOut(t)
	excess := func() int { return utf8.RuneCountInString(l.String()) - room }
	if excess() <= 0 {
		return l.String()
	}
	l.rankByNodes()
	for i := range l.parts {
		l.parts[i].leftOut = true
	}
	for i, p := range l.pieces {
		if p.kind == node && p.names == nil && len(p.words) > room*2/3 && excess() > 0 { // it would displace the cause
			l.pieces[i].words = aNode
		}
	}
	if !l.shorten(0, excess, detail, failure) && !l.shorten(0, excess, node) {
		return TooLong
	}
	for r := aside; r <= filler; r++ {
		for i, p := range l.parts {
			if p.rank == r && i > 0 {
				l.parts[i].leftOut = false
				l.parts[i].leftOut = !l.shorten(i, excess, detail, failure)
			}
		}
		if r == otherNode {
			l.pointToOtherNodes(excess)
		}
	}
	return l.String()
}

// rankByNodes gives less weight to an aside that repeats a node, and more to a later clause that adds one.
func (l *layout) rankByNodes() {
	for _, p := range l.pieces {
		if p.kind != node || p.part == 0 {
			continue
		}
		isNamedAnyway := slices.ContainsFunc(l.pieces, func(o piece) bool { return o.part == 0 && o.isOrLists(p.words) })
		switch part := &l.parts[p.part]; {
		case part.rank == aside && isNamedAnyway:
			part.rank = filler
		case part.rank == laterClause && !isNamedAnyway:
			part.rank = max(otherNode, l.parts[part.parent].rank)
		}
	}
}

// pointToOtherNodes ends the line with the nodes whose clauses do not fit, as far as their names do.
func (l *layout) pointToOtherNodes(excess func() int) {
	lead := "; see also "
	for _, p := range l.pieces {
		part := l.parts[p.part]
		isShown := func(o piece) bool { return l.shows(o.part) && o.isOrLists(p.words) }
		isMissing := p.kind == node && part.rank == otherNode && !part.lacksValue && !slices.ContainsFunc(l.pieces, isShown)
		if isMissing && excess()+len(lead+p.words) <= 0 {
			l.write(0, phrase, lead)
			l.write(0, node, p.words)
			lead = ", "
		}
	}
}

// shorten gives short forms to the values of these kinds in a part, the last one first, until the line fits. It reports
// whether it does.
func (l *layout) shorten(part int, excess func() int, kinds ...string) bool {
	for i, p := range slices.Backward(l.pieces) {
		if p.part == part && slices.Contains(kinds, p.kind) {
			l.takeShortForm(i, excess)
		}
	}
	return excess() <= 0
}

// takeShortForm gives a piece the best form with which the line fits, or else its shortest one.
func (l *layout) takeShortForm(i int, excess func() int) {
	for _, form := range l.pieces[i].shortForms() {
		if excess() > 0 && len(form) < len(l.pieces[i].words) {
			l.pieces[i].words = form
		}
	}
}

func (p piece) isOrLists(name string) bool {
	return p.kind == node && p.words == name || slices.Contains(p.names, Node(name))
}

const aNode = "a node"

// shortForms returns what can stand for a value, the best one first.
func (p piece) shortForms() (all []string) {
	switch {
	case p.kind == failure && gist(p.words) != "":
		return []string{gist(p.words)}
	case p.kind != node:
		return shortSentences(p.words)
	case len(p.names) < 2:
		return []string{aNode}
	}
	var names []string
	for _, name := range p.names {
		names = append(names, name.words)
	}
	for n := len(names) - 2; n > 0; n-- { // a list begins with the voters that fail
		all = append(all, fmt.Sprintf("%s and %d other nodes", strings.Join(names[:n], ", "), len(names)-n))
	}
	return append(all, fmt.Sprintf("%d nodes", len(names)))
}
