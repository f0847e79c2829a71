package rebuild

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
)

// ErrNoLog means that the directories contain no data of a member.
var ErrNoLog = errors.New("no write-ahead log")

// LastEntry returns the term and the index of the last entry in a member's log, or [ErrNoLog]. It
// reads the files, because etcd's API does not return this entry. It also works while etcd runs.
//
// The log consists of segments of 64 MB. LastEntry reads the newest segment. It reads older
// segments only if the newest one contains no entry.
func LastEntry(dirs datadir.Dirs) (model.LogEnd, error) {
	segments, err := segmentsOf(dirs.LogDir())
	if err != nil {
		return model.LogEnd{}, fmt.Errorf("read the end of etcd's log: %w", err)
	}
	for n := len(segments) - 1; n >= 0; n-- {
		end, err := endOf(segments[n:])
		if err != nil {
			return model.LogEnd{}, fmt.Errorf("read the end of etcd's log: %w", err)
		}
		if end.last != (model.LogEnd{}) || n == 0 {
			return end.position(), nil
		}
	}
	return model.LogEnd{}, ErrNoLog
}

// segment is a file of the log.
type segment struct {
	path string
	// firstIndex is the raft index in the file's name. Usually, the segment begins with this entry. If
	// a new leader has replaced entries, the segment begins with an earlier one.
	firstIndex uint64
}

// segmentsOf returns the segments in a directory, oldest first. Their names contain the sequence
// number and the index.
func segmentsOf(dir string) ([]segment, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var out []segment
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), ".wal")
		if !ok {
			continue // "0.tmp" is prepared space for the next segment
		}
		_, index, _ := strings.Cut(name, "-")
		first, err := strconv.ParseUint(index, 16, 64)
		if err != nil {
			return nil, fmt.Errorf("unexpected file name %s", filepath.Join(dir, e.Name()))
		}
		out = append(out, segment{filepath.Join(dir, e.Name()), first})
	}
	return out, nil
}

// readRecords calls visit for each record of consecutive segments. It ignores an incomplete record
// at the end, which remains if etcd was killed while it wrote the record. etcd has not confirmed
// this record to any client.
func readRecords(segments []segment, visit func(*walpb.Record) error) error {
	files := make([]fileutil.FileReader, len(segments))
	for i, s := range segments {
		f, err := os.Open(s.path)
		if err != nil {
			return err
		}
		defer f.Close() // ignore the error, because the file was only read
		files[i] = fileutil.NewFileReader(f)
	}
	decoder, rec := wal.NewDecoder(files...), &walpb.Record{}
	for {
		err := decoder.Decode(rec)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err == nil && rec.GetType() == wal.CrcType {
			// Each segment begins with the checksum of all earlier ones.
			if crc := decoder.LastCRC(); crc != 0 && rec.Validate(crc) != nil {
				err = wal.ErrCRCMismatch
			}
			decoder.UpdateCRC(rec.GetCrc())
		}
		if err == nil {
			err = visit(rec)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", filepath.Dir(segments[0].path), err)
		}
	}
}

type logEnd struct {
	last     model.LogEnd // the last entry
	snapshot model.LogEnd // the newest snapshot
	commit   uint64       // index of the last entry that the member knew to be committed
}

// position returns where the log ends. Usually, this is the last entry. But if the leader has sent
// a snapshot, because the member was far behind, the snapshot can be newer. It then also replaces
// entries of an older term that have a higher index.
func (l logEnd) position() model.LogEnd {
	if s, ok := l.receivedSnapshot(); ok && s.Compare(l.last) > 0 {
		return s
	}
	return l.last
}

// receivedSnapshot returns the newest snapshot, and reports whether the member has accepted it.
func (l logEnd) receivedSnapshot() (model.LogEnd, bool) {
	return l.snapshot, l.snapshot.Index > 0 && l.snapshot.Index <= l.commit
}

// endOf returns the end of a log that consists of these segments.
func endOf(segments []segment) (end logEnd, err error) {
	return end, readRecords(segments, func(r *walpb.Record) error { return end.add(r) })
}

func (l *logEnd) add(r *walpb.Record) error {
	switch r.GetType() {
	case wal.EntryType:
		var e raftpb.Entry
		if err := proto.Unmarshal(r.Data, &e); err != nil {
			return err
		}
		l.last = model.LogEnd{Term: e.GetTerm(), Index: e.GetIndex()}
	case wal.SnapshotType:
		var s walpb.Snapshot
		if err := proto.Unmarshal(r.Data, &s); err != nil {
			return err
		}
		if s.GetIndex() >= l.snapshot.Index {
			l.snapshot = model.LogEnd{Term: s.GetTerm(), Index: s.GetIndex()}
		}
	case wal.StateType:
		var s raftpb.HardState
		if err := proto.Unmarshal(r.Data, &s); err != nil {
			return err
		}
		l.commit = s.GetCommit()
	}
	return nil
}
