package backup

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

// of makes a snapshot that of a member of a cluster with the voters 1, 2 and 3.
func of(member model.MemberID) func(*Snapshot) {
	return func(s *Snapshot) {
		s.Member, s.Voters = member, []model.Voter{{Member: 1}, {Member: 2}, {Member: 3}}
		s.Users = model.Users{Revision: 1}
	}
}

func at(revision int64, index uint64) func(*Snapshot) {
	return func(s *Snapshot) { s.Revision, s.Index = revision, index }
}

func with(m Mark) func(*Snapshot) { return func(s *Snapshot) { s.Mark = m } }

// shown returns the evidence of a comparison that begins now. It has one letter for each of the members 1,
// 2, ...: equal, disputed, wrong, or - for a member that is no voter.
func shown(states string) model.Evidence {
	e := model.Evidence{Cluster: 1, Compared: model.ComparisonReport{Cluster: 1, Began: time.Now(), Revision: 1000}}
	for i, letter := range states {
		id := model.MemberID(i + 1)
		state, votes := map[rune]model.DataState{'e': model.DataEqual, 'd': model.DataDisputed, 'w': model.DataWrong}[letter]
		if votes {
			e.Findings, e.Compared.Voters = append(e.Findings, model.Finding{Member: id, State: state}), append(e.Compared.Voters, id)
		}
	}
	e.Compared.Equal = e.Findings.In(model.DataEqual)
	return e
}

// compare reviews the store after a comparison, see shown.
func (s *shelf) compare(states string) {
	s.t.Helper()
	time.Sleep(time.Minute)
	_, err := s.Review(s.t.Context(), shown(states))
	must(s.t, err)
	time.Sleep(time.Minute)
}

func (s *shelf) info(name string) Snapshot {
	s.t.Helper()
	info, err := s.Info(s.t.Context(), name)
	must(s.t, err)
	return info
}

func (s *shelf) chooses(want string) Snapshot {
	s.t.Helper()
	got, err := s.Newest(s.t.Context(), 1)
	must(s.t, err)
	h, err := s.History(s.t.Context())
	if err != nil || got.Name != want || h[1].Backup != got.Stored() {
		s.t.Errorf("the newest backup is %q, and in the history %+v, error %v; want %q", got.Name, h[1].Backup, err, want)
	}
	return got
}

func TestReview(t *testing.T) {
	for name, c := range map[string]struct {
		member      model.MemberID
		had         Mark
		comparisons string
		confirmed   bool
		mark        Mark
	}{
		"all agree":                           {1, "", "eee", true, ""},
		"another member is wrong":             {1, "", "ewe", true, ""},
		"its member is wrong":                 {1, "", "wee", false, MarkWrong},
		"its member is wrong later":           {1, "", "eee wee", true, ""},
		"its member was not compared":         {1, "", "-ee", false, ""},
		"the wrong value was overwritten":     {1, "", "wee eee", false, MarkWrong},
		"no majority":                         {1, "", "dd-", false, MarkDisputed},
		"the dispute ends in its favor":       {1, "", "dd- ewe", true, ""},
		"the dispute ends against it":         {1, "", "dd- wee eew", false, MarkWrong},
		"the disputed value was overwritten":  {1, "", "dd- eee", false, MarkDisputed},
		"the alarm was about another member":  {1, MarkAlarm, "ewe", true, ""},
		"the alarm was about its member":      {1, MarkAlarm, "wee eee", false, MarkWrong},
		"the mark of a later release":         {1, "new", "wee eee", false, "new"},
		"no member, all agree":                {0, "", "eee", true, ""},
		"no member, one voter is missing":     {0, "", "ee-", false, ""},
		"no member, one voter is wrong":       {0, "", "eew eee", false, MarkWrong},
		"no member, a voter was replaced":     {0, "", "-eee", false, ""},
		"no member, a later voter is wrong":   {0, "", "-eew", false, ""},
		"no member, marked by an older agent": {0, MarkAlarm, "eee", false, MarkAlarm},
	} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(s *shelf) {
				backup := s.add(1, of(c.member), with(c.had))
				for _, states := range strings.Fields(c.comparisons) {
					s.compare(states)
				}
				if got := s.info(backup); got.Confirmed != c.confirmed || got.Mark != c.mark || got.Member != c.member {
					s.t.Errorf("the backup is %+v, want the mark %q, confirmed: %t", got, c.mark, c.confirmed)
				}
				var old struct { // what earlier releases read
					Version int
					Corrupt bool
				}
				must(s.t, json.Unmarshal(s.memory.files[backup+manifestSuffix].data, &old))
				if old.Version != 1 || old.Corrupt != (c.mark != "") {
					s.t.Errorf("an earlier release reads %+v, want version 1, and corrupt for each mark", old)
				}
			})
		})
	}
}

