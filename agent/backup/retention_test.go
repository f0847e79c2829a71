package backup

import (
	"slices"
	"testing"
	"time"
)

func (s *shelf) has(name string) bool {
	_, err := s.Info(s.t.Context(), name)
	return err == nil
}

// TestDefaultRetention must delete none of the backups that were made without it.
func TestDefaultRetention(t *testing.T) {
	inMemory(t, func(s *shelf) {
		s.start(1, "name")
		old := s.hourly(30, 1)
		s.expires = true
		later := s.hourly(5, 1)
		s.copyInOrder(old)
		s.prune(1, Retention{Last: 3, IsDefault: true})
		if left := slices.DeleteFunc(slices.Concat(old, later), func(name string) bool { return !s.has(name) }); !slices.Equal(left, slices.Concat(old, later[2:])) {
			s.t.Errorf("got the backups %q, want all old ones, and the newest three", left)
		}
		if s.prune(1, Retention{Last: 3}); s.has(old[29]) || !s.has(later[2]) {
			s.t.Error("a retention that an operator has chosen must apply to all backups")
		}
	})
}

func TestManualBackupStays(t *testing.T) {
	inMemory(t, func(s *shelf) {
		r := Retention{Last: 8, Hourly: 24, Daily: 2}.WithManual(time.Hour)
		s.start(1, "name")
		manual := s.hourly(1, 1, func(b *Snapshot) { b.Manual = true })[0]
		s.hourly(47, 1)
		time.Sleep(30 * 24 * time.Hour)
		if s.prune(1, r); !s.has(manual) {
			s.t.Error("the operator's backup is gone, although the newest one is only 47 hours later")
		}
		s.add(1)
		if s.prune(1, r); s.has(manual) {
			s.t.Error("the operator's backup has outlasted the longest period")
		}
	})
}

func TestCutBackupsTakeNoPlace(t *testing.T) {
	inMemory(t, func(s *shelf) {
		s.start(1, "name")
		all := s.hourly(6, 1)
		for _, name := range all[3:] {
			s.memory.files[name+dataSuffix] = memoryFile{nil, s.memory.files[name+dataSuffix].changed}
		}
		if s.prune(1, Retention{Last: 2}); s.has(all[0]) || !s.has(all[1]) || !s.has(all[2]) {
			s.t.Error("want the newest two whole backups to stay, and no older one")
		}
	})
}
