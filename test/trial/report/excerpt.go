package report

import (
	"fmt"
	"regexp"
	"strings"
)

const (
	hidden = "HIDDEN"
	// An excerpt has the last lines of a text, and of the earlier problems the first and the last ones.
	lastLines, problemLines = 150, 30
	longestLine             = 2000
)

// secretPatterns match what must stay out of a report. The first group of a match stays.
var secretPatterns = []*regexp.Regexp{
	// A key without its end is hidden up to the end of the text.
	regexp.MustCompile(`(?s)()-----BEGIN [A-Z ]*PRIVATE KEY-----(?:.*?-----END [A-Z ]*PRIVATE KEY-----|.*)`),
	regexp.MustCompile(`()AGE-SECRET-KEY-[0-9A-Z-]+`),
	// The account's id can be computed from the id of an access key, a role or a user.
	regexp.MustCompile(`()\bA(?:KIA|SIA|ROA|IDA|IPA)[0-9A-Z]{16,}`),
	regexp.MustCompile(`(?i)((?:secret_?access_?key|session_?token|security-token|signature|password|authorization failure message)\\?"?\s?[:=]\s?\\?"?)[\w/+=%-]{8,}`),
	// This token opens nothing, but a user who checks the report cannot know that.
	regexp.MustCompile(`(?i)(cluster[_-]token(?:","variable-value)?"?[:=]"?)[\w-]{8,}`),
	regexp.MustCompile(`(://)[^/\s:@]+:[^/\s@]+@`),
	// The name of a user or a session is often an address for mail.
	regexp.MustCompile(`(:(?:assumed-role/[^/\s]+|user)/)[^\s"]*@[^\s"]+`),
	regexp.MustCompile(`(\b|%3A)\d{12}\b`),
}

var (
	controls = regexp.MustCompile(`\x1b\[[0-9;?]*[A-Za-z]|[\x00-\x08\x0b-\x1f]`)
	problem  = regexp.MustCompile(`(?i)error|warn|fail|fatal|panic|denied|refused|unauthorized|not authorized|timed out|emergency`)
	digits   = regexp.MustCompile(`\d+`)
)

func mask(text string) string {
	for _, p := range secretPatterns {
		text = p.ReplaceAllString(text, "${1}"+hidden)
	}
	return text
}

// excerpt shortens a text. It masks the text first, because a part of a secret would match no pattern.
func excerpt(text string) string {
	lines := strings.Split(strings.TrimSpace(mask(controls.ReplaceAllString(strings.ToValidUTF8(text, "?"), ""))), "\n")
	for i, line := range lines {
		if len(line) > longestLine {
			lines[i] = line[:max(0, strings.LastIndexByte(line[:longestLine], ' '))] + " [...]"
		}
	}
	cut := len(lines) - lastLines
	if cut <= problemLines {
		return strings.Join(lines, "\n")
	}
	// A problem that repeats itself, only with other times, must not displace its cause.
	var problems []string
	seen := map[string]bool{}
	for _, line := range lines[:cut] {
		if kind := digits.ReplaceAllString(line, ""); !seen[kind] && problem.MatchString(line) {
			seen[kind], problems = true, append(problems, line)
		}
	}
	if len(problems) > 2*problemLines {
		problems = append(append(problems[:problemLines], "[...]"), problems[len(problems)-problemLines:]...)
	}
	return fmt.Sprintf("[Of the first %d lines, only those that look like a new problem:]\n%s\n[The last %d lines:]\n%s",
		cut, strings.Join(problems, "\n"), lastLines, strings.Join(lines[cut:], "\n"))
}