// TestEarlierComparison checks that a comparison confirms no later backup, even if its node's clock is slow.
func TestEarlierComparison(t *testing.T) {
	inMemory(t, func(s *shelf) {
		e := shown("eee")
		time.Sleep(time.Second)
		s.add(1, of(1))
		s.add(1, of(1), at(1001, 0), func(s *Snapshot) { s.Time = s.Time.Add(-time.Hour) })
		if r, err := s.Review(s.t.Context(), e); err != nil || r.Changed != nil {
			s.t.Errorf("the review has changed %+v, error %v; want nothing", r.Changed, err)
		}
	})
}

// watched counts the requests to a storage, and calls a function before each write.
type watched struct {
	storage
	reads, writes atomic.Int64
	beforeWrite   func(name string) error
}

func (w *watched) open(ctx context.Context, name string) (io.ReadCloser, error) {
	w.reads.Add(1)
	return w.storage.open(ctx, name)
}

func (w *watched) write(ctx context.Context, name string, r io.Reader) error {
	w.writes.Add(1)
	if w.beforeWrite != nil {
		if err := w.beforeWrite(name); err != nil {
			return err
		}
	}
	return w.storage.write(ctx, name, r)
}

// otherAgent returns another agent's store for the same files.
func (s *shelf) otherAgent() (*Store, *watched) {
	w := &watched{storage: s.memory}
	return &Store{files: w}, w
}

// TestReviewIsCheap checks that a review touches only the backups that are new, also after a takeover.
func TestReviewIsCheap(t *testing.T) {
	inMemory(t, func(s *shelf) {
		s.hourly(50, 1, of(1))
		s.hourly(2, 1, of(3))
		s.compare("eew")
		s.hourly(1, 1, of(1))
		next, w := s.otherAgent()
		for _, want := range [][2]int64{{4, 1}, {0, 0}} {
			_, err := next.Review(s.t.Context(), shown("eew"))
			if got := [2]int64{w.reads.Swap(0), w.writes.Swap(0)}; err != nil || got != want {
				s.t.Errorf("the review has made %v reads and writes, error %v; want %v", got, err, want)
			}
		}
	})
}

// TestReviewRaces lets something else happen just before an agent writes a mark.
func TestReviewRaces(t *testing.T) {
	race := func(name string, other func(*shelf), check func(s *shelf, backup string)) {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(s *shelf) {
				s.start(1, "prod")
				backup := s.hourly(1, 1, of(1))[0]
				s.hourly(2, 1, of(2))
				slow, w := s.otherAgent()
				w.beforeWrite = func(string) error { other(s); return nil }
				_, err := slow.Review(s.t.Context(), shown("d"))
				must(s.t, err)
				check(s, backup)
			})
		})
	}
	race("a confirmation", func(s *shelf) { s.compare("eew") }, func(s *shelf, backup string) {
		if got := s.info(backup); got.Standing() != Confirmed || got.Marked() {
			s.t.Errorf("the backup is %+v, want it confirmed", got)
		}
	})
	race("a prune", func(s *shelf) { s.prune(1, Retention{Last: 2}) }, func(s *shelf, backup string) {
		all, err := s.List(s.t.Context(), 1, 0)
		if err != nil || len(all) != 2 {
			s.t.Errorf("the store lists %+v, error %v; want two backups, and not %s", all, err, backup)
		}
	})
}

// TestWithdrawKeepsMark withdraws a final backup with the description that its node has saved.
func TestWithdrawKeepsMark(t *testing.T) {
	inMemory(t, func(s *shelf) {
		saved := s.info(s.add(1, of(1), isFinal))
		s.compare("wee")
		if got := s.info(saved.Name); got.Final {
			s.t.Errorf("the marked backup is still final: %+v", got)
		}
		must(s.t, s.Withdraw(s.t.Context(), saved))
		if got := s.info(saved.Name); got.Final || got.Mark != MarkWrong {
			s.t.Errorf("the backup is %+v, want it marked and not final", got)
		}
	})
}

// TestReviewContinues checks that neither an unreadable description nor a failed write loses a mark.
func TestReviewContinues(t *testing.T) {
	inMemory(t, func(s *shelf) {
		names := s.hourly(3, 1, of(1))
		s.memory.files[names[2]+manifestSuffix] = memoryFile{[]byte(`{"version": 9}`), time.Now()}
		agent, w := s.otherAgent()
		denied := errors.New("denied")
		w.beforeWrite = func(name string) error { return map[string]error{names[1] + manifestSuffix: denied}[name] }
		for _, want := range []error{denied, nil} {
			r, err := agent.Review(s.t.Context(), shown("wee"))
			if !errors.Is(err, want) || r.Unread == nil || len(r.Changed) != 1 {
				s.t.Errorf("the review returned %+v, error %v; want one mark, an unread backup, and the error %v", r, err, want)
			}
			w.beforeWrite = nil
		}
	})
}

