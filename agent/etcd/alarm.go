package etcd

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// EndNoSpace ends the NOSPACE alarms of all members. Other alarms stay.
func (c *Client) EndNoSpace(ctx context.Context) error {
	return c.endAlarms(ctx, etcdserverpb.AlarmType_NOSPACE)
}

// EndCorruptAlarm ends all CORRUPT alarms, whichever members they name. Other alarms stay.
func (c *Client) EndCorruptAlarm(ctx context.Context) error {
	return c.endAlarms(ctx, etcdserverpb.AlarmType_CORRUPT)
}

func (c *Client) endAlarms(ctx context.Context, kind etcdserverpb.AlarmType) error {
	err := c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		all, err := e.maint.AlarmList(ctx)
		if err != nil {
			return err
		}
		for _, a := range all.Alarms {
			if a.Alarm != kind {
				continue
			}
			if _, err := e.maint.AlarmDisarm(ctx, (*clientv3.AlarmMember)(a)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("end the %s alarm: %w", kind, err)
	}
	return nil
}
