package fleetcheck

import (
	"context"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// FreeSpace clears the NOSPACE alarm as an operator does. It compacts the history up to the given
// revision, defragments each running member and disarms the alarm.
//
// A member may still be compacting when the compaction request returns. A defragmentation then
// frees too little space, and the next write would raise the alarm again. So FreeSpace repeats the
// defragmentation until each database is smaller than half of the quota.
func FreeSpace(ctx context.Context, client *clientv3.Client, members []string, revision, quota int64) error {
	if _, err := client.Compact(ctx, revision, clientv3.WithCompactPhysical()); err != nil {
		return fmt.Errorf("compact up to revision %d: %w", revision, err)
	}
	for _, url := range members {
		err := Until(ctx, 200*time.Millisecond, "the compaction of "+url, func(ctx context.Context) error {
			_, err := client.Defragment(ctx, url)
			if isDown(err) {
				return nil
			}
			if err != nil {
				return fmt.Errorf("defragment %s: %w", url, err)
			}
			status, err := client.Status(ctx, url)
			if err == nil && status.DbSize >= quota/2 {
				err = fmt.Errorf("the database still has %d bytes after a defragmentation, %d of them in use; want less than %d", status.DbSize, status.DbSizeInUse, quota/2)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	_, err := client.AlarmDisarm(ctx, &clientv3.AlarmMember{}) // an empty AlarmMember means all alarms
	return err
}

func isDown(err error) bool { return err != nil && strings.Contains(err.Error(), "connection refused") }
