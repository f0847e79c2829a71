package units

import (
	"context"
	"errors"
	"fmt"
	"time"

	sddbus "github.com/coreos/go-systemd/v22/dbus"
	"github.com/godbus/dbus/v5"
)

const (
	managerInterface = "org.freedesktop.systemd1.Manager"
	managerPath      = dbus.ObjectPath("/org/freedesktop/systemd1")
	unitPathPrefix   = "/org/freedesktop/systemd1/unit/"
)

// subscription tells one waiting call, for example of Watch, that a D-Bus object has possibly
// changed. After each value in poke, the call must read the object again. One value can stand for
// several changes.
type subscription struct {
	path dbus.ObjectPath
	poke chan struct{} // capacity 1
}

func (s *subscription) wake() {
	select {
	case s.poke <- struct{}{}:
	default: // the next read also sees this change
	}
}

func unitPath(unit string) dbus.ObjectPath {
	return dbus.ObjectPath(unitPathPrefix + sddbus.PathBusEscape(unit))
}

// listen subscribes to the changes of a D-Bus object. The caller must read the object after each
// value in sub.poke. The first value arrives when the subscription is active, so the caller also
// sees earlier changes.
func (c *Conn) listen(path dbus.ObjectPath) (sub *subscription, release func()) {
	sub = &subscription{path: path, poke: make(chan struct{}, 1)}
	c.mu.Lock()
	set := c.subs[sub.path]
	if set == nil {
		set = map[*subscription]struct{}{}
		c.subs[sub.path] = set
	}
	set[sub] = struct{}{}
	c.mu.Unlock()
	c.notifyRun()
	return sub, func() {
		c.mu.Lock()
		delete(set, sub)
		if len(set) == 0 {
			delete(c.subs, sub.path)
		}
		c.mu.Unlock()
		c.notifyRun()
	}
}

// notifyRun tells the goroutine of run that subs has changed.
func (c *Conn) notifyRun() {
	select {
	case c.subsChanged <- struct{}{}:
	default:
	}
}

// serve distributes the session's signals until the session or connCtx ends.
func (c *Conn) serve(connCtx context.Context, s *session) error {
	if err := c.updateMatches(connCtx, s); err != nil {
		return err
	}
	c.wake("") // signals were possibly lost while the connection was down
	for {
		select {
		case <-connCtx.Done():
			return connCtx.Err()
		case <-s.calls.Context().Done():
			return errors.New("call connection ended")
		case <-c.subsChanged:
			if err := c.updateMatches(connCtx, s); err != nil {
				return err
			}
		case sig, ok := <-s.signals:
			if !ok {
				return errors.New("signal connection ended")
			}
			c.route(sig)
		}
	}
}

// route wakes the subscriptions to the object whose change a signal reports.
func (c *Conn) route(sig *dbus.Signal) {
	switch sig.Name {
	case "org.freedesktop.DBus.Properties.PropertiesChanged":
		c.wake(sig.Path)
	case managerInterface + ".JobRemoved": // with the arguments id, job, unit, result
		if len(sig.Body) >= 3 {
			if unit, ok := sig.Body[2].(string); ok {
				c.wake(unitPath(unit))
			}
		}
	case managerInterface + ".Reloading":
		c.wake("") // units were possibly added or removed
	case "org.freedesktop.DBus.NameOwnerChanged":
		c.wake("") // a service started or stopped
	default:
		c.wake(sig.Path)
	}
}

// wake wakes the subscriptions to one object, or all subscriptions if path is empty.
func (c *Conn) wake(path dbus.ObjectPath) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for p, set := range c.subs {
		if path == "" || p == path {
			for sub := range set {
				sub.wake()
			}
		}
	}
}

// updateMatches tells the bus to send the signals of the objects in c.subs, and of no others. Only
// the goroutine of the method run calls it.
func (c *Conn) updateMatches(connCtx context.Context, s *session) error {
	c.mu.Lock()
	var add, drop []dbus.ObjectPath
	for p := range c.subs {
		if !s.matched[p] {
			add = append(add, p)
		}
	}
	for p := range s.matched {
		if c.subs[p] == nil {
			drop = append(drop, p)
		}
	}
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(connCtx, c.opts.CallTimeout)
	defer cancel()
	for _, p := range drop {
		for _, match := range matchesOf(p) {
			if err := s.events.RemoveMatchSignalContext(ctx, match...); err != nil {
				return fmt.Errorf("unsubscribe from %s: %w", p, err)
			}
		}
		delete(s.matched, p)
	}
	for _, p := range add {
		for _, match := range matchesOf(p) {
			if err := s.events.AddMatchSignalContext(ctx, match...); err != nil {
				return fmt.Errorf("subscribe to %s: %w", p, err)
			}
		}
		s.matched[p] = true
		c.wake(p)
	}
	return nil
}

