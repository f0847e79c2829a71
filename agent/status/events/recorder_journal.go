package events

import (
	"context"
	"log/slog"
	"time"
)

// logEnded logs the events that were not complete in an earlier list.
func (r *Recorder) logEnded(earlier List) {
	for _, e := range r.state.Events {
		if !e.IsComplete() || !r.hasEndedInOwnTime(e) {
			continue
		}
		if was, known := earlier.Find(e); !known || !was.IsComplete() {
			r.logEvent(e)
		}
	}
}

// settle waits until no other account has replaced this one for a while, so that all journals get the same id.
// The nodes merge their accounts in etcd, so the wait begins again after the next outage.
func (r *Recorder) settle() {
	if r.service.since.IsZero() {
		return
	}
	for _, e := range r.unsettled {
		if e.Settled = r.hasLasted(e.ID); e.Settled {
			r.add(e)
		}
	}
}

func (r *Recorder) hasEndedInOwnTime(e Event) bool {
	since := r.state.Memory.Since
	return !since.IsZero() && !e.Ended.Before(since)
}

func (r *Recorder) logEvent(e Event) {
	level := slog.LevelInfo
	if e.IsTrouble() {
		level = slog.LevelWarn
	}
	r.log.Log(context.Background(), level, "event", "event", e.Kind, "node", e.Subject(), "cause", e.Cause, "outcome", e.Outcome,
		"began", e.Time.Format(time.RFC3339), "seconds", e.Took(e.Ended).Seconds(), "detail", e.Details(), "event_id", e.ID)
}
