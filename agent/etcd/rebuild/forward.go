package rebuild

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/cindex"

	"github.com/quorumd/quorumd/agent/etcd/keychange"
	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/model"
)

// Forward describes a replay of stored log entries on top of a snapshot.
//
// The replay compares its revision with etcd's at each mark. It continues beyond its target up to the
// next mark, because only that mark shows that the data at the target is right.
type Forward struct {
	// Base is the path of a snapshot with its checksum. The replay destroys it.
	Base string
	// Taken is when that snapshot was made.
	Taken time.Time
	// Out is the path of an empty file for the snapshot with the data at the target.
	Out string
	// The target is at most one of Index, Revision and Time. Without one, the replay applies all entries,
	// and writes nothing. Time selects the entries before the first one that was read later.
	Index    uint64
	Revision int64
	Time     time.Time
	// MinDeleted is the number of keys that a request must delete to be in Forwarded.Deletions, or 0 for none.
	MinDeleted int64
	// Watch makes the replay call Changed for each request up to Forwarded.Confirmed that has changed keys.
	Watch   bool
	Changed func(Change) `json:"-"`
	// Select makes Watch report single events, and only these. It can be nil.
	Select *keychange.Selection `json:",omitempty"`
}

// Forwarded is the result of a [Forward].
type Forwarded struct {
	// Complete reports whether the replay has ended because no later entry can belong to the target.
	Complete bool
	// Confirmed is the last mark at which the replay had etcd's revision, or else the base.
	Confirmed model.LogPoint
	// Saved is the last entry in the file Out. It is zero unless the replay has reached and confirmed its
	// target.
	Saved model.LogPoint
	// Later is the index of a later entry with the target's revision, which has changed leases, users or
	// alarms. It is 0 if there is none.
	Later uint64
	// Stopped is why the replay could not continue, or empty.
	Stopped string
	// Deletions has the requests up to Confirmed that have deleted at least Forward.MinDeleted keys.
	Deletions []Deletion
	// Base is what the snapshot shows about earlier deletions. It is set only with Forward.Watch.
	Base Past
}

// forwarding is the state of a replay.
type forwarding struct {
	Forward
	db        *database
	at, saved model.LogPoint
	later     uint64
	watcher   *watcher // nil without Forward.Watch
	result    Forwarded
	// unconfirmed has the deletions since the last mark.
	unconfirmed []Deletion
}

// run applies the entries from in, and writes each [childOutput] to out as JSON.
func (f Forward) run(ctx context.Context, in io.Reader, out io.Writer) error {
	// A replay makes much garbage, so with a small database the collector would run all the time. It counts
	// this slice as live data. Nothing touches its pages, so they need no memory.
	defer runtime.KeepAlive(make([]byte, 48<<20))
	c, err := Describe(ctx, f.Base, true)
	if err != nil {
		return err
	}
	if err := checkSupported(c.Version); err != nil {
		return err
	}
	var past Past
	if f.Watch {
		if past, err = pastOf(f.Base, *cmp.Or(f.Select, new(keychange.Selection))); err != nil {
			return err
		}
	}
	if err := os.Truncate(f.Base, c.Size-sha256.Size); err != nil {
		return err
	}
	db, err := openDatabase(f.Base, c.Version)
	if err != nil {
		return err
	}
	r := &forwarding{Forward: f, db: db, at: model.LogPoint{Term: c.Term, Index: c.Applied, Revision: db.kv.Rev(), Time: f.Taken}}
	r.result.Confirmed, r.result.Base = r.at, past
	if f.Watch {
		r.watcher, err = watch(ctx, db, f.Select, out)
	}
	if err == nil {
		err = r.applyAll(ctx, bufio.NewReaderSize(in, 64<<10))
	}
	if err := errors.Join(err, db.close()); err != nil {
		return err
	}
	if r.isConfirmed() {
		r.result.Saved = r.saved
	}
	return json.NewEncoder(out).Encode(childOutput{Result: &r.result})
}

func (r *forwarding) isConfirmed() bool {
	return r.saved.Index != 0 && r.result.Confirmed.Index >= r.saved.Index
}

func (r *forwarding) applyAll(ctx context.Context, in logentry.Reader) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	next := decodeAhead(ctx, in)
	for ctx.Err() == nil {
		if err := r.saveIf(r.at.Index == r.Index || r.at.Revision == r.Revision); err != nil {
			return err
		}
		if r.isConfirmed() && r.at.Revision > r.Revision && r.result.Later == r.later {
			r.result.Complete = true
			return nil
		}
		e := next()
		if errors.Is(e.err, io.EOF) {
			return r.saveIf(r.at.Time.Equal(r.Time))
		} else if e.err != nil {
			return e.err
		}
		if err := r.saveIf(!r.Time.IsZero() && e.Read.After(r.Time)); err != nil {
			return err
		}
		if err := r.apply(e.Entry, e.request); err != nil {
			r.result.Stopped = err.Error()
			return nil
		}
	}
	return context.Cause(ctx)
}

func (r *forwarding) apply(e logentry.Entry, request *pb.InternalRaftRequest) error {
	if e.Index != r.at.Index+1 || e.Term < r.at.Term {
		return fmt.Errorf("entry %d of term %d cannot follow entry %d of term %d", e.Index, e.Term, r.at.Index, r.at.Term)
	}
	leased := r.endsWithLease(e)
	if r.Watch && r.Select != nil {
		r.watcher.selector.before(e)
	}
	result, err := r.db.applyRequest(e.Index, request)
	if err != nil {
		return err
	}
	if result != nil && result.Physc != nil {
		<-result.Physc // otherwise the file would grow while a compaction lags behind
	}
	before := r.at.Revision
	r.at = model.LogPoint{Term: e.Term, Index: e.Index, Revision: r.db.kv.Rev(), Time: e.Read}
	if r.at.Revision > before && r.MinDeleted > 0 {
		r.noteDeletion(leased, request, result.Resp)
	}
	switch {
	case r.at.Revision > before && r.Watch:
		if err := r.watcher.add(r.at, request, result.Resp); err != nil {
			return err
		}
	case before == r.Revision && r.at.Revision == before && changesWithoutRevision(e):
		r.later = e.Index
	}
	if e.Revision == 0 {
		return nil
	}
	if e.Revision != r.at.Revision {
		return fmt.Errorf("the replay has revision %d at entry %d, but etcd had revision %d", r.at.Revision, e.Index, e.Revision)
	}
	r.result.Confirmed, r.result.Later = r.at, r.later
	r.result.Deletions, r.unconfirmed = append(r.result.Deletions, r.unconfirmed...), nil
	if r.Watch {
		return r.watcher.confirm()
	}
	return nil
}

// changesWithoutRevision reports whether an entry that has made no revision can have changed something.
func changesWithoutRevision(e logentry.Entry) bool {
	switch kindOf(e) {
	case "put", "delete_range", "txn", "compaction":
		return false
	}
	return Writes(e)
}

// saveIf writes the current data to the file Out, when the replay first reaches its target.
func (r *forwarding) saveIf(reached bool) error {
	if !reached || r.saved.Index != 0 {
		return nil
	}
	out, err := os.OpenFile(r.Out, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	cindex.UpdateConsistentIndexForce(r.db.be.BatchTx(), r.at.Index, r.at.Term)
	data, sum := r.db.be.Snapshot(), sha256.New()
	if _, err = data.WriteTo(io.MultiWriter(out, sum)); err == nil {
		_, err = out.Write(sum.Sum(nil))
	}
	r.saved = r.at
	return errors.Join(err, data.Close(), out.Close())
}
