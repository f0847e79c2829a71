package lifecycle

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

const (
	scheduledPath = "events/maintenance/scheduled"
	// maxScheduled limits the events in a response. EC2 schedules far fewer for one instance.
	maxScheduled = 100
	// scheduledTime is the format of times in metadata: 21 Jan 2019 09:00:43 GMT.
	scheduledTime = "2 Jan 2006 15:04:05 GMT"
)

// These are the codes of the scheduled events in which EC2 reboots the instance. An earlier
// reboot does not cancel them.
const (
	// InstanceReboot means that EC2 reboots the instance.
	InstanceReboot = "instance-reboot"
	// SystemReboot means that EC2 reboots the host, and the instance with it.
	SystemReboot = "system-reboot"
)

// ScheduledEvent is an operation that EC2 has scheduled for this instance.
type ScheduledEvent struct {
	ID   string
	Code string
	// NotBefore and NotAfter limit the time in which EC2 carries out the event. NotAfter is zero if
	// EC2 has set no end. The times are by AWS's clock, not by this machine's.
	NotBefore, NotAfter time.Time
	Description         string
}

// Reboot reports whether the event is a reboot.
func (e ScheduledEvent) Reboot() bool { return e.Code == InstanceReboot || e.Code == SystemReboot }

// ScheduledEvents reads the scheduled events of this instance, without completed and canceled
// events.
func (m *Metadata) ScheduledEvents(ctx context.Context) ([]ScheduledEvent, error) {
	var out []ScheduledEvent
	_, _, err := m.get(ctx, "scheduled", scheduledPath, func(b string) (err error) {
		out, err = parseScheduled(b)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read scheduled events: %w", err)
	}
	return out, nil
}

// ScheduledReboot returns the next reboot that EC2 has scheduled for this instance. The result is
// zero if the reboot is further away than lead.
func (m *Metadata) ScheduledReboot(ctx context.Context, lead time.Duration) (model.RebootSignal, error) {
	events, err := m.ScheduledEvents(ctx)
	return firstReboot(events, lead, time.Now()), err
}

// firstReboot returns the result of ScheduledReboot for these events.
func firstReboot(events []ScheduledEvent, lead time.Duration, now time.Time) model.RebootSignal {
	var first *ScheduledEvent
	for i, e := range events {
		if e.Reboot() && (first == nil || e.NotBefore.Before(first.NotBefore)) {
			first = &events[i]
		}
	}
	if first == nil || now.Before(first.NotBefore.Add(-lead)) {
		return model.RebootSignal{}
	}
	return model.RebootSignal{Required: true, ID: first.ID, Due: first.NotBefore,
		Why: fmt.Sprintf("%s by EC2 at %s", first.Code, first.NotBefore.UTC().Format(time.DateTime))}
}

func parseScheduled(body string) ([]ScheduledEvent, error) {
	var docs []struct {
		EventID, Code, State, Description string
		NotBefore, NotAfter               string
	}
	if err := json.Unmarshal([]byte(body), &docs); err != nil {
		return nil, malformed("%.64q: %v", body, err)
	}
	if len(docs) > maxScheduled {
		return nil, malformed("%d events", len(docs))
	}
	var out []ScheduledEvent
	for _, d := range docs {
		if d.State != "active" {
			continue
		}
		before, err := time.Parse(scheduledTime, d.NotBefore)
		if err != nil || !isWord(d.Code) || !isWord(d.EventID) {
			return nil, malformed("event %.64q, code %.64q, not before %.64q", d.EventID, d.Code, d.NotBefore)
		}
		e := ScheduledEvent{ID: d.EventID, Code: d.Code, NotBefore: before, Description: d.Description}
		if d.NotAfter != "" {
			if e.NotAfter, err = time.Parse(scheduledTime, d.NotAfter); err != nil {
				return nil, malformed("event %.64q, not after %.64q", d.EventID, d.NotAfter)
			}
		}
		out = append(out, e)
	}
	return out, nil
}
