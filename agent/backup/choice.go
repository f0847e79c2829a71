package backup

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// Newest returns the snapshot of a cluster that has the most writes. It ignores marked snapshots. Of
// two with the same data, it prefers a confirmed one. If there is no snapshot, the Name of the result
// is empty.
//
// Only the last history that has a snapshot counts. If a break has ended it, the Index of the result is 0,
// because it cannot be compared with that of a member.
func (s *Store) Newest(ctx context.Context, cluster model.ClusterID) (Snapshot, error) {
	found, all, err := s.filesAndBreaks(ctx, cluster)
	if err != nil {
		return Snapshot{}, err
	}
	newest, err := s.newestAcross(ctx, found, all)
	return s.preferConfirmed(ctx, all.currentFiles(found), newest), err
}

// newestAcross is like Newest, for the files of one cluster. It does not look for a confirmed snapshot.
func (s *Store) newestAcross(ctx context.Context, found []file, all breaks) (Snapshot, error) {
	newest, err := s.newestOf(ctx, all.currentFiles(found))
	for n := len(all) - 1; n >= 0 && err == nil && newest.Name == ""; n-- {
		newest, err = s.newestOf(ctx, all.filesIn(n, found))
		newest.Index, newest.Final = 0, false
	}
	return newest, err
}

// newestOf returns the good snapshot with the most writes among the files of one history.
func (s *Store) newestOf(ctx context.Context, found []file) (Snapshot, error) {
	found, err := s.withoutOlderLogs(ctx, found)
	if err != nil {
		return Snapshot{}, err
	}
	newest, passed, err := s.firstUnmarked(ctx, found, s.byWrites(ctx, found), nil)
	if err != nil || newest.Name == "" {
		return Snapshot{}, err
	}
	// etcd has run again if there is a newer snapshot. A member with wrong data can have had too many
	// revisions, so only its index shows that it is older.
	ranAgain := func(m Snapshot) bool { return m.Index == 0 || m.Index >= newest.Index }
	newest.Final = newest.Final && !slices.ContainsFunc(passed, ranAgain)
	return newest, nil
}

// firstUnmarked returns the first snapshot in an order that has no mark, or zero, and the marked ones
// before it. A snapshot also counts as marked if that follows from the findings.
func (s *Store) firstUnmarked(ctx context.Context, found []file, order iter.Seq2[int, string], known model.Findings) (_ Snapshot, passed []Snapshot, _ error) {
	confirmed := confirmedAmong(found)
	for _, name := range order {
		one, err := s.listed(ctx, name, confirmed)
		switch one = one.Suspected(known, false); {
		case len(passed) > 0 && errors.Is(err, fs.ErrNotExist): // an agent has just deleted this old backup
		case err != nil:
			return Snapshot{}, passed, err
		case !one.Marked():
			return one, passed, nil
		default:
			passed = append(passed, one)
		}
	}
	return Snapshot{}, passed, nil
}

// preferConfirmed returns a confirmed snapshot with the data of the newest one, or else the newest one.
func (s *Store) preferConfirmed(ctx context.Context, found []file, newest Snapshot) Snapshot {
	if newest.Name == "" || newest.Confirmed || newest.Index == 0 || strings.HasPrefix(newest.Name, finalDir) {
		return newest
	}
	name := s.newestConfirmed(ctx, found)
	if name == "" || revisionOf(name) != revisionOf(newest.Name) {
		return newest
	}
	// A recovery needs proof that the voters in the description are gone, so they must be the same, too.
	// So must the keys, because an operator can have only the newest one.
	if c, err := s.description(ctx, name); err == nil && c.Users.Same(newest.Users) && slices.Equal(c.Voters, newest.Voters) && slices.Equal(c.Recipients, newest.Recipients) &&
		c.withFlaw(found).Flaw == "" {
		return c.confirmed()
	}
	return newest
}

// newestConfirmed returns the name of the confirmed snapshot with the most writes, or "".
func (s *Store) newestConfirmed(ctx context.Context, found []file) string {
	var newest []file // of the confirmed snapshots with the highest revision
	revision := ""
	for name, own := range bySnapshot(found) {
		if withSuffix(own, name, confirmedSuffix) == nil || !isComplete(name, own) || revisionOf(name) < revision {
			continue
		}
		if revisionOf(name) > revision {
			newest, revision = newest[:0], revisionOf(name)
		}
		newest = append(newest, own...)
	}
	for _, name := range s.byWrites(ctx, newest) {
		return name
	}
	return ""
}

// withoutOlderLogs removes the snapshots of stopped members if another stopped member had a newer
// log. Such a snapshot can end with entries that the cluster has never committed. So the highest
// revision does not show the newest one, but raft's rule does.
func (s *Store) withoutOlderLogs(ctx context.Context, found []file) ([]file, error) {
	names := slices.DeleteFunc(completeSnapshots(found, false), func(name string) bool { return !strings.HasPrefix(name, finalDir) })
	if len(names) < 2 {
		return found, nil
	}
	var best Snapshot
	confirmed := confirmedAmong(found)
	compared := map[string]bool{}
	for _, name := range names {
		one, err := s.listed(ctx, name, confirmed)
		if err != nil {
			return nil, err
		}
		if one.Term == 0 || one.Marked() {
			continue
		}
		compared[name+manifestSuffix] = true
		if c := one.logEnd().Compare(best.logEnd()); c > 0 || c == 0 && one.Final {
			best = one
		}
	}
	return slices.DeleteFunc(slices.Clone(found), func(f file) bool { return compared[f.name] && f.name != best.Name+manifestSuffix }), nil
}

// Latest is the end of a cluster's series of snapshots. A snapshot that does not exist has no Name.
type Latest struct {
	// Good is the snapshot with the most writes that has no mark.
	Good Snapshot
	// Marked has the marked snapshots that were stored after all others, the last one first. Their
	// revisions say nothing about that, because a member that has lost writes has lower ones.
	Marked []Snapshot
}

// Latest returns the newest snapshots of a cluster since its last break. It also counts the marks that follow from
// the findings, which the store possibly lacks so far.
func (s *Store) Latest(ctx context.Context, cluster model.ClusterID, known model.Findings) (l Latest, err error) {
	found, err := s.currentFilesOf(ctx, cluster)
	if err != nil {
		return l, err
	}
	if l.Good, _, err = s.firstUnmarked(ctx, found, s.byWrites(ctx, found), known); err != nil {
		return l, err
	}
	l.Good = l.Good.withFlaw(found)
	later := completeSnapshots(found, true)
	if l.Good.Name != "" {
		later = later[:slices.Index(later, l.Good.Name)]
	}
	// Ignore the error, because a snapshot with fewer writes must not prevent the backups.
	_, l.Marked, _ = s.firstUnmarked(ctx, found, slices.All(later), known)
	return l, nil
}

// NewestConfirmed returns the confirmed snapshot of a cluster that has the most writes. If there is none,
// the Name of the result is empty.
func (s *Store) NewestConfirmed(ctx context.Context, cluster model.ClusterID) (Snapshot, error) {
	found, err := s.currentFilesOf(ctx, cluster)
	if err != nil {
		return Snapshot{}, err
	}
	if name := s.newestConfirmed(ctx, found); name != "" {
		return s.listed(ctx, name, confirmedAmong(found))
	}
	return Snapshot{}, nil
}