// TestReviewS3 checks that a review needs no other requests than an upload.
func TestReviewS3(t *testing.T) {
	s3 := s3proc.Start(t)
	s, err := Open(t.Context(), "s3://"+s3proc.Bucket+"/etcd", Options{})
	must(t, err)
	s3.Fail(func(r *http.Request) s3proc.Fault {
		if r.Method == http.MethodGet || r.Method == http.MethodPut && r.Header.Get("Content-MD5") != "" { // Object Lock needs it
			return s3proc.None
		}
		return http.StatusForbidden
	})
	want := map[string]Standing{}
	for i, standing := range []Standing{Confirmed, Marked, NotCompared} {
		e := snapshotOf(1, int64(i+1), 10)
		of(model.MemberID(i + 1))(&e.about)
		want[save(t, s, e).Name] = standing
	}
	_, err = s.Review(t.Context(), shown("ew-ee"))
	must(t, err)
	all, err := s.List(t.Context(), 0, 0)
	must(t, err)
	got := map[string]Standing{}
	for _, one := range all {
		got[one.Name] = one.Standing()
		if alone, err := s.Info(t.Context(), one.Name); err != nil || alone.Standing() != one.Standing() {
			t.Errorf("Info returned %+v, error %v; want a backup that is %s", alone, err, one.Standing())
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("the backups are %v, want %v", got, want)
	}
}

func TestChoice(t *testing.T) {
	for name, test := range map[string]func(*shelf){
		"a newer backup that is not compared": func(s *shelf) {
			s.add(1, of(1), at(5, 10))
			s.compare("eee")
			s.chooses(s.add(1, of(1), at(6, 11)))
		},
		"the same data": func(s *shelf) {
			first := s.add(1, of(1), at(5, 10))
			s.compare("eee")
			s.add(1, of(1), at(5, 11))
			s.chooses(first)
			s.chooses(s.add(1, of(1), at(5, 12), func(s *Snapshot) { s.Users.Revision++ }))
			s.chooses(s.add(1, of(1), at(5, 13), func(s *Snapshot) { s.Voters = s.Voters[:2] }))
			s.chooses(s.add(1, of(1), at(5, 14), isFinal))
		},
		"a member has lost writes": func(s *shelf) {
			good := s.hourly(1, 1, of(2), at(25, 35))[0]
			bad := s.hourly(1, 1, of(1), at(5, 36))[0]
			s.compare("w")
			if got := s.chooses(good); got.Index != 35 {
				s.t.Errorf("the index is %d, want 35, so that a survivor can compare its log", got.Index)
			}
			if l, err := s.Latest(s.t.Context(), 1, nil); err != nil || l.Good.Name != good || len(l.Marked) != 1 || l.Marked[0].Name != bad {
				s.t.Errorf("Latest returned %+v, error %v; want %s, and after it the marked %s", l, err, good, bad)
			}
		},
		"a member has too many revisions": func(s *shelf) {
			s.hourly(1, 1, of(1), at(99, 20))
			s.compare("wee")
			if got := s.chooses(s.add(1, of(2), at(25, 35), isFinal)); !got.Final {
				s.t.Error("the backup does not count as final, although it is the last one")
			}
		},
		"a mark keeps the order": func(s *shelf) {
			want := slices.Concat(s.hourly(2, 1, of(1)), s.hourly(1, 1, of(2)))
			slices.Reverse(want)
			s.compare("wee")
			all, err := s.List(s.t.Context(), 0, 0)
			if err != nil || !slices.EqualFunc(all, want, func(s Snapshot, name string) bool { return s.Name == name }) {
				s.t.Errorf("List returned %+v, error %v; want %v", all, err, want)
			}
		},
		"the newest confirmed backup stays": func(s *shelf) {
			s.start(1, "prod")
			confirmed := s.hourly(2, 1, of(1))
			s.compare("eee")
			later := s.hourly(4, 1, of(1))
			s.deletes(1, Retention{Last: 2}, confirmed[0], later[0], later[1])
			s.compare("wee")
			s.deletes(1, Retention{Last: 2})
			s.chooses(confirmed[1])
		},
		"a confirmation that an older agent has left behind": func(s *shelf) {
			s.start(1, "prod")
			old := s.hourly(1, 1, of(1))[0]
			s.compare("eee")
			delete(s.memory.files, old+manifestSuffix)
			delete(s.memory.files, old+dataSuffix)
			s.hourly(26, 1, of(1))
			s.deletes(1, Retention{Last: 26}, old)
		},
	} {
		t.Run(name, func(t *testing.T) { inMemory(t, test) })
	}
}
