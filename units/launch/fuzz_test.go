package launch_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/units/launch"
)

// FuzzRead checks that Read ends for any unit and file, and that a setting is either known or has a
// cause. The placeholder for an unknown value must never reach a caller.
func FuzzRead(f *testing.F) {
	for _, c := range unitCases {
		f.Add(c.file, c.unit)
	}
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, file, unit string) {
		if strings.Contains(unit, "\x00") || strings.Contains(unit, "*/") {
			return // systemd reports no zero bytes, and wildcards for directories could search the whole machine
		}
		etcd := launch.Read(load(t, dir, file, unit))
		path := etcd.Path("data-dir")
		for _, s := range []launch.Setting{path, etcd.Option("name"), etcd.Option("config-file"), etcd.Variable("A"), etcd.Image, {Text: etcd.Program + strings.Join(etcd.Args, " ")}} {
			if strings.Contains(s.Text, "\x00") || s.Text != "" && s.Err != nil {
				t.Errorf("got %+v, want a known value or only an error", s)
			}
		}
		if path.Text != "" && !filepath.IsAbs(path.Text) {
			t.Errorf("the data directory is %q, want an absolute path", path.Text)
		}
	})
}
