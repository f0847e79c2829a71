package phrases

import (
	"regexp"
	"strings"

	"github.com/quorumd/quorumd/agent/model/say"
)

// brokenOff matches a gap in a sentence, a mark, and an end at which no sentence ends.
var brokenOff = regexp.MustCompile(`\.\.\.|…|  |\(\)|[{}<>]| [,;:)]|[,;:] ?[,;:]|([,;:(]| (and|but|because|so|of|on|the|a|to|with)) ?$`)

// IsWhole reports whether a line of quorumd status has only whole sentences.
func IsWhole(line string) bool {
	return line != say.TooLong && !brokenOff.MatchString(line) && strings.Count(line, "(") == strings.Count(line, ")")
}
