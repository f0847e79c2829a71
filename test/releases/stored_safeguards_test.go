//go:build linux

package releases

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
	"github.com/quorumd/quorumd/agent/status/eventsync"
)

// This file opens the samples of samples_safeguards_test.go, which has the values that it expects.

func opensSafeguards(t *testing.T, dir string) {
	s := record.Store{Dir: dir}
	unit, closed := s.Closed()
	wantSame(t, "tls.json", []any{unit, closed}, []any{"etcd.service", true})
	wantSame(t, "etcd-defaults", s.HasDefaults(0xa), true)
	wantSame(t, "stores.json", s.LoadBackupStores(), []string{"file:///srv/backups", "s3://bucket/etcd"})
}

// opensPulse sets the file's time, because Git does not keep it.
func opensPulse(t *testing.T, sample string) {
	dir, end := placed(t, sample), time.Unix(1e9, 0)
	check(t, os.Chtimes(filepath.Join(dir, "events-boot.json"), end, end))
	back := end.Add(time.Minute)
	wantSame(t, "the downtime", eventsync.ReadPulse(dir, "second", back).Downtime(), events.Downtime{Boot: "first", From: end, Back: back})
}

func opensRestoreTest(t *testing.T, sample string) {
	got := must(openStore(t, placed(t, sample), nil).LastTest(t.Context(), "main/a"))(t)
	keepsAll(t, must(os.ReadFile(filepath.Join(sample, "restore-tests", "main%2Fa.json")))(t), must(json.Marshal(got))(t))
}

func opensVolumeTag(t *testing.T, file string) {
	wantSame(t, "the volume's tag", must(model.ParseVolumeTag(string(must(os.ReadFile(file))(t))))(t), model.VolumeTag{
		Cluster: 0xb, Owner: "i-0000000a", Differs: true, Builds: 0xc, Succession: model.Succession{Replaces: 0xa, Whole: true, Covered: "vol-1 vol-2"}})
}

func opensCAState(t *testing.T, file string) {
	cloud, _, client := withGroup(t)
	state := client.CAState("/etcd/ca-state")
	check(t, state.MarkUnused(t.Context(), time.Now())) // only gives the parameter its type
	cloud.SetParameter("/etcd/ca-state", string(must(os.ReadFile(file))(t)))
	wantSame(t, "whether the CA is unused", must(state.IsUnused(t.Context(), time.Unix(1e9, 0)))(t), true)
}
