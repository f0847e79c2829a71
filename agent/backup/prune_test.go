package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/bubble"
	"github.com/quorumd/quorumd/test/kit/long"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

// memory is a storage whose files have the times of the test's virtual clock.
type memory struct {
	mu    sync.Mutex
	files map[string]memoryFile
	// removals is how many more calls of remove succeed. It is negative if there is no limit.
	removals int
}

type memoryFile struct {
	data    []byte
	changed time.Time
}

func (m *memory) list(_ context.Context, prefix string) (out []file, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, f := range m.files {
		if strings.HasPrefix(name, prefix) {
			out = append(out, file{name: name, changed: f.changed, size: int64(len(f.data))})
		}
	}
	slices.SortFunc(out, func(a, b file) int { return strings.Compare(a.name, b.name) })
	return out, nil
}

func (m *memory) children(ctx context.Context, dir string) ([]file, error) {
	all, err := m.list(ctx, dir)
	for i, f := range all {
		all[i].name = dir + strings.SplitAfter(f.name[len(dir):], "/")[0]
	}
	return slices.CompactFunc(all, func(a, b file) bool { return a.name == b.name }), err
}

func (m *memory) sorted(ctx context.Context, dir, after string, _ batch, visit func(file) bool) error {
	all, err := m.list(ctx, dir)
	for _, f := range all {
		if f.name > after && !visit(f) {
			break
		}
	}
	return err
}

func (m *memory) open(_ context.Context, name string) (io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f, found := m.files[name]
	if !found {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(f.data)), nil
}

func (m *memory) write(_ context.Context, name string, r io.Reader) error {
	data, err := io.ReadAll(r)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil {
		m.files[name] = memoryFile{data, time.Now()}
	}
	return err
}

func (m *memory) create(ctx context.Context, name string, data []byte) error {
	if _, err := m.open(ctx, name); err == nil {
		return fs.ErrExist
	}
	return m.write(ctx, name, bytes.NewReader(data))
}

func (m *memory) remove(_ context.Context, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.removals == 0 {
		return errors.New("the agent has ended")
	}
	m.removals--
	delete(m.files, name)
	return nil
}

// shelf is a store in which a test makes backups with rising revisions.
type shelf struct {
	*Store
	t        *testing.T
	memory   *memory
	revision int64
}

// inMemory runs f with virtual time, which begins on Saturday, 1 January 2000, at midnight UTC.
func inMemory(t *testing.T, f func(*shelf)) {
	bubble.Test(t, func(t *testing.T) {
		m := &memory{files: map[string]memoryFile{}, removals: -1}
		f(&shelf{t: t, memory: m, Store: &Store{url: "memory", files: m, cache: historyCache{clusters: map[model.ClusterID]cachedCluster{}}}})
	})
}

// start records a cluster with a name, as the successor of the lost clusters.
func (s *shelf) start(id model.ClusterID, name string, lost ...model.ClusterID) {
	s.t.Helper()
	s.startIn("111111111111", id, name, lost...)
}

func (s *shelf) startIn(account string, id model.ClusterID, name string, lost ...model.ClusterID) {
	s.t.Helper()
	c := model.Successor{Cluster: id, Instance: "i-a", Group: fmt.Sprintf("arn:aws:autoscaling:us-east-1:%s:autoScalingGroup:%s:autoScalingGroupName/%s", account, id, name)}
	must(s.t, s.Record(s.t.Context(), c, name, time.Now()))
	for _, old := range lost {
		_, err := s.Claim(s.t.Context(), old, []byte(c.String()))
		must(s.t, err)
	}
}

// add makes a backup now, and returns its name. The functions change its description.
func (s *shelf) add(id model.ClusterID, changes ...func(*Snapshot)) string {
	s.t.Helper()
	s.revision++
	e := snapshotOf(uint64(id), s.revision, 1)
	e.about.Time = time.Now()
	for _, change := range changes {
		change(&e.about)
	}
	return save(s.t, s.Store, e).Name
}

