package model

import (
	"fmt"
	"time"
)

// TestVerdict is how a test of a restore has ended.
type TestVerdict string

// The verdicts. They are in the store and in the output of commands, so they must not change.
const (
	TestPassed TestVerdict = "passed"
	TestFailed TestVerdict = "failed"
	// TestNotRun says nothing about the backups: the machine lacks a key, disk space or memory.
	TestNotRun TestVerdict = "not-run"
)

// RestoreTest is the result of one test of a restore. It does not change after it was published.
type RestoreTest struct {
	// Verdict is passed, failed or not-run. Why is empty after passed.
	Verdict TestVerdict `json:"verdict"`
	Why     string      `json:"why,omitempty"`
	// Time is when the test began, and Seconds is how long it took.
	Time    time.Time `json:"time"`
	Seconds float64   `json:"seconds"`
	// Node is the node whose agent has run the test. It is empty for a command.
	Node    InstanceID `json:"node,omitempty"`
	Cluster ClusterID  `json:"cluster,omitzero"`
	// Snapshot is the name of the tested snapshot. The range begins there, and ends where the stored log ends.
	Snapshot     string    `json:"snapshot,omitempty"`
	From         time.Time `json:"from,omitzero"`
	To           time.Time `json:"to,omitzero"`
	FromRevision int64     `json:"from_revision,omitempty"`
	ToRevision   int64     `json:"to_revision,omitempty"`
	// Hash is etcd's hash of the keys at ToRevision, and Members is how many voters have reported it. Both are 0
	// if the restored data was not compared with the members.
	Hash    uint32 `json:"hash,omitempty"`
	Members int    `json:"members,omitempty"`
	// LastPassed is when an agent's test of this store last passed. Repeats counts the tests since then.
	LastPassed time.Time `json:"last_passed,omitzero"`
	Repeats    int       `json:"repeats,omitempty"`
}

// Took returns the duration of the test.
func (t RestoreTest) Took() time.Duration { return time.Duration(t.Seconds * float64(time.Second)) }

// Ended returns when the test ended.
func (t RestoreTest) Ended() time.Time { return t.Time.Add(t.Took()) }

// Valid reports whether a result from a file or from another agent can be used.
func (t RestoreTest) Valid() bool {
	known := t.Verdict == TestPassed || t.Verdict == TestFailed || t.Verdict == TestNotRun
	return known && t.Cluster != 0 && t.Time.Unix() > 0 && t.Seconds >= 0 && t.Seconds < 1e7 && t.Repeats >= 0
}

// Range describes the data that was tested. It is empty if the test has found no snapshot.
func (t RestoreTest) Range() string {
	switch to := t.To.UTC().Format(time.RFC3339); {
	case t.Snapshot == "":
		return ""
	case t.FromRevision == t.ToRevision:
		return fmt.Sprintf("revision %d of %s", t.ToRevision, to)
	default:
		return fmt.Sprintf("revisions %d to %d, up to %s", t.FromRevision, t.ToRevision, to)
	}
}

// Finding says why the test has not passed, or with what the restored data was compared.
func (t RestoreTest) Finding() string {
	switch {
	case t.Verdict != TestPassed:
		return t.Why
	case t.Members == 0:
		return "the data is whole"
	case t.Members == 1:
		return "the data has the hash of the only member"
	}
	return fmt.Sprintf("the data has the hash on which %d members agree", t.Members)
}

// DataHash is etcd's hash of all keys at a revision. It depends on the revision of the last compaction.
type DataHash struct {
	Revision, Compacted int64
	Sum                 uint32
}

// AgreedHash is a hash with the number of voters that have reported it.
type AgreedHash struct {
	DataHash
	Members int
}

// Agreement returns the hash of a majority of all voters, unless any two voters differ.
func (c Comparison) Agreement() (agreed AgreedHash, err error) {
	err = fmt.Errorf("too few members have reported a hash of revision %d", c.Revision)
	for _, h := range c.Hashes {
		equal := 0
		for _, other := range c.Hashes {
			if h.Differs(other) {
				return AgreedHash{}, fmt.Errorf("the data of the members %s and %s differs", h.Member, other.Member)
			} else if h.Equal(other) {
				equal++
			}
		}
		if equal >= Quorum(len(c.Hashes)) {
			agreed = AgreedHash{DataHash{c.Revision, h.Compacted, h.Hash}, equal}
		} else if h.Err != "" {
			err = fmt.Errorf("member %s has no hash of revision %d: %s", h.Member, c.Revision, h.Err)
		}
	}
	if agreed.Members > 0 {
		return agreed, nil
	}
	return agreed, err
}
