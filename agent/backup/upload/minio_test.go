//go:build systems && linux

package upload

import (
	"bytes"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

var (
	deletedSegments = flag.Int("deleted", 3000, "how many deleted segments TestMinIO adds; a week has 60480")
	minioQuorumd    = flag.String("quorumd", "", "path of the binary whose requests TestMinIO counts (default: build it from this checkout)")
)

// md5OfNothing is for an empty file, because Object Lock requires a checksum.
const md5OfNothing = "1B2M2Y8AsgTpgAmY7PhCfg=="

// minioLab is a logLab whose store is in MinIO.
type minioLab struct {
	*logLab
	s3proc.MinIO
}

// keys returns the current files below a directory of the store.
func (l minioLab) keys(dir string) (all []string) {
	for _, o := range got(l.Direct.ListObjectsV2(l.ctx, &s3.ListObjectsV2Input{Bucket: aws.String(s3proc.Bucket), Prefix: aws.String("etcd/" + dir)})).Contents {
		all = append(all, *o.Key)
	}
	return all
}

// remove leaves a delete marker for each key.
func (l minioLab) remove(keys []string) {
	for len(keys) > 0 {
		var part types.Delete
		for ; len(keys) > 0 && len(part.Objects) < 1000; keys = keys[1:] {
			part.Objects = append(part.Objects, types.ObjectIdentifier{Key: &keys[0]})
		}
		if out := got(l.Direct.DeleteObjects(l.ctx, &s3.DeleteObjectsInput{Bucket: aws.String(s3proc.Bucket), Delete: &part})); len(out.Errors) > 0 {
			l.Fatalf("delete %s: %s", *out.Errors[0].Key, *out.Errors[0].Message)
		}
	}
}

// count returns the requests that pass the proxy during some work, and its time.
func (l minioLab) count(work func()) (requests int64, took time.Duration) {
	var n atomic.Int64
	l.Server.Fail(func(*http.Request) s3proc.Fault { n.Add(1); return s3proc.None })
	began := time.Now()
	work()
	return n.Load(), time.Since(began).Round(time.Millisecond)
}

// TestMinIO uses a bucket with versioning and Object Lock.
func TestMinIO(t *testing.T) {
	server := s3proc.StartMinIO(t)
	l := minioLab{newLogLab(t, 1), server}
	l.ctx = t.Context()
	l.useStore("s3://" + s3proc.Bucket + "/etcd")
	c := l.client(l.member(0), "")
	l.ok(l.store.Record(l.ctx, model.Successor{Cluster: l.id, Group: "arn"}, "test", time.Now()))
	l.tryConditions()
	l.loseFiles(c)
	l.takeOverAfterDeletions()
}

func (l minioLab) tryConditions() {
	l.ok(l.store.TryEmergencyWrites(l.ctx, l.id))
	var versions []string
	for _, v := range got(l.Direct.ListObjectVersions(l.ctx, &s3.ListObjectVersionsInput{Bucket: aws.String(s3proc.Bucket)})).Versions {
		versions = append(versions, strings.TrimPrefix(*v.Key, "etcd/"))
	}
	want := []string{"clusters/" + l.id.String() + ".json", "clusters/doctor", "final/doctor", "successors/doctor"}
	if !slices.Equal(slices.Sorted(slices.Values(versions)), slices.Sorted(slices.Values(want))) {
		l.Errorf("after the conditional write, the bucket has versions of %v, want one each of %v", versions, want)
	}
	for _, value := range []string{"first", "second"} {
		if have := string(got(l.store.Claim(l.ctx, 0xdead, []byte(value)))); have != "first" {
			l.Errorf("the %s claim has got %q, want the first one", value, have)
		}
	}
}

// loseFiles also shows that MinIO accepts the signatures after the changes of Google's front end.
func (l minioLab) loseFiles(c *clientv3.Client) {
	l.Server.Fail(s3proc.LikeGoogle)
	u := l.watchful().start().sync()
	defer u.stop()
	l.puts(c, "/a", 3)
	u.sync()
	l.wantLatest(c)
	l.remove(l.keys(""))
	u.awaitLoss()
	u.sync()
	l.puts(c, "/b", 3)
	u.sync()
	u.snapshot()
	l.puts(c, "/c", 3)
	u.sync()
	l.wantLatest(c)
	if deleted := got(l.store.CutLog(l.ctx, l.id, time.Now(), func() bool { return false })); deleted == 0 || got(l.replays.VerifyNames(l.ctx, l.id)) != 1 {
		l.Errorf("deleted %d old segments; want some, and one whole range after that", deleted)
	}
	l.wantLatest(c)
}

// takeOverAfterDeletions adds what the deletion of the old log leaves after 100 writes a second: a directory with a delete marker for each
// segment. No real etcd reaches such an index in a test, so only the last segment is real.
func (l minioLab) takeOverAfterDeletions() {
	const cluster, entries = 0xabc, 1000
	r, last := backup.LogRange{}.Next(cluster, time.Now().Add(-time.Hour)), uint64(*deletedSegments+1)*entries
	base := l.uploader(l.member(0)).snapshot()
	l.addEntry(r, last, base.Revision+1)
	base.Cluster, base.Index = cluster, last-1
	l.copySnapshot(base)
	takeOver := func() {
		r := got(l.store.NewestRange(l.ctx, cluster))
		if stock := got(l.store.CheckLog(r).Newest(l.ctx, r.End.Last)); r.End.Last.Index != last || !stock.Restorable() {
			l.Errorf("got the end %d and %+v, want a whole log up to %d", r.End.Last.Index, stock, last)
		}
	}
	list := func() { got(l.replays.VerifyNames(l.ctx, cluster)) }
	command := l.listLogCommand(cluster)
	commandWithout, _ := l.count(command)
	without, quick := l.count(takeOver)
	listWithout, _ := l.count(list)
	dir, keys := strings.Join(strings.Split(l.keys("log/abc/")[0], "/")[:4], "/"), make([]string, *deletedSegments)
	var puts errgroup.Group
	puts.SetLimit(8)
	for i := range keys {
		index := fmt.Sprintf("%020d", i*entries)
		keys[i] = fmt.Sprintf("%s/%s/%s/%s.zst", dir, index[:14], index[14:17], index)
		puts.Go(func() error {
			_, err := l.Direct.PutObject(l.ctx, &s3.PutObjectInput{Bucket: aws.String(s3proc.Bucket), Key: &keys[i], ContentMD5: aws.String(md5OfNothing)})
			return err
		})
	}
	l.ok(puts.Wait())
	l.remove(keys)
	if left := got(l.Direct.ListObjectsV2(l.ctx, &s3.ListObjectsV2Input{Bucket: aws.String(s3proc.Bucket), Prefix: aws.String(dir + "/00000000000000/"), Delimiter: aws.String("/")})); len(left.CommonPrefixes) < 1000 {
		l.Fatalf("MinIO lists only %d directories of deleted segments, so the test shows nothing", len(left.CommonPrefixes))
	}
	with, took := l.count(takeOver)
	listWith, listTook := l.count(list)
	l.Logf("takeover: %d requests in %s without deleted segments, %d in %s with %d", without, quick, with, took, len(keys))
	l.Logf("check of the names: %d requests without deleted segments, %d in %s with them", listWithout, listWith, listTook)
	if with > without || listWith > listWithout {
		l.Error("the deleted segments cause more requests")
	}
	if commandWith, _ := l.count(command); commandWith > commandWithout {
		l.Errorf("quorumd backup list --log sends %d requests with the deleted segments, and %d without them", commandWith, commandWithout)
	}
}

// listLogCommand returns a function that runs quorumd backup list --log, which must show the cluster.
func (l minioLab) listLogCommand(cluster model.ClusterID) func() {
	program := *minioQuorumd
	if program == "" {
		program = got(checkout.Build(l.ctx, "./cmd/quorumd", os.Stderr))
	}
	return func() {
		out, err := exec.CommandContext(l.ctx, program, "backup", "list", "--log", "--url", "s3://"+s3proc.Bucket+"/etcd", "--cluster", cluster.String()).CombinedOutput()
		if err != nil || !strings.Contains(string(out), cluster.String()) {
			l.Errorf("quorumd backup list --log: %v\n%s", err, out)
		}
	}
}

// addEntry stores a segment with one checkpoint.
func (l minioLab) addEntry(r backup.LogRange, index uint64, revision int64) {
	w := got(l.store.AppendLog(r, 1, ""))
	got(w.Add(logentry.Entry{Index: index, Term: 2, Revision: revision, Read: time.Now().Truncate(time.Millisecond)}))
	l.ok(w.Flush(l.ctx))
}

// copySnapshot stores the data of a snapshot again, with a changed description.
func (l minioLab) copySnapshot(s backup.Snapshot) {
	var data bytes.Buffer
	l.ok(l.store.Download(l.ctx, s, &data))
	l.ok(l.store.Publish(l.ctx, got(l.store.Upload(l.ctx, &data, s))))
}
