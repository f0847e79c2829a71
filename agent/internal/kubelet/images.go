package kubelet

import (
	"cmp"
	"encoding/json"
	"path/filepath"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/quorumd/quorumd/agent/smallfile"
)

// imagesDir returns the directory in which the container runtime at an endpoint keeps its images. If its file
// cannot be read, that is the runtime's default.
func imagesDir(root, endpoint string) string {
	text := func(path string) []byte {
		text, _ := smallfile.Read(filepath.Join(root, path), smallfile.MaxText)
		return text
	}
	switch socket := filepath.Base(endpoint); {
	case strings.Contains(socket, "crio"):
		var c struct {
			Crio    struct{ Root string }
			Storage struct{ GraphRoot string }
		}
		dropIns, _ := dropInsIn(root, "/etc/crio/crio.conf.d")
		for _, path := range append([]string{"/etc/containers/storage.conf", "/etc/crio/crio.conf"}, dropIns...) {
			_ = toml.Unmarshal(text(path), &c)
		}
		return cmp.Or(c.Crio.Root, c.Storage.GraphRoot, "/var/lib/containers/storage")
	case strings.Contains(socket, "docker"):
		var c struct {
			Root string `json:"data-root"`
		}
		flags, _ := flagsOf(root, "dockerd")
		_ = json.Unmarshal(text(cmp.Or(flags["config-file"], "/etc/docker/daemon.json")), &c)
		return cmp.Or(flags["data-root"], c.Root, "/var/lib/docker")
	}
	var c struct{ Root string }
	flags, _ := flagsOf(root, "containerd")
	_ = toml.Unmarshal(text(cmp.Or(flags["config"], "/etc/containerd/config.toml")), &c)
	return cmp.Or(flags["root"], c.Root, "/var/lib/containerd")
}
