package moto_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
)

// testPrune deletes a backup in the bucket of testBackups, which has versioning and Object Lock. That
// must need the policy with a retention, and must leave the locked versions in the bucket.
func (r *rig) testPrune(t *testing.T) {
	const id model.ClusterID = 0xbeef
	store, err := backup.Open(t.Context(), "s3://"+bucket+"/etcd", backup.Options{Credentials: r.client.Credentials()})
	must(t, err)
	var files []string
	for revision := range int64(3) {
		saved, err := store.Upload(t.Context(), bytes.NewReader(snapshotFile(100)), backup.Snapshot{Cluster: id, Revision: revision + 1, Time: time.Now()})
		must(t, err)
		must(t, store.Publish(t.Context(), saved))
		files = append(files, "etcd/"+saved.Name+".db", "etcd/"+saved.Name+".json")
	}
	var plan backup.Plan
	must(t, r.withoutIAM(t, func() (err error) {
		plan, err = store.Plan(t.Context(), id, backup.Retention{Last: 2}, time.Now())
		return err
	}))
	if _, err := store.Prune(t.Context(), plan); err == nil || !strings.Contains(err.Error(), "s3:DeleteObject") {
		t.Errorf("with the policy for no retention, Prune returned %v, want an error that names s3:DeleteObject", err)
	}
	r.setPolicy(t, r.statementsWith(t, ""))
	defer r.setPolicy(t, r.statements(t))
	_, err = store.Prune(t.Context(), plan)
	must(t, err)
	below := fmt.Sprintf(`{"Bucket":%q,"Prefix":"etcd/snapshots/%s/"}`, bucket, id)
	equal(t, "objects", r.boto(t, "s3", "list_objects_v2", below, "sort(Contents[].Key)"), files[2:]...)
	equal(t, "versions", r.boto(t, "s3", "list_object_versions", below, "sort(Versions[].Key)"), files...)
}
