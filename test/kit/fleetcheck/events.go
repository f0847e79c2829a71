package fleetcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// Watch checks the member list after each event of the groups. For example, an instance that enters
// service must be a voter. Violations returns the errors. Call Watch before the first group exists.
//
// A check can read the member list a little later than the event. The result is still right,
// because a new voter stays a voter for a while, and a removed member does not come back.
func (o *Observer) Watch() {
	o.watches = true
	judge := o.judge()
	o.Cloud.Subscribe(func(e fakeaws.Event) {
		judge(e)
		o.mu.Lock()
		defer o.mu.Unlock()
		o.checked++
	})
}

// upToDate returns an error if an event has not been checked yet. Settle waits for all checks.
// Otherwise the next fault could change the member list before a check reads it.
func (o *Observer) upToDate() error {
	n := len(o.Cloud.Events())
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.watches && o.checked < n {
		return fmt.Errorf("only %d of %d events are checked", o.checked, n)
	}
	return nil
}

// Violations returns errors that remain errors even if the fleet recovers: a second cluster, and a
// wrong member list at an event of a group (see Watch).
func (o *Observer) Violations() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return errors.Join(o.violations...)
}

// StopChecks ends the checks of events, so that a test can end all machines.
func (o *Observer) StopChecks() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.stopped = true
}

// Excuse allows an instance to end while its member is still in the member list. Use Excuse for an
// instance that has no agent, or too little time to leave.
func (o *Observer) Excuse(instance string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.excused == nil {
		o.excused = map[string]bool{}
	}
	o.excused[instance] = true
}

// isExcused reports whether an instance is allowed to end while its member is still in the member
// list. This is also allowed if the desired capacity is 0, because etcd cannot remove the last
// voter.
func (o *Observer) isExcused(instance string) bool {
	_, desired := o.allGroups()
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.excused[instance] || desired == 0
}

// judge returns a function that checks an event against the member list. Call the function once for
// each event, in the order of the events.
func (o *Observer) judge() func(fakeaws.Event) {
	notified := map[string]time.Time{} // when an instance got a termination notice or a Spot interruption notice
	timedOut := map[string]bool{}
	return func(e fakeaws.Event) {
		var ok func(Members) bool
		switch {
		case o.Excluded(e.Group):
			return
		case isTimeout(e):
			timedOut[e.Instance] = true
			return
		case e.Kind == fakeaws.Notice || e.Kind == fakeaws.SpotNotice:
			notified[e.Instance] = e.At
			return
		case e.Kind == fakeaws.EnteredPool: // the instance must return from the warm pool as a new member
			o.mu.Lock()
			defer o.mu.Unlock()
			delete(o.kept, e.Instance)
			return
		case e.Kind == fakeaws.InService:
			ok = func(m Members) bool {
				inst, _ := o.Cloud.Instance(e.Instance)
				return m.Votes(e.Instance) || !inst.NoticeAt.IsZero() // or the instance is already terminating
			}
		case e.Kind == fakeaws.BecameShuttingDown && !notified[e.Instance].IsZero() && !o.isExcused(e.Instance): // a machine that fails gets no notice, and the agents remove its member later
			ok = func(m Members) bool { return m[e.Instance] == nil && m[unstarted+e.Instance] == nil }
		default:
			return
		}
		err := o.CheckAt(e, ok)
		if since, leaves := notified[e.Instance]; leaves && timedOut[e.Instance] { // an overload can keep the agent from leaving in time
			err = result.During(since, e.At, err)
		}
		if err != nil {
			o.mu.Lock()
			defer o.mu.Unlock()
			if !o.stopped {
				o.violations = append(o.violations, err)
			}
		}
	}
}

// CheckAt reads the member list after an event, and passes the list to the function ok. If ok
// returns false, CheckAt returns an error.
func (o *Observer) CheckAt(e fakeaws.Event, ok func(Members) bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	var members Members
	err := Until(ctx, 200*time.Millisecond, "the member list", func(ctx context.Context) (err error) {
		o.mu.Lock()
		over := o.stopped
		o.mu.Unlock()
		if over {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		members, err = o.Members(ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("check the event %s of %s: %w", e.Kind, e.Instance, err)
	}
	if !ok(members) {
		return fmt.Errorf("the member list is wrong after the event %s of %s: %s", e.Kind, e.Instance, members)
	}
	return nil
}

// Since returns all events of the given kinds after event number n.
func (o *Observer) Since(n int, kinds ...fakeaws.EventKind) (found []fakeaws.Event) {
	for _, e := range o.Cloud.Events()[n:] {
		if slices.Contains(kinds, e.Kind) {
			found = append(found, e)
		}
	}
	return found
}

// isTimeout reports whether the event e is the timeout of a lifecycle hook.
func isTimeout(e fakeaws.Event) bool {
	return e.Kind == fakeaws.HookCompleted && strings.HasPrefix(e.By, "expired")
}

// CheckHooks returns an error for each lifecycle hook that is still open, has timed out or was
// abandoned. It reads only the events after event number n. The hooks of an instance are allowed to
// time out or to be abandoned if the function mayTimeOut returns true.
func (o *Observer) CheckHooks(n int, mayTimeOut func(instance string) bool) error {
	var errs []error
	open := map[string]time.Time{}
	for _, e := range o.Cloud.Events()[n:] {
		key := e.Instance + " " + e.Hook
		switch e.Kind {
		case fakeaws.HookOpened:
			open[key] = e.At
		case fakeaws.HookCancelled:
			delete(open, key)
		case fakeaws.HookCompleted:
			opened := cmp.Or(open[key], e.At) // the hook can be older than these events
			delete(open, key)
			if mayTimeOut != nil && mayTimeOut(e.Instance) {
				continue
			}
			switch {
			case isTimeout(e): // a hook that times out gets its default result, which can be ABANDON
				errs = append(errs, result.During(opened, e.At, fmt.Errorf("lifecycle hook %s of %s has timed out: %s", e.Hook, e.Instance, e.By)))
			case e.Result == fakeaws.Abandon:
				errs = append(errs, fmt.Errorf("lifecycle hook %s of %s was abandoned", e.Hook, e.Instance))
			}
		}
	}
	for key := range open {
		errs = append(errs, fmt.Errorf("lifecycle hook is still open: %s", key))
	}
	return errors.Join(errs...)
}
