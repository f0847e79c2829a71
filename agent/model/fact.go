package model

import (
	"errors"
	"fmt"
	"strconv"
	"time"
)

// InstanceID is an EC2 instance id ("i-0123456789abcdef0"). quorumd names the instance's etcd
// member after it.
type InstanceID string

// MemberID is an etcd member id; 0 means none.
type MemberID uint64

// String returns the id as etcd's tools print it: lower-case hexadecimal.
func (id MemberID) String() string { return strconv.FormatUint(uint64(id), 16) }

// ClusterID is an etcd cluster id; 0 means none.
type ClusterID uint64

// String returns the id as etcd's tools print it: lower-case hexadecimal.
func (id ClusterID) String() string { return strconv.FormatUint(uint64(id), 16) }

// ParseID reads an id in the hexadecimal form of [MemberID.String]. For an empty string, it returns
// the id 0.
func ParseID[T MemberID | ClusterID](s string) (T, error) {
	if s == "" {
		return 0, nil
	}
	id, err := strconv.ParseUint(s, 16, 64)
	if err != nil {
		return 0, fmt.Errorf("invalid id %q: must be hexadecimal", s)
	}
	return T(id), nil
}

// MarshalText implements [encoding.TextMarshaler]. Many JSON parsers lose digits of a 64-bit
// number, so the id is a string.
func (id MemberID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (id *MemberID) UnmarshalText(b []byte) (err error) {
	*id, err = ParseID[MemberID](string(b))
	return err
}

// MarshalText implements [encoding.TextMarshaler], see [MemberID.MarshalText].
func (id ClusterID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (id *ClusterID) UnmarshalText(b []byte) (err error) {
	*id, err = ParseID[ClusterID](string(b))
	return err
}

// Fact is one observed value. The zero Fact means that the value was never observed.
type Fact[T any] struct {
	// Value is the last observed value. If the newest observation failed, Err is set, and Value is
	// from an earlier observation.
	Value T
	// The field At is the time when the observation of Value began, by this machine's clock. It is
	// zero if the value was never observed.
	At time.Time
	// Err is why the newest observation failed, or empty if it succeeded.
	Err string
	// TimedOut reports whether that observation has failed because no response came in time.
	TimedOut bool
	// Damaged reports whether it has failed with [ErrDamaged].
	Damaged bool
}

// ErrDamaged matches the error for a file that could be read, but has invalid content.
var ErrDamaged = errors.New("damaged")

// Known reports whether the newest observation succeeded.
func (f Fact[T]) Known() bool { return !f.At.IsZero() && f.Err == "" }

// Fresh reports whether the newest observation succeeded and began at most maxAge before now.
func (f Fact[T]) Fresh(now time.Time, maxAge time.Duration) bool {
	return f.Known() && now.Sub(f.At) <= maxAge
}

// Ever reports whether the value was observed at least once, however long ago.
func (f Fact[T]) Ever() bool { return !f.At.IsZero() }

// Observed returns the fact that v was observed at the given time.
func Observed[T any](v T, at time.Time) Fact[T] { return Fact[T]{Value: v, At: at} }

// FirstOf returns the earlier of two times. It ignores a zero time.
func FirstOf(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// LastOf returns the later of two times.
func LastOf(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}
