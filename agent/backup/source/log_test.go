package source

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
)

// TestSeveralChains has the store after a restore at other addresses, which counts as a copy.
func TestSeveralChains(t *testing.T) {
	store, err := backup.Open(t.Context(), "file://"+t.TempDir(), backup.Options{})
	must(t, err)
	for id, day := range map[model.ClusterID]int{0xa: 1, 0xb: 2} {
		must(t, store.Record(t.Context(), model.Successor{Cluster: id}, "etcd", time.Date(2020, 1, day, 0, 0, 0, 0, time.UTC)))
	}
	_, err = ClusterOfLog(t.Context(), config.Config{StateDir: t.TempDir()}, store, 0, func(string) {})
	want := "snapshot or start: b on 2020-01-02 00:00:00 UTC, a on 2020-01-01 00:00:00 UTC. Choose yours, and add it, for example: --cluster b"
	if !strings.HasSuffix(fmt.Sprint(err), want) {
		t.Errorf("got the error %v, want one that ends with %q", err, want)
	}
}
