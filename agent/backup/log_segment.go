package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/model"
)

// A segment is a file with consecutive committed entries of etcd's log. Its name is
//
//	log/<cluster id>/<range>/<last: 14 digits>/<3 more digits>/<last>-<first>-<term>-<revision>-<time>-<sum>.zst
//
// first and last are the indexes of its entries. The other fields describe the last entry, so a list of
// names is enough to continue the log. The directories come from the index and not from a clock, so
// three short lists find any entry, whichever agents have uploaded the segments.
//
// The content is a zstd stream of a segmentHeader as one line of JSON, the entries (see
// [logentry.Entry.Append]), and the SHA-256 of both. A later format must keep the names, the first line
// and the checksum, so that this release can refuse it. encrypt.go has such a format.

const (
	logDir         = "log/"
	segmentVersion = 1
	logTime        = "20060102T150405.000Z"
)

// ErrLogDamaged means that the stored log lacks an entry, or has a wrong one. Reading it again cannot help.
var ErrLogDamaged = errors.New("the stored log is damaged")

type segmentHeader struct {
	Version int             `json:"version"`
	Cluster model.ClusterID `json:"cluster"`
	Range   string          `json:"range"`
	// Previous is the sum of the entry before the first one. It is empty at the beginning of a range.
	Previous string `json:"previous"`
	// Member and Etcd name the source of the entries and of the marks.
	Member model.MemberID `json:"member"`
	Etcd   string         `json:"etcd"`
	// Late reports whether the entries up to the first mark are [logentry.Entry.Late]. No other entry is, so a
	// new segment begins wherever that would be wrong.
	Late bool `json:"late,omitempty"`
}

// Segment is what the name of a segment says.
type Segment struct {
	First uint64
	// Last is the last entry. Its Revision is 0 unless it is a mark.
	Last model.LogPoint
	// Sum is that of the last entry.
	Sum string

	file file
}

// pathIn returns the name of the segment's file in the directory of a range.
func (g Segment) pathIn(dir string) string {
	return fmt.Sprintf("%s%s-%020d-%d-%d-%s-%s.zst", dir, pathOfIndex(g.Last.Index), g.First, g.Last.Term, g.Last.Revision, g.Last.Time.UTC().Format(logTime), g.Sum)
}

// pathOfIndex returns how the names of the segments with this last index begin, below the directory of their range.
func pathOfIndex(index uint64) string {
	last := fmt.Sprintf("%020d", index)
	return last[:14] + "/" + last[14:17] + "/" + last
}

// parseSegment returns false for any file that is no segment of the range in this directory.
func parseSegment(dir string, f file) (Segment, bool) {
	g, when := Segment{file: f}, ""
	words := strings.ReplaceAll(strings.TrimSuffix(path.Base(f.name), ".zst"), "-", " ")
	_, err := fmt.Sscanf(words, "%d %d %d %d %s %s", &g.Last.Index, &g.First, &g.Last.Term, &g.Last.Revision, &when, &g.Sum)
	if err == nil {
		g.Last.Time, err = time.Parse(logTime, when)
	}
	return g, err == nil && g.First <= g.Last.Index && g.pathIn(dir) == f.name
}

// A segment ends early at one of these sizes, which limit the memory of an upload and of a replay.
const (
	maxSegment       = 32 << 20
	maxStoredSegment = 4 << 20
)

// maxUnpacked limits the memory for a wrong file.
const maxUnpacked = 2*maxSegment + logentry.MaxData

// maxSealed limits the segments of one upload, because they share its timeout.
const maxSealed = 8

// LogWriter adds segments to a range. It holds only compressed data.
type LogWriter struct {
	store   *Store
	dir     string
	header  segmentHeader
	encoder *zstd.Encoder
	sum     hash.Hash
	out     *bytes.Buffer // nil without an entry
	size    int
	first   uint64
	last    logentry.Entry
	scratch []byte
	// sealed has the segments before the open one that wait for Flush. sealedSize is their compressed size.
	sealed     []sealedSegment
	sealedSize int
}

type sealedSegment struct {
	path string
	data *bytes.Buffer
}

// AppendLog returns a writer for the entries of a member that follow the end of a range.
func (s *Store) AppendLog(r LogRange, member model.MemberID, etcd string) (*LogWriter, error) {
	encoder, err := newEncoder(nil)
	return &LogWriter{store: s, dir: r.dir(), encoder: encoder, sum: sha256.New(),
		header: segmentHeader{segmentVersion, r.Cluster, r.Name, r.End.Sum, member, etcd, false}}, err
}

