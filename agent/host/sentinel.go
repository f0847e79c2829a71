package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Sentinel is a command that reports whether a reboot is required.
type Sentinel struct {
	// Command is the program with its arguments. No shell is used.
	Command []string
	// Limit is the time limit of the command. Default 30 s.
	Limit time.Duration
	// Log receives the command's output, at debug level. It can be nil.
	Log *slog.Logger
}

// These are the exit codes with which a shell reports that it could not run a command.
const (
	notExecutable = 126
	notFound      = 127
)

// Required runs the command. Exit code 0 means that a reboot is required. Any other exit code means
// that no reboot is required. Required returns an error if the command could not run, was killed or
// took too long, because the result is then unknown.
func (s Sentinel) Required(ctx context.Context) (model.RebootSignal, error) {
	if len(s.Command) == 0 {
		return model.RebootSignal{}, errors.New("sentinel command is missing")
	}
	if s.Limit <= 0 {
		s.Limit = 30 * time.Second
	}
	e, err := run(ctx, s.Limit, s.Command, nil, func(line string) {
		if s.Log != nil {
			s.Log.Debug("sentinel command output", "line", line)
		}
	})
	switch {
	case err != nil:
		return model.RebootSignal{}, fmt.Errorf("run sentinel command %s: %w", s.Command[0], err)
	case e.code < 0, e.code == notExecutable, e.code == notFound:
		return model.RebootSignal{}, fmt.Errorf("run sentinel command %s: %s", s.Command[0], e)
	}
	return model.RebootSignal{Required: e.code == 0, Why: strings.Join(s.Command, " ")}, nil
}
