package setup

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/setup/uninstall"
	"github.com/quorumd/quorumd/units"
)

// TestUninstallChecksAgain lets the agent acquire the lock after the first check.
func TestUninstallChecksAgain(t *testing.T) {
	for lockedAt, want := range map[string][]string{"ask": {"ask"}, "disable": {"ask", "disable", "enable", "start"}} {
		var steps []string
		node := uninstall.Node{Config: config.Default(), Root: t.TempDir(),
			Run: func(_ context.Context, argv ...string) (string, error) {
				answer, isQuestion := map[string]string{"is-enabled": "enabled", "is-active": "active"}[argv[1]]
				if !isQuestion {
					steps = append(steps, argv[1])
				}
				return answer, nil
			},
			Service: func(_ context.Context, unit string) (units.Service, error) {
				if unit != units.AgentUnit {
					return units.Service{}, units.ErrNoUnit
				}
				return units.Service{}, nil
			},
			Status:    func(context.Context) (peer.Status, error) { return peer.Status{Lock: &peer.Lock{}}, nil },
			HoldsLock: func(context.Context) (bool, error) { return slices.Contains(steps, lockedAt), nil },
			Pending:   func(context.Context) ([]string, error) { return nil, nil }}
		err := cli.AskAndAct(t.Context(), uninstallChange(node, false, func(context.Context, *uninstall.Plan) error {
			steps = append(steps, "ask")
			return nil
		}))
		if !errors.Is(err, model.ErrRefused) || !slices.Equal(steps, want) {
			t.Errorf("with a lock after the step %q: got the steps %q and the error %v, want %q and a refusal", lockedAt, steps, err, want)
		}
	}
}
