//go:build systems && linux

package machine

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// image is a container image with one static program, which is also its command.
type image struct {
	name    string
	program string // the path on the host
	args    []string
}

// addImages puts an archive for "ctr images import" into the guest's /srv, so the guest needs no registry.
func (g *guest) addImages(name string, images ...image) {
	type entry struct {
		Config           string
		RepoTags, Layers []string
	}
	var manifest []entry
	files := map[string][]byte{}
	for n, i := range images {
		program, err := os.ReadFile(i.program)
		g.must(err)
		path := "usr/local/bin/" + filepath.Base(i.program)
		layer := g.tar(map[string][]byte{path: program})
		command, err := json.Marshal(append([]string{"/" + path}, i.args...))
		g.must(err)
		e := entry{Config: fmt.Sprint(n, ".json"), RepoTags: []string{i.name}, Layers: []string{fmt.Sprint(n, ".tar")}}
		files[e.Layers[0]] = layer
		files[e.Config] = fmt.Appendf(nil, `{"architecture": "amd64", "os": "linux", "config": {"Env": ["PATH=/usr/local/bin"], "Entrypoint": %s},
			"rootfs": {"type": "layers", "diff_ids": ["sha256:%x"]}}`, command, sha256.Sum256(layer))
		manifest = append(manifest, e)
	}
	var err error
	files["manifest.json"], err = json.Marshal(manifest)
	g.must(err)
	g.addFile(name, string(g.tar(files)))
}

func (g *guest) tar(files map[string][]byte) []byte {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for name, data := range files {
		g.must(w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(data))}))
		_, err := w.Write(data)
		g.must(err)
	}
	g.must(w.Close())
	return archive.Bytes()
}
