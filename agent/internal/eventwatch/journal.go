package eventwatch

import (
	"context"
	"log/slog"
	"time"

	"github.com/quorumd/quorumd/agent/internal/events"
)

// logEnded logs the events that had not ended in an earlier list.
func (r *Recorder) logEnded(earlier events.List) {
	for _, e := range r.state.Events {
		if e.Kind == events.Outage || !r.hasEndedInOwnTime(e) {
			continue
		}
		if was, known := earlier.Find(e); !known || was.IsRunning() {
			r.logEvent(e)
		}
	}
}

// logOutages waits until the nodes have merged their accounts, so that all journals have the same id and length.
// They merge them in etcd, so the next outage prolongs that wait.
func (r *Recorder) logOutages() {
	if since := r.service.since; since.IsZero() || r.v.Now.Sub(since) < reportWithin {
		return
	}
	m := &r.state.Memory
	for _, e := range r.outages {
		if e.Time.Before(m.LoggedOutage) || !e.Ended.After(m.LoggedOutage) || !r.hasEndedInOwnTime(e) {
			continue
		}
		if r.v.Now.Sub(e.Ended) >= reportWithin {
			r.logEvent(e)
			m.LoggedOutage = e.Ended
		}
	}
}

func (r *Recorder) hasEndedInOwnTime(e events.Event) bool {
	since := r.state.Memory.Since
	return !e.IsRunning() && !since.IsZero() && !e.Ended.Before(since)
}

func (r *Recorder) logEvent(e events.Event) {
	level := slog.LevelInfo
	if e.IsTrouble() {
		level = slog.LevelWarn
	}
	r.log.Log(context.Background(), level, "event", "event", e.Kind, "node", e.Subject(), "cause", e.Cause, "outcome", e.Outcome,
		"began", e.Time.Format(time.RFC3339), "seconds", e.Took(e.Ended).Seconds(), "detail", e.Details(), "event_id", e.ID)
}
