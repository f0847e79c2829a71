package commands

import (
	"testing"

	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/test/kit/bubble"
)

func holdCommandLock(t *testing.T, stateDir string) {
	lock := need(record.Store{Dir: stateDir}.LockCommands())
	t.Cleanup(func() { lock.Close() })
}

// TestRequestsYield begins a restore while a command waits for the agent, and then repeats the command.
func TestRequestsYield(t *testing.T) {
	t.Parallel()
	for command, code := range map[string]int{"bootstrap --fresh --discard --yes": cli.ExitOK, "force-election --yes": cli.ExitOK, "ca finish --yes": cli.ExitOK, "recover --yes": cli.ExitOK,
		"remove c": cli.ExitOK, "defrag": cli.ExitOK, "defrag --all": cli.ExitOK, "reboot --reason work": cli.ExitOK, "rejoin --yes": cli.ExitFailed, "restart": cli.ExitFailed} {
		g := newStagedAgent(t)
		g.change(func(*stagedAgent) { g.afterFirst = func(*stagedAgent) { holdCommandLock(t, g.dir) } })
		bubble.Test(t, func(t *testing.T) {
			g.expect(t, nil, command, code, "")
			g.expect(t, nil, command, cli.ExitFailed, record.ErrCommandRuns.Error())
		})
		g.wantRequests(t, 1)
	}
}