// Add adds the next entry, and reports whether the writer is full.
func (w *LogWriter) Add(e logentry.Entry) (full bool, err error) {
	if readsAsLate := w.last.Late && w.last.Revision == 0; e.Late != readsAsLate {
		if err := w.seal(); err != nil {
			return false, err
		}
	}
	b := w.scratch[:0]
	if w.out == nil {
		w.header.Late = e.Late
		line, err := json.Marshal(w.header)
		if err != nil {
			return false, err
		}
		b, w.out, w.size, w.first = append(line, '\n'), new(bytes.Buffer), 0, e.Index
		w.encoder.Reset(w.out)
		w.sum.Reset()
	}
	b = e.Append(b)
	w.scratch, w.last, w.size = b, e, w.size+len(b)
	w.sum.Write(b)
	_, err = w.encoder.Write(b)
	return w.size >= maxSegment || w.sealedSize+w.out.Len() >= maxStoredSegment || len(w.sealed) >= maxSealed, err
}

// Last returns the last entry that Add has got.
func (w *LogWriter) Last() model.LogPoint {
	return model.LogPoint{Term: w.last.Term, Index: w.last.Index, Revision: w.last.Revision, Time: w.last.Read}
}

// seal ends the open segment, if there is one.
func (w *LogWriter) seal() error {
	if w.out == nil {
		return nil
	}
	g, out := Segment{First: w.first, Last: w.Last(), Sum: w.last.Sum()}, w.out
	w.out, w.header.Previous = nil, g.Sum
	_, err := w.encoder.Write(w.sum.Sum(nil))
	if err = errors.Join(err, w.encoder.Close()); err != nil {
		return fmt.Errorf("compress the log: %w", err)
	}
	w.sealed, w.sealedSize = append(w.sealed, sealedSegment{g.pathIn(w.dir), out}), w.sealedSize+out.Len()
	return nil
}

// Flush uploads the entries that Add has got since the last call. After an error, the writer is useless.
func (w *LogWriter) Flush(ctx context.Context) error {
	if err := w.seal(); err != nil {
		return err
	}
	for _, g := range w.sealed {
		if err := w.store.CheckPlain(ctx, w.header.Cluster); err != nil {
			return fmt.Errorf("upload the log: %w", err)
		}
		data, err := w.store.encryptSegment(ctx, g.data, w.encoder)
		if err == nil {
			err = w.store.writeData(ctx, g.path, data, model.ExtraFile)
		}
		if err != nil {
			return fmt.Errorf("upload the log: %w", err)
		}
	}
	w.sealed, w.sealedSize = nil, 0
	return nil
}

// readSegment returns the entries of a segment after it has checked all of them, and the sum of the entry
// before them. Their data is in buffer.
func (s *Store) readSegment(ctx context.Context, r LogRange, g Segment, stored func() ([]byte, error), buffer []byte) (entries []logentry.Entry, previous string, err error) {
	damaged := func(format string, args ...any) error {
		return fmt.Errorf("%w: %s %s", ErrLogDamaged, g.file.name, fmt.Sprintf(format, args...))
	}
	data, err := stored()
	if err == nil {
		data, err = unpack(data, buffer)
	}
	if err == nil {
		data, err = s.decryptSegment(ctx, data)
	}
	switch {
	case errors.Is(err, ErrDamaged):
		return nil, "", damaged("was cut or changed")
	case errors.Is(err, fs.ErrNotExist):
		return nil, "", damaged("was deleted")
	case err != nil:
		return nil, "", fmt.Errorf("read %s: %w", g.file.name, err)
	}
	var h segmentHeader
	line, rest, _ := bytes.Cut(data, []byte("\n"))
	switch err := json.Unmarshal(line, &h); {
	case h.Version > segmentVersion:
		return nil, "", fmt.Errorf("read %s: format %d is not supported: use a newer quorumd", g.file.name, h.Version)
	case err != nil || h.Version != segmentVersion:
		return nil, "", damaged("is no segment")
	case h.Cluster != r.Cluster || h.Range != r.Name:
		return nil, "", damaged("belongs to the range %.40q of cluster %s", h.Range, h.Cluster)
	}
	var e logentry.Entry
	for in := bytes.NewBuffer(rest); in.Len() > 0; entries = append(entries, e) {
		if e, err = logentry.Read(in); err != nil || e.Index != g.First+uint64(len(entries)) {
			return nil, "", damaged("has other entries than its name says")
		}
		e.Late, h.Late = h.Late, h.Late && e.Revision == 0
	}
	if e.Index != g.Last.Index || e.Term != g.Last.Term || e.Revision != g.Last.Revision || !e.Read.Equal(g.Last.Time) || e.Sum() != g.Sum {
		return nil, "", damaged("has another last entry than its name says")
	}
	return entries, h.Previous, nil
}

// segmentDecoder is shared, because a new decoder costs more time than a small segment. Only invalid options are an error.
var segmentDecoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxUnpacked))

// unpack returns the content of a compressed segment without its checksum. It overwrites buffer, which can be nil.
func unpack(compressed, buffer []byte) ([]byte, error) {
	content, err := segmentDecoder.DecodeAll(compressed, buffer[:0])
	end := len(content) - sha256.Size
	if err != nil || end < 0 || sha256.Sum256(content[:end]) != [sha256.Size]byte(content[end:]) {
		return nil, ErrDamaged
	}
	return content[:end], nil
}
