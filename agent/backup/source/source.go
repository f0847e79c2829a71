// Package source turns the argument of `quorumd restore` into a checked snapshot on this machine's
// disk. The argument can be a file, a data directory, "-" for standard input, a backup's name, or a URL.
// The package changes nothing, and leaves no file behind.
//
// # Archives
//
// The package also finds the one snapshot of etcd in a file that can be compressed, an archive, or both.
// It recognizes each format by its content, and never uses a name in an archive as a path.
package source

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
)

// Stdin is the argument for standard input.
const Stdin = "-"

// Options are what Open needs to read each kind of argument.
type Options struct {
	// NoChecksum allows a copy of etcd's database, which has no checksum.
	NoChecksum bool
	Stdin      io.Reader
	// PipeTo is the caller's command for a snapshot on standard input, which errors advise. The default is that of a restore.
	PipeTo string
	// Store opens the backup store at a URL, or the configured one if the URL is empty.
	Store func(ctx context.Context, url string) (*backup.Store, error)
	// Keys decrypts a file of age. It can be nil.
	Keys *backupkey.Ring
	// TempDirs are the possible directories for a temporary copy. Open takes the one with the most free
	// space.
	TempDirs []string
	// Guard keeps the temporary files from taking the space that etcd needs.
	Guard reserve.Guard
	// Progress is called often, with a verb such as "unpacked" and a number of bytes. total can be 0.
	Progress func(verb string, done, total int64)
}

func (o Options) pipeTo() string { return cmp.Or(o.PipeTo, "quorumd restore -") }

// Snapshot is a checked snapshot.
type Snapshot struct {
	// Path is the absolute path of the file. It is valid until Close, also in a child process.
	Path     string
	Contents rebuild.Contents
	// NoChecksum reports whether the file possibly has no checksum.
	NoChecksum bool
	// Entry is the snapshot's name in an archive, or empty.
	Entry string
	// Cluster is the cluster that has written the data, or 0. Only the description of a backup and the
	// log of a data directory name it.
	Cluster model.ClusterID
	// Store has the snapshot if it is a backup. Otherwise it is nil.
	Store *backup.Store
	// Backup is the description in that store, or zero.
	Backup backup.Snapshot
	// Replayed is zero unless the snapshot is from [OpenMoment].
	Replayed Replayed

	temporary *os.File // nil if Path is the operator's own file
}

// Close frees the disk space of a temporary copy.
func (s *Snapshot) Close() {
	if s.temporary != nil {
		_ = s.temporary.Close() // ignore the error, because the content is no longer needed
	}
}

// Private reports whether the file is a temporary copy without a name. Nothing can change it after its
// check, so a second check of its checksum would only cost time.
func (s *Snapshot) Private() bool { return s.temporary != nil }

// ID identifies the content. The path does not: that of a temporary copy differs in each process, and
// the operator can overwrite a file.
func (s *Snapshot) ID() string {
	c := s.Contents
	id := fmt.Sprintf("revision %d, entry %d, %d bytes, members", c.Revision, c.Applied, c.Size)
	for _, m := range c.Members {
		id += " " + m.ID.String()
	}
	return id
}

// Open copies and unpacks the snapshot if that is necessary, and checks all of it. It returns soon after
// ctx ends, even if a pipe or a network file system does not respond.
func Open(ctx context.Context, argument string, o Options) (*Snapshot, error) {
	return (&opener{Options: o, disk: scratch{dirs: o.TempDirs, free: freeFor(o.Guard)}}).open(ctx, argument)
}

// opener has the state of one call of Open.
type opener struct {
	Options
	disk scratch
}

// endTimeout is how long Open waits for its work after ctx has ended.
const endTimeout = 500 * time.Millisecond

func (o *opener) open(ctx context.Context, argument string) (*Snapshot, error) {
	type result struct {
		s   *Snapshot
		err error
	}
	done := make(chan result, 1)
	go func() { // nothing can end a blocked read, so this goroutine can outlive the call
		s, err := o.find(ctx, argument)
		if err != nil || ctx.Err() != nil {
			o.disk.closeExcept(nil)
		} else {
			o.disk.closeExcept(s.temporary)
		}
		done <- result{s, err}
	}()
	var r result
	select {
	case r = <-done:
	case <-ctx.Done():
		select {
		case r = <-done:
		case <-time.After(endTimeout):
		}
	}
	if ctx.Err() != nil {
		if r.s != nil {
			r.s.Close()
		}
		r.err = context.Cause(ctx)
	}
	if r.err == nil {
		return r.s, nil
	}
	if argument == Stdin {
		return nil, fmt.Errorf("read snapshot from standard input: %w", r.err)
	}
	return nil, fmt.Errorf("read snapshot %s: %w", argument, r.err)
}

