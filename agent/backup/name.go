package backup

// RevisionInName returns the revision in a snapshot's name.
func RevisionInName(name string) (revision int64, known bool) {
	revision = revisionInName(name)
	return revision, revision != 0
}
