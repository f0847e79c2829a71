package etcd

import (
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestQueueDuringAlarm checks that etcd's real refusals lead to the long pause.
func TestQueueDuringAlarm(t *testing.T) {
	t.Parallel()
	c, ctx := clientsOf(t, etcdproc.Start(t, abc[:1], etcdproc.Options{}))["i-a"], testContext(t)
	c.timing.renew = time.Minute
	raw, err := clientv3.NewFromURLs(c.order())
	must(t, err)
	defer raw.Close()
	for _, alarm := range []pb.AlarmType{pb.AlarmType_NOSPACE, pb.AlarmType_CORRUPT} {
		_, err := pb.NewMaintenanceClient(raw.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: 1, Alarm: alarm})
		must(t, err)
		q := &queueWaiter{c: c, task: model.KeepQueued{Reason: model.LockForChange}, queueName: mainQueue, key: c.keys().entry(mainQueue, "i-a"), onChange: func() {}}
		if err := q.readAndWait(ctx); c.pauseAfter(err) != time.Minute {
			t.Errorf("during %s: got a pause of %s after the error %v, want a minute", alarm, c.pauseAfter(err), err)
		}
	}
}
