package upload

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// Agent is the agent of this node, from which the uploads learn, and to which they report.
type Agent interface {
	// View returns the observations on which the newest decision is based.
	View() model.View
	// Findings returns what comparisons have shown about the members' data.
	Findings() model.Findings
	// Replaced returns the clusters that a restore on this node could not link to a cluster.
	Replaced(model.ClusterID) ([]model.ClusterID, error)

	// BackupMade gets each snapshot that [Backups.Backup] has not made.
	BackupMade(backuprules.LastBackup)
	// BackupMarked gets the name of a backup that a review has marked, and the newest one without a mark.
	BackupMarked(name string, good backuprules.LastBackup)
	// LogChecked gets the result of each check of the stored log, and each loss of the newest snapshot, without its time.
	LogChecked(model.LogCheck)

	// SeenBreak returns the last break that the node has seen without the store, or zero.
	SeenBreak() model.Break
	// ContinuesElsewhere reports whether other voters still serve the history that the node's member has left.
	ContinuesElsewhere() bool
	// FoundBreaks gets each result of [Backups.CheckHistory] that is not empty.
	FoundBreaks([]model.Break)

	Claims
}
