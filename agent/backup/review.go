package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/model"
)

// confirmedSuffix is the suffix of the file that confirms a snapshot. With a file of its own, a list of
// the files shows which snapshots need no further review, and no concurrent write can undo a confirmation.
const confirmedSuffix = ".confirmed"

const confirmedNote = "A comparison after this backup has shown that its member had the data of a majority.\n"

// confirmedAmong returns the names of the snapshots that have a confirmation among the files.
func confirmedAmong(found []file) map[string]bool {
	names := map[string]bool{}
	for _, f := range found {
		if name, ok := strings.CutSuffix(f.name, confirmedSuffix); ok {
			names[name] = true
		}
	}
	return names
}

// Reviewed is the result of [Store.Review].
type Reviewed struct {
	// Changed has the snapshots that have got a confirmation or a mark.
	Changed []Snapshot
	// Unread is why a description could not be read, or nil. That can last, for example after a change
	// of the KMS key, so it does not end the review.
	Unread error
}

// reviews has the descriptions of the snapshots without a confirmation, as the last review has read them.
type reviews struct {
	mu   sync.Mutex // held during a review
	open map[string]reviewedFile
}

type reviewedFile struct {
	changed  time.Time
	snapshot Snapshot
}

// Review confirms and marks the snapshots of one cluster, the newest first. It reads only the
// descriptions that are new to it, and writes only for snapshots whose standing changes. After an error,
// the next call continues. Several agents can call it at once.
func (s *Store) Review(ctx context.Context, e model.Evidence) (r Reviewed, err error) {
	if e.Cluster == 0 || len(e.Compared.Equal) == 0 && !e.Findings.AnyDiffers() {
		return r, nil
	}
	s.reviews.mu.Lock()
	defer s.reviews.mu.Unlock()
	ctx, end := AsJob(ctx)
	defer end()
	found, err := s.currentFilesOf(ctx, e.Cluster) // the evidence says nothing about the data before a break
	if err != nil {
		return r, err
	}
	var unconfirmed []file
	changed := map[string]time.Time{}
	for name, own := range bySnapshot(found) {
		if f := withSuffix(own, name, manifestSuffix); f != nil && withSuffix(own, name, confirmedSuffix) == nil {
			unconfirmed, changed[name] = append(unconfirmed, own...), f.changed
		}
	}
	before, open := s.reviews.open, map[string]reviewedFile{}
	var mu sync.Mutex // guards r and open
	var g errgroup.Group
	g.SetLimit(parallelReads)
	for _, name := range completeSnapshots(unconfirmed, true) {
		g.Go(func() error {
			f, known := before[name]
			var unread, unwritten error
			if !known || !f.changed.Equal(changed[name]) {
				f.changed = changed[name]
				f.snapshot, unread = s.description(ctx, name)
			}
			due := unread == nil && !sameStanding(f.snapshot, f.snapshot.judged(e))
			if due {
				f.snapshot, unwritten = s.settle(ctx, name, e)
			}
			mu.Lock()
			defer mu.Unlock()
			switch {
			case errors.Is(unread, fs.ErrNotExist), errors.Is(unwritten, errDeleted):
			case unread != nil:
				r.Unread = unread
			case unwritten != nil:
				return unwritten
			case due:
				r.Changed = append(r.Changed, f.snapshot)
			default:
				open[name] = f
			}
			return ctx.Err()
		})
	}
	err = g.Wait()
	s.reviews.open = open
	return r, err
}

func sameStanding(a, b Snapshot) bool { return a.Confirmed == b.Confirmed && a.Mark == b.Mark }

var errDeleted = errors.New("the backup was deleted")

// settle stores what follows from the evidence for one snapshot. It reads the description again, because
// another agent can have changed or deleted it.
func (s *Store) settle(ctx context.Context, name string, e model.Evidence) (Snapshot, error) {
	s.rewrite.RLock()
	defer s.rewrite.RUnlock()
	have, err := s.description(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return have, errDeleted
	}
	if err != nil {
		return have, err
	}
	want := have.judged(e)
	// The description comes first, because no review follows a confirmation.
	if want.Mark != have.Mark {
		err = s.Publish(ctx, want)
	}
	if err == nil && want.Confirmed {
		defer s.ListAgain(ctx)
		err = s.files.write(ctx, name+confirmedSuffix, strings.NewReader(confirmedNote))
	}
	if err != nil {
		return have, fmt.Errorf("store that backup %s is %s: %w", name, want.Standing(), err)
	}
	return want, nil
}

// Withdraw stores that a snapshot is not final. It keeps a mark that the snapshot has got since the caller
// read it. It writes even if the store shows no description, because a request can still be under way.
func (s *Store) Withdraw(ctx context.Context, snapshot Snapshot) error {
	s.rewrite.Lock()
	defer s.rewrite.Unlock()
	if have, err := s.description(ctx, snapshot.Name); err == nil {
		snapshot = have
	}
	snapshot.Final = false
	return s.Publish(ctx, snapshot)
}
