package policy

import (
	"strings"
	"testing"
)

// unmountedNode returns the view of steady after a boot in which a bind mount is still missing.
func unmountedNode() View {
	v := steady()
	v.Unit.Value = Unit{Load: "loaded", Active: "inactive", Sub: "dead"}
	v.Health[1] = Fact[Health]{Err: "refused"}
	v.Record.Volume = Volume{ID: "vol-0", Shared: true, Mounts: "/var/lib/etcd"}
	v.Data.Value = Data{Dir: "/var/lib/etcd", Empty: true, Unmounted: "/var/lib/etcd", Volume: Volume{ID: "vol-0", Shared: true}}
	return v
}

func TestMissingMount(t *testing.T) {
	const detail = "behind /var/lib/etcd, which is not mounted"
	for _, tt := range []joinTest{
		{"a bind mount from the same disk", func(*View) {}, nil, AwaitMount, detail},
		{"disks without ids", func(v *View) { v.Record.Volume.ID, v.Data.Value.Volume = "", Volume{} }, nil, AwaitMount, detail},
		{"the parent directory is on a third volume", func(v *View) { v.Data.Value.Volume = Volume{ID: "vol-2"} }, nil, AwaitMount, detail},
		{"a mount unit", func(v *View) { v.Data.Value.Mount = "var-lib-etcd.mount" }, nil, AwaitMount, "systemctl status var-lib-etcd.mount"},
		{"before the first start", func(v *View) {
			v.Record.EtcdStarted, v.Members.Value.Members[0].ClientURLs = false, nil
		}, nil, AwaitMount, detail},
		{"the member was removed", func(v *View) { v.Members.Value.Members = v.Members.Value.Members[1:] }, nil, AwaitMount, detail},
		{"etcd still runs", func(v *View) { v.Unit = steady().Unit }, nil, AwaitMount, detail},
		{"the mount is there, and it is empty", func(v *View) { v.Data.Value.Unmounted = "" },
			RemoveMember{Member: 1, Cluster: 9, Instance: "i-1", Why: "data directory lost"}, DataLost, "1"},
	} {
		tt.run(t, unmountedNode())
	}
}

func TestMissingMountClosesGate(t *testing.T) {
	v := unmountedNode()
	p := newPass(DefaultConfig(), State{}, &v)
	for _, a := range []Action{StartEtcd{}, RestartEtcd{}, StopEtcd{Pause: true}, ArchiveData{}} {
		if why := p.protectVoter(Verdict{Action: a}); !strings.Contains(why, "is not mounted") {
			t.Errorf("%s: got the refusal %q, want the missing mount", a.Kind(), why)
		}
	}
}

func TestMissingMountInSummary(t *testing.T) {
	_, d := Next(DefaultConfig(), State{}, unmountedNode())
	if s := d.Summary; !s.Local || !strings.Contains(s.Text(), "/var/lib/etcd, which is not mounted") || s.Command != "quorumd explain AwaitMount" {
		t.Errorf("got the summary %+v, want the missing mount and the way forward", s)
	}
}

// TestMountsLearned checks that the agent adds mounts to the record while etcd runs, and never
// deletes one.
func TestMountsLearned(t *testing.T) {
	saves := func(m Mounts) Action {
		rec := steady().Record
		rec.Volume.Mounts = m
		return WriteRecord{Why: "etcd started", Record: rec}
	}
	for _, tt := range []joinTest{
		{"a record of an older agent", func(v *View) { v.Data.Value.Volume.Mounts = "/data" }, saves("/data"), Joining, ""},
		{"another mount", func(v *View) { v.Record.Volume.Mounts, v.Data.Value.Volume.Mounts = "/wal", "/data" }, saves("/data\n/wal"), Joining, ""},
		{"a link that the running process does not show", func(v *View) {
			v.Record.Volume.Mounts, v.Data.Value.Volume.Mounts = "/data\n/link", "/data"
		}, nil, Healthy, ""},
	} {
		tt.run(t, steady())
	}
}
