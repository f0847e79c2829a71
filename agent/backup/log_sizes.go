package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"strings"
	"sync"
)

// segmentSizes has the sizes of the segments that this store has written, or has read without finding damage. The name of
// a segment does not say its size, so only this lets a list show that one was cut.
type segmentSizes struct {
	mu     sync.Mutex
	byName map[string]int64
}

func (z *segmentSizes) set(name string, size int64) {
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.byName == nil {
		z.byName = map[string]int64{}
	}
	z.byName[name] = size
}

// matches reports whether a file is known to be whole at its size.
func (z *segmentSizes) matches(f file) bool {
	z.mu.Lock()
	defer z.mu.Unlock()
	size, known := z.byName[f.name]
	return known && size == f.size
}

// keepFrom forgets all segments except those of a range that end at an index or later.
func (z *segmentSizes) keepFrom(r LogRange, index uint64) {
	z.mu.Lock()
	defer z.mu.Unlock()
	dir, first := r.dir(), r.dir()+pathOfIndex(index)
	maps.DeleteFunc(z.byName, func(name string, _ int64) bool { return name < first || !strings.HasPrefix(name, dir) })
}

// isBroken reads a segment, and reports whether that has shown it to be useless. It needs no key.
func (s *Store) isBroken(ctx context.Context, segment file) bool {
	err := s.checkSum(ctx, segment.name)
	if err == nil {
		s.sizes.set(segment.name, segment.size)
	}
	return errors.Is(err, ErrDamaged) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrArchived)
}

func (s *Store) checkSum(ctx context.Context, segment string) error {
	f, err := s.files.open(ctx, segment)
	if err != nil {
		return err
	}
	defer f.Close() // ignore the error, because the file was only read
	d, err := newDecompressor(f)
	if err != nil {
		return err
	}
	defer d.Close()
	_, err = io.Copy(io.Discard, newChecker(io.LimitReader(d, maxUnpacked)))
	return err
}
