package rebuild

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sync/semaphore"

	"github.com/quorumd/quorumd/agent/etcd/logentry"
)

const (
	// waitingBytes limits the entries that wait for a replay. It covers the time in which the parent unpacks a segment.
	waitingBytes = 6 << 20
	batchBytes   = 128 << 10
	// entryBytes is about the memory of a decoded entry without its keys and values.
	entryBytes = 500
)

// decodedEntry is an entry with the result of [requestIn], or the error that has ended the entries.
type decodedEntry struct {
	logentry.Entry
	request *pb.InternalRaftRequest
	err     error
}

type entryBatch struct {
	entries []decodedEntry
	bytes   int64
}

func readBatch(in logentry.Reader) (b entryBatch, ended bool) {
	for b.bytes < batchBytes && !ended {
		e, err := logentry.Read(in)
		b.entries = append(b.entries, decodedEntry{e, requestIn(raftpb.EntryType(e.Type), e.Data), err})
		b.bytes, ended = min(b.bytes+entryBytes+int64(len(e.Data)), waitingBytes), err != nil
	}
	return b, ended
}

// decodeAhead reads and decodes entries in another goroutine, because only one can apply them. The result returns the
// next entry, and must not be called after an error.
func decodeAhead(ctx context.Context, in logentry.Reader) func() decodedEntry {
	room, batches := semaphore.NewWeighted(waitingBytes), make(chan entryBatch, waitingBytes/batchBytes+1)
	go func() {
		for ended := false; !ended; {
			var b entryBatch
			if b, ended = readBatch(in); room.Acquire(ctx, b.bytes) != nil {
				return
			}
			batches <- b
		}
	}()
	var b entryBatch
	return func() (next decodedEntry) {
		if len(b.entries) == 0 {
			select {
			case b = <-batches:
				room.Release(b.bytes)
			case <-ctx.Done():
				return decodedEntry{err: context.Cause(ctx)}
			}
		}
		next, b.entries = b.entries[0], b.entries[1:]
		return next
	}
}
