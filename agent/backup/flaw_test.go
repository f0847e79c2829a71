package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/smithy-go"

	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/model"
)

// TestFlawOfEachFormat has sizes around the chunks of age. A whole file must have no flaw, and one byte less must show.
func TestFlawOfEachFormat(t *testing.T) {
	key, _, err := backupkey.Prepend("")
	_, other, failure := backupkey.Prepend("")
	keyFile := filepath.Join(t.TempDir(), "key")
	must(t, errors.Join(err, failure, os.WriteFile(keyFile, []byte(key), 0o600)))
	for _, keys := range []*backupkey.Ring{nil, {Source: backupkey.File(keyFile)}, {Source: backupkey.File(keyFile), Others: []string{other}}} {
		for _, compress := range []bool{false, true} {
			s, err := Open(t.Context(), "file://"+t.TempDir(), Options{Keys: keys, Compress: compress})
			must(t, err)
			for i, size := range []int{100, 64<<10 - 1, 64 << 10, 64<<10 + 1, 192 << 10} {
				b := save(t, s, snapshotOf(1, int64(i+2), size-sha256.Size))
				whole, err := s.FlawOf(t.Context(), b.Name)
				must(t, errors.Join(err, os.Truncate(filepath.Join(s.Dir(), b.dataFile()), b.storedSize()-1)))
				if cut, err := s.List(t.Context(), 1, 1); whole != "" || err != nil || cut[0].Flaw == "" {
					t.Errorf("%s of %d bytes: got the flaw %q, and after the cut %+v, error %v; want a flaw only after it", b.dataFile(), size, whole, cut, err)
				}
			}
		}
	}
}

// glacier is a storage that lists the files from before a time, but does not send them.
type glacier struct {
	*memory
	before time.Time
}

func (g glacier) list(ctx context.Context, prefix string) ([]file, error) {
	all, err := g.memory.list(ctx, prefix)
	for i := range all {
		all[i].archived = all[i].changed.Before(g.before)
	}
	return all, err
}

func (g glacier) open(ctx context.Context, name string) (io.ReadCloser, error) {
	if all, _ := g.list(ctx, name); len(all) > 0 && all[0].archived {
		return nil, explain(permitGet, "the role", &smithy.GenericAPIError{Code: "InvalidObjectState"})
	}
	return g.memory.open(ctx, name)
}

func TestArchivedFiles(t *testing.T) {
	inMemory(t, func(s *shelf) {
		ctx, started := s.t.Context(), time.Now()
		s.start(1, "name")
		old := s.hourly(1, 1)[0]
		s.files = glacier{s.memory, time.Now()}
		s.add(1)
		if flaw, err := s.FlawOf(ctx, old); flaw != flawArchived || err != nil {
			s.t.Errorf("got the flaw %q, error %v; want that of an archived file", flaw, err)
		}
		if h, err := s.History(ctx); err != nil || !strings.Contains(h[1].Damaged, "restore-object") {
			s.t.Errorf("got the damage %q, error %v; want the way to get the record back", h[1].Damaged, err)
		}
		must(s.t, s.Record(ctx, model.Successor{Cluster: 1, Group: "arn"}, "name", time.Now()))
		if h, err := s.History(ctx); err != nil || h[1].Damaged != "" || !h[1].Started.Equal(started) {
			s.t.Errorf("after a new record: got %+v, error %v; want no damage, and the start at %s", h[1], err, started)
		}
	})
}