// find chooses by the form of the argument. A file has priority over a backup with the same name.
func (o *opener) find(ctx context.Context, argument string) (*Snapshot, error) {
	if argument == Stdin {
		return o.fromStream(ctx, o.Stdin)
	}
	info, missing := os.Stat(argument)
	storeURL, name, isBackup := backup.SplitName(argument)
	switch scheme, rest, isURL := strings.Cut(argument, "://"); {
	case missing == nil && info.IsDir():
		return o.fromDirectory(ctx, argument)
	case missing == nil:
		return o.fromFile(ctx, argument)
	case isURL && scheme != "s3" && scheme != "file":
		return nil, fmt.Errorf("the URL must begin with s3:// or file://; to use a download, run: curl -fsSL %s | %s", shell.Quote(argument), o.pipeTo())
	case isBackup:
		return o.fromBackup(ctx, storeURL, name, argument)
	case isURL && scheme == "s3":
		return o.fromObject(ctx, argument)
	case isURL && filepath.IsAbs(rest):
		return o.find(ctx, rest)
	}
	return nil, missing
}

// fromFile uses a snapshot without compression where it is.
func (o *opener) fromFile(ctx context.Context, path string) (*Snapshot, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() // ignore the error, because the file was only read
	head := make([]byte, headSize)
	n, _ := f.ReadAt(head, 0) // fails for a pipe, and fromStream reports other errors
	// In the child process of the restore, /dev/stdin and /dev/fd/3 are other files.
	real, err := filepath.EvalSymlinks(path)
	if err != nil || !isDatabase(head[:n]) {
		return o.fromStream(ctx, f)
	}
	if abs, err := filepath.Abs(path); err != nil {
		return nil, err
	} else if path = abs; strings.HasPrefix(abs, "/dev/") || strings.HasPrefix(abs, "/proc/") {
		path = real
	}
	return o.check(ctx, &Snapshot{Path: path, NoChecksum: o.NoChecksum})
}

func (o *opener) fromStream(ctx context.Context, r io.Reader) (*Snapshot, error) {
	r, err := o.decrypted(ctx, r)
	if err != nil {
		return nil, err
	}
	found, err := unpack(ctx, r, &o.disk, o.pipeTo(), func(done int64) { o.Progress("read", done, 0) })
	if err != nil {
		return nil, err
	}
	s, err := o.check(ctx, &Snapshot{Path: pathOf(found.File), temporary: found.File, Entry: found.Entry, NoChecksum: o.NoChecksum})
	if found.NextToLog && errors.Is(err, rebuild.ErrNoChecksum) {
		err = errors.New("the archive contains a data directory, whose log can have writes that its database lacks: unpack the archive, and restore the directory. To restore only the database, use --no-checksum")
	}
	return s, err
}

// decrypted returns the content of r if that is a file of age.
func (o *opener) decrypted(ctx context.Context, r io.Reader) (io.Reader, error) {
	if o.Keys == nil {
		return r, nil
	}
	r, head := headOf(r, len(backupkey.Magic))
	if head != backupkey.Magic {
		return r, nil
	}
	keys, err := o.Keys.For(ctx, nil)
	if err != nil {
		return nil, err
	}
	return keys.Decrypt(r)
}

// headOf returns the beginning of r, and a reader for all of it. A file stays a file, so that a zip file needs no copy.
func headOf(r io.Reader, size int) (io.Reader, string) {
	head := make([]byte, size)
	if f, ok := r.(*os.File); ok {
		if _, err := f.ReadAt(head, 0); err == nil {
			return f, string(head)
		}
	}
	buffered := bufio.NewReader(r)
	head, _ = buffered.Peek(size) // the next read fails, too
	return buffered, string(head)
}

