package units

import (
	"context"
	"fmt"

	sddbus "github.com/coreos/go-systemd/v22/dbus"
)

// jobMode is systemd's mode for new jobs. With "replace", a new job replaces a queued job. If etcd
// has no leader, its start job never finishes, so a restart must replace that job.
const jobMode = "replace"

// call runs one D-Bus call with the call timeout. verb is the start of the error message, for
// example "start etcd.service".
func (c *Conn) call(ctx context.Context, verb string, f func(context.Context, *sddbus.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.opts.CallTimeout)
	defer cancel()
	s, err := c.session(ctx)
	if err == nil {
		err = f(ctx, s.systemd)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", verb, err)
	}
	return nil
}

// Enable makes the unit start at boot.
func (c *Conn) Enable(ctx context.Context, unit string) error {
	err := c.call(ctx, "enable "+unit, func(ctx context.Context, s *sddbus.Conn) error {
		_, _, err := s.EnableUnitFilesContext(ctx, []string{unit}, false, false)
		return err
	})
	if err != nil {
		return err
	}
	return c.Reload(ctx)
}

// Disable keeps a unit from starting at boot, and reloads systemd.
func (c *Conn) Disable(ctx context.Context, unit string) error {
	err := c.call(ctx, "disable "+unit, func(ctx context.Context, s *sddbus.Conn) error {
		_, err := s.DisableUnitFilesContext(ctx, []string{unit}, false)
		return err
	})
	if err != nil {
		return err
	}
	return c.Reload(ctx)
}

// Start queues a start job for the unit and returns when systemd has accepted it. It does not wait
// for the job, because etcd's start job ends only when the member has a leader. If a Condition*=
// prevented the start, UnitState.ConditionResult is false.
func (c *Conn) Start(ctx context.Context, unit string) error {
	return c.call(ctx, "start "+unit, func(ctx context.Context, s *sddbus.Conn) error {
		_, err := s.StartUnitContext(ctx, unit, jobMode, nil)
		return err
	})
}

// Restart queues a restart job for the unit and returns when systemd has accepted it. It also
// starts a stopped unit.
func (c *Conn) Restart(ctx context.Context, unit string) error {
	return c.call(ctx, "restart "+unit, func(ctx context.Context, s *sddbus.Conn) error {
		_, err := s.RestartUnitContext(ctx, unit, jobMode, nil)
		return err
	})
}

// Stop stops the unit. It returns when no process of the unit runs and systemd will not restart the
// unit. It returns nil if the unit does not exist. If ctx ends first, the stop job stays queued.
func (c *Conn) Stop(ctx context.Context, unit string) error {
	sub, release := c.listen(unitPath(unit))
	defer release()
	var job int
	err := c.call(ctx, "stop "+unit, func(ctx context.Context, s *sddbus.Conn) (err error) {
		job, err = s.StopUnitContext(ctx, unit, jobMode, nil)
		if isNoSuchUnit(err) {
			err = nil
		}
		return err
	})
	if err != nil {
		return err
	}
	for {
		// Ignore errors until ctx ends. The job stays queued while the bus is disconnected.
		st, err := c.State(ctx, unit)
		if err == nil && st.Stopped() && (st.JobID == 0 || int(st.JobID) != job) {
			return nil
		}
		if _, werr := c.pause(ctx, sub); werr != nil {
			if err == nil {
				err = fmt.Errorf("%w while the unit is %s (%s)", werr, st.ActiveState, st.SubState)
			}
			return fmt.Errorf("wait for %s to stop: %w", unit, err)
		}
	}
}

// ResetFailed makes a failed unit inactive and resets its start rate limit. It returns nil if
// the unit is not loaded.
func (c *Conn) ResetFailed(ctx context.Context, unit string) error {
	return c.call(ctx, "reset failed state of "+unit, func(ctx context.Context, s *sddbus.Conn) error {
		err := s.ResetFailedUnitContext(ctx, unit)
		if isNoSuchUnit(err) {
			return nil
		}
		return err
	})
}

// Reload makes systemd read all unit files and drop-ins again (daemon-reload), and returns when
// systemd has finished.
func (c *Conn) Reload(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 9*c.opts.CallTimeout)
	defer cancel()
	s, err := c.session(ctx)
	if err == nil {
		err = s.systemd.ReloadContext(ctx)
	}
	if err != nil {
		return fmt.Errorf("reload systemd: %w", err)
	}
	return nil
}
