// Package say keeps a sentence as data until it is printed: a phrase, and typed values such as nodes and figures.
// So a sentence can be shortened, merged with others, and shown on another node without regard to its wording.
//
// A text that another node can show speaks of its own node only by a mark, in a [Phrase] or with [Detailf]. No
// node changes the words of a [Detail] or an [Error]. Agents publish some texts only as printed sentences, in which
// [FromSentence] looks for "this node" and "this instance", so a mark has one of these two names.
package say

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Phrase is a sentence, or a part of one, with these marks:
//
//	{node}       the first value of the kind node; {node2} is the second one
//	{text}       another sentence
//	{this node}  these words, or the node's name if another node shows the sentence
//	[aside]      left out if one of its values is empty, or if the line is too long
//	<opening>    left out before the asides are; an opening within another one is left out first of all
//
// Advice keeps its asides, and loses only openings. These can stand anywhere in it.
type Phrase string

// With returns the sentence with its values. It drops the values that the phrase does not take, so that they
// cannot make two equal sentences differ.
func (p Phrase) With(values ...Text) Text {
	if OnMissingValue != nil {
		p.checkValues(values)
	}
	if p == "{text}" {
		t, _ := valueFor("text", values, Text{})
		return t
	}
	given := map[string]int{}
	unused := func(v Text) bool {
		given[v.mark()]++
		return given[v.mark()] > p.takes(v.mark())
	}
	return newText(phrase, string(p), slices.DeleteFunc(slices.Clone(values), unused))
}

// OnMissingValue is called for each mark that gets no value and cannot be left out. Tests set it, to fail
// (test/kit/phrases). An agent prints the mark instead, because a wrong sentence must not stop it.
var OnMissingValue func(p Phrase, mark string)

func (p Phrase) checkValues(values []Text) {
	depth := 0
	for i, c := range p {
		switch c {
		case '[', '<':
			depth++
		case ']', '>':
			depth--
		case '{':
			name, _, _ := strings.Cut(string(p[i+1:]), "}")
			if _, found := valueFor(name, values, Text{}); !found && depth == 0 {
				OnMissingValue(p, name)
			}
		}
	}
}

// takes returns how many values of a kind the phrase needs.
func (p Phrase) takes(kind string) (n int) {
	for _, rest, found := strings.Cut(string(p), "{"); found; _, rest, found = strings.Cut(rest, "{") {
		name, _, _ := strings.Cut(rest, "}")
		if k, number := splitMark(name); k == kind {
			n = max(n, number)
		}
	}
	return n
}

// splitMark returns the kind of a mark, and which value of this kind fills it. The first one is 1.
func splitMark(name string) (kind string, number int) {
	if kind = strings.TrimRight(name, "23456789"); kind != name {
		return kind, int(name[len(kind)] - '0')
	}
	return name, 1
}

// Text is a sentence or a value. The zero Text is empty. Texts can be compared with ==.
type Text struct {
	kind   string
	words  string
	values interface{ list() []Text } // a chain of cells, because a slice cannot be compared
}

// The kinds that are not printed as they are.
const (
	phrase  = ""
	clauses = "clauses" // its words are the separator
	from    = "from"    // its values are a node, and what that node has said
	detail  = "detail"  // its values stand before its words
	failure = "error"
	node    = "node"
	nodes   = "nodes" // its words stand before the last name
)

// mark returns the name of the marks that a value fills.
func (t Text) mark() string {
	if t.kind == phrase || t.kind == clauses || t.kind == from || t.kind == detail {
		return "text"
	}
	return t.kind
}

type cell struct {
	last   Text
	before interface{ list() []Text }
}

func (c cell) list() []Text { return append(Text{values: c.before}.list(), c.last) }

func (t Text) list() []Text {
	if t.values == nil {
		return nil
	}
	return t.values.list()
}

func newText(kind, words string, values []Text) Text {
	t := Text{kind: kind, words: words}
	for _, v := range values {
		t.values = cell{v, t.values}
	}
	return t
}

