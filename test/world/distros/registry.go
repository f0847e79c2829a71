//go:build e2e && linux

package distros

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"time"
)

// Registry serves one image of etcd, in every repository. Like etcd's own image, it has etcd,
// etcdctl and etcdutl in /usr/local/bin, and no shell.
type Registry struct {
	// Version is the version of etcd, such as 3.6.16. The image's only tag is this version with a v.
	Version string
	// Digest identifies the image.
	Digest string

	manifest []byte
	blobs    map[string][]byte // by digest
	down     atomic.Bool
	refused  atomic.Int64
}

const manifestType = "application/vnd.oci.image.manifest.v1+json"

func newRegistry(ctx context.Context, etcd string) (*Registry, error) {
	out, err := exec.CommandContext(ctx, filepath.Join(etcd, "etcd"), "--version").Output()
	if err != nil {
		return nil, fmt.Errorf("read etcd's version: %w", err)
	}
	r := &Registry{}
	if _, err := fmt.Sscanf(string(out), "etcd Version: %s", &r.Version); err != nil {
		return nil, fmt.Errorf("read etcd's version from %q: %w", out, err)
	}
	layer, err := layerOf(etcd)
	if err != nil {
		return nil, err
	}
	config := fmt.Appendf(nil, `{"architecture": %q, "os": "linux", "rootfs": {"type": "layers", "diff_ids": [%q]},
		"config": {"Env": ["PATH=/usr/local/bin"], "Cmd": ["/usr/local/bin/etcd"]}}`, runtime.GOARCH, digest(layer))
	r.manifest = fmt.Appendf(nil, `{"schemaVersion": 2, "mediaType": %q,
		"config": {"mediaType": "application/vnd.oci.image.config.v1+json", "digest": %q, "size": %d},
		"layers": [{"mediaType": "application/vnd.oci.image.layer.v1.tar", "digest": %q, "size": %d}]}`,
		manifestType, digest(config), len(config), digest(layer), len(layer))
	r.Digest, r.blobs = digest(r.manifest), map[string][]byte{digest(config): config, digest(layer): layer}
	return r, nil
}

func digest(data []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(data)) }

// layerOf returns a tar archive with the programs in a directory.
func layerOf(dir string) ([]byte, error) {
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	for _, name := range []string{"etcd", "etcdctl", "etcdutl"} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		if err := w.WriteHeader(&tar.Header{Name: "usr/local/bin/" + name, Mode: 0o755, Size: int64(len(data))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return layer.Bytes(), err
}

// SetDown begins or ends an outage, during which each request gets the status 503.
func (r *Registry) SetDown(down bool) { r.down.Store(down) }

// Refused returns the number of requests that have failed because of an outage.
func (r *Registry) Refused() int { return int(r.refused.Load()) }

// ServeHTTP serves the requests of the OCI distribution specification that download an image.
func (r *Registry) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	dir, name := path.Split(req.URL.Path)
	switch {
	case r.down.Load():
		r.refused.Add(1)
		http.Error(w, "the registry is down", http.StatusServiceUnavailable)
	case req.URL.Path == "/v2/": // the client checks whether it must log in
	case strings.HasSuffix(dir, "/manifests/") && (name == "v"+r.Version || name == r.Digest):
		w.Header().Set("Content-Type", manifestType)
		w.Header().Set("Docker-Content-Digest", r.Digest)
		http.ServeContent(w, req, "", time.Time{}, bytes.NewReader(r.manifest))
	case strings.HasSuffix(dir, "/blobs/") && r.blobs[name] != nil:
		http.ServeContent(w, req, "", time.Time{}, bytes.NewReader(r.blobs[name]))
	default:
		http.NotFound(w, req)
	}
}
