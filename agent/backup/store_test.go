package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
)

// example is a snapshot as etcd sends it.
type example struct {
	about Snapshot
	file  []byte
}

// snapshotOf returns a snapshot with random data of this size.
func snapshotOf(cluster uint64, revision int64, size int) example {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(revision)}).Read(data)
	sum := sha256.Sum256(data)
	return example{file: append(data, sum[:]...), about: Snapshot{
		Cluster: model.ClusterID(cluster), Revision: revision, Time: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Etcd: "3.6.16",
		Voters: []model.Voter{{Member: 0xabc, Instance: "i-a", PeerURL: "http://10.0.0.1:2380"}}}}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func save(t *testing.T, s *Store, e example) Snapshot {
	t.Helper()
	saved, err := s.Upload(t.Context(), bytes.NewReader(e.file), e.about)
	if err == nil {
		err = s.Publish(t.Context(), saved)
	}
	must(t, err)
	return saved
}

// TestSameRevision checks two snapshots with the same revision. The second one was made after the
// group was scaled to zero, so it must come first. New nodes restore only a final snapshot on their
// own.
func TestSameRevision(t *testing.T) {
	var found []file
	names := []string{"final/1/00000000000000000009-a", "snapshots/1/00000000000000000009-b", "snapshots/1/00000000000000000008-c"}
	for i, name := range names {
		changed := time.Unix(int64(10-i), 0)
		found = append(found, file{name: name + dataSuffix, changed: changed}, file{name: name + manifestSuffix, changed: changed})
	}
	if diff := cmp.Diff(names, completeSnapshots(found, false)); diff != "" {
		t.Errorf("the order of the snapshots (-want +got):\n%s", diff)
	}
}

func TestDirectory(t *testing.T) {
	s, err := Open(t.Context(), "file://"+t.TempDir(), Options{})
	must(t, err)
	testStore(t, s)
}

// testStore checks the behavior that both kinds of stores have in common.
func testStore(t *testing.T, s *Store) {
	ctx := t.Context()
	list := func(cluster model.ClusterID, limit int) []Snapshot {
		t.Helper()
		found, err := s.List(ctx, cluster, limit)
		must(t, err)
		return found
	}
	if found := list(0, 0); len(found) != 0 {
		t.Errorf("List returned %v for an empty store, want no snapshots", found)
	}
	first := save(t, s, snapshotOf(1, 9, 100))
	large := snapshotOf(1, 10, 2*partSize+5)
	large.about.Final = true
	second := save(t, s, large)
	other := save(t, s, snapshotOf(2, 3, partSize-sha256.Size)) // exactly one part
	unpublished := snapshotOf(1, 11, 100)
	if _, err := s.Upload(ctx, bytes.NewReader(unpublished.file), unpublished.about); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		cluster model.ClusterID
		limit   int
		want    []Snapshot
	}{
		{1, 0, []Snapshot{second, first}},
		{1, 1, []Snapshot{second}},
		{2, 5, []Snapshot{other}},
		{3, 0, []Snapshot{}},
	} {
		if diff := cmp.Diff(c.want, list(c.cluster, c.limit)); diff != "" {
			t.Errorf("snapshots of cluster %s with the limit %d (-want +got):\n%s", c.cluster, c.limit, diff)
		}
	}
	if all := list(0, 0); len(all) != 3 {
		t.Errorf("the store has %d snapshots, want 3", len(all))
	}
	var got bytes.Buffer
	must(t, s.Download(ctx, second, &got))
	if !bytes.Equal(got.Bytes(), large.file) {
		t.Errorf("Download wrote %d bytes that differ from the %d bytes of the snapshot", got.Len(), len(large.file))
	}
	changed := second
	changed.SHA256 = first.SHA256
	if err := s.Download(ctx, changed, io.Discard); !errors.Is(err, ErrDamaged) {
		t.Errorf("Download of a file with another checksum returned %v, want ErrDamaged", err)
	}
	missing := strings.Replace(first.Name, "/1/", "/7/", 1)
	if _, err := s.Info(ctx, missing); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Info of a missing snapshot returned %v, want fs.ErrNotExist", err)
	}
	for _, value := range []string{"a", "b", "a"} {
		got, err := s.Claim(ctx, 1, []byte(value))
		must(t, err)
		if string(got) != "a" {
			t.Errorf("Claim with the successor %s returned %q, want the successor \"a\", which was stored first", value, got)
		}
	}
}

