package datadir

import (
	"fmt"
	"path/filepath"

	"github.com/quorumd/quorumd/agent/host/linux"
	"github.com/quorumd/quorumd/agent/model"
)

// DatabaseIn returns the path of the database in a data directory.
func DatabaseIn(dir string) string { return filepath.Join(dir, "member", "snap", "db") }

// Named returns the absolute path of the data directory that an operator has named, possibly by its subdirectory member.
func Named(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if filepath.Base(dir) == "member" {
		dir = filepath.Dir(dir)
	}
	return dir, err
}

// Database identifies the file of etcd's database. It returns "" if there is none. The result stays the same
// over writes and reboots. It includes the file's time of birth, because file systems use a number again.
func Database(dir string) model.DatabaseID {
	inode, born, err := linux.Birth(DatabaseIn(dir))
	if err != nil {
		return ""
	}
	if born.IsZero() {
		return model.DatabaseID(fmt.Sprint(inode))
	}
	return model.DatabaseID(fmt.Sprintf("%d-%d.%09d", inode, born.Unix(), born.Nanosecond()))
}
