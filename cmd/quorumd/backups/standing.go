package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// WhyMarked returns why the data of a marked backup can be wrong.
func WhyMarked(s backup.Snapshot) string {
	member := "member " + s.Member.String()
	if s.Member == 0 {
		member = "a member that can have made it"
	}
	switch s.Mark {
	case backup.MarkAlarm:
		return "etcd had raised a CORRUPT alarm when it was made"
	case backup.MarkDisputed:
		return "the data of " + member + " has differed from that of another member, and no majority decided"
	case backup.MarkCopy:
		return fmt.Sprintf("it keeps the copy of %s at revision %d, from a difference that no majority decided", madeBy(s), s.Revision)
	case backup.MarkWrong:
		return "the data of " + member + " has differed from that of the majority"
	}
	return fmt.Sprintf("its mark is %.40q", s.Mark)
}

// WarnIfMarked prints a warning if the data of a backup can be wrong.
func WarnIfMarked(u *cli.UI, s backup.Snapshot) {
	if s.Marked() {
		u.Say("warning: %s is marked, and its data can be wrong: %s", cli.Clean(s.Name), WhyMarked(s))
	}
}

// SayStanding says what is known about the data of a backup.
func SayStanding(u *cli.UI, s backup.Snapshot) {
	switch s.Standing() {
	case backup.Confirmed:
		u.Say("The backup is confirmed: a later comparison has shown that its member had the data of a majority.")
	case backup.NotCompared:
		u.Say("No fault is known in the backup. The members have not compared their data since it was made.")
	case backup.Marked:
		WarnIfMarked(u, s)
	}
}

// SayRestored says what is known about the data that quorumd restore has read. The backup is zero if the
// data is from another source. The parameter alarm reports whether the data has a CORRUPT alarm.
func SayRestored(u *cli.UI, s backup.Snapshot, alarm bool) {
	if s.Name != "" {
		SayStanding(u, s)
	}
	// An agent that records the member marks each backup during an alarm, unless the alarm is explained.
	switch explained := s.Member != 0 && !s.Marked(); {
	case alarm && explained:
		u.Say("The snapshot has a CORRUPT alarm, but its member had the data of a majority. The restore removes the alarm.")
	case alarm:
		u.Say("warning: the snapshot has a CORRUPT alarm, so its data can be wrong. The restore removes the alarm.")
	}
}

// madeBy returns the node whose data a snapshot has, or else its member.
func madeBy(s backup.Snapshot) string {
	if s.Member == 0 {
		return "-"
	}
	return cli.Clean(s.Maker())
}

// SayDispute names the copies of a dispute, after a command has found other data.
func SayDispute(u *cli.UI, d backup.Dispute) {
	if d != nil {
		WarnOf(u, errors.New(d.String()))
		u.Say("This command uses none of them, but a backup that is not disputed.")
	}
}

func isCopy(s backup.Snapshot) bool { return s.Mark == backup.MarkCopy }

// sayUnlistedCopies names the copies that newer snapshots have pushed out of a list.
func sayUnlistedCopies(ctx context.Context, u *cli.UI, store *backup.Store, cluster model.ClusterID, listed []backup.Snapshot) {
	copies, err := store.Copies(ctx, cluster)
	for _, c := range copies {
		if !slices.ContainsFunc(listed, func(s backup.Snapshot) bool { return s.Name == c.Name }) {
			u.Say("The store also has %s: %s.", c.Name, WhyMarked(c))
		}
	}
	WarnOf(u, err)
}
