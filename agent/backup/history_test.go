package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
)

var started = time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)

// emptyStore returns a store, and its directory.
func emptyStore(t *testing.T) (*Store, string) {
	t.Helper()
	dir := t.TempDir()
	s, err := Open(t.Context(), "file://"+dir, Options{})
	must(t, err)
	return s, dir
}

func historyOf(t *testing.T, s *Store) model.History {
	t.Helper()
	h, err := s.History(t.Context())
	must(t, err)
	return h
}

func successor(id model.ClusterID) model.Successor {
	return model.Successor{Cluster: id, Instance: "i-a", Group: "arn:g"}
}

// TestHistory checks a cluster of an earlier release, its successor, and a restore that has not
// started.
func TestHistory(t *testing.T) {
	s, dir := emptyStore(t)
	if h := historyOf(t, s); len(h) != 0 {
		t.Errorf("got %+v in an empty store, want no cluster", h)
	}
	save(t, s, snapshotOf(1, 5, 10))
	newest := save(t, s, snapshotOf(1, 9, 10))
	must(t, s.Record(t.Context(), successor(2), "payments", started))
	must(t, s.Link(t.Context(), 1, successor(2)))
	must(t, s.Announce(t.Context(), 3))
	must(t, os.WriteFile(filepath.Join(dir, clusterDir, "notes.txt"), nil, 0o600))
	want := model.History{
		1: {LastBackup: newest.Time, Backup: newest.Stored(), Revision: 9, Successor: successor(2)},
		2: {Name: "payments", Group: "arn:g", Started: started},
		3: {Announced: true},
	}
	if diff := cmp.Diff(want, historyOf(t, s)); diff != "" {
		t.Errorf("history (-want +got):\n%s", diff)
	}

	// The cluster is in the cache now. It must still be listed if only a part of a snapshot is left.
	manifests, err := filepath.Glob(filepath.Join(dir, regularDir, "1", "*"+manifestSuffix))
	must(t, err)
	for _, name := range append(manifests, filepath.Join(dir, successorDir, "1")) {
		must(t, os.Remove(name))
	}
	if c, listed := historyOf(t, s)[1]; !listed || c != (model.StoredCluster{Revision: 9}) {
		t.Errorf("with only the .db files: got %+v (listed: %t), want a cluster without a backup", c, listed)
	}
}

// TestRecordedRevision checks that the revision of a cluster without a backup stays in its record.
func TestRecordedRevision(t *testing.T) {
	s, _ := emptyStore(t)
	must(t, s.Record(t.Context(), successor(1), "payments", started))
	must(t, s.RecordAt(t.Context(), successor(1), "payments", started, 1<<55))
	must(t, s.Record(t.Context(), model.Successor{Cluster: 1, Group: "arn:h"}, "payments", started))
	if got := historyOf(t, s).HighestRevision(); got != 1<<55 {
		t.Errorf("the highest revision is %d, want %d", got, 1<<55)
	}
}

// TestDamagedHistory checks that a damaged file is reported with its own cluster, and hides no other.
func TestDamagedHistory(t *testing.T) {
	for _, c := range []struct{ name, file, text, want string }{
		{"a successor", "successors/1", "\x00", "successors/1 cannot be read"},
		{"an empty record", "clusters/1.json", "", "clusters/1.json cannot be read"},
		{"the record of another cluster", "clusters/1.json", `{"version":1,"cluster":"2","started":"2026-01-02T00:00:00Z"}`, "id or its time is wrong"},
		{"a record of a later release", "clusters/1.json", `{"version":2}`, "use a newer quorumd"},
		{"the newest backup's description", "", "{", "the newest backup of cluster 1 cannot be read"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, dir := emptyStore(t)
			save(t, s, snapshotOf(1, 5, 10))
			newest, other := save(t, s, snapshotOf(1, 9, 10)), save(t, s, snapshotOf(2, 9, 10))
			if c.file == "" {
				c.file = newest.Name + manifestSuffix
			}
			path := filepath.Join(dir, c.file)
			must(t, os.MkdirAll(filepath.Dir(path), 0o700))
			must(t, os.WriteFile(path, []byte(c.text), 0o600))
			h := historyOf(t, s)
			if got := h[1]; !strings.Contains(got.Damaged, c.want) || got.LastBackup.IsZero() || got.Backup.Name != "" && got.Backup.Name != newest.Name {
				t.Errorf("got %+v, want a cluster that has run, no older backup, and the damage %q", got, c.want)
			}
			if got := h[2]; got.Damaged != "" || got.Backup != other.Stored() {
				t.Errorf("got the other cluster %+v, want its backup and no damage", got)
			}
		})
	}
}

