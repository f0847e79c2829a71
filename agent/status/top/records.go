package top

import (
	"context"
	"encoding/binary"
	"hash/maphash"

	"github.com/quorumd/quorumd/agent/etcd/peek"
)

// This file decodes what etcd stores in its buckets.

// A write is stored under its revision: two numbers, a separator between them, and a mark if it is a deletion.
const revisionSize, deletionSize = 17, 18

// maxName is how many bytes of a key, after the selected prefix, the counts keep.
const maxName = 256

var seed = maphash.MakeSeed()

// write is a stored put or deletion.
type write struct {
	revision   int64
	isDeletion bool
	// name is the beginning of the key. id and keySize are from the whole key.
	name    string
	id      uint64
	keySize int64
	// size is that of the key and the value.
	size           int64
	version, lease int64
}

// decodeWrite keeps at most nameSize bytes of the key.
func decodeWrite(revision []byte, stored peek.Span, nameSize int) write {
	if len(revision) != revisionSize && len(revision) != deletionSize {
		stored.Reject("a revision is invalid")
		return write{}
	}
	all, key := stored.Fields()
	w := write{revision: revisionIn(revision), isDeletion: len(revision) == deletionSize,
		keySize: key.Size(), size: key.Size() + all[peek.FieldValue], version: all[peek.FieldVersion], lease: all[peek.FieldLease]}
	var id maphash.Hash
	id.SetSeed(seed)
	for at := int64(0); at < key.Size(); at += peek.BufferSize {
		piece := key.Bytes(at, key.Size()-at)
		w.name += string(piece[:min(len(piece), nameSize-len(w.name))])
		_, _ = id.Write(piece) // a hash never fails
	}
	w.id = id.Sum64()
	return w
}

func revisionIn(stored []byte) int64 {
	if len(stored) < revisionSize {
		return 0
	}
	return int64(binary.BigEndian.Uint64(stored))
}

// position is how far a member has come.
type position struct {
	revision int64
	// compacting is the revision of the last compaction that has begun, and compacted that of the last one that has ended.
	compacting, compacted int64
}

func readPosition(ctx context.Context, f *peek.File) (p position, err error) {
	newest := peek.Walk[int64]{Bucket: "key",
		Decode: func(revision []byte, _ peek.Span) int64 { return revisionIn(revision) },
		Visit: func(revisions []int64, _ int64) error {
			p.revision = revisions[0]
			return peek.ErrEnough
		}}
	if err := newest.Run(ctx, f); err != nil {
		return p, err
	}
	type setting struct {
		name     string
		revision int64
	}
	marks := map[string]int64{}
	settings := peek.Walk[setting]{Bucket: "meta",
		Decode: func(name []byte, value peek.Span) setting {
			return setting{string(name), revisionIn(value.Bytes(0, value.Size()))}
		},
		Visit: func(all []setting, _ int64) error {
			for _, s := range all {
				marks[s.name] = s.revision
			}
			return nil
		}}
	err = settings.Run(ctx, f)
	p.compacted = marks["finishedCompactRev"]
	p.compacting = max(p.compacted, marks["scheduledCompactRev"])
	p.revision = max(1, p.revision, p.compacting) // etcd begins at 1, and a compaction can remove the last write
	return p, err
}
