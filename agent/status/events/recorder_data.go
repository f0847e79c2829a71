package events

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// This file has the events after which data can be missing: recoveries, restores, and data that went back.

func (r *Recorder) watchData() {
	for _, b := range r.v.Breaks {
		e := newEvent(Loss, Beginning{Time: b.Before.Time, Node: r.v.Self.Instance, Cause: DataWentBack,
			Detail: "etcd had " + b.Before.String() + ", and then older or no data"})
		if e.Time.Unix() > 0 {
			r.addOnce(ended(e, b.Seen, Done, ""))
		}
	}
	if r.v.Members.Known() {
		for _, report := range r.v.Members.Value.Reports {
			r.watchReport(report)
		}
	}
}

func (r *Recorder) watchReport(report model.RecoveryReport) {
	e := Event{ID: NewID(Recovery, report.Lost.String()), Kind: Recovery, Beginning: Beginning{Time: report.Done, Node: report.Node}}
	if own := r.record().Recovery; own != nil && own.Lost == report.Lost && !own.Open() {
		e.Time, e.Node, e.Cause = own.Done.Truncate(time.Second), r.v.Self.Instance, causeOfRecovery(own) // the report has whole seconds
	} else if !r.hasLasted(e.ID) || report.Done.Unix() <= 0 {
		return
	} else if report.Final && report.Node != "" {
		e.Cause = AllWritesKept
	}
	result := report.Text
	if !report.Accepted.IsZero() {
		result = "accepted by an operator at " + report.Accepted.UTC().Format(time.RFC3339) + "; " + result
	}
	if r.isNew(result) {
		r.add(ended(e, e.Time, Done, result))
	}
}

func causeOfRecovery(rec *model.Recovery) Cause {
	switch {
	case rec.Snapshot.Final:
		return FinalBackup
	case rec.IsWhole():
		return AllWritesKept
	case rec.WithoutSurvivor():
		return AllMembersLost
	}
	return QuorumLost
}

// RestoredData describes the work of quorumd restore.
type RestoredData struct {
	Cluster model.ClusterID
	At      time.Time
	Detail  string
	// StoppedAgent is false next to an owner of etcd.
	StoppedAgent bool
	// LastWrite is the time of the data if it replaces a cluster, and otherwise zero.
	LastWrite time.Time
}

// Restored records that a cluster serves which an operator has restored on this node. It can be repeated.
func (r *Recorder) Restored(data RestoredData) {
	r.update(func() {
		at := model.FirstOf(data.At, r.v.Now) // the clock can have been ahead
		e := r.own(Restore, at, Operator, data.Detail)
		e.ID = NewID(Restore, data.Cluster.String())
		if _, known := r.state.Events.Find(e); known {
			return
		}
		r.add(ended(e, at, Done, "the new cluster is "+data.Cluster.String()))
		b, result := Beginning{Time: r.before.Stopped, Cause: Operator}, stoppedForRestore
		if servedOld := r.before.HasServed && r.before.Cluster != data.Cluster; !servedOld || b.Time.IsZero() {
			if data.LastWrite.IsZero() {
				return
			}
			b, result = Beginning{Time: r.lastSignOfLife(data.LastWrite, at), Cause: AllMembersLost, Detail: noneLeft}, ""
		}
		if back := cmp.Or(r.service.since, r.v.Now); data.StoppedAgent && b.Time.Before(back) {
			r.add(ended(newEvent(Outage, b), back, Done, result))
		}
	})
}

// Tested records a test of a restore. It can be repeated, on any node.
func (r *Recorder) Tested(t model.RestoreTest) {
	outcome := map[model.TestVerdict]Outcome{model.TestPassed: Done, model.TestFailed: Failed, model.TestNotRun: Canceled}[t.Verdict]
	e := newEvent(RestoreTest, Beginning{Time: t.Time, Node: t.Node, Cause: Schedule, Detail: t.Range()})
	r.update(func() { r.add(ended(e, t.Ended(), outcome, t.Finding())) })
}

func (r *Recorder) wasReplacedSince(t time.Time) bool {
	return slices.ContainsFunc(r.state.Events, func(e Event) bool {
		return (e.Kind == Recovery || e.Kind == Restore) && e.Time.After(t) && !r.isAhead(e.Time)
	})
}
