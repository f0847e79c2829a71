package loop

import (
	"context"
	"time"

	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
)

// roomEvery is short, because etcd can write many megabytes in a second. A check only reads the free space.
const roomEvery = 2 * time.Second

// keepRoom calls [Backups.MakeRoom] until ctx ends. It is no task, because it depends on no decision: it must also
// run while etcd is down, and while another node makes the backups.
func (a *Agent) keepRoom(ctx context.Context) {
	var reported string
	var failing bool
	for sleep.For(ctx, a.rounds.untilNext(roomEvery)) { // the agent is awake then anyway
		noRoom, err := a.deps.Backups.MakeRoom(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !failing {
			a.log.Warn("cannot make room", "error", err)
		}
		failing = err != nil || failing && noRoom != ""
		if noRoom != reported {
			reported = noRoom
			a.facts.change(func(v *model.View) { v.NoBackupRoom = noRoom })
		}
	}
}