// matchesOf returns the match rules for the changes of an object. The object is a systemd unit, or
// the object of another service, see [updatePath] and [loginPath].
func matchesOf(path dbus.ObjectPath) [][]dbus.MatchOption {
	switch path {
	case updatePath:
		return append(ownerMatch(updateName), []dbus.MatchOption{dbus.WithMatchObjectPath(path), dbus.WithMatchInterface(updateInterface)})
	case loginPath:
		return append(ownerMatch(loginName), []dbus.MatchOption{dbus.WithMatchObjectPath(path), dbus.WithMatchInterface(loginInterface)})
	}
	return [][]dbus.MatchOption{{
		dbus.WithMatchInterface("org.freedesktop.DBus.Properties"),
		dbus.WithMatchMember("PropertiesChanged"),
		dbus.WithMatchObjectPath(path),
	}}
}

// ownerMatch returns the match rule for the signal that a service has started or stopped.
func ownerMatch(name string) [][]dbus.MatchOption {
	return [][]dbus.MatchOption{{
		dbus.WithMatchSender("org.freedesktop.DBus"),
		dbus.WithMatchInterface("org.freedesktop.DBus"),
		dbus.WithMatchMember("NameOwnerChanged"),
		dbus.WithMatchArg(0, name),
	}}
}

// subscribe makes systemd send signals. It also adds a match rule for Reloading. go-systemd has
// already added the rule for JobRemoved.
func (s *session) subscribe(ctx context.Context) error {
	err := s.events.AddMatchSignalContext(ctx,
		dbus.WithMatchInterface(managerInterface), dbus.WithMatchMember("Reloading"))
	if err != nil {
		return fmt.Errorf("add match: %w", err)
	}
	systemd := s.events.Object("org.freedesktop.systemd1", managerPath)
	if err := systemd.CallWithContext(ctx, managerInterface+".Subscribe", 0).Store(); err != nil {
		return fmt.Errorf("subscribe: %w", err)
	}
	return nil
}

// Watch calls report with the state of the unit: immediately, after each change, and at least every
// Options.Reread. So report can get the same state several times. Watch can skip a state between
// two quick changes, but never the last state.
//
// If Watch cannot read the state, report gets an error. While the bus is disconnected, report gets
// the error only after Options.CallTimeout. Watch returns ctx's error when ctx ends, or ErrClosed
// when the Conn is closed.
func (c *Conn) Watch(ctx context.Context, unit string, report func(UnitState, error)) error {
	var last UnitState
	return watch(ctx, c, unitPath(unit), report, func(ctx context.Context, signaled bool) (_ UnitState, err error) {
		if signaled || !c.staysActive(ctx, last) {
			last, err = c.State(ctx, unit)
		}
		return last, err
	})
}

// staysActive reports whether an active unit without a job has not changed its state since a read. It reads one
// property in place of some hundred.
func (c *Conn) staysActive(ctx context.Context, was UnitState) bool {
	if was.ActiveState != ActiveStateActive || was.JobID != 0 {
		return false
	}
	var changed uint64
	err := c.callService(ctx, busCall{"org.freedesktop.systemd1", unitPath(was.Name), "org.freedesktop.DBus.Properties.Get",
		[]any{"org.freedesktop.systemd1.Unit", "StateChangeTimestamp"}}, &changed)
	return err == nil && time.UnixMicro(int64(changed)).Equal(was.StateChange)
}

// watch reads an object after each signal and periodically, see [Conn.Watch].
func watch[T any](ctx context.Context, c *Conn, path dbus.ObjectPath, report func(T, error), read func(ctx context.Context, signaled bool) (T, error)) error {
	sub, release := c.listen(path)
	defer release()
	for signaled := true; ; {
		v, err := read(ctx, signaled)
		if errors.Is(err, ErrClosed) {
			return ErrClosed
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		report(v, err)
		if signaled, err = c.pause(ctx, sub); err != nil {
			return err
		}
	}
}

// pause returns when the object has possibly changed, or when the next periodic read is due.
func (c *Conn) pause(ctx context.Context, sub *subscription) (signaled bool, _ error) {
	left := c.opts.Reread
	if !c.opts.Origin.IsZero() {
		left -= time.Since(c.opts.Origin) % left
	}
	timer := time.NewTimer(left)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false, ctx.Err()
	case <-c.done:
		return false, ErrClosed
	case <-sub.poke:
		return true, nil
	case <-timer.C:
		return false, nil
	}
}
