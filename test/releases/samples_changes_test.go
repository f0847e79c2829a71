//go:build linux

package releases

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/world/etcdproc"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// This file records what a release stores about crashes, repairs, restarts, outages and a new CA.

// saveRecords writes records with the files next to them, each in a state_dir that is named after its version. The
// functions withHistory and withDisks belong to the release's own tests.
const saveRecords = `package record

import ("errors"; "os"; "path/filepath"; "testing"; "github.com/quorumd/quorumd/agent/model")

func TestSaveForLaterReleases(t *testing.T) {
	for version, r := range map[string]model.Record{"15": withHistory(), "16": withDisks()} {
		s := Store{Dir: filepath.Join(os.Getenv("SAMPLE_DIR"), version)}
		if err := errors.Join(os.Mkdir(s.Dir, 0o700), s.Save(r), s.SaveCrashes(Crashes{Count: 3, Run: "5f3a", Restarts: 4, Ready: true, Failed: true, LastActive: 7, Boot: "boot"})); err != nil {
			t.Fatal(err)
		}
	}
}
`

// saveKubeadm writes the configuration of quorumd setup-kubeadm. The function node belongs to the release's own tests.
const saveKubeadm = `package kubeadm

import ("os"; "path/filepath"; "strings"; "testing"; "time")

func TestSaveForLaterReleases(t *testing.T) {
	manifest := node(t)
	text, err := Config(manifest, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	usual := strings.NewReplacer(manifest, "/etc/kubernetes/manifests/etcd.yaml", filepath.Dir(manifest), "/etc/kubernetes/pki/etcd")
	write(t, filepath.Join(os.Getenv("SAMPLE_DIR"), "quorumd.yaml"), usual.Replace(string(text)))
}
`

// keysProgram writes a request of quorumd restart in each state, and a certificate of a CA that has replaced another.
const keysProgram = `package main

import ("context"; "time"; "github.com/quorumd/quorumd/agent/etcd"; "github.com/quorumd/quorumd/agent/model")

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func main() {
	ctx, now := context.Background(), time.Now()
	c := must(etcd.New(etcd.Config{Cluster: %q, Self: model.Self{Instance: %q}}))
	c.SetEndpoints([]string{%q})
	for _, all := range []bool{true, false} {
		_, _, err := c.RequestRestarts(ctx, all)
		must(0, err)
	}
	requests := must(c.Locks(ctx))[0].Restarts
	for i, end := range []model.RestartRequest{{State: model.RequestRestarted, Always: true}, {State: model.RequestUnneeded}, {State: model.RequestFailed, Err: "etcd does not start"}} {
		end.Instance, end.Revision = requests[i].Instance, requests[i].Revision
		must(0, c.EndRestartRequest(ctx, end))
	}
	must(0, c.NoteCertificate(ctx, model.ClientCertificate{Name: "reports", Warn: now.Add(time.Hour), Expires: now.Add(2 * time.Hour), CA: "5f3a9c1e5f3a9c1e"}))
}
`

// cancelProgram writes the requests of quorumd defrag --all after quorumd cancel.
const cancelProgram = `package main

import ("context"; "github.com/quorumd/quorumd/agent/etcd"; "github.com/quorumd/quorumd/agent/model")

func main() {
	c, err := etcd.New(etcd.Config{Cluster: %q, Self: model.Self{Instance: %q}})
	if err == nil {
		c.SetEndpoints([]string{%q})
		_, err = c.RequestDefrags(context.Background())
	}
	if err == nil {
		_, err = c.WithdrawDefrags(context.Background())
	}
	if err != nil {
		panic(err)
	}
}
`

// changeKeys returns the keys of these programs. Its etcd has no agents, because these would end the requests.
func changeKeys(t *testing.T, b build) []storedKey {
	names := []string{"i-0000000a", "i-0000000b", "i-0000000c", "i-0000000d"}
	urls := etcdproc.Start(t, names, etcdproc.Options{}).ClientURLs()
	b.runProgram(t, fmt.Sprintf(keysProgram, processhosts.Group, names[0], urls[0]))
	b.runProgram(t, fmt.Sprintf(cancelProgram, processhosts.Group, names[0], urls[0]))
	client := must(processhosts.Client(urls...))(t)
	defer client.Close()
	return must(readKeys(t.Context(), client, ""))(t)
}

// codeProgram prints the code for quorumd ca forget, which otherwise only a running cluster shows. It changes nothing.
// ForgetOld refuses an empty code, and returns the CA.
const codeProgram = `package main

import ("context"; "fmt"; "github.com/quorumd/quorumd/agent/tls/issuer")

func main() {
	edit, err := issuer.ForgetOld(context.Background(), issuer.File(%q), "")
	if edit.CA == nil {
		panic(err)
	}
	fmt.Print(edit.Code())
}
`

// addReplacedCAs replaces the CA in a directory of quorumd init --nodes several times, and adds the file at each stage.
func (r recording) addReplacedCAs(t *testing.T, b build, dir string) {
	file := filepath.Join(dir, "ca.pem")
	stage := func(name string, args ...string) {
		must(b.run(t, append(args, "--dir", dir)...))(t)
		r["stored/"+name] = must(os.ReadFile(file))(t)
	}
	stage("replaced-ca.pem", "ca", "replace")
	stage("forgotten-ca.pem", "ca", "forget", b.runProgram(t, fmt.Sprintf(codeProgram, file)))
	stage("twice-replaced-ca.pem", "ca", "replace")
	stage("unfinished-ca.pem", "ca", "replace")
}

// addLateLog adds a store whose log has a deletion that no agent has seen in time.
func (r recording) addLateLog(t *testing.T, b build) {
	// outage is longer than the two seconds by which the time of any entry can be late.
	const outage = 3 * time.Second
	c := launch(t, b, 1, processhosts.Config{Backups: true, AgentEnv: []string{"QUORUMD_BACKUP_LOG_EVERY=1s"}})
	h, client := c.Hosts()[0], must(c.Client(c.Endpoints()...))(t)
	defer client.Close()
	c.awaitLog(b, client)
	check(t, h.Machine().StopUnit(c.ctx, processhosts.AgentUnit))
	must(client.Delete(c.ctx, "key"))(t)
	time.Sleep(outage)
	check(t, h.Machine().StartUnit(processhosts.AgentUnit))
	c.until("the deletion in the log", func(context.Context) error { return b.listsLateDeletion(t, c.BackupURL()) })
	r["stored/late-log.zip"] = c.zipBackups()
}

// listsLateDeletion returns an error unless a store has a deletion whose time is only an estimate.
func (b build) listsLateDeletion(t *testing.T, url string) error {
	// The command also lists its result if it fails because the log covers only a part of the period.
	out, err := b.run(t, "backup", "deletions", "--since", "876000h", "--min-keys", "1", "--output", "json", "--url", url)
	if !strings.Contains(out, `"not_before"`) {
		return errors.Join(fmt.Errorf("no deletion has an estimated time: %s", out), err)
	}
	return nil
}
