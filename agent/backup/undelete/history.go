package undelete

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/etcd/keychange"
	"github.com/quorumd/quorumd/agent/model"
)

// HistoryQuery selects the changes.
type HistoryQuery struct {
	Patterns []keychange.Pattern
	// Since is zero for the whole log.
	Since  time.Time
	Values bool
}

// The kinds of rows.
const (
	// Existed is the version that a change has replaced, if no earlier row shows it. Its time and user are unknown.
	Existed = "existed"
	Created = "created"
	Changed = "changed"
	// Marked is a write of an object that Kubernetes is deleting.
	Marked  = "marked"
	Deleted = "deleted"
	// Expired is a deletion at the end of the key's lease.
	Expired = "expired"
)

// HistoryRow is one change of a key.
type HistoryRow struct {
	Time time.Time `json:"time,omitzero"`
	// NotBefore is set if Time is only an estimate. The change was then between the two.
	NotBefore time.Time       `json:"not_before,omitzero"`
	Cluster   model.ClusterID `json:"cluster"`
	Revision  int64           `json:"revision"`
	User      string          `json:"user"`
	Change    string          `json:"change"`
	// History is the number of the history, from 1 on, if the cluster has several. Otherwise it is 0.
	History int `json:"history,omitempty"`
	// Key is the pattern that matches only this key.
	Key  keychange.Pattern `json:"key"`
	Size int64             `json:"size"`
	// Lease is the id of the key's lease, as etcdctl prints it. HadLease is about the version that the change has ended.
	Lease    string `json:"lease,omitempty"`
	HadLease bool   `json:"-"`
	// Value is nil for a deletion, and without HistoryQuery.Values.
	Value []byte `json:"value,omitzero"`
	// Run is the run of quorumd backup undelete that has made the change, or empty.
	Run keychange.Run `json:"undelete_run,omitempty"`
}

// IsDeletion reports whether the key does not exist after the change.
func (r HistoryRow) IsDeletion() bool { return r.Change == Deleted || r.Change == Expired }

// IsUpdate reports whether the change has replaced a value.
func (r HistoryRow) IsUpdate() bool { return r.Change == Changed || r.Change == Marked }

// reader is the state of a query.
type reader struct {
	HistoryQuery
	visit  func(HistoryRow) error
	values *os.File
	// shown has the revision in the last row of each key that exists.
	shown map[string]int64
	// history is that of the last row.
	history int
}

// Read calls visit for each row, until an error. It returns the parts of the search that it could not read.
func (q HistoryQuery) Read(ctx context.Context, p replay.Replayer, s replay.Search, visit func(HistoryRow) error) (unread replay.Unread, err error) {
	r := &reader{HistoryQuery: q, visit: visit, shown: map[string]int64{}}
	selected := keychange.Selection{Keys: keychange.Filter{Match: q.Patterns}, Writes: true, Brief: true, KeepAll: q.Values}
	if q.Values {
		if r.values, err = p.Temp(0); err != nil {
			return nil, err
		}
		defer r.values.Close() // ignore the error, because the content is no longer needed
		selected.Values = replay.Path(r.values)
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	unread, err = p.Changes(ctx, s, selected, func(c replay.Change) {
		for _, e := range c.Events {
			if ctx.Err() == nil && !c.Time.Before(q.Since) {
				if err := r.add(c, e); err != nil {
					stop(err)
				}
			}
		}
	})
	return unread, cmp.Or(context.Cause(ctx), err)
}

func (r *reader) add(c replay.Change, e keychange.Event) error {
	if c.History != r.history {
		r.history = c.History
		clear(r.shown)
	}
	name := string(e.Key)
	key := keychange.Pattern{name}
	if e.Before != nil && r.shown[name] != e.Before.Revision {
		if err := r.show(HistoryRow{Cluster: c.Cluster, Revision: e.Before.Revision, Change: Existed, Key: key}, e.Before); err != nil {
			return err
		}
	}
	if delete(r.shown, name); e.After != nil {
		r.shown[name] = c.Revision
	}
	hadLease := e.Before != nil && e.Before.Lease != 0
	return r.show(HistoryRow{HadLease: hadLease, Time: c.Time, NotBefore: c.NotBefore, Cluster: c.Cluster, Revision: c.Revision, User: c.User, Change: kindOf(c, e), Key: key, Run: c.Run}, e.After)
}

func kindOf(c replay.Change, e keychange.Event) string {
	switch {
	case e.After == nil && c.Lease != "":
		return Expired
	case e.After == nil:
		return Deleted
	case e.Before == nil:
		return Created
	case e.After.Object.IsMarked():
		return Marked
	}
	return Changed
}

func (r *reader) show(row HistoryRow, v *keychange.Version) (err error) {
	if row.History = r.history; v != nil {
		if v.Lease != 0 {
			row.Lease = fmt.Sprintf("%016x", v.Lease)
		}
		if row.Size = v.Size; r.Values {
			row.Value, err = v.Value(r.values)
		}
	}
	if err != nil {
		return err
	}
	return r.visit(row)
}
