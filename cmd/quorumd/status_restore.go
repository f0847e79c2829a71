package main

import (
	"context"
	"time"

	"github.com/quorumd/quorumd/agent/assemble"
	"github.com/quorumd/quorumd/agent/record"
)

// surveyTimeout limits how long the status reads the platform and the other nodes during a restore.
const surveyTimeout = 15 * time.Second

// restoreReport returns the report of a node on which an unfinished restore needs an operator. The agent can be
// stopped, so the lines come from the saved phase.
func (a *app) restoreReport(ctx context.Context, f statusFlags) (_ report, isUnfinished bool) {
	cfg := a.quietConfig()
	if isOtherAgent := f.endpoint != "" || f.socket != "" && f.socket != cfg.Listen.Control; isOtherAgent {
		return report{}, false
	}
	saved, err := record.Store{Dir: cfg.StateDir}.LoadRestore()
	if err != nil || !saved.Phase.Holds() { // the agent reports a damaged file, and the socket a missing permission
		return report{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	return report{Version: 1, Cluster: assemble.RestoreStatus(ctx, cfg, saved), Others: []remoteNode{}, agent: agentFails}, true
}
