package datadir

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/model"
)

// NoRecoverySpace returns a message if the file system of a data directory has no room for a
// recovery, which keeps the old data and writes a copy of the database. It returns "" if there is
// enough space, no database, or if the free space is unknown.
func NoRecoverySpace(dir string) string {
	db, err := os.Stat(DatabaseIn(dir))
	if err != nil {
		return ""
	}
	need := model.CopySpace(db.Size())
	if free, err := reserve.Free(dir); err != nil || free >= need {
		return ""
	}
	text := fmt.Sprintf("%s has less than %s left, which a recovery needs", dir, model.Megabytes(roundUp(need)))
	for _, archive := range []string{filepath.Clean(dir) + ".archive", filepath.Join(dir, insideName)} {
		if size := sizeOf(archive); size > 0 {
			text += fmt.Sprintf("; old data in %s uses %s", archive, model.Megabytes(roundUp(size)))
		}
	}
	return text
}

// roundUp rounds to whole megabytes, so that the message changes less often.
func roundUp(bytes int64) int64 { return (bytes + 999_999) / 1_000_000 * 1_000_000 }

// sizeOf returns the size of all files below a directory that can be read.
func sizeOf(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error { // the function returns no error
		if err != nil || !d.Type().IsRegular() {
			return nil
		}
		if info, err := d.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}
