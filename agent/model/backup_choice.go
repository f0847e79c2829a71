package model

// BackupChoice is the backup with the newest data of a chain of clusters. The agent restores it, and
// quorumd recover offers it.
type BackupChoice struct {
	// First is the cluster at which the search has begun. Last is the newest cluster of its chain that has
	// started. The group's tag must name Last before a restore begins.
	First, Last ClusterID
	// Backup is zero if the chain has no usable backup.
	Backup StoredSnapshot
	// Broken says why the end of the chain is unknown. It is empty if the end is known.
	Broken string
	// Several reports whether the group has no tag, and the store has more than one chain.
	Several bool
	// Break is set if the data of the backup's cluster went back, so that an earlier backup can be the right one.
	Break Break
}

// ChooseBackup follows the chain of clusters from the cluster in the group's tag to its end, and returns
// the newest backup there. If the tag is missing, tagged is 0, and ChooseBackup uses the chain that ran
// last.
func (h History) ChooseBackup(tagged ClusterID) BackupChoice {
	c := BackupChoice{First: tagged}
	if ends := h.Ends(); tagged == 0 && len(ends) > 0 {
		c.First, c.Several = ends[0], len(ends) > 1
	}
	_, c.Broken = h.Chain(c.First)
	c.Last = h.Newest(c.First)
	c.Backup = h.BackupFor(c.Last)
	c.Break = h[c.Backup.Cluster()].Break
	return c
}

// Found reports whether the chain has a usable backup.
func (c BackupChoice) Found() bool { return c.Backup.Name != "" }

// EndKnown reports whether the store shows where the chain ends.
func (c BackupChoice) EndKnown() bool { return c.Broken == "" }

// Is reports whether s is the chosen backup.
func (c BackupChoice) Is(s StoredSnapshot) bool { return s.Name == c.Backup.Name }

// NeedsOtherCluster reports whether an operator must add --other-cluster to restore s. Without the flag,
// only the chosen backup and the backups of the newest cluster are allowed.
func (c BackupChoice) NeedsOtherCluster(s StoredSnapshot) bool {
	ofNewestCluster := c.Last != 0 && s.Cluster() == c.Last
	return !c.Is(s) && !ofNewestCluster
}

// HasAllWrites reports whether s contains all writes of the chain. The final backup of an older cluster
// lacks the writes of the later ones.
func (c BackupChoice) HasAllWrites(s StoredSnapshot) bool {
	return s.Final && c.Is(s) && c.Backup.Final
}
