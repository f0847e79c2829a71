package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/model"
)

// Store keeps the snapshots of one or several clusters. Its methods are safe for concurrent use.
type Store struct {
	url   string
	files storage
	keys  *backupkey.Ring
	cache historyCache

	needsChoice bool   // see Options.NeedsChoice
	name        string // see Options.Name
	// hadPlain reports whether CheckPlain has found plain backups of the cluster in a remote store.
	hadPlain atomic.Bool

	compress  bool                                // see Options.Compress
	reserve   func(context.Context) reserve.Guard // see Options.Reserve
	hold      atomic.Pointer[os.File]             // see Hold
	described descriptions
	indexes   memo[string, uint64] // see indexOf
	records   memo[string, breakRecord]
	inferred  memo[model.ClusterID, inference]
	reviews   reviews
	expires   bool                    // see Options.Expires
	frugal    func() func()           // see Options.Frugal
	listing   atomic.Pointer[listing] // see listTogether
	nextSize  atomic.Int64            // what the next snapshot probably needs, or 0
	sizes     segmentSizes
	watched   atomic.Pointer[describedFile] // see FlawOf
	// rewrite keeps Withdraw from overwriting a mark. A review holds it for reading, because it changes
	// each description only once.
	rewrite sync.RWMutex
}

// Open returns the store at a URL: s3://bucket/prefix or file:///directory. It sends no request to
// the store.
func Open(ctx context.Context, rawURL string, o Options) (*Store, error) {
	u, err := parseURL(rawURL)
	if err != nil {
		return nil, fmt.Errorf("open backup store: %w", err)
	}
	s := &Store{url: strings.TrimRight(rawURL, "/"), keys: o.Keys, compress: o.Compress, reserve: o.Reserve, cache: historyCache{clusters: map[model.ClusterID]cachedCluster{}}}
	s.needsChoice, s.name, s.expires, s.frugal = o.NeedsChoice, o.Name, o.Expires, o.Frugal
	switch {
	case u.Scheme == "s3" && u.Host != "":
		s.files, err = openBucket(ctx, u.Host, strings.Trim(u.Path, "/"), o)
	case u.Scheme == "file" && u.Host == "" && strings.Trim(u.Path, "/") != "":
		s.files = directory{root: u.Path, mounted: o.Mounted, calls: make(chan struct{}, maxCalls)}
	default:
		err = fmt.Errorf("invalid URL %q: must be s3://BUCKET/PREFIX or file:///DIRECTORY", rawURL)
	}
	if err != nil {
		return nil, fmt.Errorf("open backup store: %w", err)
	}
	return s, nil
}

// parseURL is like url.Parse, but ?, # and a single % are plain characters in the prefix of a bucket.
func parseURL(raw string) (*url.URL, error) {
	location, isBucket := strings.CutPrefix(raw, "s3://")
	if !isBucket {
		return url.Parse(raw)
	}
	bucket, prefix, _ := strings.Cut(location, "/")
	if decoded, err := url.PathUnescape(prefix); err == nil {
		prefix = decoded
	}
	return url.Parse("s3://" + bucket + "/" + url.PathEscape(prefix))
}

// URL returns the URL of a snapshot's file.
func (s *Store) URL(snapshot Snapshot) string { return s.url + "/" + snapshot.dataFile() }

const (
	dataSuffix     = ".db"
	manifestSuffix = ".json"
	maxManifest    = 1 << 20
	// parallelReads is how many manifests are read in parallel.
	parallelReads = 8
)

// The directories of a store.
const (
	regularDir   = "snapshots/"
	finalDir     = "final/"
	successorDir = "successors/"
	clusterDir   = "clusters/"
)

var namePattern = regexp.MustCompile(`^(snapshots|final)/[0-9a-f]{1,16}/[0-9]{20}-[a-z0-9]+$`)

// Upload reads a snapshot from r, checks its checksum, and stores it. info describes the snapshot.
// Upload adds the name, the sizes and the checksum, and returns the result for [Store.Publish].
func (s *Store) Upload(ctx context.Context, r io.Reader, info Snapshot) (Snapshot, error) {
	if info.Final || info.Term != 0 {
		return s.UploadLast(ctx, r, info)
	}
	return s.upload(ctx, regularDir, r, info, model.ExtraFile)
}

// UploadLast is like Upload, for a snapshot that no later one possibly replaces. It stores the
// snapshot where neither a retention nor a rule of the bucket deletes it.
func (s *Store) UploadLast(ctx context.Context, r io.Reader, info Snapshot) (Snapshot, error) {
	return s.upload(ctx, finalDir, r, info, model.EssentialFile)
}

