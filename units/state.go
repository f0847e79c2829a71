package units

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"
)

// These are the values of LoadState and ActiveState that quorumd uses. systemd has further values.
const (
	LoadStateLoaded   = "loaded"
	LoadStateNotFound = "not-found"
	LoadStateMasked   = "masked"

	ActiveStateActive       = "active"
	ActiveStateActivating   = "activating" // also for an etcd without a leader, and for a unit before its automatic restart
	ActiveStateDeactivating = "deactivating"
	ActiveStateInactive     = "inactive"
	ActiveStateFailed       = "failed"

	// SubStateAutoRestart means that systemd restarts the unit after RestartSec. Since systemd 254,
	// the unit is first in the state "dead-before-auto-restart" or "failed-before-auto-restart".
	SubStateAutoRestart = "auto-restart"
)

// UnitState is the state of one service at one time. The states before and after a restart always
// differ, because each start has its own InvocationID.
type UnitState struct {
	Name        string
	LoadState   string // "loaded", "not-found", "masked", "bad-setting" ...
	ActiveState string // "active", "activating", "deactivating", "inactive", "failed" ...
	SubState    string // more detailed, depends on the unit type: "running", "start", "auto-restart", "dead" ...

	// Result is the result of the last run: "success", "exit-code", "signal", "timeout",
	// "protocol", "oom-kill" ...
	Result string

	// ExecMainStatus is the exit status of the last main process, or the number of the
	// signal that killed it, depending on Result. It is 0 while the process runs.
	ExecMainStatus int

	MainPID   int // 0 without a process
	NRestarts int // automatic restarts since the last manual start

	// InvocationID has 32 hex digits, and changes with every start. It identifies a run even if a
	// process id is reused.
	InvocationID string

	// StateChange is when SubState last changed, by the machine's wall clock. StateChange is zero
	// if SubState never changed.
	StateChange time.Time

	// Started is when the last main process began, by the same clock, or zero.
	Started time.Time

	// NeverActive reports whether no start of the unit has succeeded since the machine has booted.
	NeverActive bool

	// LastActive is when a start of the unit last succeeded, by the machine's wall clock at that moment. It is zero
	// if that is unknown, or if NeverActive is set.
	LastActive time.Time

	// ConditionResult is false if systemd skipped the last start because a Condition*= of
	// the unit was false. systemd reports such a start as successful.
	ConditionResult bool

	// ConditionStatus is the exit status of the last ExecCondition=, or 0 if it is unknown.
	ConditionStatus int

	// JobID is the id of the unit's running or queued job, or 0. etcd has a start job until it has
	// a leader.
	JobID uint32

	// StatusText is the last status that the service sent with sd_notify.
	StatusText string

	// MemoryLimit is the lowest of MemoryHigh=, MemoryMax= and MemoryLimit= in bytes, or 0 without a limit.
	MemoryLimit int64
}

// Stopped reports whether the unit is inactive or failed. A unit that waits for its automatic
// restart is not stopped. During a restart job, Stopped can be true for a moment, so also check
// JobID.
func (s UnitState) Stopped() bool {
	return (s.ActiveState == ActiveStateInactive || s.ActiveState == ActiveStateFailed) && !strings.HasSuffix(s.SubState, SubStateAutoRestart)
}

// Running reports whether the unit has a main process and is not stopping. An etcd that waits
// for a leader is running.
func (s UnitState) Running() bool {
	return s.MainPID != 0 && (s.ActiveState == ActiveStateActive || s.ActiveState == ActiveStateActivating)
}

// State reads the state of a unit. If the unit does not exist, LoadState is LoadStateNotFound.
func (c *Conn) State(ctx context.Context, unit string) (UnitState, error) {
	ctx, cancel := context.WithTimeout(ctx, c.opts.CallTimeout)
	defer cancel()
	s, err := c.session(ctx)
	if err != nil {
		return UnitState{}, fmt.Errorf("read state of %s: %w", unit, err)
	}
	// Read all properties in one call. Several calls could return a combination that never existed.
	props, err := s.properties(ctx, unit)
	if isNoSuchUnit(err) {
		return UnitState{Name: unit, LoadState: LoadStateNotFound, ActiveState: ActiveStateInactive, SubState: "dead"}, nil
	}
	if err != nil {
		return UnitState{}, fmt.Errorf("read state of %s: %w", unit, err)
	}
	st, err := parseState(unit, props)
	if err != nil {
		return UnitState{}, fmt.Errorf("read state of %s: %w", unit, err)
	}
	return st, nil
}

// properties reads all properties of a unit. go-systemd's own function copies each of them by reflection,
// which takes twice as long.
func (s *session) properties(ctx context.Context, unit string) (map[string]any, error) {
	call := s.calls.Object("org.freedesktop.systemd1", unitPath(unit)).CallWithContext(ctx, "org.freedesktop.DBus.Properties.GetAll", 0, "")
	if call.Err != nil {
		return nil, call.Err
	}
	if len(call.Body) == 1 {
		if variants, ok := call.Body[0].(map[string]dbus.Variant); ok {
			props := make(map[string]any, len(variants))
			for name, v := range variants {
				props[name] = v.Value()
			}
			return props, nil
		}
	}
	return nil, errors.New("systemd's response has no properties")
}