// fromDirectory copies the database of a stopped member, and adds the writes that are only in its log.
func (o *opener) fromDirectory(ctx context.Context, dir string) (*Snapshot, error) {
	dir, err := datadir.Named(dir)
	if err != nil {
		return nil, err
	}
	db, err := datadir.Lock(dir)
	switch {
	case errors.Is(err, datadir.ErrInUse):
		return nil, rebuild.ErrInUse
	case errors.Is(err, fs.ErrNotExist):
		return nil, errors.New("this is not a data directory of etcd, because it has no file member/snap/db: name a data directory, or the file of a snapshot")
	case err != nil:
		return nil, err
	}
	defer db.Close() // until then, etcd cannot start and change the files
	// Check the database first, because etcd's code, which applies the log, does not explain damage.
	c, err := rebuild.Verify(ctx, db.Name(), true, nil)
	if err != nil {
		return nil, err
	}
	dirs := datadir.Dirs{Data: dir}
	if _, err := rebuild.LastEntry(dirs); err != nil {
		return nil, withoutLog(err, db.Name())
	}
	whole, err := o.disk.create(c.Size)
	if err != nil {
		return nil, err
	}
	if err := rebuild.RunChild(ctx, rebuild.Job{Dirs: dirs, CopyTo: pathOf(whole.file)}, func(string) {}); err != nil {
		return nil, withoutLog(err, db.Name())
	}
	data, _ := datadir.Inspect(dirs) // the copy is complete, so an unknown cluster must not prevent the restore
	return o.check(ctx, &Snapshot{Path: pathOf(whole.file), temporary: whole.file, NoChecksum: true, Cluster: data.Cluster})
}

// withoutLog adds the remedy to an error that the log of a data directory has caused.
func withoutLog(err error, database string) error {
	return fmt.Errorf("%w. The log in member/wal can have writes that the database lacks. If the log is in another directory, link it there. To restore only the database, run: %s",
		err, shell.Command("quorumd restore --no-checksum", database))
}

// fromBackup downloads a backup of quorumd. If the argument is the URL of a file whose description is
// missing, it downloads only this file.
func (o *opener) fromBackup(ctx context.Context, storeURL, name, argument string) (*Snapshot, error) {
	store, err := o.Store(ctx, storeURL)
	if err != nil {
		return nil, err
	}
	b, err := store.Info(ctx, name)
	switch isData := storeURL != "" && strings.Contains(filepath.Base(argument), ".db"); {
	case errors.Is(err, fs.ErrNotExist) && isData:
		return o.fromObject(ctx, argument)
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("the store has no such backup: take a name from 'quorumd backup list' (%w)", err)
	case err != nil:
		return nil, err
	}
	t, err := o.disk.create(b.Size)
	if err != nil {
		return nil, err
	}
	err = store.Download(ctx, b, writerFunc(func(p []byte) (int, error) {
		o.Progress("downloaded", t.written, b.Size)
		return t.Write(p)
	}))
	if err != nil {
		return nil, err
	}
	s := &Snapshot{Path: pathOf(t.file), temporary: t.file, Cluster: b.Cluster, Store: store, Backup: b}
	s.Contents, err = rebuild.Verify(ctx, s.Path, true, nil) // Download has checked the checksum
	return s, err
}

// fromObject downloads any file in a store.
func (o *opener) fromObject(ctx context.Context, url string) (*Snapshot, error) {
	const remedy = "name a file, or take the name of a backup from 'quorumd backup list'"
	last := strings.LastIndex(url, "/")
	if strings.Count(url, "/") < 3 || last == len(url)-1 {
		return nil, errors.New("the URL names a bucket or a prefix: " + remedy)
	}
	store, err := o.Store(ctx, url[:last])
	if err != nil {
		return nil, err
	}
	r, err := store.OpenFile(ctx, url[last+1:])
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the file does not exist: %s (%w)", remedy, err)
	}
	if err != nil {
		return nil, err
	}
	defer r.Close() // ignore the error, because the file was only read
	return o.fromStream(ctx, r)
}

// check reads the whole snapshot, and adds its contents.
func (o *opener) check(ctx context.Context, s *Snapshot) (_ *Snapshot, err error) {
	s.Contents, err = rebuild.Verify(ctx, s.Path, s.NoChecksum, func(done, total int64) { o.Progress("checked", done, total) })
	return s, err
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
