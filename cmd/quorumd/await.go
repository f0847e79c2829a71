package main

import (
	"context"
	"time"

	"github.com/quorumd/quorumd/agent/control"
	"github.com/quorumd/quorumd/agent/peer"
)

// statusPoll is the interval at which a command reads the status while it waits for the agent.
const statusPoll = 250 * time.Millisecond

// awaitStatus reads the agent's status until done returns true or an error.
func awaitStatus(ctx context.Context, agent *control.Client, done func(peer.Status) (bool, error)) (peer.Status, error) {
	tick := time.NewTicker(statusPoll)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return peer.Status{}, context.Cause(ctx)
		case <-tick.C:
		}
		s, err := agent.Status(ctx)
		if err != nil {
			return s, err
		}
		if ended, err := done(s); ended || err != nil {
			return s, err
		}
	}
}
