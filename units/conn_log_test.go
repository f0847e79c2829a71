package units_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/units"
)

// firstLine keeps the first line of a log.
type firstLine chan string

func (f firstLine) Write(p []byte) (int, error) {
	select {
	case f <- string(p):
	default:
	}
	return len(p), nil
}

// TestShutdownIsNoWarning stops the bus before the agent, as each reboot can do.
func TestShutdownIsNoWarning(t *testing.T) {
	m, log, ctx := boot(t, "ready", nil), make(firstLine, 1), testContext(t)
	conn, err := units.Dial(ctx, units.Options{Log: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	m.StopBus()
	select {
	case line := <-log:
		if !strings.Contains(line, `level=INFO msg="connection to systemd lost"`) {
			t.Errorf("the loss must be logged, but not as a warning: %s", line)
		}
	case <-ctx.Done():
		t.Error("the loss was not logged")
	}
}
