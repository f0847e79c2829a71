package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// breakVersion is the version of the format of breakRecord.
const breakVersion = 1

const settledSuffix = ".settled"

// breakPattern matches the records of breaks. They are in finalDir, because no rule of a bucket deletes them there.
var breakPattern = regexp.MustCompile(`^final/[0-9a-f]{1,16}/break-([0-9]{6})\.json$`)

// breakRecord is the file that ends a history of a cluster. It never changes.
type breakRecord struct {
	Version int             `json:"version"`
	Cluster model.ClusterID `json:"cluster"`
	Before  model.LogPoint  `json:"before"`
	Seen    time.Time       `json:"seen"`
	// Backup is the last good snapshot of the history, Taken its time, and Log the last mark after it.
	Backup string         `json:"backup,omitempty"`
	Taken  time.Time      `json:"taken,omitzero"`
	Log    model.LogPoint `json:"log,omitzero"`
	// Lost is an entry of this history that the next one is known to lack, or zero.
	Lost EntryID `json:"lost,omitzero"`
	// Ranges and Snapshots name all parts of the history, in sorted order. Their times would not do, because the
	// power cut that damages the data can also reset the clock.
	Ranges    []string `json:"ranges"`
	Snapshots []string `json:"snapshots"`

	number int
	// stored is the time of the file.
	stored  time.Time
	settled bool
}

// EntryID tells an entry of the log from the one with the same index in another history.
type EntryID struct {
	Index uint64 `json:"index"`
	Sum   string `json:"sum"`
}

// name returns the name of the record's files, without a suffix.
func (b breakRecord) name() string {
	return fmt.Sprintf("%s%s/break-%06d", finalDir, b.Cluster, b.number)
}

func (b breakRecord) forModel() model.Break {
	return model.Break{Cluster: b.Cluster, Before: b.Before, Seen: b.Seen, Backup: b.Backup, Log: b.Log, Settled: b.settled}
}

// recordedBreaks reads the records among the files of a cluster.
func (s *Store) recordedBreaks(ctx context.Context, found []file) (all breaks, _ error) {
	for _, f := range found {
		if !strings.HasPrefix(f.name, finalDir) || !breakPattern.MatchString(f.name) {
			continue
		}
		b, err := s.readBreak(ctx, f)
		if err != nil {
			return nil, err
		}
		b.settled = slices.ContainsFunc(found, func(f file) bool { return f.name == b.name()+settledSuffix })
		all = append(all, b)
	}
	slices.SortFunc(all, func(a, b breakRecord) int { return a.number - b.number })
	return all, nil
}

// maxBreakRecord is enough for the names of a million snapshots.
const maxBreakRecord = 64 << 20

func (s *Store) readBreak(ctx context.Context, f file) (b breakRecord, _ error) {
	if known, found := s.records.get(f.name); found && known.stored.Equal(f.changed) {
		return known, nil
	}
	data, err := s.readUpTo(ctx, f.name, maxBreakRecord)
	if err != nil {
		return b, fmt.Errorf("read %s/%s: %w", s.url, f.name, err)
	}
	b.number, _ = strconv.Atoi(breakPattern.FindStringSubmatch(f.name)[1]) // the pattern allows only digits
	switch err := json.Unmarshal(data, &b); {
	case b.Version > breakVersion:
		return b, fmt.Errorf("read %s/%s: format %d is not supported: use a newer quorumd", s.url, f.name, b.Version)
	case err != nil || b.name()+manifestSuffix != f.name || b.Seen.IsZero():
		return b, fmt.Errorf("%s/%s is damaged, so it is unknown which backups are from before the data went back; "+
			"copy those that you still need to another place, and then move them and this file out of the store", s.url, f.name)
	}
	b.stored = f.changed
	s.records.set(f.name, b)
	return b, nil
}

// writeBreak stores a record. If another agent has recorded this break first, that record stays.
func (s *Store) writeBreak(ctx context.Context, b breakRecord) error {
	name := b.name() + manifestSuffix
	data, err := json.MarshalIndent(b, "", "  ")
	if err != nil {
		return err
	}
	data = append(data, '\n')
	if err = s.files.create(ctx, name, data); err != nil {
		// Some servers refuse each conditional write, and the backups must be protected there, too.
		if _, err = s.readUpTo(ctx, name, maxBreakRecord); errors.Is(err, fs.ErrNotExist) {
			err = s.files.write(ctx, name, bytes.NewReader(data))
		}
	}
	if err != nil {
		return fmt.Errorf("record that the data of cluster %s went back: %w", b.Cluster, err)
	}
	return nil
}

// SettleBreaks stores that an operator has decided about the breaks of a cluster that were seen up to a time. The
// data after them then counts as the newest. The last backup before each of them still stays.
func (s *Store) SettleBreaks(ctx context.Context, cluster model.ClusterID, seenUpTo time.Time) error {
	_, all, err := s.savedBreaks(ctx, cluster)
	for _, b := range all {
		if err == nil && !b.settled && !b.Seen.After(seenUpTo) {
			err = s.files.write(ctx, b.name()+settledSuffix, strings.NewReader("An operator has accepted the later data, or has put the earlier data back.\n"))
		}
	}
	if err != nil {
		return fmt.Errorf("settle the break of cluster %s: %w", cluster, err)
	}
	return nil
}
