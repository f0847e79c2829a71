package backup

import (
	"path"
	"strconv"
	"strings"
)

// RevisionInName returns the revision with which the last part of a snapshot's name begins.
func RevisionInName(name string) (revision int64, known bool) {
	digits, _, _ := strings.Cut(path.Base(name), "-")
	revision, err := strconv.ParseInt(digits, 10, 64)
	return revision, err == nil
}
