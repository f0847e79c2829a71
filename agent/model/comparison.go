package model

import (
	"slices"
	"time"
)

// CompareData reads a hash of each voter's data at one revision, from one voter after the other. It
// runs once, and writes its result to View.Comparison. It is a task, because a large database takes
// seconds.
type CompareData struct {
	// Round makes each task differ from the one before it.
	Round int
	// AfterWrite makes the agent first change a key of its own, so that the revision is a new one.
	AfterWrite bool
	// Routine allows the hashes that etcd has stored during its last compaction, if the revision of that
	// compaction is higher than Compacted.
	Routine   bool
	Compacted int64
	// StoredHash is the revision of a compaction whose hash each voter is known to have, or 0.
	StoredHash int64
	// Revision is the revision to hash, or 0 for the newest one.
	Revision int64
}

func (CompareData) task() {}

// Comparison is the result of [CompareData].
type Comparison struct {
	Cluster      ClusterID
	Began, Ended time.Time
	// Index is the highest raft index that a voter reported before the hashes were read.
	Index uint64
	// Revision is the revision at which the voters have hashed their data.
	Revision int64
	// Hashes has one entry for each voter, sorted by id.
	Hashes []MemberHash
	// Stored reports whether the hashes are those of the compaction at Revision. They are all equal then,
	// and show nothing about what has happened to the data since that compaction.
	Stored bool
}

// MemberHash is what one voter has reported in a [Comparison].
type MemberHash struct {
	Member MemberID
	// First and Last are the revisions of two linearizable reads through this voter, or 0 if a read
	// has failed. All first reads end before the first of the last reads begins.
	First, Last int64
	// Hashed reports whether Hash and Compacted are set. The hash depends on the revision of the last
	// compaction, which is Compacted.
	Hashed    bool
	Hash      uint32
	Compacted int64
	// Behind reports whether the voter lacked Comparison.Revision even after a linearizable read.
	Behind bool
	// Err is why the voter has reported no hash, or empty.
	Err string
}

// Differs reports whether two voters certainly had different data. If neither Differs nor Equal is
// true, their data could not be compared.
func (a MemberHash) Differs(b MemberHash) bool {
	return a.lacksWritesOf(b) || b.lacksWritesOf(a) || a.comparable(b) && a.Hash != b.Hash
}

// Equal reports whether two voters had the same data.
func (a MemberHash) Equal(b MemberHash) bool { return a.comparable(b) && !a.Differs(b) }

func (a MemberHash) comparable(b MemberHash) bool {
	return a.Hashed && b.Hashed && a.Compacted == b.Compacted
}

// lacksWritesOf reports whether a linearizable read through a has missed a revision that b had
// reported before. That is impossible if both have applied the log in the same way.
func (a MemberHash) lacksWritesOf(b MemberHash) bool {
	return a.Last != 0 && a.Last < b.First || a.Behind && b.Hashed
}

// Voters returns the voters at the time of the comparison, sorted by id.
func (c Comparison) Voters() (ids []MemberID) {
	for _, h := range c.Hashes {
		ids = append(ids, h.Member)
	}
	return ids
}

// Compacted returns the revision of the last compaction that a voter has reported.
func (c Comparison) Compacted() (revision int64) {
	if c.Stored {
		return c.Revision
	}
	for _, h := range c.Hashes {
		revision = max(revision, h.Compacted)
	}
	return revision
}

// ComparisonReport describes a comparison whose result is final. A comparison that shows a new
// difference is final only after a second one.
type ComparisonReport struct {
	Cluster      ClusterID
	Began, Ended time.Time
	// Revision is the highest revision of a backup that the comparison can confirm.
	Revision int64
	// Stored and Compacted are those of the [Comparison].
	Stored    bool
	Compacted int64
	// Voters are all voters at that time. Compared are those that were equal to another voter, or
	// differed from one. Equal are those that had the data of a majority. All three are sorted.
	Voters, Compared, Equal []MemberID
	// Err is why a voter was not compared, or why a difference or a majority does not count. It can be empty.
	Err string
}

// Complete reports whether the data of each voter was compared.
func (r ComparisonReport) Complete() bool {
	return len(r.Voters) > 0 && len(r.Compared) == len(r.Voters)
}

// Agreed reports whether all voters had the same data.
func (r ComparisonReport) Agreed() bool { return len(r.Voters) > 0 && len(r.Equal) == len(r.Voters) }

// Covers reports whether the comparison was of exactly the voters in the list.
func (r ComparisonReport) Covers(l MemberList) bool {
	return r.Cluster == l.Cluster && slices.Equal(r.Voters, l.Voters())
}

// Rebased returns the report by another clock, which shows the time to when the first one shows the
// time from. A zero report stays zero.
func (r ComparisonReport) Rebased(from, to time.Time) ComparisonReport {
	if r.Cluster != 0 {
		r.Began, r.Ended = to.Add(r.Began.Sub(from)), to.Add(r.Ended.Sub(from))
	}
	return r
}

