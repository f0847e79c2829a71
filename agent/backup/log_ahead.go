package backup

import (
	"context"
	"sync"
)

// The limits of the downloads that wait for their reader. A week of log has 60,480 segments, and a bucket needs about
// 20 ms for each, however small it is.
const (
	maxAhead      = 32
	maxAheadBytes = 8 << 20
)

// fetch returns the file of a segment as it is stored.
func (s *Store) fetch(ctx context.Context, g Segment) ([]byte, error) {
	if g.file.size > maxUnpacked {
		return nil, ErrDamaged
	}
	return s.readUpTo(ctx, g.file.name, maxUnpacked)
}

// walkAhead is like walk, and gives visit a function that returns the file of the segment. Each file that visit uses
// lets one more download begin early, and one that it passes over ends that. So a caller that needs one entry, or
// searches beyond a gap, causes no needless requests.
func (s *Store) walkAhead(ctx context.Context, r LogRange, from uint64, visit func(g Segment, stored func() ([]byte, error)) bool) error {
	var downloads sync.WaitGroup
	defer downloads.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type waiting struct {
		Segment
		stored func() ([]byte, error)
	}
	var queue []waiting
	var bytes int64 // in queue
	ahead, more := 0, true
	visitFirst := func() {
		first, used := queue[0], false
		queue[0], queue, bytes = waiting{}, queue[1:], bytes-first.file.size
		more = visit(first.Segment, func() ([]byte, error) { used = true; return first.stored() })
		if ahead = min(ahead+1, maxAhead); !used {
			ahead = 0
		}
	}
	err := s.walk(ctx, r, from, many, func(g Segment) bool {
		for more && len(queue) > 0 && (len(queue) >= ahead || bytes+g.file.size > maxAheadBytes) {
			visitFirst()
		}
		stored := func() ([]byte, error) { return s.fetch(ctx, g) }
		if more && ahead > 0 {
			stored = beginEarly(&downloads, stored)
		}
		queue, bytes = append(queue, waiting{g, stored}), bytes+g.file.size
		return more
	})
	for more && len(queue) > 0 {
		visitFirst()
	}
	if !more { // the list has failed only after the part that visit needs
		return nil
	}
	return err
}

// beginEarly starts a download, and returns a function that waits for its result.
func beginEarly(downloads *sync.WaitGroup, download func() ([]byte, error)) func() ([]byte, error) {
	var data []byte
	var err error
	done := make(chan struct{})
	downloads.Go(func() { data, err = download(); close(done) })
	return func() ([]byte, error) { <-done; return data, err }
}
