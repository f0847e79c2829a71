//go:build linux

package releases

import (
	"fmt"
	"testing"

	"github.com/quorumd/quorumd/test/world/etcdproc"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// This file records what a release stores so that a safeguard outlives a process: against plain text, a revoked
// application, an untested backup, a lost volume and a bad change.

// saveSafeguards writes that the member refuses plain text, its cluster's defaults, and its two stores.
const saveSafeguards = `package record

import ("errors"; "os"; "testing")

func TestSaveForLaterReleases(t *testing.T) {
	s := Store{Dir: os.Getenv("SAMPLE_DIR")}
	if err := errors.Join(s.SaveClosed("etcd.service"), s.SaveDefaults(0xa), s.AddBackupStore("file:///srv/backups"), s.AddBackupStore("s3://bucket/etcd")); err != nil {
		t.Fatal(err)
	}
}
`

// savePulse writes that the machine has shut down in order.
const savePulse = `package eventsync

import ("context"; "os"; "testing"; "time")

func TestSaveForLaterReleases(t *testing.T) {
	ctx, end := context.WithCancel(t.Context())
	end()
	ReadPulse(os.Getenv("SAMPLE_DIR"), "first", time.Now()).Run(ctx, time.Now(), func(context.Context) bool { return true })
}
`

// saveRestoreTest writes a result with each field.
const saveRestoreTest = `package backup

import ("os"; "testing"; "time"; "github.com/quorumd/quorumd/agent/model")

func TestSaveForLaterReleases(t *testing.T) {
	s, err := Open(t.Context(), "file://"+os.Getenv("SAMPLE_DIR"), Options{})
	must(t, err)
	at := time.Unix(1e9, 0).UTC()
	must(t, s.SaveTest(t.Context(), "main/a", model.RestoreTest{Verdict: model.TestFailed, Why: "the hashes differ", Time: at, Seconds: 1.5, Node: "a", Cluster: 0xa,
		Snapshot: "snapshots/a/1", From: at.Add(-time.Hour), To: at.Add(-time.Minute), FromRevision: 3, ToRevision: 7, Hash: 9, Members: 3, LastPassed: at.Add(-24 * time.Hour), Repeats: 2}))
}
`

// volumeTagProgram prints a tag quorumd:data with each word.
const volumeTagProgram = `package main

import ("fmt"; "github.com/quorumd/quorumd/agent/model")

func main() {
	fmt.Print(model.VolumeTag{Cluster: 0xb, Owner: "i-0000000a", Differs: true, Builds: 0xc, Succession: model.Succession{Replaces: 0xa, Whole: true, Covered: "vol-1 vol-2"}}.String())
}
`

// safeguardsProgram revokes an application, and begins the trial of a change.
const safeguardsProgram = `package main

import ("context"; "time"; "github.com/quorumd/quorumd/agent/etcd"; "github.com/quorumd/quorumd/agent/model")

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func main() {
	ctx, at := context.Background(), time.Unix(1e9, 0).UTC()
	c := must(etcd.New(etcd.Config{Cluster: %q, Self: model.Self{Instance: "i-0000000a", Boot: "boot"}, Group: model.MembersGroup}))
	c.SetEndpoints([]string{%q})
	must(0, c.SaveRevocation(ctx, "billing", etcd.Revocation{Time: at, Expires: at.Add(time.Hour)}))
	must(0, c.AcquireLock(ctx, model.LockClaim{Reason: model.LockForChange, Phase: model.Reserved, Cluster: must(c.Lock(ctx)).Cluster}))
	must(0, c.MarkInProgress(ctx, must(c.Lock(ctx)).Holders[0].Revision))
}
`

// addSafeguardKeys adds the keys of safeguardsProgram.
func (r recording) addSafeguardKeys(t *testing.T, b build) {
	urls := etcdproc.Start(t, []string{"i-0000000a"}, etcdproc.Options{}).ClientURLs()
	client := must(processhosts.Client(urls...))(t)
	defer client.Close()
	b.runProgram(t, fmt.Sprintf(safeguardsProgram, processhosts.Group, urls[0]))
	for name, prefix := range map[string]string{"etcd-revoked.json": "revoked/", "etcd-trial.json": "lock/members/trial"} {
		keys := must(readKeys(t.Context(), client, prefix))(t)
		if len(keys) != 1 {
			t.Errorf("%s has the keys %v, want one", prefix, keys)
		}
		r.addKeys(t, name, keys)
	}
}

// saveCAState writes the value of the SSM parameter for a CA with which no etcd has started. The functions
// belong to the release's own tests.
const saveCAState = `package lifecycle_test

import ("os"; "path/filepath"; "testing"; "time")

func TestSaveForLaterReleases(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	if err := r.client.CAState("/etcd/ca-state").MarkUnused(t.Context(), time.Unix(1e9, 0)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(os.Getenv("SAMPLE_DIR"), "ca-state"), []byte(r.cloud.Parameter("/etcd/ca-state")), 0o644); err != nil {
		t.Fatal(err)
	}
}
`