func (s *Store) upload(ctx context.Context, dir string, r io.Reader, info Snapshot, use model.DiskUse) (_ Snapshot, err error) {
	random := strings.ToLower(rand.Text()[:8])
	if s.expires && dir == regularDir {
		random = expiringSign + random[1:]
	}
	info.Name = fmt.Sprintf("%s%s/%020d-%s", dir, info.Cluster, info.Revision, random)
	c := newChecker(r)
	if dir == finalDir && use == model.EssentialFile {
		info.Unasked = s.isUnasked(ctx, info.Cluster)
		info.Recipients, err = s.keys.RecipientsOfLastData(ctx)
	} else if err = s.CheckPlain(ctx, info.Cluster); err == nil {
		info.Recipients, err = s.keys.Recipients(ctx, backupkey.Now)
	}
	if err == nil {
		s.ListAgain(ctx) // also frees the memory of the list
		info.CompressedSize, err = s.writeSnapshot(ctx, info, c, use)
		s.expectNext(cmp.Or(info.CompressedSize, c.size), err)
	}
	if err != nil {
		return Snapshot{}, fmt.Errorf("upload snapshot: %w", err)
	}
	info.Size, info.SHA256 = c.size, c.sum
	return info, nil
}

// Publish stores the description of an uploaded snapshot. [Store.List] returns only snapshots with
// a description.
func (s *Store) Publish(ctx context.Context, snapshot Snapshot) error {
	data, err := json.MarshalIndent(snapshot.manifest(), "", "  ")
	if err != nil {
		return fmt.Errorf("publish snapshot: %w", err)
	}
	defer s.ListAgain(ctx)
	defer s.described.forget(snapshot.Name) // the times of files in S3 do not show two writes within a second
	if err := s.files.write(ctx, snapshot.Name+manifestSuffix, bytes.NewReader(append(data, '\n'))); err != nil {
		return fmt.Errorf("publish snapshot: %w", err)
	}
	return nil
}

// List returns the snapshots of a cluster, the one with the most writes first. For cluster 0, List returns
// the snapshots of all clusters, the newest first. If limit is positive, List returns at most limit
// snapshots. If some descriptions cannot be read, List returns the other snapshots, and the first
// error.
func (s *Store) List(ctx context.Context, cluster model.ClusterID, limit int) ([]Snapshot, error) {
	found, err := s.filesOf(ctx, cluster)
	if err != nil {
		return nil, err
	}
	order := s.byWrites(ctx, found)
	if cluster == 0 {
		order = slices.All(completeSnapshots(found, true))
	}
	var names []string
	for _, name := range order {
		if names = append(names, name); len(names) == limit {
			break
		}
	}
	out := make([]Snapshot, len(names))
	files := make(map[string][]file, len(names))
	for _, name := range names {
		files[name] = nil
	}
	for name, own := range bySnapshot(found) {
		if _, wanted := files[name]; wanted {
			files[name] = own
		}
	}
	var g errgroup.Group
	g.SetLimit(parallelReads)
	for i, name := range names {
		g.Go(func() (err error) {
			out[i], err = s.listed(ctx, name, confirmedAmong(files[name]))
			out[i] = out[i].withFlaw(files[name])
			if i > 0 && errors.Is(err, fs.ErrNotExist) {
				return nil // an agent has just deleted this old backup
			}
			return err
		})
	}
	err = g.Wait()
	return slices.DeleteFunc(out, func(s Snapshot) bool { return s.Name == "" }), err
}

// filesOf returns the files of a cluster's snapshots. For cluster 0, it returns those of all clusters. The caller must
// not change them.
func (s *Store) filesOf(ctx context.Context, cluster model.ClusterID) (found []file, err error) {
	var final []file
	if found, err = s.regularOf(ctx, cluster); err == nil {
		final, err = s.files.list(ctx, below(finalDir, cluster))
	}
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	if len(final) > 0 {
		found = slices.Concat(found, final)
	}
	return found, nil
}

// completeSnapshots returns the names of the snapshots that have a .json file and their data. If
// byTime is true, the snapshot that was written last comes first. Otherwise the one with the
// highest revision comes first. If the revisions are the same, the last one is first, because it
// can be the final one.
func completeSnapshots(found []file, byTime bool) []string {
	type complete struct {
		name                string
		uploaded, described *time.Time // a mark changes the time of the description, but not that of the data
	}
	all := make([]complete, 0, len(found)/2)
	for name, own := range bySnapshot(found) {
		if !isComplete(name, own) {
			continue
		}
		description, data := withSuffix(own, name, manifestSuffix), withSuffix(own, name, contentSuffixes...)
		if description.changed.Before(data.changed) {
			data = description
		}
		all = append(all, complete{name, &data.changed, &description.changed})
	}
	slices.SortStableFunc(all, func(a, b complete) int {
		later := cmp.Or(b.uploaded.Compare(*a.uploaded), b.described.Compare(*a.described))
		if byTime && later != 0 {
			return later
		}
		return cmp.Or(cmp.Compare(revisionOf(b.name), revisionOf(a.name)), later)
	})
	names := make([]string, len(all))
	for i, f := range all {
		names[i] = f.name
	}
	return names
}

// revisionOf returns the digits of the revision in a snapshot's name. etcd reports the revision 1 for
// a database to which no key was ever written, but the database itself has the revision 0.
func revisionOf(name string) string {
	const first = "00000000000000000001"
	return max(path.Base(name)[:len(first)], first)
}

