package host

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// FuzzRebootSettings checks that no file stops the agent, and that each error names its file.
func FuzzRebootSettings(f *testing.F) {
	f.Add("[commands]\napply_updates = yes\nreboot = when-needed\n")
	f.Add("[updates]\nstrategy = 'periodic'\n[[updates.periodic.window]]\ndays = ['Sat']\nstart_time = '23:30'\nlength_minutes = 90\n")
	root := f.TempDir()
	f.Fuzz(func(t *testing.T, text string) {
		for _, name := range []string{dnfFile, "etc/zincati/config.d/a.toml"} {
			path := filepath.Join(root, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		_, dnfErr := ReadDnf(root)
		_, zincatiErr := ReadZincati(root)
		if err := cmp.Or(dnfErr, zincatiErr); err != nil && !strings.Contains(err.Error(), root) {
			t.Errorf("the error %q names no file", err)
		}
	})
}