// StateIfActive is like [Conn.State], but for a unit that is not active, it reads only LoadState,
// ActiveState and SubState. That is much cheaper.
func (c *Conn) StateIfActive(ctx context.Context, unit string) (UnitState, error) {
	s, err := c.BriefState(ctx, unit)
	if s.ActiveState == ActiveStateActive {
		return c.State(ctx, unit)
	}
	return s, err
}

// BriefState is like [Conn.State], but reads only LoadState, ActiveState and SubState.
func (c *Conn) BriefState(ctx context.Context, unit string) (UnitState, error) {
	ctx, cancel := context.WithTimeout(ctx, c.opts.CallTimeout)
	defer cancel()
	s, err := c.session(ctx)
	if err != nil {
		return UnitState{}, fmt.Errorf("read state of %s: %w", unit, err)
	}
	rows, err := s.systemd.ListUnitsByNamesContext(ctx, []string{unit})
	if err != nil || len(rows) != 1 {
		return c.State(ctx, unit)
	}
	return UnitState{Name: unit, LoadState: rows[0].LoadState, ActiveState: rows[0].ActiveState, SubState: rows[0].SubState}, nil
}

// MainPID returns the main process of a service, or 0 if there is none. It is much cheaper than
// [Conn.State], which reads some hundred properties.
func (c *Conn) MainPID(ctx context.Context, unit string) (int, error) {
	var pid uint32
	err := c.callService(ctx, busCall{"org.freedesktop.systemd1", unitPath(unit), "org.freedesktop.DBus.Properties.Get", []any{"org.freedesktop.systemd1.Service", "MainPID"}}, &pid)
	if errors.As(err, new(dbus.Error)) { // for example, the unit does not exist, or is no service
		st, err := c.State(ctx, unit)
		return st.MainPID, err
	}
	if err != nil {
		return 0, fmt.Errorf("read main process of %s: %w", unit, err)
	}
	return int(pid), nil
}

// InvocationID reads only that field of [UnitState].
func (c *Conn) InvocationID(ctx context.Context, unit string) (string, error) {
	var id []byte
	err := c.callService(ctx, busCall{"org.freedesktop.systemd1", unitPath(unit), "org.freedesktop.DBus.Properties.Get", []any{"org.freedesktop.systemd1.Unit", "InvocationID"}}, &id)
	if err != nil {
		return "", fmt.Errorf("read invocation id of %s: %w", unit, err)
	}
	return hex.EncodeToString(id), nil
}

// Inactive returns which of these units are not active, each with the reason.
func (c *Conn) Inactive(ctx context.Context, units []string) ([]string, error) {
	var inactive []string
	for _, u := range units {
		st, err := c.BriefState(ctx, u)
		switch {
		case err != nil:
			return nil, err
		case st.LoadState == LoadStateNotFound:
			inactive = append(inactive, u+" does not exist")
		case st.ActiveState != ActiveStateActive:
			inactive = append(inactive, u+" is "+st.ActiveState)
		}
	}
	return inactive, nil
}

// parseState converts D-Bus properties. Only LoadState, ActiveState and SubState are required.
// Units other than services lack some of the other properties, such as MainPID.
func parseState(unit string, props map[string]any) (UnitState, error) {
	st := UnitState{Name: unit}
	for _, f := range []struct {
		property string
		into     *string
	}{{"LoadState", &st.LoadState}, {"ActiveState", &st.ActiveState}, {"SubState", &st.SubState}} {
		v, ok := props[f.property].(string)
		if !ok {
			return UnitState{}, fmt.Errorf("property %s is missing or not a string", f.property)
		}
		*f.into = v
	}
	st.Result, _ = props["Result"].(string)
	st.StatusText, _ = props["StatusText"].(string)
	st.ConditionResult, _ = props["ConditionResult"].(bool)
	st.ConditionStatus = conditionStatus(props)
	if v, ok := props["ExecMainStatus"].(int32); ok {
		st.ExecMainStatus = int(v)
	}
	if v, ok := props["MainPID"].(uint32); ok {
		st.MainPID = int(v)
	}
	if v, ok := props["NRestarts"].(uint32); ok {
		st.NRestarts = int(v)
	}
	if v, ok := props["InvocationID"].([]byte); ok {
		st.InvocationID = hex.EncodeToString(v)
	}
	if v, ok := props["StateChangeTimestamp"].(uint64); ok && v != 0 {
		st.StateChange = time.UnixMicro(int64(v)).UTC()
	}
	if v, ok := props["ExecMainStartTimestamp"].(uint64); ok && v != 0 {
		st.Started = time.UnixMicro(int64(v)).UTC()
	}
	if v, ok := props["ActiveEnterTimestamp"].(uint64); ok {
		st.NeverActive = v == 0
		if v != 0 {
			st.LastActive = time.UnixMicro(int64(v)).UTC()
		}
	}
	for _, name := range []string{"MemoryHigh", "MemoryMax", "MemoryLimit"} {
		v, _ := props[name].(uint64)
		if limit := int64(v); limit > 0 { // infinity becomes -1
			st.MemoryLimit = min(limit, cmp.Or(st.MemoryLimit, limit))
		}
	}
	if v, ok := props["Job"].([]any); ok && len(v) == 2 { // D-Bus type (uo): the id and the path of the job
		st.JobID, _ = v[0].(uint32)
	}
	return st, nil
}

func isNoSuchUnit(err error) bool {
	var derr dbus.Error
	return errors.As(err, &derr) && derr.Name == "org.freedesktop.systemd1.NoSuchUnit"
}
