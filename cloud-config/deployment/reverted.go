package deployment

import (
	"cmp"
	"context"
	"os/exec"
	"slices"
	"strings"
)

// withReverted adds the revisions that git revert has taken from the file, so that the machines accept the undo as a
// further change. Only Git can tell that from an older copy, whose commits have never had these lines.
func (h history) withReverted(ctx context.Context, dir string) history {
	// Without Git or a repository, the output is empty, and nothing was reverted.
	patches, _ := exec.CommandContext(ctx, "git", "-C", dir, "log", "--reverse", "--patch", "--format=", "--no-color", "--no-ext-diff", "--no-textconv", "--", historyFile).Output()
	for line := range strings.Lines(string(patches)) {
		added, isAdded := strings.CutPrefix(line, "+")
		fields := strings.Fields(added)
		if !isAdded || len(fields) != 3 || slices.Contains(h.ids(), fields[0]) {
			continue
		}
		r := revision{fields[0], fields[1], fields[2]}
		// A line without a predecessor is from another cluster that has had this path.
		if slices.ContainsFunc(h, func(before revision) bool { return before.next(r.Settings, r.Secrets) == r }) {
			h = append(slices.Clone(h), r)
			slices.SortStableFunc(h, func(a, b revision) int { return cmp.Compare(numberOf(a.ID), numberOf(b.ID)) })
		}
	}
	return h
}
