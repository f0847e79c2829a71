package model

import (
	"testing"
	"time"
)

// TestChooseBackup uses a store in which cluster 2 has replaced cluster 1, and has no backup yet.
func TestChooseBackup(t *testing.T) {
	at := time.Unix(1e9, 0)
	final := StoredSnapshot{Name: "final/1/a", Final: true}
	h := History{1: {LastBackup: at, Backup: final, Successor: Successor{Cluster: 2}}, 2: {Started: at.Add(time.Hour)}}
	for _, tagged := range []ClusterID{0, 1, 2} {
		c := h.ChooseBackup(tagged)
		if c.Last != 2 || !c.Is(final) || c.HasAllWrites(final) || !c.EndKnown() || c.Several {
			t.Errorf("with the tag %s: got %+v, want cluster 2 with the backup of cluster 1, which can lack writes", tagged, c)
		}
		for name, want := range map[string]bool{final.Name: false, "snapshots/2/b": false, "snapshots/1/c": true, "snapshots/3/d": true} {
			if got := c.NeedsOtherCluster(StoredSnapshot{Name: name}); got != want {
				t.Errorf("with the tag %s: NeedsOtherCluster(%s) = %t, want %t", tagged, name, got, want)
			}
		}
	}
	h[3] = StoredCluster{LastBackup: at.Add(2 * time.Hour), Backup: StoredSnapshot{Name: "final/3/d", Final: true}}
	if c := h.ChooseBackup(0); c.Last != 3 || !c.Several || !c.HasAllWrites(h[3].Backup) {
		t.Errorf("with a second chain: got %+v, want the final backup of cluster 3, and Several", c)
	}
	if c := h.ChooseBackup(4); c.Found() {
		t.Errorf("for an unknown cluster: got %+v, want no backup", c)
	}
}
