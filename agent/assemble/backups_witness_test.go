package assemble

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/record"
)

// TestReportedUploads checks what an agent learns after a restart, and that a steady cluster changes no file.
func TestReportedUploads(t *testing.T) {
	now := time.Unix(1e9, 0).UTC()
	earlier := now.Add(-time.Hour)
	v := model.View{Now: now, Self: model.Self{Instance: "self"}, Record: model.Record{Cluster: 1}, Peers: map[model.InstanceID]model.Fact[model.Peer]{
		"now":     {At: now, Value: model.Peer{Log: model.LogReport{Role: model.BackupsWorking}}},
		"between": {At: now, Value: model.Peer{Log: model.LogReport{Role: model.BackupsStandby, Uploaded: model.BackupAge{Cluster: 1, Current: time.Minute}}}},
	}}
	for _, id := range []model.InstanceID{"self", "now", "between", "silent"} {
		v.Group.Value.Instances = append(v.Group.Value.Instances, model.GroupInstance{ID: id})
	}
	saved := record.Uploaders{"self": {Uploads: true, At: earlier}, "silent": {At: earlier}, "removed": {At: earlier}}
	want := record.Uploaders{"self": {At: now}, "now": {Uploads: true, At: now}, "between": {At: now.Add(-time.Minute)}, "silent": {At: earlier}}
	for range 2 {
		saved = withReportedUploads(saved, v, model.BackupsStandby)
		if diff := cmp.Diff(want, saved); diff != "" {
			t.Errorf("the uploaders (-want +got):\n%s", diff)
		}
		v.Now = v.Now.Add(time.Hour)
	}
}
