package backup

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/logentry"
)

// distant needs 20 ms for each download, and lists each file with the same size.
type distant struct {
	storage
	size int64
	// fails is the name of a file whose download fails.
	fails string

	mu                  sync.Mutex
	running, most, sent int
}

var errDistant = errors.New("connection lost")

func (d *distant) sorted(ctx context.Context, dir, after string, expected batch, visit func(file) bool) error {
	return d.storage.sorted(ctx, dir, after, expected, func(f file) bool { f.size = d.size; return visit(f) })
}

func (d *distant) open(ctx context.Context, name string) (io.ReadCloser, error) {
	d.mu.Lock()
	d.running++
	d.most, d.sent = max(d.most, d.running), d.sent+1
	d.mu.Unlock()
	time.Sleep(20 * time.Millisecond)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running--; name == d.fails {
		return nil, errDistant
	}
	return d.storage.open(ctx, name)
}

func TestReadAhead(t *testing.T) {
	const segments = 200
	written, dir := emptyStore(t)
	for i := uint64(1); i <= segments; i++ {
		addSegment(t, written, LogRange{}.Next(1, logBegan), "a", i, i)
	}
	r := rangesOf(t, written, 1)[0]
	if r.End.file.size == 0 {
		t.Error("the list has no sizes")
	}
	for name, c := range map[string]struct {
		size       int64
		fails      string
		wanted     uint64
		most, sent int
		within     time.Duration
	}{
		"small segments":       {size: 500, wanted: segments, most: maxAhead, sent: segments, within: 300 * time.Millisecond},
		"large segments":       {size: maxAheadBytes / 2, wanted: segments, most: 2, sent: segments, within: 2100 * time.Millisecond},
		"above the limit":      {size: 2 * maxAheadBytes, wanted: segments, most: 1, sent: segments, within: 4 * time.Second},
		"one entry":            {size: 500, wanted: 1, most: 1, sent: 1, within: 20 * time.Millisecond},
		"a failure beyond it":  {size: 500, fails: r.End.file.name, wanted: segments - 1, most: maxAhead, sent: segments, within: time.Second},
		"a failure at its end": {size: 500, fails: r.End.file.name, wanted: segments, most: maxAhead, sent: segments, within: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, err := Open(t.Context(), "file://"+dir, Options{})
			must(t, err)
			d := &distant{storage: s.files, size: c.size, fails: c.fails}
			s.files = d
			began, read := time.Now(), uint64(0)
			err = s.ReadLog(t.Context(), r, 1, func(e logentry.Entry) bool {
				if read++; e.Index != read {
					t.Fatalf("%s: got entry %d, want %d", name, e.Index, read)
				}
				return read < c.wanted
			})
			if c.fails != "" && c.wanted == segments && errors.Is(err, errDistant) {
				read, err = read+1, nil
			}
			if took := time.Since(began); err != nil || read != c.wanted || d.most != c.most || d.sent != c.sent || took > c.within {
				t.Errorf("%s: got %d entries in %s, with %d requests, up to %d at once, and the error %v; want %+v", name, read, took, d.sent, d.most, err, c)
			}
		})
	}
}
