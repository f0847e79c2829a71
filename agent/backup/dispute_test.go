package backup

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// TestTwoAlikeAreMarked has a dispute in which two voters are equal, but are no witnesses.
func TestTwoAlikeAreMarked(t *testing.T) {
	found := model.Findings{{Member: 1, State: model.DataDisputed, Copied: true}}
	if got := (Snapshot{Member: 1}).Suspected(found, false); got.Mark != MarkDisputed {
		t.Errorf("the backup has the mark %q, want %q", got.Mark, MarkDisputed)
	}
}

// TestOpenDispute has the copy of member 1, and a backup without a mark after it.
func TestOpenDispute(t *testing.T) {
	for name, c := range map[string]struct {
		then           func(*shelf)
		open, suspects bool
	}{
		"a backup of that member":  {func(s *shelf) { s.add(1, of(1), at(9, 19)) }, true, true},
		"a backup of another one":  {func(s *shelf) { s.add(1, of(2), at(9, 19)) }, true, false},
		"only the earlier backup":  {func(*shelf) {}, true, false},
		"a later one is confirmed": {func(s *shelf) { s.add(1, of(1), at(9, 19)); s.compare("eee"); s.add(1, of(1), at(10, 20)) }, false, false},
		"a copy was given up":      {func(s *shelf) { s.add(1, of(1), at(9, 19), func(b *Snapshot) { b.Voters = b.Voters[:1] }) }, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(s *shelf) {
				ctx := s.t.Context()
				s.add(1, of(1), at(5, 10))
				s.compare("eee")
				kept := s.info(s.add(1, of(1), at(7, 15), with(MarkDisputed)))
				var data strings.Builder
				must(s.t, s.Download(ctx, kept, &data))
				kept, err := s.UploadCopy(ctx, strings.NewReader(data.String()), kept)
				must(s.t, err)
				must(s.t, s.Publish(ctx, kept))
				time.Sleep(time.Minute)
				c.then(s)
				newest, err := s.Newest(ctx, 1)
				must(s.t, err)
				h, err := s.History(ctx)
				must(s.t, err)
				if d := s.DisputeOf(ctx, 1); (d != nil) != c.open || h[1].Disputed != c.open || d.Suspects(newest) != c.suspects {
					s.t.Errorf("got %d copies, disputed: %t, suspect: %t; want open: %t, suspect: %t", len(d), h[1].Disputed, d.Suspects(newest), c.open, c.suspects)
				}
			})
		})
	}
}
