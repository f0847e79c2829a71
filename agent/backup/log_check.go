package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// Holes returns the parts of a range after a point that no segment has. It reads only the list of the files.
func (s *Store) Holes(ctx context.Context, r LogRange, after model.LogPoint) ([]backuprules.Hole, error) {
	return s.holes(ctx, r, after, Segment.mayBeWhole)
}

// Before returns the part of a range that ends with its last mark between a point and a hole. Its Mark is zero without one.
func (s *Store) Before(ctx context.Context, r LogRange, after model.LogPoint, h backuprules.Hole) (LogRange, error) {
	part := r
	part.Mark = model.LogPoint{}
	err := s.walk(ctx, r, after.Index+1, many, func(g Segment) bool {
		if g.Last.Index < h.First && g.Last.Revision != 0 {
			part.Mark = g.Last
		}
		return g.Last.Index < h.First
	})
	return part, err
}

// holes is like Holes, but only the usable segments count.
func (s *Store) holes(ctx context.Context, r LogRange, after model.LogPoint, usable func(Segment) bool) ([]backuprules.Hole, error) {
	chain, end := backuprules.Chain{End: after}, r.End.Last
	if after.Index >= end.Index {
		return nil, nil
	}
	err := s.walk(ctx, r, after.Index+1, many, func(g Segment) bool {
		if usable(g) {
			chain = chain.Add(g.First, g.Last)
		}
		return chain.End.Index < end.Index || len(chain.Holes) > 0
	})
	if err != nil {
		return nil, err
	}
	return chain.UpTo(end), nil
}

// Point returns where in the log the description of a snapshot was made.
func (s Snapshot) Point() model.LogPoint {
	return model.LogPoint{Index: s.Index, Revision: s.Revision, Time: s.Time}
}

// LogCheck compares the names and sizes in the store with what an agent has uploaded to a range. It remembers where to
// look, so its requests do not depend on how much the store has, or has had.
type LogCheck struct {
	// Disputed reports whether a dispute lasts. A snapshot with that mark then counts as a base, because an operator can
	// choose it, and a new one would get the mark, too. It can be nil.
	Disputed func() bool

	store *Store
	r     LogRange
	// after is the last file before those of the base that the last check has found, or empty. It is the name of a real
	// file, because some servers otherwise skip the first file of a list.
	after string
	// described has the descriptions that the last check has needed.
	described map[string]describedFile
	// begun reports whether the first check has ended. It reads no segment, because the uploads wait for it.
	begun bool
	// oldest is the last index of the oldest segment, as far as known. The next older part begins at next.
	oldest, next uint64
}

// CheckLog returns a check for a range.
func (s *Store) CheckLog(r LogRange) *LogCheck { return &LogCheck{store: s, r: r} }

// Newest returns whether the range has a base, and the holes from its newest base up to an entry.
func (c *LogCheck) Newest(ctx context.Context, end model.LogPoint) (stock backuprules.Stock, err error) {
	base, err := c.newestBase(ctx)
	if base.Name == "" && c.after != "" { // an earlier base can be left
		c.after = ""
		base, err = c.newestBase(ctx)
	}
	readUntil := time.Now().Add(readSegmentsFor)
	if !c.begun {
		c.begun, readUntil = true, time.Time{}
	}
	if base.Flaw != "" {
		stock.Flawed = backuprules.Unusable(base.Name, base.Flaw)
	}
	if base.Name == "" || base.Flaw != "" {
		c.store.sizes.keepFrom(c.r, end.Index+1)
		return stock, err
	}
	r := c.r
	r.End.Last, stock.HasBase, stock.Base = end, true, base.Name
	c.store.sizes.keepFrom(r, base.Index+1)
	stock.Newest, err = c.store.holes(ctx, r, base.Point(), func(g Segment) bool {
		mustRead := !c.store.sizes.matches(g.file) && time.Now().Before(readUntil)
		return g.mayBeWhole() && !(mustRead && c.store.isBroken(ctx, g.file))
	})
	return stock, err
}

// readSegmentsFor limits how long one check reads the segments whose size it does not expect. The next one continues.
const readSegmentsFor = 10 * time.Second

