package etcd

import (
	"context"
	"fmt"
)

// ExtendLog adds an entry to the raft log, see [model.ExtendLog]. A request for the alarms goes through
// the log, and changes no data.
func (c *Client) ExtendLog(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.timing.probe)
	defer cancel()
	err := c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		_, err := e.maint.AlarmList(ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("add an entry to the log: %w", err)
	}
	return nil
}
