package policy

import (
	"slices"
	"strings"
	"testing"
)

// TestHistory checks the end of the chain that begins with cluster a, and the backup for that end.
func TestHistory(t *testing.T) {
	a := ran(0xa, ownARN, "final", 9)
	b, announced, started := ran(0xb, ownARN, "final", 5), StoredCluster{Announced: true}, StoredCluster{Started: t0}
	for _, c := range []struct {
		name           string
		h              History
		newest, backup ClusterID
		final          bool
		ends           []ClusterID
		broken         string
	}{
		{"an empty store", nil, 0xa, 0, false, nil, ""},
		{"one cluster", History{0xa: a}, 0xa, 0xa, true, []ClusterID{0xa}, ""},
		{"a successor with a backup", History{0xa: a.followedBy(0xb), 0xb: b}, 0xb, 0xb, true, []ClusterID{0xb}, ""},
		{"a successor that never served", History{0xa: a.followedBy(0xb), 0xb: announced}, 0xa, 0xa, true, []ClusterID{0xa}, ""},
		{"a successor without a backup", History{0xa: a.followedBy(0xb), 0xb: started}, 0xb, 0xa, false, []ClusterID{0xb}, ""},
		{"an earlier release's successor without a backup", History{0xa: a.followedBy(0xb)}, 0xa, 0xa, false, []ClusterID{0xa}, ""},
		{"a successor after one that never served", History{0xa: a.followedBy(0xc), 0xc: announced.followedBy(0xb), 0xb: b}, 0xb, 0xb, true, []ClusterID{0xb}, ""},
		{"a successor with only corrupt backups", History{0xa: a.followedBy(0xb), 0xb: {LastBackup: t0}}, 0xb, 0, false, []ClusterID{0xb}, ""},
		{"two chains", History{0xa: a, 0xb: b}, 0xa, 0xa, true, []ClusterID{0xb, 0xa}, ""},
		{"a damaged successor", History{0xa: a.followedBy(0xb), 0xb: {Damaged: "bad"}}, 0xa, 0xa, false, []ClusterID{0xa, 0xb}, "bad"},
		{"a circle", History{0xa: a.followedBy(0xb), 0xb: b.followedBy(0xa)}, 0xa, 0xa, false, []ClusterID{0xb, 0xa}, "circle"},
	} {
		t.Run(c.name, func(t *testing.T) {
			newest := c.h.newest(0xa)
			if s := c.h.backupFor(newest); newest != c.newest || s.Cluster() != c.backup || s.Final != c.final {
				t.Errorf("got cluster %s and the backup %+v; want cluster %s and a backup of %s (final: %t)", newest, s, c.newest, c.backup, c.final)
			}
			if got := c.h.ends(); !slices.Equal(got, c.ends) {
				t.Errorf("got the ends %v, want %v", got, c.ends)
			}
			if _, got := c.h.chain(0xa); (got == "") != (c.broken == "") || !strings.Contains(got, c.broken) {
				t.Errorf("got the damage %q, want %q", got, c.broken)
			}
		})
	}
}
