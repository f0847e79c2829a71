//go:build linux

package releases

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/host/static"
	"github.com/quorumd/quorumd/agent/model"
)

// This file opens what samples_test.go has recorded.

// noDNS is a resolver during an outage.
type noDNS struct{}

func (noDNS) LookupSRV(context.Context, string, string, string) (string, []*net.SRV, error) {
	return "", nil, errors.New("DNS fails")
}

func (noDNS) LookupNetIP(context.Context, string, string) ([]netip.Addr, error) {
	return nil, errors.New("DNS fails")
}

// onLoopback returns a copy of a state_dir in which all nodes have addresses of this machine.
func onLoopback(t *testing.T, dir string) record.Store {
	s := record.Store{Dir: t.TempDir()}
	check(t, os.CopyFS(s.Dir, os.DirFS(dir)))
	file := filepath.Join(s.Dir, "nodes.json")
	check(t, os.WriteFile(file, []byte(strings.ReplaceAll(string(must(os.ReadFile(file))(t)), "10.0.0.", "127.0.0.")), 0o600))
	return s
}

// opensStatic checks that the node b finds its address while DNS fails, and reads the other files of the node a.
// Some releases have left uploaders.json there, which the agent ignores.
func opensStatic(t *testing.T, dir string) {
	opensRecord(t, dir)
	s := onLoopback(t, dir)
	p := must(static.Open(t.Context(), static.Config{Nodes: []string{"b=b.example.com"}, Self: "b", Store: s, Resolver: noDNS{}}))(t)
	if got := p.Self().Address.String(); got != "127.0.0.2" {
		t.Errorf("b.example.com has the address %s, want 127.0.0.2", got)
	}
	if diff := cmp.Diff(model.Fence{Cluster: 0xb, Replaced: []model.ClusterID{0xa}}, must(s.LoadFence("a"))(t)); diff != "" {
		t.Errorf("the fence (-want +got):\n%s", diff)
	}
	if got, want := s.AllowedDirs(), (record.EtcdDirs{Data: "/srv/etcd", WAL: "/srv/wal"}); got != want || !s.WasAdopted("a") {
		t.Errorf("got the directories %v and WasAdopted %t, want %v and true", got, s.WasAdopted("a"), want)
	}
	if _, err := os.Stat(filepath.Join(dir, "replaced.json")); err == nil { // the first releases have no such file
		check(t, s.SaveReplaced(0xb, must(s.LoadReplaced(0xb))(t)))
		keepsFile(t, "replaced.json", dir, s.Dir)
	}
	check(t, s.SaveOtherBackups(must(s.LoadOtherBackups())(t)))
	keepsFile(t, "other-backups.json", dir, s.Dir)
	if _, err := os.Stat(filepath.Join(dir, "served.json")); err == nil { // the first releases lack it
		check(t, s.SaveStarts(s.LoadStarts()))
		keepsFile(t, "served.json", dir, s.Dir)
	}
}

// opensSRV checks that a node knows the list while DNS fails.
func opensSRV(t *testing.T, dir string) {
	p := must(static.Open(t.Context(), static.Config{SRV: "example.com", Size: 3, Self: "a", Store: onLoopback(t, dir), Resolver: noDNS{}}))(t)
	if diff := cmp.Diff([]model.InstanceID{"a", "b", "c"}, must(p.Group(t.Context()))(t).Fleet()); diff != "" {
		t.Errorf("the nodes (-want +got):\n%s", diff)
	}
}

// opensDeployment updates a directory of quorumd init.
func opensDeployment(t *testing.T, dir string) {
	updated := t.TempDir()
	check(t, os.CopyFS(updated, os.DirFS(dir)))
	must(candidate(t).run(t, "init", "etcd", "--update", "--dir", updated))(t)
	keepsFile(t, "init.json", dir, updated)
	if _, err := os.Stat(filepath.Join(dir, "ca.pem")); err != nil {
		return // a directory for AWS
	}
	for _, name := range []string{"ca.pem", "agent.env"} {
		was, _ := os.ReadFile(filepath.Join(dir, name)) // the first release has no agent.env
		for _, path := range []string{name, "secrets/" + name} {
			if now, _ := os.ReadFile(filepath.Join(updated, path)); string(now) != string(was) {
				t.Errorf("%s does not have the content of the release's %s", path, name)
			}
		}
	}
}

func keepsFile(t *testing.T, name, was, now string) {
	t.Helper()
	keepsAll(t, must(os.ReadFile(filepath.Join(was, name)))(t), must(os.ReadFile(filepath.Join(now, name)))(t))
}

// opensLog also replays the stored log, and checks that a confirmation still counts.
func opensLog(t *testing.T, file string) {
	dir, b := unzipped(t, file), candidate(t)
	readsBackups(t, dir, nil)
	check(t, b.exportsKeyInLog(t, "file://"+dir))
	list := must(b.run(t, "backup", "list", "--limit", "0", "--url", "file://"+dir))(t)
	if got, want := strings.Count(list, " confirmed "), len(must(fs.Glob(os.DirFS(dir), "*/*/*.confirmed"))(t)); got != want || want == 0 {
		t.Errorf("%d backups count as confirmed, want %d:\n%s", got, want, list)
	}
}
