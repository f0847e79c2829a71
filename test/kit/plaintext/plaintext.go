// Package plaintext searches the files of a backup store as a reader without a key could.
package plaintext

import (
	"bytes"
	"io"
	"io/fs"
	"os"

	"github.com/klauspost/compress/zstd"
)

// Find returns the files below a directory that have a text in their name or content, or in any zstd stream within it.
func Find(dir, text string) (names []string, _ error) {
	files := os.DirFS(dir)
	err := fs.WalkDir(files, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := fs.ReadFile(files, name)
		if contains(append([]byte(name), data...), []byte(text)) {
			names = append(names, name)
		}
		return err
	})
	return names, err
}

var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}

func contains(data, text []byte) bool {
	if bytes.Contains(data, text) {
		return true
	}
	at := bytes.Index(data, zstdMagic)
	return at >= 0 && (contains(unpack(data[at:]), text) || contains(data[at+1:], text))
}

// unpack returns all that comes before the first error.
func unpack(data []byte) []byte {
	d, err := zstd.NewReader(bytes.NewReader(data), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil
	}
	defer d.Close()
	out, _ := io.ReadAll(d)
	return out
}
