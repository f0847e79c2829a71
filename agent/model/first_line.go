package model

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// This file keeps the first line of quorumd status short.

// FirstLineLength is the highest number of characters in that line.
const FirstLineLength = 200

// RunbookURL is the address of the runbook. A [Summary] has the anchor of its section.
const RunbookURL = "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md"

// Statement is a text that names one node. Node is empty if the text is about no single node.
type Statement struct {
	Node InstanceID
	Text string
}

// SayOnce joins statements with a separator. Those that differ only in their node become one, which names all
// of these nodes.
func SayOnce(all []Statement, separator string) string {
	const place = "\x00"
	var texts []string
	nodes := map[string][]InstanceID{}
	for _, s := range all {
		text := mapNames(s.Text, []InstanceID{s.Node}, func(string) string { return place })
		if nodes[text] == nil {
			texts = append(texts, text)
		}
		nodes[text] = append(nodes[text], s.Node)
	}
	for i, text := range texts {
		names := ListOf(nodes[text])
		if len(nodes[text]) > 1 && strings.HasPrefix(text, place) {
			text = "each of " + text // the verb is in the singular
		}
		texts[i] = strings.ReplaceAll(text, place, names)
	}
	return strings.Join(texts, separator)
}

// ListOf returns a text such as "a, b and c".
func ListOf(nodes []InstanceID) string {
	var b strings.Builder
	for i, node := range nodes {
		if i == len(nodes)-1 && i > 0 {
			b.WriteString(" and ")
		} else if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(string(node))
	}
	return b.String()
}

// Shorten returns a result of [Summary.Text] with at most room characters. It gives up what matters least first,
// and stops as soon as the text fits. The parameter nodes has the names that can occur in the text.
func Shorten(text string, room int, nodes []InstanceID) string {
	fits := func() bool { return utf8.RuneCountInString(text) <= room }
	for _, shorten := range []func() string{
		func() string { return withoutOutlook(text) },
		func() string { return countLists(text, nodes) },
		func() string {
			return mapNames(text, nodes, func(name string) string { return cutMiddle(name, shortName) })
		},
	} {
		if fits() {
			return text
		}
		text = shorten()
	}
	// The first clause is the cause that the second line is about.
	clauses := splitClauses(text)
	if text = clauses[0]; !fits() {
		return cutMiddle(withoutAside(onlyCause(text), room), room)
	}
	for _, next := range clauses[1:] {
		left := room - utf8.RuneCountInString(text+"; ")
		switch {
		case utf8.RuneCountInString(next) <= left:
			text += "; " + next
		case left >= shortClause:
			return text + "; " + cutMiddle(next, left)
		default:
			return text
		}
	}
	return text
}

// withoutAside removes a closing remark in parentheses from a text that is too long, if the statement before it
// needs most of the room. A cut in the middle would join two halves that make no sense.
func withoutAside(text string, room int) string {
	statement, _, found := strings.Cut(text, " (")
	length, isClosing := utf8.RuneCountInString(statement), found && strings.HasSuffix(text, ")")
	if isClosing && utf8.RuneCountInString(text) > room && length <= room && length > room*2/3 {
		return statement
	}
	return text
}

// shortClause is the length below which the rest of a clause says nothing.
const shortClause = 40

// onlyCause removes the number of voters before a cause, and the node that reports it if the cause names that node.
func onlyCause(text string) string {
	head, cause, found := strings.Cut(text, ": ")
	isCount := strings.HasSuffix(head, " voters are healthy") || strings.HasSuffix(head, " voters")
	if found && (isCount || head == noWrites) {
		text = cause
	}
	if node, cause, found := strings.Cut(text, " reports: "); found && strings.Contains(cause, node) {
		return cause
	}
	return text
}

// shortName leaves an instance id whole.
const shortName = 20

// withoutOutlook removes what the state and the number of healthy voters already say.
func withoutOutlook(text string) string {
	head, cause, found := strings.Cut(text, ": ")
	count := strings.TrimPrefix(head, stillQuorum)
	if count, _, hasOutlook := strings.Cut(count, ", "); found && hasOutlook && isOutlook(head) {
		return count + ": " + cause
	}
	return text
}

func isOutlook(head string) bool {
	return slices.ContainsFunc([]string{noOutage, stopsWithNext, stopsAnyMoment}, func(end string) bool { return strings.HasSuffix(head, end) })
}

// splitWord separates a word from the punctuation around it.
func splitWord(word string) (before, core, after string) {
	rest := strings.TrimLeft(word, "(")
	core = strings.TrimRight(rest, ",;:.)")
	return word[:len(word)-len(rest)], core, rest[len(core):]
}

// mapNames replaces each word that is the name of a node.
func mapNames(text string, nodes []InstanceID, replace func(name string) string) string {
	words := strings.Split(text, " ")
	for i, word := range words {
		if before, name, after := splitWord(word); name != "" && slices.Contains(nodes, InstanceID(name)) {
			words[i] = before + replace(name) + after
		}
	}
	return strings.Join(words, " ")
}

// countLists replaces each list of three or more nodes by its first node and their number.
func countLists(text string, nodes []InstanceID) string {
	words := strings.Split(text, " ")
	isNode := func(i int) bool {
		if i >= len(words) {
			return false
		}
		_, name, _ := splitWord(words[i])
		return slices.Contains(nodes, InstanceID(name))
	}
	for first := 0; first < len(words); first++ {
		last := first
		for isNode(last) && strings.HasSuffix(words[last], ",") && isNode(last+1) {
			last++
		}
		more := last - first
		if isNode(last+2) && words[last+1] == "and" && more > 0 {
			last, more = last+2, more+1
		}
		if more >= 2 {
			_, _, after := splitWord(words[last])
			words = slices.Replace(words, first, last+1, fmt.Sprintf("%s and %d more%s", strings.TrimSuffix(words[first], ","), more, after))
		}
	}
	return strings.Join(words, " ")
}

// splitClauses splits a text at the semicolons outside of parentheses.
func splitClauses(text string) (clauses []string) {
	depth, begin := 0, 0
	for i, r := range text {
		switch {
		case r == '(':
			depth++
		case r == ')':
			depth = max(0, depth-1)
		case depth == 0 && strings.HasPrefix(text[i:], "; "):
			clauses, begin = append(clauses, text[begin:i]), i+len("; ")
		}
	}
	return append(clauses, text[begin:])
}

// cutMiddle keeps both ends of a text, because an error begins with what has failed, and ends with why.
func cutMiddle(text string, room int) string {
	const gap = "..."
	runes := []rune(text)
	if len(runes) <= room {
		return text
	}
	keep := max(0, room-len(gap))
	tail := keep / 3
	return string(runes[:keep-tail]) + gap + string(runes[len(runes)-tail:])
}
