package backup

import (
	"slices"

	"github.com/quorumd/quorumd/agent/model"
)

// Mark is why the data of a snapshot can be wrong. It is empty if there is no such reason.
type Mark string

// The marks. They are in the descriptions, so they must not change.
const (
	// MarkAlarm means that etcd had a CORRUPT alarm, and no majority had shown whose data was wrong.
	MarkAlarm Mark = "alarm"
	// MarkDisputed means that the member's data has differed from another one's, and no majority decided.
	MarkDisputed Mark = "disputed"
	// MarkWrong means that the member's data has differed from that of a majority.
	MarkWrong Mark = "wrong"
	// MarkCopy means that the snapshot keeps one side of a dispute. No other mark and no confirmation replaces it.
	MarkCopy Mark = "copy"
)

// marks has all marks except MarkCopy, the weakest first. A mark only gives way to a stronger one, or to a confirmation.
var marks = []Mark{"", MarkAlarm, MarkDisputed, MarkWrong}

// Standing is what is known about the data of a snapshot. A comparison cannot see a value that was overwritten and
// compacted before it, so a snapshot that it confirms much later can still have such a wrong value.
type Standing string

// The standings. They are in the output of commands, so they must not change.
const (
	Confirmed   Standing = "confirmed"
	NotCompared Standing = "not-compared"
	Marked      Standing = "marked"
)

// Marked reports whether the data can be wrong. Only an operator can choose such a snapshot.
func (s Snapshot) Marked() bool { return s.Mark != "" }

// Standing returns what is known about the data.
func (s Snapshot) Standing() Standing {
	switch {
	case s.Confirmed:
		return Confirmed
	case s.Marked():
		return Marked
	}
	return NotCompared
}

// confirmed returns the snapshot with a confirmation. That overrides a mark, because an agent that has
// missed the comparison can still write one.
func (s Snapshot) confirmed() Snapshot {
	s.Confirmed, s.Mark = true, ""
	return s
}

// judged returns the snapshot with the confirmation or the mark that follows from the evidence.
func (s Snapshot) judged(e model.Evidence) Snapshot {
	if s.Confirmed || s.isConfirmedBy(e) {
		return s.confirmed()
	}
	return s.Suspected(e.Findings, false)
}

// Suspected returns the snapshot with the mark that follows from the findings. The parameter alarm reports
// whether etcd had a CORRUPT alarm when the snapshot was made. Which member the alarm names does not
// matter, because it names an intact follower if the leader's data is wrong.
func (s Snapshot) Suspected(found model.Findings, alarm bool) Snapshot {
	if s.Confirmed {
		return s
	}
	if alarm && !found.Confirms(s.Member) {
		s = s.markedAs(MarkAlarm)
	}
	for _, f := range found {
		if f.State == model.DataDisputed && s.canBeOf(f.Member) {
			s = s.markedAs(MarkDisputed)
		}
	}
	if slices.ContainsFunc(found.In(model.DataWrong), s.canBeOf) {
		s = s.markedAs(MarkWrong)
	}
	return s
}

// markedAs leaves MarkCopy and the mark of a later release as they are. A marked snapshot is never final, because the
// agents restore a final one without an operator.
func (s Snapshot) markedAs(m Mark) Snapshot {
	if have := slices.Index(marks, s.Mark); have >= 0 && have < slices.Index(marks, m) {
		s.Mark = m
	}
	s.Final = false
	return s
}

// canBeOf reports whether the snapshot can have the data of a member.
func (s Snapshot) canBeOf(id model.MemberID) bool {
	if s.Member != 0 {
		return s.Member == id
	}
	return len(s.Voters) == 0 || slices.ContainsFunc(s.Voters, func(v model.Voter) bool { return v.Member == id })
}

// isConfirmedBy reports whether a later comparison has shown that the snapshot has the data of a majority.
func (s Snapshot) isConfirmedBy(e model.Evidence) bool {
	c := e.Compared
	// The revision limits the effect of a wrong clock on the node that has made the snapshot.
	if c.Cluster != s.Cluster || !c.Began.After(s.Time) || c.Revision < s.Revision {
		return false
	}
	if s.Member == 0 { // any voter of that time can have made it, also one that was replaced because of its data
		missed := func(v model.Voter) bool { return !slices.Contains(c.Equal, v.Member) }
		return !s.Marked() && c.Agreed() && len(s.Voters) > 0 && !slices.ContainsFunc(s.Voters, missed)
	}
	return slices.Contains(c.Equal, s.Member) && s.markCanEnd(e.Findings)
}

// markCanEnd reports whether the mark ends if the member has the data of a majority now. That alone proves
// nothing after a difference, because a wrong value leaves the member when it is overwritten and
// compacted, but stays in the snapshot. So the difference must have been another voter's.
func (s Snapshot) markCanEnd(found model.Findings) bool {
	switch s.Mark {
	case "", MarkAlarm: // etcd neither writes nor compacts during the alarm
		return true
	case MarkDisputed:
		return slices.ContainsFunc(s.Voters, func(v model.Voter) bool { return v.Member != s.Member && found.Of(v.Member).State.Differs() })
	}
	return false
}
