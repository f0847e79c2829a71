package model

import (
	"slices"
	"time"
)

// ReviewKey is the key in View.Outcomes for a failure to store what is known about the backups.
const ReviewKey = "backup/review"

// Evidence is what an agent knows about the data in the backups of a cluster.
type Evidence struct {
	Cluster ClusterID
	// Findings lacks the voter that is left alone after a dispute, because the cluster continues with
	// its data.
	Findings Findings
	// Compared is the newest comparison of any agent, or zero.
	Compared ComparisonReport
	// Alarm reports whether a member shows a CORRUPT alarm.
	Alarm bool
	// Review reports whether this agent must write the consequences to the backup store.
	Review bool
}

// sameComparison is by how much the beginning of one comparison can differ in two decisions. Other agents
// report its age, and each report is a little late.
const sameComparison = 2 * time.Second

// Same reports whether two values mean the same for each backup.
func (e Evidence) Same(o Evidence) bool {
	return e.Review == o.Review && e.SameSuspects(o) && slices.Equal(e.Findings, o.Findings) &&
		e.Compared.Began.Sub(o.Compared.Began).Abs() < sameComparison
}

// SameSuspects reports whether two values distrust the data of the same members.
func (e Evidence) SameSuspects(o Evidence) bool {
	same := func(s DataState) bool { return slices.Equal(e.Findings.In(s), o.Findings.In(s)) }
	return e.Cluster == o.Cluster && e.Alarm == o.Alarm && same(DataWrong) && same(DataDisputed)
}
