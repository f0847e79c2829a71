package etcdunit

import (
	"context"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units"
)

const (
	// failuresInARow is how often etcd must fail until it counts as failing. With quorumd's units,
	// that takes 20 seconds.
	failuresInARow = 3
	// failuresExpire is the time without a failure after which the count starts again. It is longer
	// than an attempt that waits for a timeout, and the pause after it.
	failuresExpire = 90 * time.Second
)

// unitFailures counts the failed runs of etcd's unit. systemd's own count does not help, because it
// includes failures of months ago, and each start by the agent resets it. The zero value is ready.
type unitFailures struct {
	mu    sync.Mutex
	seen  bool // whether observe has been called
	count int
	run   string    // the id of the last failed run
	at    time.Time // when the unit was last seen as failed
	cause string
}

// observe takes a state of the unit, and returns why the unit keeps failing, or "" if it does not.
// The result stays the same during the next attempt, so that the warning does not come and go.
func (f *unitFailures) observe(s units.UnitState, now time.Time) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Sub(f.at) > failuresExpire {
		f.count = 0
	}
	if s.Failed() || s.SetupFailed() || s.Refused() {
		switch {
		case s.SetupFailed():
			f.count = failuresInARow // systemd makes no further attempt
		case !f.seen && s.Failed(): // quorumd doctor has no earlier observations
			f.count = s.NRestarts + 1
		case s.InvocationID != f.run:
			f.count++
		}
		f.run, f.at, f.cause = s.InvocationID, now, s.Cause()
	}
	f.seen = true
	if f.count < failuresInARow || s.ActiveState == units.ActiveStateActive {
		return ""
	}
	return f.cause
}

// forget starts the count again, because the agent has stopped etcd.
func (f *unitFailures) forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count = 0
}

// Download returns the state of the download of etcd's image. Without the unit, or if an operator
// has stopped it, no download is pending, and etcd's own unit gets the image.
func (u *Unit) Download(ctx context.Context) model.Download {
	s, err := u.Conn.BriefState(ctx, units.ImageUnit)
	if err == nil && s.LoadState != units.LoadStateNotFound && s.SubState != "exited" {
		s, err = u.Conn.State(ctx, units.ImageUnit)
	}
	switch {
	case err != nil:
		// Return no error, because this unit must not keep the agent from managing a member.
		return model.Download{Pending: true}
	case s.SubState == "exited", s.Stopped() && s.JobID == 0:
		return model.Download{}
	}
	return model.Download{Pending: true, Failing: s.Failed() || s.NRestarts > 0}
}

// Downloaded reports whether the unit that downloads etcd's image has succeeded.
func (u *Unit) Downloaded(ctx context.Context) bool {
	s, err := u.Conn.BriefState(ctx, units.ImageUnit)
	return err == nil && s.SubState == "exited"
}
