package deployment

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/quorumd/quorumd/agent/smallfile"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// readOwnFiles reads the files that an operator has added for all machines. The directory of an earlier
// release has none. It skips hidden files, and the copies that editors leave.
func readOwnFiles(dir string) (all []cloudconfig.File, err error) {
	add := func(name, file string) error {
		info, err := os.Stat(file)
		if err != nil {
			return err
		}
		content, err := smallfile.Read(file, smallfile.MaxText)
		all = append(all, cloudconfig.File{Name: name, Mode: info.Mode().Perm(), Content: content})
		return err
	}
	exists := func(file string) bool { // a broken link must be an error
		_, err := os.Lstat(file)
		return !errors.Is(err, fs.ErrNotExist)
	}
	if file := filepath.Join(dir, cloudconfig.EnvironmentFile); exists(file) {
		err = add(cloudconfig.EnvironmentFile, file)
	}
	if root := filepath.Join(dir, cloudconfig.OwnFilesDir); err == nil && exists(root) {
		err = fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return fmt.Errorf("%s: %w", root, err)
			case name != "." && isLeftover(e.Name()) && e.IsDir():
				return fs.SkipDir
			case isLeftover(e.Name()) || e.IsDir():
				return nil
			}
			return add(name, filepath.Join(root, name))
		})
	}
	if err != nil {
		return nil, fmt.Errorf("read the files for the machines: %w", err)
	}
	return all, nil
}

func isLeftover(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasSuffix(name, "~")
}
