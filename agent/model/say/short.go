package say

import (
	"regexp"
	"slices"
	"strings"
)

// This file has the short forms of the texts that come without marks.

var (
	permission = regexp.MustCompile(`missing permission \w+:\w+`)
	plainEnd   = regexp.MustCompile(`: ([a-zA-Z/-]+(?: [a-zA-Z/-]+){1,7})$`)
	// fails tells a cause from advice, with which an error can also end.
	fails = regexp.MustCompile(`\b(denied|refused|error|no|not|exists|timeout|timed out|exceeded|unreachable|invalid|too many|read-only|in use|reset)\b`)
)

// gist returns why something has failed, if the error says that in a few plain words, such as "connection refused".
func gist(err string) string {
	if found := plainEnd.FindStringSubmatch(err); found != nil && fails.MatchString(found[1]) && !permission.MatchString(err) {
		return found[1]
	}
	return permission.FindString(err)
}

var (
	// enclosed matches a quotation or a remark, in which no sentence ends.
	enclosed = regexp.MustCompile(`"[^"]*"|\B'[^']*'\B| \((?:[^()]|\([^()]*\))*\)`)
	// joint matches what follows a whole clause.
	joint = regexp.MustCompile(`; |\. |: |, (?:because|so|which) `)
)

// shortSentences returns the whole sentences that can stand for a text, the longest one first. They lack its
// remarks in parentheses, or its last clauses.
func shortSentences(text string) []string {
	plain := enclosed.ReplaceAllStringFunc(text, func(s string) string {
		if s[0] == ' ' {
			return ""
		}
		return s
	})
	all := slices.Concat(beginnings(text), beginnings(plain))
	slices.SortStableFunc(all, func(a, b string) int { return len(b) - len(a) })
	return all
}

// labelWords is the length of the longest label, such as "dial tcp 10.0.0.1:443", which is no sentence.
const labelWords = 3

// beginnings returns a text, and each sentence with which it begins. Only the first clause can lose its explanation.
// A later one is whole or missing, so that "these are left: a, b" keeps its names.
func beginnings(text string) []string {
	masked := enclosed.ReplaceAllStringFunc(text, func(s string) string { return strings.Repeat("_", len(s)) })
	var all []string
	begin, isFirst := 0, true
	for _, at := range joint.FindAllStringIndex(masked, -1) {
		endsClause := masked[at[0]] == ';' || masked[at[0]] == '.'
		if endsClause || isFirst && len(strings.Fields(masked[begin:at[0]])) > labelWords {
			all = append(all, text[:at[0]])
		}
		begin, isFirst = at[1], isFirst && !endsClause
	}
	if cause := gist(text); cause != "" && isFirst && all != nil { // a step that has failed keeps its cause
		all = append(all[:1], all[0]+": "+cause)
	}
	return append(all, text)
}
