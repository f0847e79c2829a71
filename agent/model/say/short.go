package say

import (
	"regexp"
	"slices"
	"strings"
)

// This file has the short forms of the texts that come without marks.

var plainCause = regexp.MustCompile(`(missing permission \w+:\w+)|: ([a-zA-Z/-]+(?: [a-zA-Z/-]+){1,7})$`)

// gist returns why something has failed, if the error says that in a few plain words, such as "connection refused".
func gist(err string) string {
	if found := plainCause.FindStringSubmatch(err); found != nil {
		return found[1] + found[2]
	}
	return ""
}

var (
	// enclosed matches the text in which no sentence ends.
	enclosed = regexp.MustCompile(`"[^"]*"|\B'[^']*'\B|\((?:[^()]|\([^()]*\))*\)`)
	// joint matches what follows a whole clause. That includes a remark at the clause's end.
	joint = regexp.MustCompile(`; |\. |: |, (?:because|so|which) | \(_*\)(?:$|;)`)
)

// labelWords is the length of the longest label, such as "dial tcp 10.0.0.1:443", which is no sentence.
const labelWords = 3

// beginnings returns the whole sentences with which a text begins, the longest one first. Only the first clause can
// lose its explanation. A later one is whole or missing, so that "these are left: a, b" keeps its names.
func beginnings(text string) (all []string) {
	masked := enclosed.ReplaceAllStringFunc(text, func(s string) string {
		return s[:1] + strings.Repeat("_", len(s)-2) + s[len(s)-1:]
	})
	begin, isFirst := 0, true
	for _, at := range joint.FindAllStringIndex(masked, -1) {
		found := masked[at[0]:at[1]]
		endsClause := found == "; " || found == ". "
		if endsClause || isFirst && len(strings.Fields(masked[begin:at[0]])) > labelWords {
			all = append(all, text[:at[0]])
		}
		if strings.HasSuffix(found, ");") {
			all, endsClause = append(all, text[:at[1]-1]), true
		}
		begin, isFirst = at[1], isFirst && !endsClause
	}
	slices.Reverse(all)
	return all
}
