package mission

import (
	"errors"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
)

// TestCheckTurns lets a second node reboot around a first one, which is back after 30 s, and frees its slot after 40 s.
func TestCheckTurns(t *testing.T) {
	first := events.Event{Node: "i-1", Time: time.Unix(1e9, 0), Ended: time.Unix(1e9+40, 0)}
	for after, isFlaw := range map[time.Duration]bool{
		0:                                    true,
		29 * time.Second:                     true,
		40*time.Second - 19*time.Millisecond: false,
		time.Minute:                          false,
	} {
		second := events.Event{Node: "i-2", Time: first.Time.Add(after)}
		back := map[model.InstanceID]time.Time{"i-1": first.Time.Add(30 * time.Second), "i-2": second.Time.Add(30 * time.Second)}
		if err := checkTurns([]events.Event{first, second}, back); errors.As(err, new(Flaw)) != isFlaw {
			t.Errorf("a second reboot after %s: got %v, want a flaw = %t", after, err, isFlaw)
		}
	}
}