// VerifyReport is what an agent publishes about the data of the voters.
type VerifyReport struct {
	Findings Findings
	// Own is this agent's last comparison, or zero. Agents never compare their clocks, so its times are
	// relative to the zero time, which stands for the time of the report.
	Own ComparisonReport
	// Comparing reports whether this agent compares the data now.
	Comparing bool
	// Rejoins reports whether this agent replaces its own member without a further command.
	Rejoins bool
	// Released is the revision of this node's slot of the lock, if only a CORRUPT alarm keeps the agent from
	// releasing it. Otherwise it is 0.
	Released int64
	// Repaired reports whether this node has recently replaced a member because of its data.
	Repaired bool
	// Refusal is why this agent does not replace its wrong member, or zero.
	Refusal RepairRefusal
	// Copy is zero unless the data of this node's voter is disputed.
	Copy CopyReport
}

// RepairRefusal is why an agent does not replace its member, whose data is wrong.
type RepairRefusal struct {
	// Obstacle is why the node could not join again, even for an operator. It can be empty.
	Obstacle string
	// Repeated reports whether the node has needed a repair a short time ago.
	Repeated bool
}

// VerifyTracking is what an agent remembers about the comparisons. Only a difference is also saved to
// disk, see Record.Findings.
type VerifyTracking struct {
	// DisputeSince is since when the agent knows of a dispute, and OwnDisputeSince of one about its own voter.
	DisputeSince, OwnDisputeSince time.Time
	Findings                      Findings
	// Own is this agent's last comparison, and Newest the last one of any agent.
	Own, Newest ComparisonReport
	// Task is the last comparison that this agent has started. Running reports whether it still runs.
	Task    CompareData
	Running bool
	// RequestID is the operator's request for which this agent has last started a comparison.
	RequestID string
	// Judged is when the last comparison ended that these fields include.
	Judged time.Time
	// Unconfirmed is a difference that this agent has seen only once.
	Unconfirmed Sighting
	// Repeats counts the comparisons in a row that have followed each other to confirm a difference.
	Repeats int
	// DueSince is since when this agent has waited for its turn to compare, or zero.
	DueSince time.Time
	// MismatchSince is since when the polls have shown a voter that lacks revisions, or zero.
	MismatchSince time.Time
	// AlarmSince is since when this agent has seen a CORRUPT alarm, or zero.
	AlarmSince time.Time
	// OwnRound is the round of the task whose result is in Own. AlarmRound and SlotRound are the last rounds that
	// had begun before the last CORRUPT alarm, and before this node got the slot of the lock with the revision Slot.
	OwnRound, AlarmRound, SlotRound int
	Slot                            int64
	// BusySince is since when any agent has been comparing, or zero.
	BusySince time.Time
	// Database is the file of this node's member, and DatabaseSince is when this agent first saw that file.
	Database      DatabaseID
	DatabaseSince time.Time
	// UncomparedSince is since when that file has waited for its first comparison, or zero. FirstCompared is
	// when this agent last began such a comparison.
	UncomparedSince, FirstCompared time.Time
	// Incomplete is zero unless Newest has missed a voter.
	Incomplete IncompleteComparisons
	// Rejoin is an operator's request to replace this node's member, or zero.
	Rejoin RejoinRequest
}

// IncompleteComparisons describes a row of comparisons that have each missed a voter.
type IncompleteComparisons struct {
	// Since is when the first of them ended. MissedSince is since when a missed voter has been healthy, or zero.
	Since, MissedSince time.Time
	// KeepFailing reports whether they have missed healthy voters for so long that an operator must act.
	KeepFailing bool
}

// Sighting is what one comparison has shown.
type Sighting struct {
	Findings            Findings
	Revision, Compacted int64
	// Lasting reports whether several comparisons in a row have shown a difference that none could confirm.
	Lasting bool
}

// RejoinRequest is an operator's request to replace a member (quorumd rejoin).
type RejoinRequest struct {
	ID     string
	Member MemberID
	At     time.Time
	// InDispute reports whether the member's data was disputed then, so that the operator has chosen another copy.
	InDispute bool
}

// VerifyConfig configures the comparisons of the voters' data.
type VerifyConfig struct {
	// Every is the time between two regular comparisons. If it is 0, the agents compare only for an
	// operator, during a CORRUPT alarm, or if the voters report different revisions.
	Every time.Duration
	// Repair lets the agent replace its own member if its data differs from that of the majority.
	Repair bool
}

// EndCorruptAlarm ends the CORRUPT alarms of all members, including those of removed members.
type EndCorruptAlarm struct{}

func (EndCorruptAlarm) Kind() string            { return "end-corrupt-alarm" }
func (a EndCorruptAlarm) Key() string           { return a.Kind() }
func (EndCorruptAlarm) ChangedSources() Sources { return SetOf(SourceHealth) }
func (EndCorruptAlarm) VoteCost() VoteCost      { return LeavesVotes }

// The commands that compare the data, and that replace the member of one node.
const (
	VerifyCommand = "quorumd verify"
	RejoinCommand = "quorumd rejoin"
)
