package units

import (
	"context"
	"fmt"
	"time"

	"github.com/godbus/dbus/v5"
)

// Schedule says when a timer starts its service.
type Schedule struct {
	// Calendar has the values of OnCalendar= in systemd's normal form, such as "Mon..Fri *-*-* 06:00:00".
	Calendar []string
	// Delay is the value of RandomizedDelaySec=.
	Delay time.Duration
}

// Schedule returns the schedule of a timer, with its drop-ins.
func (c *Conn) Schedule(ctx context.Context, timer string) (s Schedule, err error) {
	var props map[string]dbus.Variant
	call := busCall{"org.freedesktop.systemd1", unitPath(timer), "org.freedesktop.DBus.Properties.GetAll", []any{"org.freedesktop.systemd1.Timer"}}
	if err := c.callService(ctx, call, &props); err != nil {
		return s, fmt.Errorf("read schedule of %s: %w", timer, err)
	}
	rows, _ := props["TimersCalendar"].Value().([][]any)
	for _, row := range rows {
		if len(row) > 1 {
			s.Calendar = append(s.Calendar, fmt.Sprint(row[1]))
		}
	}
	delay, _ := props["RandomizedDelayUSec"].Value().(uint64)
	s.Delay = time.Duration(delay) * time.Microsecond
	return s, nil
}
