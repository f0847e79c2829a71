package units_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/units"
)

func TestKeepsFromContainer(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"fixed": "ETCD_NAME=n1\nETCD_INITIAL_CLUSTER=n1=http://10.0.0.11:2380\n", "passes": "ETCD_INITIAL_CLUSTER\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	env := map[string]string{"IMAGE": "etcd:v3.6.16", "OPTIONS": "--rm -e ETCD_INITIAL_CLUSTER"}
	for _, tt := range []struct {
		commands string // separated by |
		want     bool
	}{
		{"/usr/bin/docker run -d --name etcd --env-file DIR/fixed ${IMAGE} | docker logs -f etcd", true},
		{"podman run --env-file=DIR/fixed etcd", true},
		{"docker create --name etcd etcd | docker start -a etcd", true},
		{"docker run -e ETCD_INITIAL_CLUSTER_STATE etcd", true},
		{"docker run --env-file DIR/fixed -e ETCD_INITIAL_CLUSTER etcd", false},
		{"docker run --env-file DIR/passes etcd", false},
		{"docker run --env-file DIR/missing etcd", false},
		{"sh -c env>DIR/fixed | docker run --env-file DIR/fixed etcd", false},
		{"docker run $OPTIONS etcd", false},
		{"docker run etcd --initial-cluster ${ETCD_INITIAL_CLUSTER}", false},
		{"podman run --env=ETCD_* etcd", false},
		{"podman run --env-host etcd", false},
		{"docker run --rm installer | /opt/bin/etcd", false},
		{"docker run --rm installer | docker start -a etcd", false},
		{"/usr/lib/flatcar/etcd-wrapper", false},
		{"", false},
	} {
		var s units.Service
		for command := range strings.SplitSeq(strings.ReplaceAll(tt.commands, "DIR", dir), "|") {
			s.Commands = append(s.Commands, strings.Fields(command))
		}
		if got := s.KeepsFromContainer(env, "ETCD_INITIAL_CLUSTER"); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.commands, got, tt.want)
		}
	}
}
