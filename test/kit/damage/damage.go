// Package damage changes etcd's files in the ways in which disks and bugs do.
package damage

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	bolt "go.etcd.io/bbolt"
)

// Database returns the path of the database in a data directory.
func Database(dataDir string) string { return filepath.Join(dataDir, "member", "snap", "db") }

// ChangeValue changes a value in the database of the running etcd with this process id. It pauses etcd,
// which could otherwise move a page between the search and the change.
func ChangeValue(pid int, dataDir, right, wrong string) error {
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return err
	}
	for !paused(pid) {
		time.Sleep(time.Millisecond)
	}
	return errors.Join(Replace(Database(dataDir), right, wrong), syscall.Kill(pid, syscall.SIGCONT))
}

// paused reports whether no thread of a process runs.
func paused(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid)) // the pattern is valid
	for _, path := range threads {
		if stat, err := os.ReadFile(path); err == nil && !bytes.Contains(stat, []byte(") T ")) && !bytes.Contains(stat, []byte(") Z ")) {
			return false
		}
	}
	return true
}

// Replace overwrites each occurrence of a text in a file with another text of the same length. It writes in
// place, so an etcd that has mapped the file sees the change.
func Replace(path, right, wrong string) (err error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if len(right) != len(wrong) || !bytes.Contains(content, []byte(right)) {
		return fmt.Errorf("cannot replace %q with %q in %s", right, wrong, path)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for at := 0; ; at += len(right) {
		i := bytes.Index(content[at:], []byte(right))
		if i < 0 {
			return nil
		}
		at += i
		if _, err := f.WriteAt([]byte(wrong), int64(at)); err != nil {
			return err
		}
	}
}

// LoseWritesSince deletes the last write of a key, and all later ones, from the database of a stopped etcd. The
// database still claims that it has applied their log entries, as after a crash of etcd 3.5.0 to 3.5.2.
func LoseWritesSince(dataDir, key string) error {
	db, err := bolt.Open(Database(dataDir), 0o600, nil)
	if err != nil {
		return err
	}
	return errors.Join(db.Update(func(tx *bolt.Tx) error {
		writes := tx.Bucket([]byte("key"))
		for found := false; !found; {
			revision, write := writes.Cursor().Last()
			if revision == nil {
				return fmt.Errorf("the database has no write of %s", key)
			}
			found = bytes.Contains(write, []byte(key))
			if err := writes.Delete(revision); err != nil {
				return err
			}
		}
		return nil
	}), db.Close())
}
