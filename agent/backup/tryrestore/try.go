// Package tryrestore tests whether the newest data in a backup store can be restored, and is that of the members.
// The agents run the test each day (daily.go), and quorumd backup verify runs it for an operator.
//
// The members hash their data at the revision at which the store ends. They do that first, because a compaction
// soon makes it impossible. The test then restores the data like quorumd restore, but into a temporary file, and
// etcd's own code hashes that file.
package tryrestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/model"
)

// Test is the test of one store.
type Test struct {
	Replayer replay.Replayer
	// Hash returns the hash on which the members of a cluster agree at a revision. It is nil if they are not asked.
	Hash func(ctx context.Context, cluster model.ClusterID, revision int64) (model.AgreedHash, error)
	// Root has /proc and /sys. Default: /.
	Root string

	endJob func() // frees the list of the snapshots before the long part of a test; can be nil
}

// Result is the result of a test.
type Result struct {
	model.RestoreTest
	// Err is nil if the test has passed. Uncompared is why the members have given no hash that fits, or nil.
	Err, Uncompared error
}

// obstacle is an error that says nothing about the backups.
type obstacle struct{ error }

func (o obstacle) Unwrap() error { return o.error }

// NotCompared returns why a test counts as not run, although the data restores.
func NotCompared(cause error) error {
	return obstacle{fmt.Errorf("the data restores, but cannot be compared: %w", cause)}
}

// wrongData is the error of data that was read, but is useless.
type wrongData struct{ error }

func (w wrongData) Unwrap() error { return w.error }

// isDamaged reports whether the files are at fault, and not only a request for them.
func (r Result) isDamaged() bool {
	cannotOpen := errors.Is(r.Err, backup.ErrDamaged) || errors.Is(r.Err, rebuild.ErrDamaged)
	return r.Verdict == model.TestFailed && (cannotOpen || errors.As(r.Err, new(replay.Short)) || errors.As(r.Err, new(wrongData)))
}

// With returns the result with a further error, which can be nil. It also moves the end of the test to now.
func (r Result) With(err error) Result {
	r.Seconds = float64(max(0, time.Since(r.Time).Milliseconds())) / 1000
	if err == nil {
		return r
	}
	var exit *exec.ExitError
	killed := errors.As(err, &exit) && !exit.Exited() // usually by the kernel, for its memory
	lacksSpace := errors.As(err, new(reserve.Error)) || errors.Is(err, syscall.ENOSPC)
	if !killed && !lacksSpace && !backup.LacksKey(err) && !errors.As(err, new(obstacle)) && !errors.Is(err, context.Canceled) {
		r.Verdict = model.TestFailed
	} else if r.Verdict == model.TestPassed {
		r.Verdict = model.TestNotRun
	}
	r.Err = errors.Join(r.Err, err)
	r.Why = r.Err.Error()
	return r
}

// Begin returns the result of a test of a snapshot that begins now. The snapshot can be zero.
func Begin(s backup.Snapshot) Result {
	return Result{RestoreTest: model.RestoreTest{Verdict: model.TestPassed, Time: time.Now().UTC().Truncate(time.Millisecond), Cluster: s.Cluster,
		Snapshot: s.Name, From: s.Time.UTC(), To: s.Time.UTC(), FromRevision: s.Revision, ToRevision: s.Revision}}
}

// Cluster tests the data that a restore of a cluster would get.
func (t Test) Cluster(ctx context.Context, cluster model.ClusterID) Result {
	ctx, t.endJob = backup.AsJob(ctx)
	defer t.endJob()
	s, err := t.Replayer.Store.Newest(ctx, cluster)
	if err == nil && s.Name == "" {
		err = fmt.Errorf("the store has no snapshot of cluster %s that can be restored", cluster)
	}
	if err != nil {
		return Begin(backup.Snapshot{Cluster: cluster}).With(err)
	}
	return t.Newest(ctx, s)
}

// Newest tests the newest snapshot of a cluster, and the log after it.
func (t Test) Newest(ctx context.Context, s backup.Snapshot) Result {
	r := Begin(s)
	log, err := t.Replayer.Store.LogAfter(ctx, s)
	if err == nil {
		err = t.checkChoice(ctx, s.Cluster)
	}
	if t.endJob != nil {
		t.endJob()
	}
	if err != nil {
		return r.With(err)
	}
	if log.Name != "" {
		r.To, r.ToRevision = log.Mark.Time.UTC(), log.Mark.Revision
	}
	var want model.AgreedHash
	switch {
	case t.Hash == nil:
	case s.Index == 0 || log.Ended() || s.Term != 0 && log.Name == "":
		r.Uncompared = errors.New("the members possibly have not continued with the data of this snapshot")
	default:
		want, r.Uncompared = t.Hash(ctx, s.Cluster, r.ToRevision)
	}
	got, err := t.restore(ctx, s, log, want.DataHash)
	switch {
	case err != nil || want.Members == 0:
	case got.Compacted != want.Compacted:
		r.Uncompared = errors.New("etcd has compacted its data at that moment")
	case got.Sum != want.Sum:
		err = wrongData{fmt.Errorf("the restored data has the hash %d at revision %d, but the members have %d", got.Sum, want.Revision, want.Sum)}
	default:
		r.Hash, r.Members = want.Sum, want.Members
	}
	return r.With(err)
}

// checkChoice returns an error if a restore could not find the backups of a cluster without an operator's help.
func (t Test) checkChoice(ctx context.Context, cluster model.ClusterID) error {
	h, err := t.Replayer.Store.History(ctx)
	if err != nil {
		return err
	}
	if c := h.ChooseBackup(cluster); !c.EndKnown() {
		return fmt.Errorf("a restore cannot choose the newest cluster, because %s", c.Broken)
	}
	return nil
}

// Snapshot tests one snapshot, without the log and the members.
func (t Test) Snapshot(ctx context.Context, s backup.Snapshot) Result {
	r := Begin(s)
	_, err := t.restore(ctx, s, backup.LogRange{}, model.DataHash{})
	return r.With(err)
}

// restore returns the hash of the data at the end of a range, which can be zero.
func (t Test) restore(ctx context.Context, s backup.Snapshot, log backup.LogRange, like model.DataHash) (got model.DataHash, err error) {
	p := t.Replayer
	p.Temp = func(size int64) (*os.File, error) {
		// The next snapshot must still fit. Otherwise the agent would delete backups to make room for the test.
		f, err := t.Replayer.Temp(size + s.Size + model.WALSegment)
		if err != nil {
			return nil, obstacle{err}
		}
		return f, nil
	}
	err = watchMemory(ctx, cmp.Or(t.Root, "/"), func(ctx context.Context) error {
		f, err := p.Whole(ctx, s, log)
		if err != nil {
			return err
		}
		defer f.Close() // ignore the error, because the content is no longer needed
		if got, err = rebuild.HashInChild(ctx, replay.Path(f), like); err != nil {
			return wrongData{fmt.Errorf("%s: %w", s.Name, err)}
		}
		return nil
	})
	return got, err
}
