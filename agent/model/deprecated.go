package model

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/quorumd/quorumd/agent/internal/problem"
	"github.com/quorumd/quorumd/agent/internal/say"
)

// This file keeps the released names that work on finished sentences. The agent does not use them.

// Advice has the texts that differ between the platforms. In each, {1} and {2} stand for the values.
type Advice struct {
	VoterCount, ReadingGroup, VotersLost, Refrain, MayReboot, Unresponsive, AwaitStart Phrase
	AwaitVoter, FindVoter, QuorumLost, WithoutUnit, NewVolume, MovedVolume             Phrase
}

var platformAdvice = [...]*Advice{adviceOn(problem.AWS), adviceOn(problem.Static), adviceOn(problem.Owner)}

func adviceOn(on problem.Platform) *Advice {
	marks := strings.NewReplacer("{count}", "{1}", "{count2}", "{2}", "{node}", "{1}", "{text}", "{1}", "{command}", "{1}", "{this instance}", "this instance")
	words := func(v problem.Varied) Phrase { return Phrase(marks.Replace(string(v.On(on)))) }
	do := func(s *problem.Step) Phrase { return words(problem.Varied{AWS: s.On(on).Do}) }
	return &Advice{words(problem.VoterCount), words(problem.ReadingGroup), words(problem.VotersLost), words(problem.Refrain),
		do(problem.VoterSilent.Step), do(problem.CheckMachine), do(problem.OnlyAgentRuns.Step), do(problem.VotersMissing.Step), do(problem.FindVoter),
		do(problem.QuorumLost.Step), words(problem.WithoutUnit), words(problem.NewVolume), words(problem.MovedVolume)}
}

// Phrase is a text in which {1} and {2} stand for values.
type Phrase string

// With returns the text with its values.
func (p Phrase) With(values ...string) string {
	var pairs []string
	for i, v := range values {
		pairs = append(pairs, "{"+strconv.Itoa(i+1)+"}", v)
	}
	return strings.NewReplacer(pairs...).Replace(string(p))
}

// Voters returns VoterCount with its values.
func (a *Advice) Voters(have, want int) string {
	return a.VoterCount.With(strconv.Itoa(have), strconv.Itoa(want))
}

// Statement is a text that names one node. Node is empty if the text is about no single node.
type Statement struct {
	Node InstanceID
	Text string
}

// SayOnce joins statements with a separator. Those that differ only in their node become one.
func SayOnce(all []Statement, separator string) string {
	var statements []say.Statement
	for _, s := range all {
		var words []say.Text
		for word := range strings.FieldsSeq(s.Text) {
			name := strings.TrimRight(word, ",;:.")
			if name == string(s.Node) {
				words = append(words, say.Phrase("{node}{name}").With(say.Node(name), say.Name(word[len(name):])))
			} else {
				words = append(words, say.Name(word))
			}
		}
		statements = append(statements, say.Statement{Node: string(s.Node), Text: say.JoinBy(" ", words...)})
	}
	return say.JoinBy(separator, say.Merge(statements)...).String()
}

// ListOf returns a text such as "a, b and c".
func ListOf(nodes []InstanceID) string { return say.Nodes(nodes).String() }

// Shorten returns whole words of a text, with at most room characters.
func Shorten(text string, room int, _ []InstanceID) string { return say.Detail(text).Fit(room) }

// LeftToOwner replaces a step that needs etcd's unit, or that lets the agents change the members.
func (s NextStep) LeftToOwner() NextStep {
	node := say.Node(cmp.Or(s.Node, "each node"))
	switch kind, args := ParseCommand(s.Command); {
	case kind == CmdForceElection, slices.Equal(args, []string{NoUnit}):
		return Config{}.Advise(problem.OwnerRestarts, node).On(s.Node)
	case kind == CmdRejoin, kind == CmdRemove:
		return Config{}.Advise(problem.OwnerReplaces, node).On(s.Node)
	}
	return s
}
