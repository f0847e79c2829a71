package launch_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/units/launch"
)

func TestVariablesFile(t *testing.T) {
	dir := t.TempDir()
	many, few, missing := filepath.Join(dir, "many"), filepath.Join(dir, "few"), filepath.Join(dir, "etcd")
	for path, text := range map[string]string{many: "ETCD_NAME=a\nETCD_DATA_DIR=/a\n", few: "ETCD_LOG_LEVEL=warn\nA=1\nB=2\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name, before, command string
		files                 []string
		want                  string
	}{
		{"no file", "", "etcd", nil, ""},
		{"the file with the most variables", "", "etcd", []string{many, few}, many},
		{"an optional file that is missing", "", "etcd", []string{missing}, missing},
		{"a file of other services", "", "etcd", []string{filepath.Join(dir, "proxy")}, ""},
		{"a file that a boot deletes", "", "etcd", []string{"/run/metadata/etcd"}, ""},
		{"a file that the unit writes", "/opt/generate " + many, "etcd", []string{many, few}, few},
		{"a file of a container", "", "docker run --env-file " + few + " quay.io/coreos/etcd:v3.6.16", []string{many}, few},
		{"a file outside a container", "", "docker run -e ETCD_NAME quay.io/coreos/etcd:v3.6.16", []string{many}, ""},
	} {
		u := launch.Unit{Name: "etcd.service", Start: []launch.Command{{Argv: strings.Fields(c.command)}}, StartPre: []launch.Command{{Argv: strings.Fields(c.before)}}}
		for _, path := range c.files {
			u.EnvironmentFiles = append(u.EnvironmentFiles, launch.EnvironmentFile{Path: path, Optional: true})
		}
		if got := launch.Read(u).VariablesFile(); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
