// Package keychange has the terms in which a replay of the log reports what has happened to single keys.
//
// # Patterns
//
// The package also has the patterns with which operators select keys of etcd. A pattern matches a whole
// key. Only two characters are special:
//
//	pattern  matches
//	*        any bytes, also slashes
//	\* \\    a star, a backslash
//	\xff     the byte with this hexadecimal value
//
// # Kubernetes' objects
//
// The package also reads the metadata of a Kubernetes object from its value in etcd, in protobuf or in JSON. It
// knows only the few fields that say what was deleted together, and when that began.
package keychange

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"time"
)

// Selection says what a replay reports. The zero value selects each deletion, without values.
type Selection struct {
	Keys Filter
	// Writes also selects each write of these keys.
	Writes bool
	// Brief leaves out what needs most of the time: the Sum of a value that is not kept, and all of Object but the
	// Marked of a new version.
	Brief bool `json:",omitempty"`
	// Run also selects the writes of this run of quorumd backup undelete, and keeps the values before them.
	Run Run `json:",omitempty"`
	// KeepDeleted keeps the values that the deletions in these revisions have removed. KeepAll keeps each value.
	KeepDeleted Revisions `json:",omitempty"`
	KeepAll     bool
	// WritesAt also selects the writes in these revisions, and keeps the values before them.
	WritesAt Revisions `json:",omitempty"`
	// Values is the path of the file to which the replay adds the kept values, so that they need no memory.
	Values string
}

// Event is a change of one key.
type Event struct {
	Key []byte
	// Before is nil if the key was created, and After is nil if it was deleted.
	Before, After *Version `json:",omitempty"`
	// Mark is set for the deletion of an object that Kubernetes had marked.
	Mark *Mark `json:",omitempty"`
}

// Mark is the write with which Kubernetes began to delete an object.
type Mark struct {
	// Revision is 0, and Unmarked is nil, if the replay has begun after that write, and after its compaction.
	Revision int64
	Time     time.Time
	// Index is the entry that Time is from, or 0 if it is from the object. Estimated reports whether that entry was read late.
	Index     uint64 `json:",omitempty"`
	Estimated bool   `json:",omitempty"`
	// Unmarked is the last version before it.
	Unmarked *Version `json:",omitempty"`
}

// Lost returns the version that a deletion has taken from its key: the last one without Kubernetes' mark, if
// that is known.
func (e Event) Lost() *Version {
	if e.Mark != nil && e.Mark.Unmarked != nil {
		return e.Mark.Unmarked
	}
	return e.Before
}

// Version describes one value of a key.
type Version struct {
	// Revision is that of its write, and Created is that of the key's creation.
	Revision, Created, Size int64
	// Lease is 0 for a key without one, and TTL is that lease's, in seconds.
	Lease, TTL int64  `json:",omitempty"`
	Sum        Sum    `json:",omitempty"`
	Object     Object `json:",omitzero"`
	// Offset is where a kept value begins in the file Selection.Values.
	Offset int64 `json:",omitempty"`
}

// Value reads a kept value from that file.
func (v *Version) Value(values io.ReaderAt) ([]byte, error) {
	value := make([]byte, v.Size)
	if _, err := values.ReadAt(value, v.Offset); err != nil && v.Size > 0 {
		return nil, fmt.Errorf("read a value from a temporary file: %w", err)
	}
	if SumOf(value) != v.Sum {
		return nil, fmt.Errorf("the value of revision %d has changed in its temporary file: check this machine's disk, or set TMPDIR", v.Revision)
	}
	return value, nil
}

// Sum tells values apart.
type Sum string

// SumOf returns the sum of a value.
func SumOf(value []byte) Sum {
	sum := sha256.Sum256(value)
	return Sum(hex.EncodeToString(sum[:16]))
}