// hourly makes n backups, each at the beginning of an hour, and waits for the next hour.
func (s *shelf) hourly(n int, id model.ClusterID, changes ...func(*Snapshot)) (names []string) {
	s.t.Helper()
	for range n {
		names = append(names, s.add(id, changes...))
		time.Sleep(time.Hour)
	}
	return names
}

// copyInOrder gives the descriptions of backups the times that they have in a copy of the store.
func (s *shelf) copyInOrder(names []string) {
	for _, name := range names {
		s.memory.files[name+manifestSuffix] = memoryFile{s.memory.files[name+manifestSuffix].data, time.Now()}
		time.Sleep(time.Second)
	}
}

func (s *shelf) prune(id model.ClusterID, r Retention) {
	s.t.Helper()
	plan, err := s.Plan(s.t.Context(), id, r, time.Now())
	must(s.t, err)
	_, err = s.Prune(s.t.Context(), plan)
	must(s.t, err)
}

func (s *shelf) names() []string {
	s.t.Helper()
	files, err := s.files.list(s.t.Context(), "")
	must(s.t, err)
	var names []string
	for _, f := range files {
		names = append(names, f.name)
	}
	slices.Sort(names)
	return names
}

// deletes checks that a retention deletes all files of these backups, and no other file.
func (s *shelf) deletes(id model.ClusterID, r Retention, backups ...string) {
	s.t.Helper()
	want := slices.DeleteFunc(s.names(), func(name string) bool {
		return slices.ContainsFunc(backups, func(b string) bool { return strings.HasPrefix(name, b+".") })
	})
	s.prune(id, r)
	if diff := cmp.Diff(want, slices.DeleteFunc(s.names(), breakPattern.MatchString)); diff != "" {
		s.t.Errorf("the files after pruning with %+v (-want +got):\n%s", r, diff)
	}
}

func isFinal(s *Snapshot)   { s.Final = true }
func isCorrupt(s *Snapshot) { s.Mark = MarkAlarm }

// TestYearOfBackups makes a backup every two hours in the year 2000, and prunes after each one. The
// cluster is recovered in March, and continues from a final backup in December. A staging copy uses
// the same store.
func TestYearOfBackups(t *testing.T) {
	long.Test(t)
	inMemory(t, func(s *shelf) {
		t := s.t
		const first, second, third, staging, chainOfCopy model.ClusterID = 0xa, 0xb, 0xc, 0x5, 0x4
		made := map[string]string{} // the names of the backups, by their time
		want := []string{"clusters/a.json", "clusters/b.json", "clusters/c.json", "clusters/5.json", "successors/a", "successors/b", "successors/4"}
		var stay []string
		cluster := first
		s.start(cluster, "prod")
		for ; time.Now().UTC().Year() == 2000; time.Sleep(2 * time.Hour) {
			now := time.Now().UTC().Format("Jan 2 15")
			switch now {
			case "Mar 15 10":
				cluster = second
				s.start(second, "prod", first)
			case "Jun 1 00":
				s.start(staging, "staging", chainOfCopy)
				stay = append(stay, s.add(staging), s.add(staging), s.add(staging))
			case "Dec 12 08":
				stay = append(stay, s.add(second, isFinal))
				cluster = third
				s.start(third, "prod", second)
			}
			made[now] = s.add(cluster)
			s.prune(cluster, Retention{Last: 3, Hourly: 5, Daily: 4, Weekly: 6})
			if n := len(s.memory.files); n > 7+2*(4+1+5+3+5) {
				t.Fatalf("at %s, the store has %d files: %v", now, n, s.names())
			}
		}
		for _, at := range []string{
			"Dec 31 22", "Dec 31 20", "Dec 31 18", // the last three; 31 December is a Sunday
			"Dec 31 16", "Dec 31 14", // two more hours
			"Dec 30 22", "Dec 29 22", "Dec 28 22", // three more days
			"Dec 24 22", "Dec 17 22", "Dec 10 22", "Dec 3 22", "Nov 26 22", // five more weeks, of two clusters
			"Mar 15 08", // the newest of the first cluster; that of the second one is its final backup
		} {
			stay = append(stay, made[at])
		}
		for _, name := range stay {
			want = append(want, name+dataSuffix, name+manifestSuffix)
		}
		slices.Sort(want)
		if diff := cmp.Diff(want, s.names()); diff != "" {
			t.Errorf("the files after a year (-want +got):\n%s", diff)
		}
		h, err := s.History(t.Context())
		must(t, err)
		if h[first].Backup.Name != made["Mar 15 08"] || !h[second].Backup.Final || h[third].Backup.Name != made["Dec 31 22"] || h[first].Successor.Cluster != second {
			t.Errorf("the history is %+v, want the order of the clusters, and the newest backup of each", h)
		}
	})
}

