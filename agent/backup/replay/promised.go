package replay

import (
	"context"
	"fmt"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// Promised is like [Spans], but the store lists each file that a span needs, and without a flaw. missing has the
// segments that the store lacks between these spans.
func Promised(ctx context.Context, store *backup.Store, cluster model.ClusterID) (spans []Span, missing Unread, _ error) {
	all, err := spansFrom(ctx, store, cluster, store.OldestWholeBase)
	if err != nil {
		return nil, nil, err
	}
	for _, s := range all {
		holes, err := store.Holes(ctx, s.log, s.base.Point())
		if err == nil {
			spans, err = appendParts(ctx, store, spans, s, holes)
		}
		if err != nil {
			return nil, nil, err
		}
		for _, h := range holes {
			missing = append(missing, Gap{Cluster: s.Cluster, From: h.Before, To: h.After,
				Why: fmt.Sprintf("no segment has the entries %d to %d, so no moment from there to the next snapshot can be restored", h.First, h.Last)})
		}
	}
	return spans, missing, nil
}

// appendParts adds the parts of a span around its holes. After a hole, the next part begins with the next snapshot.
func appendParts(ctx context.Context, store *backup.Store, spans []Span, s Span, holes []backuprules.Hole) ([]Span, error) {
	if len(holes) == 0 {
		return append(spans, s), nil
	}
	var passed uint64 // the last missing entry so far
	for b, err := range store.Bases(ctx, s.log, 0, false) {
		if err != nil {
			return nil, err
		}
		if b.Flaw != "" || b.Index < passed {
			continue
		}
		for len(holes) > 0 && holes[0].Last <= b.Index {
			holes = holes[1:]
		}
		if len(holes) == 0 {
			return appendSpan(spans, s.log, b), nil
		}
		part, err := store.Before(ctx, s.log, b.Point(), holes[0])
		if err != nil {
			return nil, err
		}
		spans, passed = appendSpan(spans, part, b), holes[0].Last
	}
	return spans, nil
}
