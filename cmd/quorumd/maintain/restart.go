package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/look"
)

func RestartCommand(a *cli.App) *cobra.Command {
	var socket string
	var all bool
	cmd := &cobra.Command{
		Use:   "restart",
		Short: "Restart etcd under the lock, to apply a new version, a setting or a CA",
		Long: `Restart etcd on this node, as soon as the node holds the lock and all other voters are healthy.
After a crash or another unplanned absence, a voter must first serve for five minutes.

With --all, the agents restart each member for which 'quorumd status' shows a pending change,
one after the other, and the leader last. The next member follows when the last one has served
for ten seconds, with all its links. The first failure stops the change. To turn on TLS, each
member restarts more than once ('quorumd docs tls turn-on-tls').

The agent refuses a version that cannot run in the cluster. If etcd does not start with a
change, or does not serve, the agent starts it again as it has last served, where that is
possible. Such a member gets a correction without this command.

The command waits for the result. If you interrupt it, the agents continue for up to an hour,
also during a pause of reboots. To stop them, run 'quorumd cancel'. Run the command again to
see their progress, or to continue after you have corrected a failure.`,
		Example: `  quorumd restart --all
  quorumd restart`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().BoolVar(&all, "all", false, "restart all members with a pending change, one after the other")
	cli.SocketFlag(cmd, &socket)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		path := a.ControlPath(socket)
		return a.RequestChange(cmd.Context(), func(ctx context.Context) error {
			return cli.ExplainUnreachable(path, restartMembers(ctx, a, control.NewClient(path), all))
		})
	}
	return cmd
}

// agentsWithin is how long an agent can take to know the others, for example after the script of init has restarted them.
const agentsWithin = 20 * time.Second

// restartMembers requests the restart of this node's member, or of all members with a pending change, and
// waits for the results.
func restartMembers(ctx context.Context, a *cli.App, agent *control.Client, all bool) error {
	status, err := awaitAgents(ctx, agent, all)
	if err != nil {
		return err
	}
	var unprotected look.PendingChanges
	for _, m := range status.Members.List {
		if all || m.Instance == status.Instance {
			unprotected.AddNoFallback(m.Instance, m.Change)
		}
	}
	for _, line := range unprotected.Lines() {
		a.UI.Say("warning: no fallback on %s", cli.Clean(line))
	}
	warnBeforeRound(a, status)
	request, err := agent.RequestRestarts(ctx, all)
	if err == nil {
		err = followRestarts(ctx, a, agent, request)
	}
	further := false
	if err == nil {
		further, err = hasFurtherRound(ctx, a, agent, look.TLSStatesOf(status), all)
	}
	if further {
		return restartMembers(ctx, a, agent, all)
	}
	return namingCancel(ctx, err)
}

// followRestarts prints the progress of the requests until all have ended, or one has failed.
func followRestarts(ctx context.Context, a *cli.App, agent *control.Client, request control.Restarts) error {
	if request.Joined {
		a.UI.Say("An earlier restart is still under way, so this command joins it.")
	}
	a.UI.Say("The agents restart one member at a time. They continue if you interrupt this command.")
	a.UI.RecordChange(false) // until a member has restarted
	progress := restartProgress{waitPrinter: waitPrinter{App: a}, left: request.Instances}
	if len(progress.left) == 0 {
		return nil
	}
	return progress.follow(ctx, agent, func(status peer.Status, locks []peer.Lock) error {
		lock := membersLock(locks)
		if err := progress.update(ctx, status, lock); err != nil || len(progress.left) == 0 {
			return err
		}
		return cli.NotYet{}
	})
}

// awaitAgents returns this node's status, or an error unless each agent that must act can do so. The agent of
// an earlier release would never end its request.
func awaitAgents(ctx context.Context, agent *control.Client, all bool) (peer.Status, error) {
	return cli.AgentWait{Limit: agentsWithin}.UntilStatus(ctx, agent, func(s peer.Status) error {
		if err := missingAgents(s, all); err != nil {
			return cli.NotYet{AtLimit: err}
		}
		return nil
	})
}

func missingAgents(s peer.Status, all bool) error {
	if s.Members.Voters() == 0 {
		return errors.New("this node knows no members; to see why, run: quorumd status")
	}
	var missing []string
	for _, m := range s.Members.List {
		isNeeded := !m.Learner && (all || m.Instance == s.Instance)
		if isNeeded && m.Change == nil && m.Instance != "" {
			missing = append(missing, m.Instance)
		}
	}
	if missing != nil {
		return fmt.Errorf("nothing was restarted, because the agent of %s does not respond, has etcd.unit: none, or is of a release without this command; correct that, and run the command again",
			strings.Join(missing, ", "))
	}
	return nil
}

// restartProgress follows the requests of one command.
type restartProgress struct {
	waitPrinter
	left []model.InstanceID
}

// update prints what has happened. It returns an error if the change has stopped.
func (p *restartProgress) update(ctx context.Context, status peer.Status, lock peer.Lock) error {
	states := map[model.InstanceID]model.RequestState{}
	for _, r := range lock.Restarts {
		if states[model.InstanceID(r.Instance)] = r.State; r.State == model.RequestFailed {
			return fmt.Errorf("the restart has failed on %s: %s; no further member restarts; to see what to do, run: quorumd status",
				r.Instance, model.Naming(model.InstanceID(r.Instance), r.Error))
		}
	}
	for _, id := range slices.Clone(p.left) {
		var result string
		switch holds := slices.ContainsFunc(lock.Holders, func(h peer.Holder) bool { return h.Instance == string(id) }); {
		case states[id] == "":
			return fmt.Errorf("the request for %s has ended without a result, because quorumd cancel has withdrawn it, another command has replaced it, it is an hour old, or etcd's database is full; if you still want the restart, run the command again", id)
		case states[id] == model.RequestUnneeded && look.TLSStatesOf(status)[string(id)].HasRound():
			result = "nothing to apply yet"
		case states[id] == model.RequestUnneeded:
			result = "nothing to apply"
		case states[id] == model.RequestRestarted && !holds:
			result = "restarted"
		case look.HasLeft(status.Members, id) && !holds: // the agents store a failure before they release the slot of a restart
			result = "not needed, because its member has left the cluster"
		default:
			if holds {
				p.showWait(ctx, status, id)
			} else {
				p.showObstacle(ctx, status, lock, model.LockForChange, id)
			}
			continue
		}
		p.UI.MemberResult(string(id), result)
		p.UI.RecordChange(states[id] == model.RequestRestarted)
		p.left = slices.DeleteFunc(p.left, func(o model.InstanceID) bool { return o == id })
	}
	return nil
}