func TestRetention(t *testing.T) {
	two := Retention{Last: 2}
	at := func(year int) func(*Snapshot) {
		return func(s *Snapshot) { s.Time = s.Time.AddDate(year-2000, 0, 0) }
	}
	for name, test := range map[string]func(s *shelf){
		"the two newest backups stay with any setting": func(s *shelf) {
			s.deletes(1, Retention{Weekly: 1}, s.hourly(4, 1)[:2]...)
		},
		"a long outage deletes nothing": func(s *shelf) {
			s.hourly(4, 1)
			time.Sleep(100 * 24 * time.Hour)
			s.add(1)
			s.deletes(1, Retention{Hourly: 5})
		},
		"corrupt backups do not replace good ones": func(s *shelf) {
			old := s.hourly(1, 1, isCorrupt)
			s.hourly(3, 1)
			s.hourly(3, 1, isCorrupt)
			s.deletes(1, Retention{Hourly: 3}, old...)
		},
		"final backups and those of stopped members stay": func(s *shelf) {
			s.hourly(2, 1, isFinal)
			s.hourly(2, 1, func(s *Snapshot) { s.Term = 3 })
			s.deletes(1, two, s.hourly(3, 1)[0])
		},
		"a clock in the future does not displace later backups": func(s *shelf) {
			wrong := s.hourly(2, 1, at(2040))
			s.hourly(3, 1)
			s.deletes(1, Retention{Last: 3}, wrong...)
		},
		"a clock in the past does not make new backups old": func(s *shelf) {
			right := s.hourly(3, 1)
			s.hourly(3, 1, at(1970))
			s.deletes(1, Retention{Last: 3}, right...)
		},
		"backups stay if the clock of the store was in the future, too": func(s *shelf) {
			wrong := s.hourly(2, 1, at(2040))
			for _, name := range wrong {
				s.memory.files[name+manifestSuffix] = memoryFile{s.memory.files[name+manifestSuffix].data, time.Now().AddDate(40, 0, 0)}
			}
			s.deletes(1, two, s.hourly(3, 1)[0])
		},
		"a copy of the store keeps its days": func(s *shelf) {
			names := s.hourly(48, 1)
			for name, f := range s.memory.files {
				s.memory.files[name] = memoryFile{f.data, time.Now()}
			}
			s.deletes(1, Retention{Daily: 2}, slices.Concat(names[:23], names[24:46])...)
		},
		"a copy of the store keeps its days if two backups have the same revision": func(s *shelf) {
			idle := s.hourly(2, 1, func(b *Snapshot) { b.Revision = 1 })
			recent := s.hourly(46, 1)
			slices.Reverse(idle) // a copy goes by the names, whose ends are random
			s.copyInOrder(slices.Concat(idle, recent))
			s.deletes(1, Retention{Daily: 2}, slices.Concat(idle, recent[:21], recent[22:44])...)
		},
		"a copy of the store keeps its days if one backup has a wrong time": func(s *shelf) {
			names := slices.Concat(s.hourly(1, 1), s.hourly(1, 1, at(1970)), s.hourly(46, 1))
			s.copyInOrder(names) // the second backup then counts for the day of the copy
			s.deletes(1, Retention{Daily: 3}, slices.Concat(names[:1], names[2:23], names[24:47])...)
		},
		"the highest revision stays if revisions go back": func(s *shelf) {
			s.revision = 100
			old := s.hourly(2, 1)
			s.revision = 0
			s.deletes(1, two, old[0], s.hourly(3, 1)[0])
		},
		"unreadable descriptions stay, and replace no backup": func(s *shelf) {
			names := s.hourly(7, 1)
			for i, text := range map[int]string{0: "", 4: `{"version": 99}`, 5: fmt.Sprintf(`{"version": 1, "cluster": "1", "name": %q}`, names[5])} {
				s.memory.files[names[i]+manifestSuffix] = memoryFile{[]byte(text), s.memory.files[names[i]+manifestSuffix].changed}
			}
			s.deletes(1, two, names[1], names[2])
		},
		"the note of an earlier release goes with its compressed backup": func(s *shelf) {
			s.compress = true
			e := snapshotOf(1, 1, 1)
			cut, err := s.Upload(s.t.Context(), bytes.NewReader(e.file), e.about)
			must(s.t, err)
			time.Sleep(48 * time.Hour)
			oldest := s.hourly(3, 1)[0]
			must(s.t, s.files.write(s.t.Context(), oldest+dataSuffix, strings.NewReader("This backup is compressed")))
			s.deletes(1, two, cut.Name, oldest)
			if names := s.names(); len(names) != 4 {
				s.t.Errorf("the store has the files %v, want those of two compressed backups", names)
			}
		},
		"files of other programs stay": func(s *shelf) {
			name := s.add(1)
			for _, other := range []string{"snapshots/notes.txt", "snapshots/1/notes.json", "snapshots/1/before-upgrade.db", name + "-copy.db", "snapshots/1/old/" + filepath.Base(name) + ".db",
				"snapshots/1/00000000000000000001-mine.db", "snapshots/1/00000000000000000001-abcdefgh.db.gpg", "snapshots/1/00000000000000000001-hgfedcba.json"} {
				must(s.t, s.files.write(s.t.Context(), other, strings.NewReader("other")))
			}
			time.Sleep(48 * time.Hour)
			s.hourly(2, 1)
			s.deletes(1, two, name)
		},
		"an upload without a description stays for a day": func(s *shelf) {
			s.hourly(1, 1)
			e := snapshotOf(1, 1, 1)
			cut, err := s.Upload(s.t.Context(), bytes.NewReader(e.file), e.about)
			must(s.t, err)
			time.Sleep(48 * time.Hour)
			s.deletes(1, two) // only this node's clock shows that the file is old
			s.add(1)
			s.deletes(1, two, cut.Name)
		},
		"predecessors of another deployment stay": func(s *shelf) {
			s.start(2, "prod")
			s.hourly(3, 2)
			s.start(3, "other", 2)
			s.hourly(3, 3)
			s.startIn("222222222222", 4, "prod")
			s.hourly(3, 4)
			s.start(1, "prod", 3, 4)
			s.hourly(2, 1)
			s.deletes(1, two)
		},
		"a predecessor without a record stays, but does not hide earlier ones": func(s *shelf) {
			s.start(3, "prod")
			old := s.hourly(3, 3)
			s.start(2, "prod", 3)
			delete(s.memory.files, "clusters/2.json")
			s.hourly(3, 2)
			s.start(1, "prod", 2)
			s.hourly(2, 1)
			s.deletes(1, two, old[:2]...)
		},
		"a replaced cluster that still runs displaces nothing": func(s *shelf) {
			s.start(2, "prod")
			s.start(1, "prod", 2)
			s.hourly(2, 1)
			s.hourly(3, 2)
			s.deletes(1, two)
		},
		"successors and clusters with the same name stay": func(s *shelf) {
			s.start(3, "prod")
			s.hourly(3, 3)
			s.start(1, "prod")
			s.hourly(2, 1)
			s.start(2, "prod", 1)
			s.hourly(3, 2)
			s.deletes(1, two)
		},
		"a circle of successors ends": func(s *shelf) {
			s.start(2, "prod", 1)
			old := s.hourly(2, 2)
			s.start(1, "prod", 2)
			s.hourly(2, 1)
			s.deletes(1, two, old[0])
		},
		"nothing is deleted if the newest backup is unknown": func(s *shelf) {
			names := s.hourly(5, 1)
			s.memory.files[names[4]+manifestSuffix] = memoryFile{nil, time.Now()}
			for id, want := range map[model.ClusterID]string{1: "no backup is deleted, because the newest backup of cluster 1 cannot be read", 2: "has no files of cluster 2"} {
				if _, err := s.Plan(s.t.Context(), id, two, time.Now()); err == nil || !strings.Contains(err.Error(), want) {
					s.t.Errorf("Plan for cluster %s returned %v, want an error with %q", id, err, want)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) { inMemory(t, test) })
	}
}

// TestInterruptedPrune ends Prune after each of its deletions. Each listed backup must be complete
// then, and a later Prune must delete the rest.
func TestInterruptedPrune(t *testing.T) {
	for removals := range 6 {
		inMemory(t, func(s *shelf) {
			t := s.t
			s.hourly(5, 1)
			plan, err := s.Plan(t.Context(), 1, Retention{Last: 2}, time.Now())
			must(t, err)
			s.memory.removals = removals
			if n, err := s.Prune(t.Context(), plan); err == nil || n > removals/2 {
				t.Errorf("after %d deletions of files, Prune returned %d, %v; want an error", removals, n, err)
			}
			for name := range s.memory.files {
				if name, ok := strings.CutSuffix(name, manifestSuffix); ok {
					info, err := s.Info(t.Context(), name)
					must(t, errors.Join(err, s.Download(t.Context(), info, io.Discard)))
				}
			}
			s.memory.removals = -1
			time.Sleep(24 * time.Hour)
			last := s.hourly(2, 1)
			s.prune(1, Retention{Last: 2})
			want := []string{last[0] + dataSuffix, last[0] + manifestSuffix, last[1] + dataSuffix, last[1] + manifestSuffix}
			if diff := cmp.Diff(want, slices.Sorted(maps.Keys(s.memory.files))); diff != "" {
				t.Errorf("the files after an interruption at deletion %d (-want +got):\n%s", removals, diff)
			}
		})
	}
}

// pruneTwice checks a real storage. Two nodes can carry out the same plan.
func pruneTwice(s *shelf) {
	s.start(2, "prod")
	old := []string{s.add(2), s.add(2)}
	s.add(2, isFinal)
	s.start(1, "prod", 2)
	old = append(old, s.add(1))
	s.add(1)
	s.add(1)
	plan, err := s.Plan(s.t.Context(), 1, Retention{Last: 2}, time.Now())
	must(s.t, err)
	s.deletes(1, Retention{Last: 2}, old...)
	if n, err := s.Prune(s.t.Context(), plan); n != len(old) || err != nil {
		s.t.Errorf("the second Prune returned %d, %v; want %d and no error", n, err, len(old))
	}
}

func TestPruneDirectory(t *testing.T) {
	dir := t.TempDir()
	store, err := Open(t.Context(), "file://"+dir, Options{})
	must(t, err)
	pruneTwice(&shelf{Store: store, t: t})
	if _, err := os.Stat(filepath.Join(dir, "snapshots/2")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the empty directory of the earlier cluster: %v, want that it does not exist", err)
	}
	must(t, os.RemoveAll(dir))
	if err := store.files.remove(t.Context(), "snapshots/1/a.db"); err == nil {
		t.Error("remove returned no error although the store's directory is missing")
	}
}

func TestPruneS3(t *testing.T) {
	store, server := inS3(t)
	s := &shelf{Store: store, t: t}
	pruneTwice(s)
	s.add(1)
	server.Fail(func(r *http.Request) s3proc.Fault {
		if r.Method == http.MethodDelete {
			return http.StatusForbidden
		}
		return s3proc.None
	})
	plan, err := s.Plan(t.Context(), 1, Retention{Last: 2}, time.Now())
	must(t, err)
	if n, err := s.Prune(t.Context(), plan); n != 0 || err == nil || !strings.Contains(err.Error(), "allow s3:DeleteObject") {
		t.Errorf("without the permission, Prune returned %d, %v; want an error that names s3:DeleteObject", n, err)
	}
}
