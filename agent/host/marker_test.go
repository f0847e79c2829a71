package host_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/host"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/result"
)

// report is one result that a Marker's Watch has reported.
type report struct {
	present bool
	err     error
}

func watchMarker(t *testing.T, m host.Marker) <-chan report {
	t.Helper()
	seen, ended := make(chan report, 1000), make(chan error, 1)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		ended <- m.Watch(ctx, func(w model.RebootSignal, err error) { seen <- report{w.Required, err} })
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("the watch ended with %v, want context.Canceled", err)
		}
	})
	return seen
}

func await(t *testing.T, seen <-chan report, want bool) {
	t.Helper()
	timeout := time.After(30 * time.Second)
	for {
		select {
		case r := <-seen:
			if r.err != nil {
				t.Fatal(r.err)
			}
			if r.present == want {
				return
			}
		case <-timeout:
			result.Fatal(t, result.As(result.Late, fmt.Errorf("Watch has not reported in time whether the file exists, want %v", want)))
		}
	}
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestMarkerPackages checks that the id lists the packages, but only if the file is such a list.
func TestMarkerPackages(t *testing.T) {
	m := host.Marker{Path: filepath.Join(t.TempDir(), "reboot-required")}
	ok(t, os.WriteFile(m.Path, nil, 0o600))
	for text, want := range map[string]string{
		"libc6\nlinux-image-6.8.0-45-generic\ndbus\nlibc6\n": "dbus,libc6,linux-image-6.8.0-45-generic",
		"":                               "",
		"libc6\n../a,b\n":                "",
		strings.Repeat("libc6\n", 10000): "",
	} {
		ok(t, os.WriteFile(m.Path+".pkgs", []byte(text), 0o600))
		if got, err := m.Required(); err != nil || !got.Required || got.ID != want {
			t.Errorf("with the packages %.50q: got %+v, error %v; want a required reboot with the id %q", text, got, err, want)
		}
	}
}

func TestMarkerComesAndGoes(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "reboot-required")
	// With this long interval, Watch can find the changes only through inotify.
	seen := watchMarker(t, host.Marker{Path: path, Reread: time.Hour})
	await(t, seen, false)
	for range 3 {
		ok(t, os.WriteFile(path, nil, 0o600))
		await(t, seen, true)
		ok(t, os.Remove(path))
		await(t, seen, false)
	}
	other := filepath.Join(dir, "other")
	ok(t, os.WriteFile(other, nil, 0o600))
	ok(t, os.Rename(other, path))
	await(t, seen, true)
	ok(t, os.Rename(path, other))
	await(t, seen, false)
}

func TestMarkerIsThereAtStart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "reboot-required")
	ok(t, os.WriteFile(path, nil, 0o600))
	await(t, watchMarker(t, host.Marker{Path: path, Reread: time.Hour}), true)
}

// TestMarkerDirectoryComesAndGoes creates and deletes the marker's directory while Watch runs.
func TestMarkerDirectoryComesAndGoes(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "run")
	path := filepath.Join(dir, "reboot-required")
	seen := watchMarker(t, host.Marker{Path: path, Reread: 2 * time.Millisecond})
	await(t, seen, false)
	for range 2 {
		ok(t, os.Mkdir(dir, 0o700))
		ok(t, os.WriteFile(path, nil, 0o600))
		await(t, seen, true)
		ok(t, os.RemoveAll(dir))
		await(t, seen, false)
	}
}

func TestMarkerThatCannotBeRead(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	ok(t, os.WriteFile(file, nil, 0o600))
	seen := watchMarker(t, host.Marker{Path: filepath.Join(file, "reboot-required"), Reread: time.Hour})
	if r := <-seen; r.err == nil {
		t.Errorf("Watch reported %t for a path below a file, want an error", r.present)
	}
}
