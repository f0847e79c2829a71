package maintain

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/look"
)

// warnBeforeRound says what the next round can cost.
func warnBeforeRound(a *cli.App, s peer.Status) {
	all := look.TLSStatesOf(s)
	if all.Some(model.TLSState.HasRound) && len(s.Members.List) < 3 {
		a.UI.Say("warning: with fewer than three members, etcd pauses during each restart.")
	}
	// Only this node's goal is certain, because another agent's report can be from before its restart.
	if all[s.Instance].Goal == model.TLSOnly && all.Some(func(t model.TLSState) bool { return t.Runs == model.TLSPeers }) {
		a.UI.Say("warning: this round locks out each client without TLS. The agents cannot see which addresses still connect that way, because etcd does not report it.")
		a.UI.Say("To stop, run '%s'. To find such clients, read 'quorumd docs tls turn-on-tls'.", model.CancelCommand)
	}
}

// hasFurtherRound reports whether the members need another restart to reach what etcd.tls asks for. Each further
// round needs a member that has moved in the last one.
func hasFurtherRound(ctx context.Context, a *cli.App, agent *control.Client, before look.TLSStates, all bool) (bool, error) {
	if len(before) == 0 {
		return false, nil
	}
	status, err := awaitAgents(ctx, agent, all)
	if err != nil {
		return false, err
	}
	now := look.TLSStatesOf(status)
	switch {
	case !now.Some(func(t model.TLSState) bool { return t.Runs != t.Goal }):
		sayGoal(a, status, now)
		return false, nil
	case !all:
		a.UI.Say("The change of TLS is not complete: %s", now.NextStep())
		return false, nil
	case now.ToEdit() != nil, maps.EqualFunc(before, now, func(a, b model.TLSState) bool { return a.Runs == b.Runs && a.Next == b.Next }):
		return false, errors.New("the change of TLS is not complete: " + now.NextStep())
	}
	a.UI.Say("The change of TLS needs a further round.")
	return true, nil
}

// sayGoal prints the result, if all members have the same.
func sayGoal(a *cli.App, s peer.Status, all look.TLSStates) {
	goal := all[s.Instance].Goal
	if len(all) != s.Members.Voters() || all.Some(func(t model.TLSState) bool { return t.Goal != goal }) {
		return
	}
	fmt.Fprintln(a.UI.Out, map[model.TLSStage]string{
		model.TLSNone:  "No member uses TLS. You can now remove etcd.tls and the certificates from quorumd.yaml.",
		model.TLSPeers: "All members serve TLS, and still accept clients without it. When each client uses TLS, set etcd.tls to required.",
		model.TLSOnly:  "All members refuse plain text.",
	}[goal])
}
