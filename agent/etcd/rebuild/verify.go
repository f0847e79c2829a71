package rebuild

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/encoding/protowire"
)

// ErrNoChecksum means that a file has a whole database, but no checksum at its end.
var ErrNoChecksum = errors.New("the file has no checksum. If it was copied from etcd's data directory (member/snap/db), use --no-checksum")

// Verify is like [Describe], but it also reads each key and value. A file without a checksum shows its
// damage only in this way, and a checksum does not show that the database was damaged before. Verify
// calls progress with the bytes that the checksum has covered so far, and with the size of the file.
func Verify(ctx context.Context, path string, noChecksum bool, progress func(done, total int64)) (c Contents, err error) {
	err = viewFile(path, func(f *os.File, size int64, tx *bbolt.Tx) error {
		if !noChecksum {
			if err := checkSum(ctx, f, size, progress); err != nil {
				return err
			}
		}
		if err := tx.ForEach(func(name []byte, b *bbolt.Bucket) error { return checkBucket(ctx, name, b) }); err != nil {
			return err
		}
		c.Size = size
		return c.read(tx)
	})
	return c, err
}

// checkSum returns an error if a snapshot does not match the checksum that etcd has appended to it.
func checkSum(ctx context.Context, f io.Reader, size int64, progress func(done, total int64)) error {
	switch size % 512 {
	case 0:
		return ErrNoChecksum
	case sha256.Size:
	default:
		return fmt.Errorf("%w (it does not end with a checksum)", ErrDamaged)
	}
	hash := sha256.New()
	for left := size - sha256.Size; left > 0; {
		n, err := io.CopyN(hash, f, min(left, 16<<20))
		if left -= n; err != nil || ctx.Err() != nil {
			return errors.Join(err, context.Cause(ctx))
		}
		progress(size-left, size)
	}
	end, err := io.ReadAll(f)
	if err == nil && !bytes.Equal(end, hash.Sum(nil)) {
		err = fmt.Errorf("%w (the checksum at its end does not match its content)", ErrDamaged)
	}
	return err
}

// checkBucket reads all pages of a bucket. It does not use bbolt's own check, because that runs in
// another goroutine, in which a damaged page ends the process.
func checkBucket(ctx context.Context, name []byte, b *bbolt.Bucket) error {
	hasRevisions := bytes.Equal(name, schema.Key.Name())
	var last []byte
	return b.ForEach(func(k, v []byte) error {
		if last != nil && bytes.Compare(last, k) >= 0 {
			return fmt.Errorf("%w (the entries of its bucket %.40q are not in order)", ErrDamaged, name)
		}
		last = k
		if hasRevisions {
			if _, _, err := decodeRevision(k, v); err != nil {
				return err
			}
		}
		return context.Cause(ctx)
	})
}

// The numbers of two fields in mvccpb.KeyValue.
const fieldKey, fieldValue = 1, 5

// decodeRevision returns the key and the value in a stored revision, as parts of stored. proto.Unmarshal
// would copy each value of the database.
func decodeRevision(revision, stored []byte) (key, value []byte, err error) {
	for len(stored) > 0 {
		number, kind, size := protowire.ConsumeField(stored)
		if size < 0 || !number.IsValid() {
			return nil, nil, fmt.Errorf("%w (the value of the revision %.17x is invalid)", ErrDamaged, revision)
		}
		if _, _, tag := protowire.ConsumeTag(stored); kind == protowire.BytesType && number == fieldKey {
			key, _ = protowire.ConsumeBytes(stored[tag:])
		} else if kind == protowire.BytesType && number == fieldValue {
			value, _ = protowire.ConsumeBytes(stored[tag:])
		}
		stored = stored[size:]
	}
	return key, value, nil
}
