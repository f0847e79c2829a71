package cli

import (
	"errors"
	"fmt"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
)

// Exit codes. docs/metrics.md lists them, and scripts depend on them.
const (
	ExitOK          = 0 // done
	ExitFailed      = 1 // any other error
	ExitUsage       = 2 // invalid usage or configuration; nothing was changed
	ExitUnreachable = 3 // the agent cannot be reached
	ExitRefused     = 4 // the agent refused the request
	ExitUnhealthy   = 5 // for 'quorumd status': the cluster is not ok; for 'quorumd verify': the data differs
	ExitIncomplete  = 6 // done, but the command could not read a part of what it was asked for
)

// ErrIncomplete begins the error of a command that has printed its result, but could not read a part of it.
var ErrIncomplete = errors.New("the result is incomplete")

// UsageError is an error in the command line or the configuration.
type UsageError struct{ Err error }

func (e UsageError) Error() string { return e.Err.Error() }
func (e UsageError) Unwrap() error { return e.Err }

// Mistake returns a UsageError with this text.
func Mistake(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

// ExitCode returns the exit code for the result of a command.
func ExitCode(err error) int {
	var usage UsageError
	var cfg config.Errors
	var state StateError
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &usage), errors.As(err, &cfg):
		return ExitUsage
	case errors.Is(err, peer.ErrUnreachable):
		return ExitUnreachable
	case errors.Is(err, model.ErrRefused):
		return ExitRefused
	case errors.As(err, new(replay.Unread)), errors.Is(err, ErrIncomplete):
		return ExitIncomplete
	case errors.As(err, &state):
		return state.Code
	}
	return ExitFailed
}

// StateError sets the exit code if the cluster is not ok. The command has already printed the
// state, so the error itself is not printed.
type StateError struct{ Code int }

func (StateError) Error() string { return "the cluster is not ok" }
