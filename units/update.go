package units

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/quorumd/quorumd/agent/model"
)

// D-Bus names and unit of Flatcar's update service.
const (
	updateName      = "com.coreos.update1"
	updatePath      = dbus.ObjectPath("/com/coreos/update1")
	updateInterface = "com.coreos.update1.Manager"
	updateUnit      = "update-engine.service"
)

// UpdateNeedReboot is the value of UpdateStatus.Operation while an installed update requires a
// reboot.
const UpdateNeedReboot = "UPDATE_STATUS_UPDATED_NEED_REBOOT"

// ErrNoService means that a D-Bus service, such as update_engine, does not exist on this machine or
// does not run.
var ErrNoService = errors.New("service is not on the bus")

// UpdateStatus is the status of Flatcar's update_engine.
type UpdateStatus struct {
	// LastChecked is when update_engine last checked for updates, or zero.
	LastChecked time.Time
	// Progress is the progress of the current operation, from 0 to 1.
	Progress float64
	// Operation is for example UPDATE_STATUS_IDLE or UPDATE_STATUS_DOWNLOADING.
	Operation string
	// NewVersion is the version of the update. NewSize is the size of the update in bytes.
	NewVersion string
	NewSize    int64
}

// NeedsReboot reports whether an installed update requires a reboot.
func (s UpdateStatus) NeedsReboot() bool { return s.Operation == UpdateNeedReboot }

// UpdateStatus reads the status of update_engine. It returns [ErrNoService] if update_engine does
// not run. It never starts update_engine.
func (c *Conn) UpdateStatus(ctx context.Context) (UpdateStatus, error) {
	var st UpdateStatus
	var checked int64
	err := c.callService(ctx, busCall{updateName, updatePath, updateInterface + ".GetStatus", nil},
		&checked, &st.Progress, &st.Operation, &st.NewVersion, &st.NewSize)
	if err != nil {
		return UpdateStatus{}, fmt.Errorf("read status of update_engine: %w", err)
	}
	if checked != 0 {
		st.LastChecked = time.Unix(checked, 0).UTC()
	}
	return st, nil
}

// WatchUpdates calls report with update_engine's status: immediately, after each possible change,
// and at least every Options.Reread. If update_engine does not run, report gets [ErrNoService]. See
// [Conn.Watch] for when WatchUpdates returns.
func (c *Conn) WatchUpdates(ctx context.Context, report func(UpdateStatus, error)) error {
	return watch(ctx, c, updatePath, report, func(ctx context.Context, _ bool) (UpdateStatus, error) { return c.UpdateStatus(ctx) })
}

// WatchUpdateReboot is like [Conn.WatchUpdates], but reports whether an installed update requires a
// reboot. If update_engine is not installed, no reboot is required. If it is installed but does not
// run, report gets an error, because an earlier update possibly still requires a reboot.
//
// After a restart, update_engine still requires the reboot, but has lost the update's version. The
// update then keeps the id that was reported before, or has none.
func (c *Conn) WatchUpdateReboot(ctx context.Context, report func(model.RebootSignal, error)) error {
	var last model.RebootSignal
	return c.WatchUpdates(ctx, func(s UpdateStatus, err error) {
		if isZeroVersion(s.NewVersion) {
			s.NewVersion = last.ID
		}
		signal, err := c.updateReboot(ctx, s, err)
		if err == nil {
			last = signal
		}
		report(signal, err)
	})
}

// isZeroVersion reports whether a version has only zeros, such as 0.0.0, and so names no update.
func isZeroVersion(version string) bool { return strings.Trim(version, "0.") == "" }

func (c *Conn) updateReboot(ctx context.Context, s UpdateStatus, err error) (model.RebootSignal, error) {
	if errors.Is(err, ErrNoService) {
		if st, uerr := c.StateIfActive(ctx, updateUnit); uerr == nil && st.LoadState == LoadStateNotFound {
			return model.RebootSignal{}, nil
		}
	}
	if err != nil || !s.NeedsReboot() {
		return model.RebootSignal{}, err
	}
	return model.RebootSignal{Required: true, ID: s.NewVersion, Why: strings.TrimSpace("update " + s.NewVersion)}, nil
}

// busCall is a method call to a service other than systemd.
type busCall struct {
	name   string
	path   dbus.ObjectPath
	method string
	args   []any
}

// callService makes one call within the call timeout and stores the response in result. It does not
// start the service.
func (c *Conn) callService(ctx context.Context, q busCall, result ...any) error {
	ctx, cancel := context.WithTimeout(ctx, c.opts.CallTimeout)
	defer cancel()
	s, err := c.session(ctx)
	if err != nil {
		return err
	}
	err = s.calls.Object(q.name, q.path).CallWithContext(ctx, q.method, dbus.FlagNoAutoStart, q.args...).Store(result...)
	var derr dbus.Error
	if errors.As(err, &derr) {
		switch derr.Name {
		case "org.freedesktop.DBus.Error.ServiceUnknown", "org.freedesktop.DBus.Error.NameHasNoOwner":
			return ErrNoService
		}
	}
	return err
}
