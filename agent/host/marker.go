package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumd/quorumd/agent/model"
)

// Marker is a file that exists while a reboot is required.
type Marker struct {
	// Path is the file.
	Path string
	// Reread is how often Watch checks the file even if nothing has changed. Default 30 s.
	Reread time.Duration
}

// Required returns a signal that requires a reboot if the file exists. Its id lists the
// packages that require the reboot, if they are known.
func (m Marker) Required() (model.RebootSignal, error) {
	_, err := os.Stat(m.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return model.RebootSignal{}, fmt.Errorf("check %s: %w", m.Path, err)
	}
	signal := model.RebootSignal{Required: err == nil, Why: m.Path}
	if signal.Required {
		signal.ID = strings.Join(m.packages(), model.PackageSeparator)
	}
	if signal.ID != "" {
		signal.Why += " for " + signal.ID
	}
	return signal, nil
}

// maxPackagesSize limits the list of packages, because the agent saves and publishes it.
const maxPackagesSize = 4 << 10

var packageName = regexp.MustCompile(`^[a-z0-9][a-z0-9+.:_-]*$`)

// packages returns the sorted names of the packages that require the reboot. Debian and Ubuntu append
// them to a second file. If that file is missing or is no such list, the cause is unknown.
func (m Marker) packages() []string {
	path := m.Path + ".pkgs"
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxPackagesSize {
		return nil
	}
	text, err := os.ReadFile(path)
	names := strings.Fields(string(text))
	if err != nil || slices.ContainsFunc(names, func(name string) bool { return !packageName.MatchString(name) }) {
		return nil
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Watch reports whether the file exists: immediately, after each change, and at the interval
// m.Reread. It watches the directory, because inotify cannot watch a missing file. While the
// directory is missing, Watch checks only at the interval. It returns when ctx ends.
func (m Marker) Watch(ctx context.Context, report func(model.RebootSignal, error)) error {
	if m.Reread <= 0 {
		m.Reread = 30 * time.Second
	}
	for ctx.Err() == nil {
		events, stop, err := watchDir(filepath.Dir(m.Path))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			report(model.RebootSignal{}, fmt.Errorf("watch %s: %w", m.Path, err))
			events = nil
		} else {
			report(m.Required())
		}
		m.follow(ctx, events, report)
		stop()
	}
	return ctx.Err()
}

// follow reports the state after each event and at the interval m.Reread. It returns when ctx ends,
// or when the directory needs a new watch.
func (m Marker) follow(ctx context.Context, events <-chan struct{}, report func(model.RebootSignal, error)) {
	timer := time.NewTimer(m.Reread)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case _, ok := <-events:
			if !ok {
				return // the directory was deleted; if it is created again, it needs a new watch
			}
		case <-timer.C:
			if events == nil {
				return
			}
			timer.Reset(m.Reread)
		}
		report(m.Required())
	}
}

// watchDir sends an event when a file in a directory is created, written, deleted or renamed. It
// closes the channel when the directory itself is deleted or moved. The function stop ends the
// watch.
func watchDir(dir string) (events <-chan struct{}, stop func(), err error) {
	stop = func() {}
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil, stop, fmt.Errorf("inotify: %w", err)
	}
	f := os.NewFile(uintptr(fd), "inotify") // the file is non-blocking, so that Close ends a running Read
	const names = unix.IN_CREATE | unix.IN_CLOSE_WRITE | unix.IN_DELETE | unix.IN_MOVED_FROM | unix.IN_MOVED_TO
	if _, err := unix.InotifyAddWatch(fd, dir, names|unix.IN_DELETE_SELF|unix.IN_MOVE_SELF|unix.IN_ONLYDIR); err != nil {
		return nil, stop, errors.Join(fmt.Errorf("inotify %s: %w", dir, err), f.Close())
	}
	ch, ended := make(chan struct{}, 1), make(chan struct{})
	go func() {
		defer close(ended)
		defer close(ch)
		buf := make([]byte, 64<<10)
		for {
			n, err := f.Read(buf)
			if err != nil {
				return
			}
			select {
			case ch <- struct{}{}:
			default:
			}
			if watchEnded(buf[:n]) {
				return
			}
		}
	}()
	return ch, func() {
		_ = f.Close() // ignore the error, because nothing was written
		<-ended
	}, nil
}

// watchEnded reports whether an event in buf shows that the directory itself was deleted or moved,
// so that the watch has ended.
func watchEnded(buf []byte) bool {
	for len(buf) >= unix.SizeofInotifyEvent {
		mask := nativeUint32(buf[4:])
		if mask&(unix.IN_IGNORED|unix.IN_MOVE_SELF|unix.IN_UNMOUNT) != 0 {
			return true
		}
		size := unix.SizeofInotifyEvent + int(nativeUint32(buf[12:]))
		if size > len(buf) {
			return true // invalid event
		}
		buf = buf[size:]
	}
	return false
}
