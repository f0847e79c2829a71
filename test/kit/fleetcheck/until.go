package fleetcheck

import (
	"context"
	"fmt"
	"time"
)

// longestPause limits how much Until slows down for an expensive function.
const longestPause = 250 * time.Millisecond

// Until calls the function ok, with a pause of every, until ok returns nil. If ctx ends first, the
// error contains the cause and the last error of ok. Use Until only if no event reports the change.
//
// The pause is longer after a slow call. Otherwise a function that starts a process would take a whole
// processor from the fleets.
func Until(ctx context.Context, every time.Duration, what string, ok func(context.Context) error) error {
	var last error
	for {
		began := time.Now()
		err := ok(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil && last != nil { // the end of ctx has interrupted this call, so its error may say nothing
			err = fmt.Errorf("%w; before that: %w", err, last)
		}
		last = err
		select {
		case <-time.After(max(every, min(3*time.Since(began), longestPause))):
		case <-ctx.Done():
			return fmt.Errorf("wait for %s: %w; last error: %v", what, context.Cause(ctx), err)
		}
	}
}
