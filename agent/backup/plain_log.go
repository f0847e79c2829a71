package backup

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/model"
)

// addLog adds the ranges that begin or end with a plain segment. Only those of the own clusters change.
func (p *PlainPlan) addLog(ctx context.Context, own []model.ClusterID) error {
	ids, err := p.store.LogClusters(ctx)
	for _, id := range ids {
		for r, err := range p.store.LogRanges(ctx, id) {
			var plain bool
			if err == nil {
				plain, err = p.store.isPlain(ctx, r.Start)
			}
			if err == nil && !plain {
				plain, err = p.store.isPlain(ctx, r.End)
			}
			if err != nil {
				return err
			}
			if plain {
				p.Log++
			}
			if plain && slices.Contains(own, id) {
				p.ranges = append(p.ranges, r)
			}
		}
	}
	return err
}

func (s *Store) isPlain(ctx context.Context, g Segment) (bool, error) {
	recipients, known, err := s.recipientsOfSegment(ctx, g)
	return known && len(recipients) == 0, err
}

// clearRange deletes the segments that no snapshot of the store needs any more. It encrypts the others, because
// a range must have no gap, and its last segment can be plain for as long as the cluster is idle.
func (s *Store) clearRange(ctx context.Context, r LogRange, replacement Snapshot) error {
	base, err := s.OldestBase(ctx, r)
	if err != nil {
		return err
	}
	needed := min(base.Index, r.Mark.Index)
	if isLater := r.Mark.Revision > replacement.Revision || r.Mark.Time.After(replacement.Time); base.Name == "" && !isLater {
		needed = r.End.Last.Index + 1
	}
	if s.keys.Encrypts() && needed <= r.End.Last.Index {
		if err := s.encryptFrom(ctx, r, needed); err != nil {
			return err
		}
	}
	_, err = s.deleteBefore(ctx, r, needed, func() bool { return false })
	return err
}

// encryptFrom encrypts the plain segments from an index on. The first one is last, so that the next plan finds a
// range whose encryption was interrupted.
func (s *Store) encryptFrom(ctx context.Context, r LogRange, index uint64) error {
	var all []Segment
	if err := s.walk(ctx, r, index, many, func(g Segment) bool { all = append(all, g); return true }); err != nil || len(all) == 0 {
		return err
	}
	g, failed := errgroup.WithContext(ctx)
	g.SetLimit(parallelReads)
	for _, one := range all[1:] {
		g.Go(func() error { return s.encryptStored(failed, one) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return s.encryptStored(ctx, all[0])
}

// encryptStored replaces a plain segment with an encrypted one, which has the same name.
func (s *Store) encryptStored(ctx context.Context, g Segment) error {
	if plain, err := s.isPlain(ctx, g); !plain {
		return err
	}
	data, err := s.readUpTo(ctx, g.file.name, maxUnpacked)
	if err != nil {
		return fmt.Errorf("read %s: %w", g.file.name, err)
	}
	// Another node can have encrypted the file since the first read.
	if content, err := segmentDecoder.DecodeAll(data, nil); err != nil || isEnvelope(content) {
		return err
	}
	encoder, err := newEncoder(nil)
	if err != nil {
		return err
	}
	encrypted, err := s.encryptSegment(ctx, bytes.NewBuffer(data), encoder)
	if err == nil {
		err = s.files.write(ctx, g.file.name, encrypted)
	}
	if err != nil {
		return fmt.Errorf("encrypt %s: %w", g.file.name, err)
	}
	return nil
}

func isEnvelope(content []byte) bool {
	recipients, _ := openEnvelope(content)
	return len(recipients) > 0
}