// maxTooOld ends the search for a base. The store can have thousands of older snapshots, and only a wrong clock
// can make one of them a base.
const maxTooOld = 8

// mayBeWhole reports whether a list alone shows no flaw of the segment.
func (g Segment) mayBeWhole() bool { return g.file.size > 0 && !g.file.archived }

// newestBase returns zero if there is none. A newer snapshot with a flaw counts as the base, because a restore would choose it.
// It returns the error of a description only if it finds no other base.
func (c *LogCheck) newestBase(ctx context.Context) (_ Snapshot, unread error) {
	found, err := c.list(ctx)
	if err != nil {
		return Snapshot{}, fmt.Errorf("list snapshots: %w", err)
	}
	confirmed, known := confirmedAmong(found), c.described
	c.described = map[string]describedFile{}
	tooOld := 0
	for _, name := range c.store.byWrites(ctx, c.r.allBreaks().filesIn(c.r.History, found)) {
		f, err := known[name], error(nil)
		if i, _ := slices.BinarySearchFunc(found, file{name: name + manifestSuffix}, byName); !f.file.same(found[i]) {
			f.file = found[i]
			f.snapshot, err = c.store.description(ctx, name)
		}
		switch flaw := flawOfError(err); {
		case flaw != "":
			return Snapshot{Name: name, Flaw: flaw}, nil
		case isUnusable(err):
			continue
		case err != nil:
			unread = err
			continue
		case confirmed[name]:
			f.snapshot = f.snapshot.confirmed()
		}
		b := f.snapshot.ForRules()
		b.Marked = !c.Accepts(f.snapshot)
		if c.described[name] = f; c.r.ForRules().IsBase(b) {
			c.passOver(found, f.snapshot)
			return f.snapshot.withFlaw(found), nil
		}
		if !f.snapshot.Marked() {
			tooOld++
		}
		if tooOld == maxTooOld {
			break
		}
	}
	return Snapshot{}, unread
}

// list returns the files of the snapshots that follow c.after.
func (c *LogCheck) list(ctx context.Context) (found []file, _ error) {
	if c.after == "" {
		return c.store.regularOf(ctx, c.r.Cluster)
	}
	err := c.store.files.sorted(ctx, below(regularDir, c.r.Cluster), c.after, many, func(f file) bool {
		found = append(found, f)
		return true
	})
	return found, err
}

// Accepts reports whether the mark of a snapshot, if it has one, lets it be a base now.
func (c *LogCheck) Accepts(s Snapshot) bool {
	return !s.Marked() || s.Mark == MarkDisputed && c.Disputed != nil && c.Disputed()
}

// passOver lets the next list begin after the files that come before a base. found is sorted.
func (c *LogCheck) passOver(found []file, base Snapshot) {
	// The names of snapshots with the same revision have no order.
	first := fmt.Sprintf("%s%s/%020d", regularDir, c.r.Cluster, base.Revision)
	for _, f := range found {
		if f.name < first {
			c.after = f.name
		}
	}
}

// Older returns the holes among the next thousand segments. After the end of the range, it begins again with the
// oldest one. After a hole, the next call reads the same part.
//
// Each part begins with the last segment of the part before. So the deletion of the oldest segments shows no hole.
func (c *LogCheck) Older(ctx context.Context) ([]backuprules.Hole, error) {
	var chain backuprules.Chain
	from, read, more := max(c.oldest, c.next), 0, false
	err := c.store.listFrom(ctx, c.r, from, many, func(g Segment) bool {
		if !g.mayBeWhole() {
			return true
		}
		if read++; read == 1 && c.next == 0 {
			c.oldest = g.Last.Index
		}
		chain = chain.Add(g.First, g.Last)
		mayClose := len(chain.Holes) > 0 && read < int(many)+maxOverlap
		more = read >= int(many) && !mayClose
		return !more
	})
	switch {
	case err != nil:
		return nil, err
	case len(chain.Holes) > 0:
	case more:
		c.next = chain.End.Index
	default:
		c.next = 0
	}
	return chain.Holes, nil
}