// TestRecord checks which records a running cluster replaces.
func TestRecord(t *testing.T) {
	s, dir := emptyStore(t)
	path, later := filepath.Join(dir, clusterDir, "1.json"), started.Add(time.Hour)
	check := func(when string, want model.StoredCluster) {
		t.Helper()
		must(t, s.Record(t.Context(), model.Successor{Cluster: 1, Group: "arn:h"}, "payments", later))
		if diff := cmp.Diff(want, historyOf(t, s)[1]); diff != "" {
			t.Errorf("%s (-want +got):\n%s", when, diff)
		}
	}
	must(t, s.Record(t.Context(), successor(1), "payments", started))
	check("after a move to another group", model.StoredCluster{Name: "payments", Group: "arn:h", Started: started})
	must(t, os.WriteFile(path, []byte("{"), 0o600))
	check("after a damage", model.StoredCluster{Name: "payments", Group: "arn:h", Started: later})

	const newer = `{"version":2}`
	must(t, os.WriteFile(path, []byte(newer), 0o600))
	must(t, s.Record(t.Context(), successor(1), "payments", later))
	if got, err := os.ReadFile(path); err != nil || string(got) != newer {
		t.Errorf("got the record %q (%v), want that of the later release unchanged", got, err)
	}
}

// TestLink checks where cluster 9 enters the chain that begins with cluster 1.
func TestLink(t *testing.T) {
	type chain = map[model.ClusterID]model.ClusterID
	for _, c := range []struct {
		name         string
		before, want chain
		backupOf     uint64
		err          string
	}{
		{name: "no successor", backupOf: 1, want: chain{1: 9}},
		{name: "repeated", before: chain{1: 9}, backupOf: 9, want: chain{1: 9}},
		{name: "successors without a backup", before: chain{1: 2, 2: 3}, backupOf: 1, want: chain{1: 2, 2: 3, 3: 9}},
		{name: "a successor with a backup", before: chain{1: 2}, backupOf: 2, want: chain{1: 2}},
		{name: "a circle", before: chain{1: 2, 2: 1}, backupOf: 7, want: chain{1: 2, 2: 1}, err: "form a circle"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, _ := emptyStore(t)
			save(t, s, snapshotOf(c.backupOf, 5, 10))
			for lost, next := range c.before {
				_, err := s.Claim(t.Context(), lost, []byte(successor(next).String()))
				must(t, err)
			}
			if err := s.Link(t.Context(), 1, successor(9)); (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Errorf("got the error %v, want %q", err, c.err)
			}
			got := chain{}
			for id, one := range historyOf(t, s) {
				if next := one.Successor.Cluster; next != 0 {
					got[id] = next
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("successors (-want +got):\n%s", diff)
			}
			if ids, err := s.WithoutSuccessor(t.Context(), []model.ClusterID{1, 9}); err != nil || !cmp.Equal(ids, []model.ClusterID{9}) {
				t.Errorf("got the clusters %v without a successor (%v), want only 9", ids, err)
			}
		})
	}
}

// TestNewestOfMany checks the choice among the snapshots of one cluster. A snapshot with a term is
// from a stopped member.
func TestNewestOfMany(t *testing.T) {
	for _, c := range []struct {
		name      string
		snapshots []Snapshot // in the order of their upload
		want      int
	}{
		{"a later term beats a longer log", []Snapshot{{Revision: 5, Term: 3, Index: 20}, {Revision: 9, Term: 2, Index: 24}}, 0},
		{"the longer log of one term", []Snapshot{{Revision: 5, Term: 3, Index: 21}, {Revision: 5, Term: 3, Index: 20}}, 0},
		{"a corrupt member has the newest log", []Snapshot{{Revision: 5, Term: 3, Index: 20}, {Revision: 9, Term: 4, Index: 24, Mark: MarkAlarm}}, 0},
		{"a regular backup is newer than all stopped members", []Snapshot{{Revision: 9, Index: 30}, {Revision: 5, Term: 3, Index: 20}, {Revision: 6, Term: 3, Index: 21}}, 0},
		{"a final backup, and another member with the same log", []Snapshot{{Revision: 5, Term: 3, Index: 20, Final: true}, {Revision: 5, Term: 3, Index: 20}}, 0},
		{"etcd has run after the final backup", []Snapshot{{Revision: 5, Term: 3, Index: 20, Final: true}, {Revision: 6, Index: 22}}, 1},
		{"an earlier release's final backup of a database without keys", []Snapshot{{Revision: 1}, {Revision: 0, Final: true}}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, dir := emptyStore(t)
			var saved []Snapshot
			for i, about := range c.snapshots {
				e := snapshotOf(1, about.Revision, 10)
				e.about.Term, e.about.Index, e.about.Final, e.about.Mark = about.Term, about.Index, about.Final, about.Mark
				e.about.Time = started.Add(time.Duration(i) * time.Minute)
				one := save(t, s, e)
				must(t, os.Chtimes(filepath.Join(dir, one.Name+manifestSuffix), one.Time, one.Time))
				saved = append(saved, one)
			}
			got, err := s.Newest(t.Context(), 1)
			must(t, err)
			if diff := cmp.Diff(saved[c.want], got); diff != "" {
				t.Errorf("the newest snapshot (-want +got):\n%s", diff)
			}
		})
	}
}
