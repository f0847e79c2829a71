package rebuild

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/quorumd/quorumd/agent/model"
)

// hashJob is the input of the child process for [HashInChild].
type hashJob struct {
	Path string
	Like model.DataHash
}

// HashInChild reads each page of a snapshot, and opens it with etcd's code, which destroys the file. It returns the
// hash that a member with this data would report at the revision and after the compaction of another hash. For the
// zero value, it hashes the newest revision. The result can have a later compaction, and then says nothing.
func HashInChild(ctx context.Context, path string, like model.DataHash) (h model.DataHash, err error) {
	job, err := json.Marshal(childJob{Hash: &hashJob{path, like}})
	if err != nil {
		return h, err
	}
	var out bytes.Buffer
	cmd := childCommand(ctx, "25")
	cmd.Stdin, cmd.Stdout = bytes.NewReader(job), &out
	if err = cmd.Start(); err == nil {
		err = cmd.Wait()
	}
	if err == nil {
		return h, json.Unmarshal(out.Bytes(), &h)
	}
	if failure := cmd.Failure(); failure != "" {
		err = errors.New(failure)
	}
	return h, fmt.Errorf("open the restored data: %w", cmp.Or(context.Cause(ctx), err))
}

func (j hashJob) run(ctx context.Context, out io.Writer) error {
	c, err := Verify(ctx, j.Path, true, nil) // the download or the replay has made the checksum
	if err != nil {
		return err
	}
	if err := os.Truncate(j.Path, c.Size-sha256.Size); err != nil {
		return err
	}
	db, err := openDatabase(j.Path, c.Version)
	if err != nil {
		return err
	}
	h, err := db.hashLike(j.Like)
	if err := errors.Join(err, db.close()); err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(h)
}

func (db *database) hashLike(like model.DataHash) (model.DataHash, error) {
	revision, newest := like.Revision, db.kv.Rev()
	if revision > newest {
		return model.DataHash{}, fmt.Errorf("it ends at revision %d, before revision %d", newest, revision)
	}
	if like.Compacted > 0 {
		done, err := db.kv.Compact(traceutil.TODO(), like.Compacted)
		if err != nil && !errors.Is(err, mvcc.ErrCompacted) {
			return model.DataHash{}, err
		}
		<-done
	}
	if revision == newest { // for the revision of a compaction, etcd would return the hash from before it
		revision = 0
	}
	h, _, err := db.kv.HashStorage().HashByRev(revision)
	if errors.Is(err, mvcc.ErrCompacted) {
		return model.DataHash{Revision: revision, Compacted: db.kv.FirstRev()}, nil
	}
	return model.DataHash{Revision: h.Revision, Compacted: h.CompactRevision, Sum: h.Hash}, err
}
