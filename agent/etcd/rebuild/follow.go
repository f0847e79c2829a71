package rebuild

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/logentry"
)

// ErrGap means that a member's log lacks the next entry. Another member can still have it.
var ErrGap = errors.New("the log of the node's member lacks the next entry")

// Follower reads the committed entries of a running member. It takes no lock, and keeps no file open,
// so it never delays etcd.
type Follower struct {
	dir, path string
	offset    int64  // in the file at path, after the last whole record
	crc       uint32 // at offset
	next      uint64 // the first index that Poll has not passed on
	// waiting has the entries from next on. A new leader can still replace them.
	waiting []logentry.Entry

	markKey      []byte
	markRevision int64
}

// Follow returns a Follower that begins with the entry next.
func Follow(dirs datadir.Dirs, next uint64) (*Follower, error) {
	all, err := segmentsOf(dirs.LogDir())
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s: %w", dirs.LogDir(), ErrNoLog)
	}
	for _, s := range slices.Backward(all) {
		if s.firstIndex <= next {
			return &Follower{dir: dirs.LogDir(), path: s.path, next: next}, nil
		}
	}
	return nil, fmt.Errorf("%w: etcd has purged entry %d", ErrGap, next)
}

var errFound = errors.New("the entry was found")

// EntryAt returns the last version of an entry in a member's files, also if these do not show yet that it is committed.
func EntryAt(dirs datadir.Dirs, index uint64) (e logentry.Entry, found bool) {
	f, err := Follow(dirs, index)
	if err == nil {
		err = f.Poll(func(first logentry.Entry) error { e = first; return errFound })
	}
	if err == nil && len(f.waiting) > 0 {
		return f.waiting[0], true
	}
	return e, errors.Is(err, errFound)
}

// Expect announces a mark: a request with this random key, to which etcd has responded with this
// revision. The response proves that the request and all earlier entries are committed. The files
// alone would show that too late, because etcd does not flush a record that only raises the commit index.
func (f *Follower) Expect(key string, revision int64) {
	f.markKey, f.markRevision = []byte(key), revision
}

// Expects reports whether Poll has not found the announced mark yet.
func (f *Follower) Expects() bool { return f.markKey != nil }

// End returns the index of the last entry that Poll has read, even if it is not known to be committed.
func (f *Follower) End() uint64 { return f.next + uint64(len(f.waiting)) - 1 }

// HoldsWrite reports whether an entry that can change data is not known to be committed yet.
func (f *Follower) HoldsWrite() bool { return slices.ContainsFunc(f.waiting, Writes) }

// Poll calls visit for each new committed entry, without its secrets. After an error, the Follower is
// useless.
func (f *Follower) Poll(visit func(logentry.Entry) error) error {
	for {
		// List first, because a file is complete only if its successor existed before the read.
		all, err := segmentsOf(f.dir)
		if err != nil {
			return err
		}
		torn, err := f.read(visit)
		at := slices.IndexFunc(all, func(s segment) bool { return s.path == f.path })
		switch {
		case errors.Is(err, fs.ErrNotExist), err == nil && at < 0:
			return fmt.Errorf("%w: etcd has purged %s", ErrGap, f.path)
		case err != nil || at == len(all)-1:
			return err
		case torn != nil:
			return fmt.Errorf("%w: %w", ErrGap, torn)
		}
		f.path, f.offset = all[at+1].path, 0
	}
}

// read reads the current file to its end. The result torn is why its last record cannot be read. That
// is normal while etcd writes the record.
func (f *Follower) read(visit func(logentry.Entry) error) (torn, err error) {
	file, err := os.Open(f.path)
	if err != nil {
		return nil, err
	}
	defer file.Close() // ignore the error, because the file was only read
	start, err := file.Seek(f.offset, io.SeekStart)
	if err != nil {
		return nil, err
	}
	// An older decoder would have buffered the zeros that etcd has overwritten since then.
	decoder, r := wal.NewDecoder(fileutil.NewFileReader(file)), &walpb.Record{}
	decoder.UpdateCRC(f.crc)
	for {
		if err := decoder.Decode(r); errors.Is(err, io.EOF) {
			return nil, nil
		} else if err != nil {
			return err, nil
		}
		if r.GetType() == wal.CrcType {
			if f.crc != 0 && r.GetCrc() != f.crc {
				return nil, fmt.Errorf("%w: %w", ErrGap, wal.ErrCRCMismatch)
			}
			decoder.UpdateCRC(r.GetCrc())
		}
		committed, err := f.add(r)
		if err != nil {
			return nil, err
		}
		f.offset, f.crc = start+decoder.LastOffset(), decoder.LastCRC()
		for ; f.next <= committed && len(f.waiting) > 0; f.next++ {
			if err := visit(f.waiting[0]); err != nil {
				return nil, err
			}
			f.waiting[0], f.waiting = logentry.Entry{}, f.waiting[1:]
		}
	}
}

// add handles a record, and returns the index up to which it shows the log to be committed, or 0.
func (f *Follower) add(r *walpb.Record) (committed uint64, err error) {
	switch r.GetType() {
	case wal.EntryType:
		var e raftpb.Entry
		if err := proto.Unmarshal(r.Data, &e); err != nil {
			return 0, err
		}
		return f.addEntry(&e)
	case wal.StateType:
		var s raftpb.HardState
		err := proto.Unmarshal(r.Data, &s)
		return s.GetCommit(), err
	case wal.SnapshotType:
		var s walpb.Snapshot
		if err := proto.Unmarshal(r.Data, &s); err != nil {
			return 0, err
		}
		// A snapshot from the leader replaces the waiting entries, but they stay in the file, below the
		// next commit index.
		if i := s.GetIndex(); i >= f.next && (i > f.End() || f.waiting[i-f.next].Term != s.GetTerm()) {
			return 0, fmt.Errorf("%w: the member has received a snapshot instead of the entries %d to %d", ErrGap, f.next, i)
		}
	}
	return 0, nil
}

func (f *Follower) addEntry(raw *raftpb.Entry) (committed uint64, err error) {
	e := logentry.Entry{Index: raw.GetIndex(), Term: raw.GetTerm(), Type: uint64(raw.GetType()), Data: raw.Data}
	switch {
	case e.Index < f.next:
		f.waiting = nil
		return 0, nil
	case e.Index > f.End()+1:
		return 0, fmt.Errorf("%w: entry %d follows entry %d", ErrGap, e.Index, f.End())
	}
	e.Read = time.Now().UTC().Truncate(time.Millisecond).Add(time.Millisecond)
	e.Late = true // the files do not show when an entry was written
	if e.Data, err = withoutSecrets(e); err != nil {
		return 0, err
	}
	if f.Expects() && bytes.Equal(markKey(e), f.markKey) {
		e.Revision, f.markKey, committed = f.markRevision, nil, e.Index
	}
	f.waiting = append(f.waiting[:e.Index-f.next], e)
	return committed, nil
}
