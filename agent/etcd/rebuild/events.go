package rebuild

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/keychange"
	"github.com/quorumd/quorumd/agent/etcd/logentry"
)

// selector finds the events of a replay for Forward.Select. It reads the earlier value of a key right after each
// change, because the next entry can be a compaction.
type selector struct {
	keychange.Selection
	db *database
	// marks has the objects that Kubernetes is deleting.
	marks map[string]mark
	// revokedTTL is the TTL of the lease that the current entry revokes.
	revokedTTL int64

	// values writes to the file Selection.Values, which is closed at the end of the child process.
	values *bufio.Writer
	size   int64
}

// mark is like [keychange.Mark], with the whole version.
type mark struct {
	revision int64
	time     time.Time
	index    uint64
	unmarked *mvccpb.KeyValue
}

func newSelector(s keychange.Selection, db *database) (_ *selector, err error) {
	out := &selector{Selection: s, db: db, marks: map[string]mark{}, values: bufio.NewWriter(io.Discard)}
	if s.Values == "" {
		return out, nil
	}
	file, err := os.OpenFile(s.Values, os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	out.values = bufio.NewWriterSize(file, 1<<20)
	out.size, err = file.Seek(0, io.SeekEnd) // an earlier replay can have written to it
	return out, err
}

// wants reports whether a change of a key can be selected.
func (s *selector) wants(key []byte) bool { return !etcd.IsOwnKey(key) && s.Keys.Has(key) }

// before is called before the replay applies an entry.
func (s *selector) before(e logentry.Entry) {
	if s.revokedTTL = 0; kindOf(e) == "lease_revoke" {
		s.revokedTTL = s.ttlOf(decode(e).LeaseRevoke.GetID())
	}
}

func (s *selector) ttlOf(id int64) int64 {
	if l := s.db.lessor.Lookup(lease.LeaseID(id)); l != nil {
		return l.TTL()
	}
	return s.revokedTTL
}

// add adds an event of etcd to a change, if it is selected.
func (s *selector) add(c *Change, e *mvccpb.Event) error {
	if !s.wants(e.Kv.Key) {
		return nil
	}
	deleted, toUndo := e.Type == mvccpb.DELETE, s.Run != "" && c.Run == s.Run || s.WritesAt.Has(c.Revision)
	if !deleted {
		s.trackMark(e.Kv, c)
	}
	if !deleted && !s.Writes && !toUndo {
		return nil
	}
	event := keychange.Event{Key: e.Kv.Key}
	if !deleted {
		event.After = s.version(e.Kv, s.KeepAll)
		if _, isMarked := s.marks[string(e.Kv.Key)]; isMarked && s.Brief {
			event.After.Object.Marked = keychange.ReadObject(e.Kv.Value).Marked
		}
	}
	if deleted || e.Kv.Version > 1 {
		before := s.valueAt(e.Kv.Key, c.Revision-1)
		if before == nil {
			return fmt.Errorf("the replay lacks the value that revision %d has changed", c.Revision)
		}
		keepLost := deleted && s.KeepDeleted.Has(c.Revision)
		event.Before = s.version(before, s.KeepAll || toUndo || keepLost)
		if deleted {
			event.Mark = s.takeMark(before, keepLost)
			c.Keys++
		}
	}
	c.Events = append(c.Events, event)
	return nil
}

// trackMark remembers the last version of an object without Kubernetes' mark.
func (s *selector) trackMark(kv *mvccpb.KeyValue, c *Change) {
	if !keychange.IsMarked(kv.Value) {
		delete(s.marks, string(kv.Key))
		return
	}
	if _, known := s.marks[string(kv.Key)]; !known {
		m := s.findMark(kv)
		if m.revision == kv.ModRevision {
			m.time, m.index = c.Time, c.Index
		}
		s.marks[string(kv.Key)] = m
	}
}

// findMark goes back from a marked version, as far as the database has its history.
func (s *selector) findMark(kv *mvccpb.KeyValue) mark {
	m := mark{time: keychange.ReadObject(kv.Value).Marked}
	for kv.Version > 1 {
		earlier := s.valueAt(kv.Key, kv.ModRevision-1)
		if earlier == nil {
			break
		}
		if !keychange.IsMarked(earlier.Value) {
			m.revision, m.unmarked = kv.ModRevision, earlier
			break
		}
		kv = earlier
	}
	return m
}

// takeMark returns the mark of a deleted version, or nil if it has none.
func (s *selector) takeMark(last *mvccpb.KeyValue, keep bool) *keychange.Mark {
	m, known := s.marks[string(last.Key)]
	delete(s.marks, string(last.Key))
	if !known && !keychange.IsMarked(last.Value) {
		return nil
	}
	if !known {
		m = s.findMark(last)
	}
	found := &keychange.Mark{Revision: m.revision, Time: m.time, Index: m.index}
	if m.unmarked != nil {
		found.Unmarked = s.version(m.unmarked, keep)
	}
	return found
}

// valueAt returns nil if the key did not exist at a revision, or if that is compacted.
func (s *selector) valueAt(key []byte, revision int64) *mvccpb.KeyValue {
	tx := s.db.kv.Read(mvcc.SharedBufReadTxMode, traceutil.TODO())
	defer tx.End()
	r, err := tx.Range(context.Background(), key, nil, mvcc.RangeOptions{Rev: revision})
	if err != nil || len(r.KVs) == 0 {
		return nil
	}
	return r.KVs[0]
}

func (s *selector) version(kv *mvccpb.KeyValue, keep bool) *keychange.Version {
	v := &keychange.Version{Revision: kv.ModRevision, Created: kv.CreateRevision, Size: int64(len(kv.Value)), Lease: kv.Lease}
	if keep || !s.Brief {
		v.Sum = keychange.SumOf(kv.Value)
	}
	if !s.Brief {
		v.Object = keychange.ReadObject(kv.Value)
	}
	if kv.Lease != 0 {
		v.TTL = s.ttlOf(kv.Lease)
	}
	if keep {
		_, _ = s.values.Write(kv.Value) // flush returns the error
		v.Offset, s.size = s.size, s.size+v.Size
	}
	return v
}

// flush makes the kept values readable.
func (s *selector) flush() error { return s.values.Flush() }

// runOf returns the run of quorumd backup undelete that has sent a request, or "".
func runOf(request *pb.InternalRaftRequest) keychange.Run {
	for _, c := range request.Txn.GetCompare() {
		if run := etcd.RunIn(c.GetKey()); run != "" {
			return run
		}
	}
	return ""
}