// The values. Each one fills the mark with its name in lower case.
func Node[S ~string](name S) Text   { return Text{kind: node, words: string(name)} }
func Name[S ~string](name S) Text   { return Text{kind: "name", words: string(name)} }
func Reason[S ~string](word S) Text { return Text{kind: "reason", words: string(word)} }
func Group(name string) Text        { return Text{kind: "group", words: name} }
func Unit(name string) Text         { return Text{kind: "unit", words: name} }
func File(path string) Text         { return Text{kind: "file", words: path} }
func Command(line string) Text      { return Text{kind: "command", words: line} }
func ID(id fmt.Stringer) Text       { return Text{kind: "id", words: id.String()} }
func Count[N ~int | ~int64](n N) Text {
	return Text{kind: "count", words: strconv.FormatInt(int64(n), 10)}
}
func Size(bytes int64) Text {
	return Text{kind: "size", words: fmt.Sprintf("%.1f MB", float64(bytes)/1e6)}
}
func Duration(d time.Duration) Text { return Text{kind: "duration", words: d.String()} }
func Time(t time.Time) Text         { return Text{kind: "time", words: t.UTC().Format(time.DateTime)} }

// Nodes fills {nodes} with "a, b and c", and Commas fills it with "a, b, c".
func Nodes[S ~string](names []S) Text  { return listOf(names, " and ") }
func Commas[S ~string](names []S) Text { return listOf(names, ", ") }

func listOf[S ~string](names []S, last string) Text {
	t := Text{kind: nodes}
	for _, name := range names {
		t.words, t.values = last, cell{Node(name), t.values}
	}
	return t
}

// Error fills {error}. Its short form is its cause, if that has plain words.
func Error(text string) Text { return Text{kind: failure, words: text} }

// Join puts semicolons between the texts that are not empty. A short line leaves out the later ones.
func Join(all ...Text) Text { return JoinBy("; ", all...) }

// JoinBy is like Join, with another separator.
func JoinBy(separator string, all ...Text) Text {
	if all = slices.DeleteFunc(slices.Clone(all), Text.IsEmpty); len(all) == 0 {
		return Text{}
	}
	return newText(clauses, separator, all)
}

// From returns a text that a node has said, as other nodes must show it.
func (t Text) From(name string) Text {
	if t.IsEmpty() {
		return t
	}
	return newText(from, "", []Text{Node(name), t})
}

func (t Text) IsEmpty() bool     { return t.words == "" && t.values == nil }
func (t Text) Equal(o Text) bool { return t == o }

// Has reports whether the text, or a part of it, was made from a phrase.
func (t Text) Has(p Phrase) bool {
	return t.kind == phrase && t.words == string(p) || slices.ContainsFunc(t.list(), func(v Text) bool { return v.Has(p) })
}

// Statement is a text about one node. Node is empty if the text is about no single node.
type Statement struct {
	Node string
	Text Text
}

// Merge makes one text of the statements that differ only in their node. It names all of these nodes.
func Merge(all []Statement) []Text {
	anyNode := Node("\x00")
	var shapes []Text
	subjects := map[Text][]string{}
	for _, s := range all {
		shape := s.Text.replace(Node(s.Node), anyNode)
		if subjects[shape] == nil {
			shapes = append(shapes, shape)
		}
		subjects[shape] = append(subjects[shape], s.Node)
	}
	for i, shape := range shapes {
		names := Nodes(subjects[shape])
		names.kind = node // it takes the place of one node
		shapes[i] = shape.replace(anyNode, names)
		if len(subjects[shape]) > 1 && strings.HasPrefix(shape.String(), anyNode.words) {
			shapes[i] = Phrase("each of {text}").With(shapes[i]) // the verb is in the singular
		}
	}
	return shapes
}

func (t Text) replace(old, with Text) Text {
	switch {
	case t == old:
		return with
	case t.kind == nodes:
		return t
	}
	values := t.list()
	for i, v := range values {
		values[i] = v.replace(old, with)
	}
	return newText(t.kind, t.words, values)
}

// Tree is a Text as agents publish it. It contains its phrases, so an agent can show the problems of a later release.
type Tree struct {
	Kind   string `json:"kind,omitempty"`
	Words  string `json:"words,omitempty"`
	Values []Tree `json:"values,omitempty"`
}

func (t Text) Tree() Tree {
	tree := Tree{Kind: t.kind, Words: t.words}
	for _, v := range t.list() {
		tree.Values = append(tree.Values, v.Tree())
	}
	return tree
}

func (tree Tree) Text() Text {
	var values []Text
	for _, v := range tree.Values {
		values = append(values, v.Text())
	}
	return newText(tree.Kind, tree.Words, values)
}
