package backup

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// TestSameRevisionByIndex has backups that differ only in their users. A copy of the store has reversed
// the times of their files, and a wrong clock those in their descriptions. The backup with the highest
// index must be the newest one, and must stay.
func TestSameRevisionByIndex(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	s, err := Open(ctx, "file://"+dir, Options{})
	must(t, err)
	var want []string
	for i := range 5 {
		e := snapshotOf(1, 7, 10)
		e.about.Index, e.about.Time = uint64(20-i), e.about.Time.Add(time.Duration(i)*time.Minute)
		name := save(t, s, e).Name
		must(t, os.Chtimes(filepath.Join(dir, name+manifestSuffix), e.about.Time, e.about.Time))
		want = append(want, name)
	}
	all, err := s.List(ctx, 1, 0)
	if err != nil || !slices.EqualFunc(all, want, func(s Snapshot, name string) bool { return s.Name == name }) {
		t.Errorf("List returned %+v, error %v; want %v", all, err, want)
	}
	plan, err := s.Plan(ctx, 1, Retention{Last: 2}, time.Now())
	must(t, err)
	if deleted, err := s.Prune(ctx, plan); err != nil || deleted != 2 {
		t.Errorf("Prune deleted %d backups, error %v; want 2", deleted, err)
	}
	if got, err := s.Newest(ctx, 1); err != nil || got.Name != want[0] {
		t.Errorf("the newest backup is %+v, error %v; want %s", got, err, want[0])
	}
}
