package cloudconfig_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

func sum(data []byte) string {
	s := sha256.Sum256(data)
	return hex.EncodeToString(s[:])
}

// archive returns a small release archive of etcd.
func archive(t *testing.T) []byte {
	t.Helper()
	var b bytes.Buffer
	gz := gzip.NewWriter(&b)
	tw := tar.NewWriter(gz)
	for _, name := range []string{"README.md", "etcd", "etcdctl", "etcdutl"} {
		content := "this is " + name
		if err := tw.WriteHeader(&tar.Header{Name: "etcd-v3/" + name, Mode: 0o600, Size: int64(len(content))}); err != nil {
			t.Fatal(err)
		}
		if _, err := tw.Write([]byte(content)); err != nil {
			t.Fatal(err)
		}
	}
	if err := tw.Close(); err != nil {
		t.Fatal(err)
	}
	if err := gz.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// installer returns a function that runs the install script for these downloads, and the script's
// target directory.
func installer(t *testing.T, quorumd, etcd cloudconfig.Download) (run func() (string, error), bin string) {
	t.Helper()
	got := fromCloudInit(t, render(t, cloudconfig.CloudInit, cloudconfig.Options{Binary: quorumd, Etcd: etcd}))
	dir := t.TempDir()
	script, bin := filepath.Join(dir, "install.sh"), filepath.Join(dir, "bin")
	if err := os.WriteFile(script, []byte(got["/etc/quorumd/install.sh"]), 0o600); err != nil {
		t.Fatal(err)
	}
	return func() (string, error) {
		out, err := exec.CommandContext(t.Context(), "sh", script, bin).CombinedOutput()
		return string(out), err
	}, bin
}

// contents returns the mode and the content of each file in a directory.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, e := range entries {
		if e.Name()[0] == '.' && !e.IsDir() {
			continue // the script saves the checksums of installed files here
		}
		data, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		info, err := e.Info()
		if err != nil {
			t.Fatal(err)
		}
		out[e.Name()] = info.Mode().String() + " " + string(data)
	}
	return out
}

// TestInstallOverHTTP checks that the script downloads each binary once, and installs only files
// with the right checksum.
func TestInstallOverHTTP(t *testing.T) {
	_, curlErr := exec.LookPath("curl")
	if _, err := exec.LookPath("wget"); err != nil && curlErr != nil {
		t.Skip("neither curl nor wget is installed")
	}
	release := archive(t)
	var requests atomic.Int64
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		switch r.URL.Path {
		case "/etcd.tar.gz":
			_, _ = w.Write(release)
		case "/quorumd":
			_, _ = w.Write([]byte("the agent"))
		default:
			http.NotFound(w, r)
		}
	}))
	defer srv.Close()
	etcd := cloudconfig.Download{URL: srv.URL + "/etcd.tar.gz?token=abc", SHA256: sum(release)}
	run, bin := installer(t, cloudconfig.Download{URL: srv.URL + "/quorumd", SHA256: sum([]byte("the agent"))}, etcd)
	for range 2 { // the second run is the next boot
		if out, err := run(); err != nil {
			t.Fatalf("the install script failed: %v\n%s", err, out)
		}
		got := contents(t, bin)
		if len(got) != 4 || got["quorumd"] != "-rwxr-xr-x the agent" || got["etcd"] != "-rwxr-xr-x this is etcd" || got["etcdutl"] == "" {
			t.Fatalf("the script installed %v, want quorumd, etcd, etcdctl and etcdutl", got)
		}
	}
	if n := requests.Load(); n != 2 {
		t.Errorf("two runs of the script sent %d download requests, want 2, because the second run needs none", n)
	}

	// If the checksum of quorumd is wrong or its file is missing, the script must fail and not
	// install quorumd.
	for _, bad := range []cloudconfig.Download{{URL: srv.URL + "/quorumd", SHA256: agentSum}, {URL: srv.URL + "/missing", SHA256: agentSum}} {
		run, bin := installer(t, bad, etcd)
		out, err := run()
		if err == nil || out == "" {
			t.Errorf("install %s: got error %v and output %q, want an error with a message", bad.URL, err, out)
		}
		if got := contents(t, bin); got["quorumd"] != "" || len(got) != 3 {
			t.Errorf("install %s: the directory contains %v, want only the three binaries of etcd", bad.URL, got)
		}
	}
}

// TestInstallRestoresLabels checks that the script restores SELinux labels. A moved file keeps the
// label of its old directory.
func TestInstallRestoresLabels(t *testing.T) {
	tools, log := t.TempDir(), filepath.Join(t.TempDir(), "log")
	script := "#!/bin/sh\nfor f; do test -e \"$f\" && basename \"$f\"; done >>" + log + "\nexit 1\n" // the install script must ignore this exit code
	if err := os.WriteFile(filepath.Join(tools, "restorecon"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	file := filepath.Join(tools, "binary")
	if err := os.WriteFile(file, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	run, _ := installer(t, cloudconfig.Download{URL: "file://" + file}, cloudconfig.Download{URL: "file://" + file})
	if out, err := run(); err != nil {
		t.Fatalf("the install script failed: %v\n%s", err, out)
	}
	got, err := os.ReadFile(log)
	if want := "bin\netcd\nbin\nquorumd\n"; err != nil || string(got) != want {
		t.Errorf("the script ran restorecon for %q, error %v; want %q", got, err, want)
	}
}

func TestInstallFromFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "quorumd")
	run, bin := installer(t, cloudconfig.Download{URL: "file://" + file}, cloudconfig.Download{Present: true})
	for _, content := range []string{"one", "two"} { // without a checksum, the file is always copied
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := run(); err != nil {
			t.Fatalf("the install script failed: %v\n%s", err, out)
		}
		if got := contents(t, bin)["quorumd"]; got != "-rwxr-xr-x "+content {
			t.Errorf("the script installed %q, want mode -rwxr-xr-x and content %q", got, content)
		}
	}
}
