package etcdchange

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
	"github.com/quorumd/quorumd/test/world/fakesystemd"
	"github.com/quorumd/quorumd/units"
)

// realData returns the data of a real etcd, its version, and a function that names a version some minor versions ahead.
func realData(t *testing.T) (datadir.Dirs, model.Version, func(ahead int) string) {
	t.Helper()
	m := etcdproc.Start(t, []string{"a"}, etcdproc.Options{}).Member("a")
	m.WaitClusterVersion()
	m.Stop()
	dirs := datadir.Dirs{Data: m.Dir}
	data, err := rebuild.DataVersion(dirs)
	if err != nil {
		t.Fatal(err)
	}
	return dirs, data, func(ahead int) string { return fmt.Sprintf("%d.%d.9", data.Major, data.Minor+ahead) }
}

// TestCheckVersion tries versions around that of a real etcd's data.
func TestCheckVersion(t *testing.T) {
	dirs, data, version := realData(t)
	for name, c := range map[string]struct {
		served, next int
		want         string
	}{
		"the same version":               {0, 0, ""},
		"an upgrade":                     {0, 1, ""},
		"a skipped version":              {0, 2, "skips a minor version after the data's " + data.Line()},
		"a member ahead of the cluster":  {1, 2, "skips a minor version after the data's " + data.Line()},
		"a new member or an old backup":  {2, 2, ""},
		"a rollback":                     {0, -1, "the data needs " + data.Line()},
		"etcd's own downgrade":           {1, 0, ""},
		"an upgrade after an unseen one": {-1, 1, ""},
		"a new member that catches up":   {4, 2, ""},
	} {
		err := CheckVersion(version(c.next), record.Starts{Served: &record.Launch{Etcd: version(c.served)}}, dirs)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got the error %v, want %q", name, err, c.want)
		}
	}
}

// TestCheckVersionAfterRestore shows that a restore or a recovery cannot skip a version either.
func TestCheckVersionAfterRestore(t *testing.T) {
	old, data, version := realData(t)
	for _, c := range []struct {
		name string
		job  rebuild.Job
	}{
		{"a snapshot", rebuild.Job{Dirs: datadir.Dirs{Data: t.TempDir()}, Snapshot: datadir.DatabaseIn(old.Data), NoChecksum: true}},
		{"the node's data", rebuild.Job{Dirs: old}}, // last, because it replaces the first case's snapshot
	} {
		name, job := c.name, c.job
		job.Name, job.PeerURL, job.Token, job.Why = "a", "http://127.0.0.1:2380", "restored", "restore"
		if err := rebuild.Run(t.Context(), job, func(string) {}); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for served, refuses := range []bool{true, true, false} {
			err := CheckVersion(version(2), record.Starts{Served: &record.Launch{Etcd: version(served)}}, job.Dirs)
			if (err != nil) != refuses || refuses && !strings.Contains(err.Error(), "skips a minor version") {
				t.Errorf("%s of %s, after a start of %s: got the error %v, want a refusal = %t", name, data.Line(), version(served), err, refuses)
			}
		}
	}
}

// TestSkippedVersion starts a stopped unit whose etcd is two minor versions ahead of the data, as after a power cut.
// The names are short, because they are part of a socket's path.
func TestSkippedVersion(t *testing.T) {
	dirs, _, version := realData(t)
	tag := "Environment=ETCD_IMAGE_TAG=v" + version(2)
	for name, c := range map[string]struct {
		ran                  int
		served, script, back bool
		change               string
	}{
		"new tag":              {served: true, change: tag, back: true},
		"ahead of the cluster": {ran: 1, served: true, change: tag, back: true},
		"never served":         {change: tag},
		"same unit":            {served: true},
		"script":               {served: true, script: true},
		"script and setting":   {served: true, script: true, change: "Environment=ETCD_LOG_LEVEL=warn"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newUnitHost(t, fakesystemd.Unit{ExecStart: []string{"/bin/sleep", "1000"}})
			h.Version = fixedVersion(version(c.ran))
			if c.script {
				h.Config.VersionCommand = []string{"/opt/bin/etcd", "--version"}
			}
			h.start()
			changes := h.watch()
			if c.served {
				changes.starts.Served = changes.starts.Running
				changes.save()
			}
			_, err := h.DropIns.WriteDropIn(units.DropIn{Unit: h.Config.Unit, Name: "50-new.conf", Content: []byte("[Service]\n" + c.change + "\n")})
			if err = errors.Join(err, h.Conn.Stop(t.Context(), h.Config.Unit), h.Conn.Reload(t.Context())); err != nil {
				t.Fatal(err)
			}
			h.Config.DataDir, h.Version = dirs.Data, fixedVersion(version(2))
			err = CheckedUnit{h.Unit, changes}.Start(t.Context(), model.StartEtcd{})
			runs := h.UnitPID(h.Config.Unit) != 0
			const cause = "skips a minor version"
			if c.back && (err != nil || !runs || !strings.Contains(changes.starts.Failure, cause)) {
				t.Errorf("got the error %v, runs = %t and the failure %q, want a fallback", err, runs, changes.starts.Failure)
			}
			if !c.back && (err == nil || runs || !strings.Contains(err.Error(), cause) || !strings.Contains(err.Error(), InstallAgain)) {
				t.Errorf("got the error %v and runs = %t, want a refusal with its cause and the step", err, runs)
			}
		})
	}
}
