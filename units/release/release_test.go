// Package release tests the files of a release, which build.sh makes.
package release

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var dist = flag.String("dist", "", "directory of a release to check (default: only check build.sh)")

// packaged has the files that a package must contain, sorted. The manual and the units rely on these paths.
var packaged = []string{
	"/etc/needrestart/conf.d/quorumd.conf",
	"/usr/bin/quorumd",
	"/usr/lib/systemd/catalog/quorumd.catalog",
	"/usr/lib/systemd/system/quorumd-doctor.service",
	"/usr/lib/systemd/system/quorumd-shutdown.service",
	"/usr/lib/systemd/system/quorumd.service",
	"/usr/share/bash-completion/completions/quorumd",
	"/usr/share/doc/quorumd/copyright",
	"/usr/share/fish/vendor_completions.d/quorumd.fish",
	"/usr/share/man/man8/quorumd.8.gz",
	"/usr/share/quorumd/10-quorumd-guard.conf",
	"/usr/share/quorumd/20-quorumd-stop.conf",
	"/usr/share/quorumd/55-quorumd.toml",
	"/usr/share/quorumd/etcd-member.service",
	"/usr/share/quorumd/kubeadm-drain",
	"/usr/share/quorumd/kubeadm-uncordon",
	"/usr/share/quorumd/sysusers-etcd.conf",
	"/usr/share/zsh/site-functions/_quorumd",
	"/usr/share/zsh/vendor-completions/_quorumd",
}

// staged returns the files that build.sh puts into a package.
func staged(t *testing.T) []string {
	t.Helper()
	script, err := os.ReadFile("build.sh")
	if err != nil {
		t.Fatal(err)
	}
	_, stage, _ := strings.Cut(string(script), "\nstage() {")
	stage, _, _ = strings.Cut(stage, "\n}\n")
	var files, names []string
	for line := range strings.Lines(stage) {
		line = strings.TrimSpace(line)
		if list, ok := strings.CutPrefix(line, "for file in "); ok {
			names = strings.Fields(strings.TrimSuffix(list, "; do"))
		}
		m := regexp.MustCompile(`^install .*"\$2(/usr/[^"]+)"$`).FindStringSubmatch(line)
		switch {
		case m == nil:
		case strings.Contains(m[1], "$file"):
			for _, n := range names {
				files = append(files, strings.ReplaceAll(m[1], "$file", n))
			}
		default:
			files = append(files, m[1])
		}
	}
	settings, err := os.ReadFile("nfpm.yaml")
	if err != nil {
		t.Fatal(err)
	}
	files = append(files, regexp.MustCompile(`/etc/[^,]+`).FindAllString(string(settings), -1)...)
	slices.Sort(files)
	return files
}

// TestRelease checks the files that build.sh packs. With the flag -dist,
// which make release sets, it also checks the files of that release.
func TestRelease(t *testing.T) {
	if d := cmp.Diff(packaged, staged(t)); d != "" {
		t.Errorf("files in build.sh (-want +got):\n%s", d)
	}
	if *dist != "" {
		t.Run("packages", checkPackages)
		t.Run("user data", checkUserData)
	}
}

// checkPackages checks that the real packages contain these files, and that all checksums
// match.
func checkPackages(t *testing.T) {
	debs, err := filepath.Glob(filepath.Join(*dist, "*.deb"))
	if err != nil || len(debs) != 2 {
		t.Fatalf("%s has %d .deb files, want 2, one for each architecture; error: %v", *dist, len(debs), err)
	}
	for _, deb := range debs {
		got, err := debFiles(deb)
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(packaged, got); d != "" {
			t.Errorf("files of %s (-want +got):\n%s", filepath.Base(deb), d)
		}
	}
	sums, err := os.ReadFile(filepath.Join(*dist, "SHA256SUMS"))
	if err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir(*dist)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if f.Name() == "SHA256SUMS" {
			continue
		}
		data, err := os.ReadFile(filepath.Join(*dist, f.Name()))
		if err != nil {
			t.Fatal(err)
		}
		if line := fmt.Sprintf("%x  %s\n", sha256.Sum256(data), f.Name()); !bytes.Contains(sums, []byte(line)) {
			t.Errorf("SHA256SUMS lacks %s", line)
		}
	}
}

// withoutTag matches the version of a commit that has no tag.
var withoutTag = regexp.MustCompile(`\.g[0-9a-f]{12,}$`)

// checkUserData runs "quorumd cloud-config" with a released binary. The user data must contain
// the URL and the checksum of this binary.
func checkUserData(t *testing.T) {
	found, err := filepath.Glob(filepath.Join(*dist, "quorumd-*-linux-"+runtime.GOARCH))
	if err != nil || len(found) != 1 {
		t.Fatalf("%s has %d binaries for this machine, want 1; error: %v", *dist, len(found), err)
	}
	data, err := os.ReadFile(found[0])
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), found[0], "cloud-config", "--format", "butane").CombinedOutput()
	name := filepath.Base(found[0])
	version := strings.TrimSuffix(strings.TrimPrefix(name, "quorumd-"), "-linux-"+runtime.GOARCH)
	if withoutTag.MatchString(version) {
		if err == nil || !strings.Contains(string(out), "--binary-url is required") {
			t.Errorf("a build without a tag has no download address, but the command printed:\n%s", out)
		}
		return
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, want := range []string{"/releases/download/" + version + "/" + name, fmt.Sprintf("%x", sha256.Sum256(data))} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the user data lacks %s", want)
		}
	}
}

// debFiles lists the files in a .deb, an ar archive that contains data.tar.gz.
func debFiles(path string) (files []string, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	const magic, head = 8, 60
	for at := magic; at+head <= len(data); {
		size, err := strconv.Atoi(strings.TrimSpace(string(data[at+48 : at+58])))
		if err != nil || at+head+size > len(data) {
			return nil, fmt.Errorf("%s: invalid header at byte %d", path, at)
		}
		name, body := string(data[at:at+16]), data[at+head:at+head+size]
		if strings.HasPrefix(name, "data.tar.gz") {
			return tarFiles(body)
		}
		at += head + size + size%2
	}
	return nil, fmt.Errorf("%s has no data.tar.gz", path)
}

func tarFiles(compressed []byte) (files []string, err error) {
	z, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if err == io.EOF {
			slices.Sort(files)
			return files, nil
		}
		if err != nil {
			return nil, err
		}
		if h.Typeflag == tar.TypeReg {
			files = append(files, "/"+strings.TrimLeft(h.Name, "./"))
		}
	}
}
