package explain

import (
	"slices"
	"strings"
)

// alsoWarnings are the warnings whose description is in another table than [Warnings], because they are
// also reasons, or exist only on one platform.
var alsoWarnings = []string{
	"ChangeFailed", "ClusterReplaced", "CorruptAlarm", "DataDiffers", "DowngradeEnabled", "GroupUnavailable", "ListDiffers", "ListUnavailable", "LowDiskSpace", "MemberUnstable",
	"NoLeader", "NoSpaceAlarm", "RebootDidNotHelp", "TagConflict", "UnlistedVoter", "VotersDisconnected",
}

// WarningNames returns the names of all warnings that an agent can report.
func WarningNames() (names []string) {
	for _, e := range entries {
		if e.Topic == Warnings || slices.Contains(alsoWarnings, e.Name) {
			names = append(names, e.Name)
		}
	}
	return names
}

// WarningName returns the present name of a warning. The word can be the name in an earlier release,
// and in upper or lower case. It returns false if the word names no warning.
func WarningName(word string) (string, bool) {
	old := FindOld(word)
	for _, name := range WarningNames() {
		if strings.EqualFold(name, word) || slices.ContainsFunc(old, func(e Entry) bool { return e.Name == name }) {
			return name, true
		}
	}
	return "", false
}
