package rebuild

import (
	"context"
	"os"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/logentry"
)

// Stopped is the data of a member that no longer runs.
type Stopped struct {
	// Contents describes its database.
	Contents
	// Last is the index of the last entry in its log. All entries were written before the time Written.
	Last    uint64
	Written time.Time

	dirs datadir.Dirs
}

// fileClockLag is more than the clock for the times of files can be behind.
const fileClockLag = 20 * time.Millisecond

// OpenStopped reads the data of a stopped member. It changes nothing, and keeps no file open.
func OpenStopped(ctx context.Context, dirs datadir.Dirs) (Stopped, error) {
	last, err := LastEntry(dirs)
	if err != nil {
		return Stopped{}, err
	}
	all, err := segmentsOf(dirs.LogDir())
	if err != nil {
		return Stopped{}, err
	}
	s := Stopped{Last: last.Index, dirs: dirs}
	for _, g := range all {
		info, err := os.Stat(g.path)
		if err != nil {
			return Stopped{}, err
		}
		s.Written = info.ModTime().UTC().Truncate(time.Millisecond).Add(fileClockLag)
	}
	s.Contents, err = Describe(ctx, datadir.DatabaseIn(dirs.Data), true)
	return s, err
}

// Entries is like [Follower.Poll] from the index next on, but includes the entries that are not known to be committed.
func (s Stopped) Entries(next uint64, visit func(logentry.Entry) error) error {
	f, err := Follow(s.dirs, next)
	if err != nil {
		return err
	}
	if err := f.Poll(visit); err != nil {
		return err
	}
	for _, e := range f.waiting {
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}
