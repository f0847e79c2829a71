package datadir

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Dirs contains the paths of etcd's directories.
type Dirs struct {
	// Data is etcd's --data-dir, or empty if it is unknown.
	Data string
	// WAL is etcd's --wal-dir. Default: the write-ahead log is in Data.
	WAL string
}

// LogDir returns the directory of the write-ahead log.
func (d Dirs) LogDir() string {
	if d.WAL != "" {
		return d.WAL
	}
	return filepath.Join(d.Data, "member", "wal")
}

// WithoutDefault returns the directories with an empty WAL if the log is in its default place.
func (d Dirs) WithoutDefault() Dirs {
	if filepath.Clean(d.WAL) == (Dirs{Data: d.Data}).LogDir() {
		d.WAL = ""
	}
	return d
}

// LogEntry returns the name of the entry in the data directory that contains the separate log
// directory. It returns "" if there is no such entry.
func (d Dirs) LogEntry() string {
	rel, err := filepath.Rel(d.Data, d.WAL)
	if d.WAL == "" || err != nil || !filepath.IsLocal(rel) {
		return ""
	}
	name, _, _ := strings.Cut(rel, "/")
	return name
}

// ProcessDirs finds etcd's directories by the files that the process with this pid has open. If it
// is not etcd's process, for example because it only starts a container, the result is empty. The
// parameter proc is the path /proc, except in tests.
func ProcessDirs(proc string, pid int) (d Dirs) {
	fds := filepath.Join(proc, strconv.Itoa(pid), "fd")
	dir, err := os.Open(fds)
	if err != nil {
		return Dirs{} // the process has ended
	}
	defer dir.Close() // ignore the error, because the directory was only read
	// The kernel lists the descriptors by number, so etcd's files usually come before the connections
	// of its clients.
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return Dirs{}
	}
	for _, name := range names {
		if d.Data != "" && d.WAL != "" {
			break
		}
		path, err := os.Readlink(filepath.Join(fds, name))
		if err != nil {
			continue
		}
		if data, ok := strings.CutSuffix(path, "/member/snap/db"); ok {
			d.Data = data
		}
		if strings.HasSuffix(path, ".wal") {
			d.WAL = filepath.Dir(path)
		}
	}
	if d.Data == "" {
		return Dirs{}
	}
	return d.WithoutDefault()
}
