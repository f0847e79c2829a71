package moto_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/test/world/moto"
)

// snapshotFile returns random data that ends with its checksum, as etcd's snapshots do.
func snapshotFile(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	sum := sha256.Sum256(data)
	return append(data, sum[:]...)
}

func sum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// testBackups uses a bucket with Object Lock.
func (r *rig) testBackups(t *testing.T) {
	const large = 9 << 20 // needs two parts
	r.boto(t, "s3", "create_bucket", fmt.Sprintf(`{"Bucket":%q,"ObjectLockEnabledForBucket":true,"CreateBucketConfiguration":{"LocationConstraint":%q}}`, bucket, moto.Region), "@")
	r.boto(t, "s3", "put_object_lock_configuration", fmt.Sprintf(`{"Bucket":%q,"ObjectLockConfiguration":{"ObjectLockEnabled":"Enabled",
		"Rule":{"DefaultRetention":{"Mode":"COMPLIANCE","Days":1}}}}`, bucket), "@")
	open := func(prefix string, o backup.Options) *backup.Store {
		o.Credentials = r.client.Credentials()
		store, err := backup.Open(t.Context(), "s3://"+bucket+"/"+prefix, o)
		must(t, err)
		return store
	}
	object := func(name, query string) []string {
		return r.boto(t, "s3", "get_object", fmt.Sprintf(`{"Bucket":%q,"Key":"etcd/%s"}`, bucket, name), query)
	}
	about := backup.Snapshot{Cluster: cluster, Time: time.Now(), Etcd: "3.6.16"}
	for _, c := range []struct {
		size       int
		options    backup.Options
		encryption string
	}{
		{100, backup.Options{AES256: true}, "AES256 None"},
		{100, backup.Options{KMSKey: "alias/etcd"}, "aws:kms alias/etcd"},
		{large, backup.Options{KMSKey: "alias/etcd"}, "aws:kms alias/etcd"},
	} {
		about.Revision++
		store, file := open("etcd", c.options), snapshotFile(c.size)
		saved, err := store.Upload(t.Context(), bytes.NewReader(file), about)
		must(t, err)
		must(t, store.Publish(t.Context(), saved))
		equal(t, "snapshot", object(saved.Name+".db", "[Body,ServerSideEncryption,SSEKMSKeyId]"), strings.Fields(sum(file)+" "+c.encryption)...)

		var newest backup.Snapshot
		must(t, r.withoutIAM(t, func() (err error) {
			newest, err = store.Newest(t.Context(), cluster)
			return err
		}))
		var downloaded bytes.Buffer
		must(t, store.Download(t.Context(), newest, &downloaded))
		equal(t, "download of the newest snapshot", object(saved.Name+".db", "Body"), sum(downloaded.Bytes()))
	}

	store := open("etcd", backup.Options{})
	for _, value := range []string{"first", "second"} {
		stored, err := store.Claim(t.Context(), cluster, []byte(value))
		must(t, err)
		equal(t, "successor", object("successors/"+cluster.String(), "[Body,Body]"), sum([]byte("first")), sum(stored))
	}

	if _, err := store.Upload(t.Context(), io.MultiReader(bytes.NewReader(snapshotFile(large)), iotest.ErrReader(fs.ErrClosed)), about); err == nil {
		t.Error("Upload of an incomplete snapshot returned no error")
	}
	equal(t, "incomplete uploads", r.boto(t, "s3", "list_multipart_uploads", fmt.Sprintf(`{"Bucket":%q}`, bucket), "Uploads[].Key"))

	if _, err := open("other", backup.Options{}).Upload(t.Context(), bytes.NewReader(snapshotFile(100)), about); err == nil || !strings.Contains(err.Error(), "s3:PutObject") {
		t.Errorf("Upload outside the policy's prefix returned %v, want an error that names s3:PutObject", err)
	}
}
