package datadir_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/policy"
	"github.com/quorumd/quorumd/test/etcdproc"
)

// TestUnitDirs checks that UnitDirs finds etcd's directories for typical units.
func TestUnitDirs(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "etcd.yaml")
	must(t, os.WriteFile(file, []byte("name: etcd0\ndata-dir: /srv/etcd\nwal-dir: /srv/wal\n"), 0o600))
	env := func(pairs ...string) map[string]string {
		out := map[string]string{}
		for _, p := range pairs {
			name, value, _ := strings.Cut(p, "=")
			out[name] = value
		}
		return out
	}
	for _, c := range []struct {
		name string
		args []string
		env  map[string]string
		want datadir.Dirs
	}{
		{"kube-aws", nil, env("ETCD_DATA_DIR=/var/lib/etcd2"), datadir.Dirs{Data: "/var/lib/etcd2"}},
		{"log on its own disk", nil, env("ETCD_DATA_DIR=/data", "ETCD_WAL_DIR=/wal"), datadir.Dirs{Data: "/data", WAL: "/wal"}},
		{"the log's default directory", nil, env("ETCD_DATA_DIR=/data", "ETCD_WAL_DIR=/data/member/wal/"), datadir.Dirs{Data: "/data"}},
		{"flags override variables", []string{"--data-dir=/flag", "--wal-dir", "/wal"}, env("ETCD_DATA_DIR=/env"), datadir.Dirs{Data: "/flag", WAL: "/wal"}},
		{"one dash", []string{"-data-dir", "/flag"}, nil, datadir.Dirs{Data: "/flag"}},
		{"variables in flags", []string{"--data-dir=${DIR}/etcd"}, env("DIR=/mnt"), datadir.Dirs{Data: "/mnt/etcd"}},
		{"a shell", []string{"-c", `GOMAXPROCS=$(nproc) exec /usr/bin/etcd --name=x --data-dir="/var/lib/etcd2"`}, nil, datadir.Dirs{Data: "/var/lib/etcd2"}},
		{"a file overrides both", []string{"--data-dir=/flag", "--config-file=" + file}, env("ETCD_DATA_DIR=/env"), datadir.Dirs{Data: "/srv/etcd", WAL: "/srv/wal"}},
		{"a file named by a variable", nil, env("ETCD_CONFIG_FILE=" + file), datadir.Dirs{Data: "/srv/etcd", WAL: "/srv/wal"}},
		{"Flatcar's wrapper", []string{`--name="etcd0"`}, env("ETCD_DATA_DIR=/var/lib/etcd", "ETCD_IMAGE_TAG=v3.5.16"), datadir.Dirs{Data: "/var/lib/etcd"}},
		{"a container", []string{"run", "--rm", "-v", "/etc/ssl:/etc/ssl:ro", "-v", "/var/lib/etcd2:/data:Z", "quay.io/coreos/etcd:v3.5.16", "etcd", "--data-dir=/data"}, nil, datadir.Dirs{Data: "/var/lib/etcd2"}},
		{"a container with variables", []string{"run", "--volume=/mnt:/var/lib", "--env", "ETCD_DATA_DIR=/var/lib/etcd", "etcd"}, nil, datadir.Dirs{Data: "/mnt/etcd"}},
		{"a relative directory", []string{"--data-dir=default.etcd"}, nil, datadir.Dirs{}},
		{"no arguments", nil, nil, datadir.Dirs{}},
	} {
		got, err := datadir.UnitDirs(c.args, c.env)
		must(t, err)
		if got != c.want {
			t.Errorf("%s: UnitDirs returned %+v, want %+v", c.name, got, c.want)
		}
	}
	if d, err := datadir.UnitDirs([]string{"--config-file=" + file + "x"}, nil); err == nil {
		t.Errorf("UnitDirs with a missing configuration file: got %+v, want an error", d)
	}
}

// TestLogElsewhere starts an etcd whose log has a separate directory. ProcessDirs must find this
// directory by the open files, and Archive must archive both directories.
func TestLogElsewhere(t *testing.T) {
	t.Parallel()
	wal := filepath.Join(t.TempDir(), "wal")
	cl := etcdproc.Start(t, []string{"etcd0"}, etcdproc.Options{Args: []string{"--wal-dir", wal}})
	m := cl.Member("etcd0")
	want := datadir.Dirs{Data: m.Dir, WAL: wal}
	if got := datadir.ProcessDirs("/proc", m.PID()); got != want {
		t.Errorf("ProcessDirs returned %+v for etcd's process, want %+v", got, want)
	}
	if got := datadir.ProcessDirs("/proc", os.Getpid()); got != (datadir.Dirs{}) {
		t.Errorf("ProcessDirs returned %+v for a process that is not etcd, want no directories", got)
	}
	if d := inspect(t, want); d.Member == 0 {
		t.Errorf("Inspect returned %+v for data with a separate log, want its ids", d)
	}
	m.Stop()
	_, err := datadir.Archive(want, "test", time.Now())
	must(t, err)
	if d := inspect(t, want); d != (policy.Data{Empty: true}) {
		t.Errorf("Inspect returned %+v after Archive, want Empty", d)
	}
}
