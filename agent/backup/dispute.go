package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// Dispute has the copies of a difference whose end the store does not show, the newest first. It is nil without one.
type Dispute []Snapshot

// DisputeOf returns the open dispute of a cluster. It leaves out what it cannot read, because the marks also protect the data.
func (s *Store) DisputeOf(ctx context.Context, cluster model.ClusterID) Dispute {
	if copies, _ := s.Copies(ctx, cluster); copies == nil {
		return nil
	}
	found, _ := s.currentFilesOf(ctx, cluster)
	newest, _ := s.newestOf(ctx, found)
	return s.disputeAmong(ctx, found, newest)
}

// disputeAmong is like DisputeOf, for the files of one history and their newest good snapshot. A dispute has ended
// if a later snapshot is confirmed, or is good and has other voters, because an operator has given up a copy.
func (s *Store) disputeAmong(ctx context.Context, found []file, newest Snapshot) Dispute {
	if newest.Final {
		return nil
	}
	copies, _ := s.copiesAmong(ctx, found)
	if copies == nil {
		return nil
	}
	confirmed, _ := s.description(ctx, s.newestConfirmed(ctx, found))
	copies = slices.DeleteFunc(copies, func(c Snapshot) bool {
		isGone := func(v model.Voter) bool { return !slices.Contains(newest.Voters, v) }
		return confirmed.Time.After(c.Time) || newest.Time.After(c.Time) && slices.ContainsFunc(c.Voters, isGone)
	})
	if len(copies) == 0 {
		return nil
	}
	return copies
}

// Suspects reports whether a snapshot can have disputed data. Its mark can be missing, because the nodes were lost
// first, or because they ran an earlier release.
func (d Dispute) Suspects(s Snapshot) bool {
	return !s.Confirmed && slices.ContainsFunc(d, func(c Snapshot) bool { return s.canBeOf(c.Member) })
}

// String describes the dispute, with one line for each copy.
func (d Dispute) String() string {
	lines := []string{"the data of the members was disputed, and no majority has shown which copy is right. The store has these copies:"}
	for _, c := range d {
		lines = append(lines, fmt.Sprintf("  %s (%s, revision %d)", c.Name, c.Maker(), c.Revision))
	}
	return strings.Join(lines, "\n")
}

// Err returns the error of a command that finds only disputed data.
func (d Dispute) Err() error {
	return fmt.Errorf("%s\nChoose one, and give its name to this command", d)
}

// Maker returns the node whose data a snapshot has, or else its member.
func (s Snapshot) Maker() string {
	for _, v := range s.Voters {
		if v.Member == s.Member && v.Instance != "" {
			return string(v.Instance)
		}
	}
	return s.Member.String()
}