// TestDamaged checks that an incomplete or changed snapshot is never stored.
func TestDamaged(t *testing.T) {
	e := snapshotOf(1, 5, 1000)
	changed := bytes.Clone(e.file)
	changed[500]++
	for name, data := range map[string][]byte{"empty": nil, "short": e.file[:20], "incomplete": e.file[:len(e.file)-1], "changed": changed, "longer": append(bytes.Clone(e.file), 0)} {
		dir := t.TempDir()
		s, err := Open(t.Context(), "file://"+dir, Options{})
		must(t, err)
		if _, err := s.Upload(t.Context(), iotest.HalfReader(bytes.NewReader(data)), e.about); !errors.Is(err, ErrDamaged) {
			t.Errorf("Upload of a damaged snapshot (%s) returned %v, want ErrDamaged", name, err)
		}
		left, err := filepath.Glob(dir + "/*/*/*")
		must(t, err)
		if len(left) != 0 {
			t.Errorf("the store contains %v after the upload of a damaged snapshot (%s), want no file", left, name)
		}
	}
}

// TestMissingDirectory checks that nothing is written if the directory is missing. The usual cause
// is that its file system is not mounted.
func TestMissingDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "missing")
	s, err := Open(t.Context(), "file://"+dir, Options{})
	must(t, err)
	failsWith(t, s, fs.ErrNotExist)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the store created the missing directory, or Stat failed: %v", err)
	}
}

// failsWith checks that the store can neither be written nor read.
func failsWith(t *testing.T, s *Store, want error) {
	t.Helper()
	e := snapshotOf(1, 5, 100)
	_, uploaded := s.Upload(t.Context(), bytes.NewReader(e.file), e.about)
	_, claimed := s.Claim(t.Context(), 1, []byte("a"))
	_, listed := s.List(t.Context(), 1, 0)
	for what, err := range map[string]error{"Upload": uploaded, "Claim": claimed, "List": listed} {
		if !errors.Is(err, want) {
			t.Errorf("%s returned %v, want %v", what, err, want)
		}
	}
}

// TestNotMounted checks a directory that is an empty mount point. The store must not look empty,
// and must not write to the local disk.
func TestNotMounted(t *testing.T) {
	dir, notMounted := t.TempDir(), errors.New("not mounted")
	s, err := Open(t.Context(), "file://"+dir, Options{Mounted: func(context.Context, string) error { return notMounted }})
	must(t, err)
	failsWith(t, s, notMounted)
	if left, err := os.ReadDir(dir); len(left) != 0 || err != nil {
		t.Errorf("the mount point contains %v, error %v; want nothing", left, err)
	}
}

// TestHangingDirectory checks that all calls end with their context, even if the file system hangs.
// A pipe without a writer blocks a reader, as a network file system does.
func TestHangingDirectory(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(t.Context(), "file://"+dir, Options{})
	must(t, err)
	path := filepath.Join(dir, save(t, s, snapshotOf(1, 5, 100)).Name+manifestSuffix)
	must(t, errors.Join(os.Remove(path), syscall.Mkfifo(path, 0o600)))
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := s.Newest(ctx, 1); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Newest returned %v, want a timeout", err)
	}
	writer, err := os.OpenFile(path, os.O_RDWR, 0) // ends the blocked call
	must(t, err)
	must(t, writer.Close())
}

// TestSweep checks that sweep removes only old temporary files, because another upload may still be
// writing a new one.
func TestSweep(t *testing.T) {
	dir := t.TempDir()
	old, young := filepath.Join(dir, ".a"+temporarySuffix+"1"), filepath.Join(dir, ".b"+temporarySuffix+"2")
	for _, path := range []string{old, young} {
		must(t, os.WriteFile(path, nil, 0o600))
	}
	past := time.Now().Add(-2 * leftoverAge)
	must(t, os.Chtimes(old, past, past))
	must(t, sweep(dir))
	left, err := filepath.Glob(dir + "/.*")
	must(t, err)
	if len(left) != 1 || left[0] != young {
		t.Errorf("the directory contains %v after sweep, want only the new file %s", left, young)
	}
}

func TestOpenInvalid(t *testing.T) {
	for _, url := range []string{"", "/var/backup", "file://host/dir", "file:///", "s3:///prefix", "https://example.com/x", "s3://a b"} {
		if s, err := Open(t.Context(), url, Options{}); err == nil {
			t.Errorf("Open(%q) returned %+v, want an error", url, s)
		}
	}
}

func TestPrefixWithSpecialCharacters(t *testing.T) {
	for written, want := range map[string]string{"": "", "env=prod/a b/": "env=prod/a b", "50%/a?b#c+ä": "50%/a?b#c+ä", "a%20b": "a b"} {
		b := scriptedBucket(t, "backups/"+written, Options{}, nil, nil)
		if b.name != "backups" || b.prefix != want {
			t.Errorf("s3://backups/%s is the bucket %q with the prefix %q, want backups and %q", written, b.name, b.prefix, want)
		}
	}
}