// Info returns the description of the snapshot with this name. The error wraps fs.ErrNotExist if
// there is no such snapshot.
func (s *Store) Info(ctx context.Context, name string) (Snapshot, error) {
	snapshot, err := s.description(ctx, name)
	if err != nil {
		return Snapshot{}, err
	}
	// A confirmation that cannot be read must not prevent a restore.
	if _, err := s.read(ctx, name+confirmedSuffix); err == nil {
		snapshot = snapshot.confirmed()
	}
	return snapshot, nil
}

// listed is like Info, for a caller that knows the confirmed snapshots from a list of the files.
func (s *Store) listed(ctx context.Context, name string, confirmed map[string]bool) (Snapshot, error) {
	snapshot, err := s.description(ctx, name)
	if err == nil && confirmed[name] {
		snapshot = snapshot.confirmed()
	}
	return snapshot, err
}

// invalidError is the error of a description whose content is wrong.
type invalidError struct{ error }

func (e invalidError) Unwrap() error { return e.error }

// isUnusable reports whether the error of a description means that the snapshot is deleted or invalid.
func isUnusable(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.As(err, new(invalidError))
}

// description reads the .json file of a snapshot, which does not show a confirmation.
func (s *Store) description(ctx context.Context, name string) (Snapshot, error) {
	if !namePattern.MatchString(name) {
		return Snapshot{}, fmt.Errorf("invalid snapshot name %q: take one from 'quorumd backup list'", name)
	}
	data, err := s.read(ctx, name+manifestSuffix)
	if err != nil {
		return Snapshot{}, fmt.Errorf("read snapshot %s: %w", name, err)
	}
	snapshot := Snapshot{}
	if err := json.Unmarshal(data, &snapshot); err != nil {
		return Snapshot{}, invalidError{fmt.Errorf("read snapshot %s: invalid %s: %w", name, manifestSuffix, err)}
	}
	if snapshot.Name != name {
		return Snapshot{}, invalidError{fmt.Errorf("read snapshot %s: %s%s describes the snapshot %q instead", name, name, manifestSuffix, snapshot.Name)}
	}
	snapshot.Confirmed = false
	return snapshot, nil
}

// Download writes a snapshot to w, without compression and encryption, and checks its checksum. After an error, w may
// contain a part of the snapshot.
func (s *Store) Download(ctx context.Context, snapshot Snapshot, w io.Writer) error {
	if err := s.download(ctx, snapshot, w); err != nil {
		return fmt.Errorf("download snapshot %s: %w", snapshot.Name, asDamage(err))
	}
	return nil
}

func (s *Store) download(ctx context.Context, snapshot Snapshot, w io.Writer) error {
	file, err := s.files.open(ctx, snapshot.dataFile())
	if err != nil {
		return err
	}
	defer file.Close() // ignore the error, because the file was only read
	r, err := s.decrypt(ctx, file, snapshot.Recipients)
	if err != nil {
		return err
	}
	if snapshot.Compressed() {
		d, err := newDecompressor(r)
		if err != nil {
			return err
		}
		defer d.Close()
		r = d
	}
	// Callers have checked the disk space for snapshot.Size, and a wrong file can unpack to any size.
	c := newChecker(io.LimitReader(r, snapshot.Size+1))
	if _, err := io.Copy(w, c); err != nil {
		return err
	}
	if c.size != snapshot.Size || c.sum != snapshot.SHA256 {
		return fmt.Errorf("%w: it has %d bytes and SHA-256 %s, expected %d and %s", ErrDamaged, c.size, c.sum, snapshot.Size, snapshot.SHA256)
	}
	return nil
}

// Claim decides which new cluster continues with the data of a lost one. Several nodes can try to
// create this new cluster. Each one calls Claim with a value that describes its own new cluster.
// Only the first call stores its value, and all calls return the stored value. If a node gets
// another value than its own, it must not use the data. After an error, the node must call Claim
// again, because the stored value is unknown.
func (s *Store) Claim(ctx context.Context, old model.ClusterID, value []byte) ([]byte, error) {
	name := successorDir + old.String()
	have, err := s.read(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		// Read the file even if create returned an error. Another node may have created the file
		// first, or only the response to create was lost.
		created := s.files.create(ctx, name, value)
		have, err = s.read(ctx, name)
		if errors.Is(err, fs.ErrNotExist) {
			err = cmp.Or(created, err)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("claim the data of cluster %s: %w", old, err)
	}
	return have, nil
}

// read returns a small file.
func (s *Store) read(ctx context.Context, name string) ([]byte, error) {
	return s.readUpTo(ctx, name, maxManifest)
}

func (s *Store) readUpTo(ctx context.Context, name string, limit int) ([]byte, error) {
	r, err := s.files.open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer r.Close() // ignore the error, because the file was only read
	data, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err == nil && len(data) > limit {
		err = fmt.Errorf("the file has more than %d bytes", limit)
	}
	return data, err
}
