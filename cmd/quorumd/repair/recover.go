package repair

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
	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/cmd/quorumd/backups"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func RecoverCommand(a *cli.App) *cobra.Command {
	var o recoverOptions
	var socket string
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "On AWS, continue with the newest data that is left after a majority is lost",
		Long: `Without --yes, this command changes nothing. It shows what is lost, and what the agents wait
for.

If some nodes still have data, run it on one of them. With --yes, it allows the agents to form
a new cluster with the newest data that is left. They wait for this permission if
recover.survivors is 'ask', if the stored log is newer but damaged, or if a volume with newer data
may still exist. With etcd.volume, new nodes fetch such volumes themselves. If they cannot read
one within five minutes, this command names it, and --yes gives up its last writes.

If all members are lost, run it on a new node. With --yes, this node restores the newest backup
as a new cluster, and the other nodes join it. Before that, the agent checks for 15 seconds that
EC2 has terminated all old members, and that no node has newer data. If a check fails, the agent
refuses the request and names the instance. A final backup contains all writes, so the nodes
restore it on their own. If the store has etcd's log, the node also replays it, unless you name
the backup with --snapshot.

The command says whether a comparison of the members has confirmed the backup. It passes over
marked backups, whose data can be wrong or disputed. To restore one of them, name it with
--snapshot. If the store shows later writes than it can restore, the command refuses, and names
the revision that it can reach. To accept that loss, add it with --revision.

To give a group a copy of another cluster's data, add --other-cluster. The other cluster, its
group and its backups stay as they are.

If EC2 cannot terminate an instance, for example because its zone has failed, name it with
--abandon. The agents then continue without it. First make sure that no client reaches this
instance: if it still runs, it may accept writes, and these are lost. When it returns, its node
archives the old data and joins the new cluster. For a voter that belongs to no known instance,
give its member id instead.`,
		Example: `  quorumd recover
  quorumd recover --yes
  quorumd recover --yes --snapshot snapshots/cdf818194e3a8c32/00000000000000081239-k3j5l2ab
  quorumd recover --yes --other-cluster
  quorumd recover --yes --abandon i-0123456789abcdef0,i-0123456789abcdef1`,
		Args: cobra.NoArgs,
	}
	output := cli.OutputFlag(cmd, "text", "json")
	cli.SocketFlag(cmd, &socket)
	cmd.Flags().BoolVar(&o.yes, "yes", false, "continue with the data, or restore the backup")
	cmd.Flags().StringVar(&o.snapshot, "snapshot", "", "name of the backup (default: the newest one of the newest cluster)")
	cmd.Flags().Int64Var(&o.revision, "revision", 0, "accept that the newest data ends at this revision, which the command has named")
	cmd.Flags().StringVar(&o.abandon, "abandon", "", "continue without these instances, which EC2 cannot terminate (ids separated by commas)")
	cmd.Flags().BoolVar(&o.otherCluster, "other-cluster", false, "allow a backup of another cluster, and leave that cluster as it is")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if a.Platform().Static() {
			return errors.New(model.RestoreInstead)
		}
		if cmd.Flags().Changed("revision") && (o.revision < 1 || o.snapshot != "") {
			return cli.Mistake("--revision needs the revision that this command has named, and cannot be combined with --snapshot")
		}
		o.again = shell.Command("quorumd recover --yes", cli.GivenFlags(cmd.Flags(), "yes", "revision", "output")...)
		o.socket, o.json = a.ControlPath(socket), output.Value == "json"
		return runRecover(cmd.Context(), a, o)
	}
	return cmd
}

type recoverOptions struct {
	socket, snapshot        string
	abandon                 string // ids of instances, separated by commas
	yes, otherCluster, json bool
	revision                int64  // where the operator accepts that the data ends, or 0
	again                   string // the same command with --yes, and without that revision
}

// recoverOutput is the result of quorumd recover as JSON.
type recoverOutput struct {
	Cluster model.ClusterID `json:"cluster"`
	// State is the state of the cluster, such as "down". Waits has the reason why this node waits.
	State string       `json:"state"`
	Waits peer.Verdict `json:"waits_for"`
	// Snapshot is the backup that would be restored. It is missing if this node still has the
	// cluster's data.
	Snapshot backup.Snapshot `json:"snapshot,omitzero"`
	// Log is where the stored log ends, if the recovery adds it to the snapshot.
	Log model.LogPoint `json:"log,omitzero"`
	alternatives
	// Answer is the agent's answer. It is empty without --yes.
	Answer string `json:"answer,omitempty"`
}

func runRecover(ctx context.Context, a *cli.App, o recoverOptions) error {
	s, err := statusAfterSearch(ctx, o.socket)
	if err != nil && !errors.Is(err, peer.ErrStalled) {
		return err
	}
	if s.Group == nil {
		return fmt.Errorf("the agent has not read the Auto Scaling group: %s", cli.OrUnknown(s.Fact(peer.FactGroup).Error))
	}
	cluster, err := model.ParseID[model.ClusterID](s.Group.ClusterTag)
	nothingToRestore := cluster == 0 && s.Cluster.Backup == "" && o.snapshot == ""
	if err != nil || nothingToRestore {
		return errors.Join(fmt.Errorf("group %s has no cluster: its tag quorumd:cluster-id is %q", cli.Clean(s.Group.Name), s.Group.ClusterTag), advice(s))
	}
	r := recoverOutput{Cluster: cluster, State: s.Cluster.State, Waits: waitsFor(s)}
	hasData := isSurvivor(s, cluster) && o.snapshot == ""
	request, next := control.Request{Kind: string(model.AllowRecovery), Abandon: o.abandon}, "continue with the data that is left"
	if i := slices.IndexFunc(s.Agents, func(o peer.Agent) bool { return o.Recovers }); i >= 0 && !hasData && o.snapshot == "" && !recovers(s) {
		return fmt.Errorf("this node has no data, and %s already recovers the cluster with data that can be newer than any backup: run this command there", cli.Clean(s.Agents[i].Instance))
	}
	if !hasData {
		if r.Snapshot, err = backupOf(ctx, a, cluster, s, o); err != nil {
			return err
		}
		if o.snapshot == "" {
			r.Log = backups.LogAfter(ctx, a, r.Snapshot).Mark
		}
		r.alternatives = alternativesTo(ctx, a, r.Snapshot, o.snapshot != "")
		request.Kind, request.Snapshot, next = string(model.RestoreSnapshot), &r.Snapshot, "restore this backup"
		request.Newest, request.OtherCluster = o.snapshot == "", o.otherCluster
	}
	if !o.yes && needsNoRecovery(s) {
		return sayNoRecovery(a, r, s, o.json)
	}
	var gap error
	if request.Newest && !needsNoRecovery(s) {
		if gap = tryRecovery(ctx, a, &r, o); o.revision != 0 {
			request.LogEnd = &r.Log
		}
	}
	explainRecovery(a, r, s)
	if !hasData {
		explainChoice(ctx, a, r, o)
	}
	if gap != nil && o.json && !o.yes {
		return errors.Join(a.UI.JSON(r), gap)
	} else if gap != nil {
		return gap
	}
	if o.abandon != "" {
		a.UI.Say("WARNING: The new cluster continues without %s. If these instances still run, they may accept writes, and these writes are lost. First make sure that no client reaches them.", cli.Clean(strings.ReplaceAll(o.abandon, ",", ", ")))
	}
	if !o.yes {
		if hasData && !seesLoss(r, s) && o.abandon == "" {
			a.UI.Say("Nothing was changed. The agent does not see that the quorum is permanently lost. To see what to do, run: quorumd status")
		} else {
			a.UI.Say("Nothing was changed. To %s, repeat the command with --yes.", next)
		}
		switch {
		case o.json:
			return a.UI.JSON(r)
		case hasData:
			return nil
		}
		return backups.PrintSnapshot(a.UI, "text", r.Snapshot)
	}
	err = a.RequestChange(ctx, func(ctx context.Context) (err error) {
		a.UI.Say("Sending the request to the agent. This can take a minute.")
		r.Answer, err = control.NewClient(o.socket).Submit(ctx, request)
		return err
	})
	if err != nil {
		return err
	}
	if o.json {
		return a.UI.JSON(r)
	}
	_, err = fmt.Fprintln(a.UI.Out, cli.Clean(r.Answer))
	return err
}

// needsNoRecovery reports whether etcd has a quorum, and this node takes part in no recovery.
func needsNoRecovery(s peer.Status) bool {
	switch model.ClusterState(s.Cluster.State) {
	case model.ClusterOK, model.ClusterDegraded, model.ClusterAtRisk:
		return !recovers(s)
	}
	return false
}

// sayNoRecovery is the result of the command without --yes for a cluster that has a quorum.
func sayNoRecovery(a *cli.App, r recoverOutput, s peer.Status, json bool) error {
	a.UI.Say("Cluster %s has a quorum, so there is nothing to recover: %s.", r.Cluster, cli.Clean(s.Cluster.Text))
	switch {
	case json:
		return a.UI.JSON(r)
	case r.Snapshot.Name != "":
		backups.WarnIfMarked(a.UI, r.Snapshot)
		return backups.PrintSnapshot(a.UI, "text", r.Snapshot)
	}
	return nil
}

// seesLoss reports whether the agent considers the quorum lost, or already recovers it.
func seesLoss(r recoverOutput, s peer.Status) bool {
	return r.Waits.Concern == string(model.ConcernElection) || s.Cluster.Reason == string(model.QuorumLost)
}

// statusAfterSearch returns the agent's status. A new node first reads the backup store to find the
// newest backup, so statusAfterSearch waits for that, for at most 30 seconds (FindTimeout).
func statusAfterSearch(ctx context.Context, socket string) (peer.Status, error) {
	var s peer.Status
	err := cli.AgentWait{Limit: cli.FindTimeout}.Until(ctx, func() (err error) {
		s, err = cli.LocalStatus(ctx, socket)
		failed := s.Fact(peer.FactStore).Error != "" || s.Fact(peer.FactRegion).Error != ""
		switch {
		case errors.Is(err, peer.ErrStalled):
			return err
		case err != nil:
			return cli.Absent{Err: err}
		case !failed && awaitsWitness(s):
			return cli.NotYet{}
		}
		return nil
	})
	return s, err
}

// awaitsWitness reports whether the agent has not read all sources that can know a cluster.
func awaitsWitness(s peer.Status) bool {
	return model.Reason(s.Reason(string(model.ConcernJoin))) == model.WitnessUnavailable
}

// advice returns why the agent cannot choose a backup, and what to do. It returns nil if the agent
// reports no such reason.
func advice(s peer.Status) error {
	switch join := s.Verdict(string(model.ConcernJoin)); model.Reason(join.Reason) {
	case model.StoreConflict, model.WitnessUnavailable, model.OtherCluster:
		return fmt.Errorf("%s. %s: %s", cli.Clean(s.Cluster.Text), cli.Clean(s.Cluster.Do), cli.Clean(s.Cluster.Command))
	}
	return nil
}

// isSurvivor reports whether a node has data of the group's cluster. During a recovery, the group's
// tag can already name the new cluster, while this node still has the data of the lost one.
func isSurvivor(s peer.Status, cluster model.ClusterID) bool {
	hasData := s.HasData != nil && *s.HasData
	recoversOwnData := recovers(s) && s.Record.Recovery.LostCluster == s.Record.Cluster
	ofThisCluster := s.Record.Cluster == cluster || recoversOwnData
	return cluster != 0 && hasData && ofThisCluster
}

// recovers reports whether a node takes part in a recovery that is not complete.
func recovers(s peer.Status) bool {
	return s.Record.Recovery != nil && s.Record.Recovery.Done.IsZero()
}

// waitsFor returns why a node without a cluster waits. While the agents recover a lost quorum, the
// agent reports this reason for ConcernElection, else for ConcernJoin.
func waitsFor(s peer.Status) peer.Verdict {
	var join peer.Verdict
	for _, v := range s.Decision.Concerns {
		// During a recovery, the reason can be any, such as BackOff.
		aboutLoss := recovers(s) || v.Reason == string(model.QuorumLost) || v.Reason == string(model.Recovering)
		switch {
		case v.Concern == string(model.ConcernElection) && aboutLoss:
			return v
		case v.Concern == string(model.ConcernJoin):
			join = v
		}
	}
	return join
}

// explainRecovery shows what an operator must know before the recovery. If this node still has the
// cluster's data, the agent's report says which instances are lost, and which must take part.
func explainRecovery(a *cli.App, r recoverOutput, s peer.Status) {
	if r.Cluster != 0 {
		a.UI.Say("The state of cluster %s of group %s is %s.", r.Cluster, cli.Clean(s.Group.Name), cli.Clean(r.State))
	}
	if r.Waits.Reason != "" {
		a.UI.Say("This node reports %s: %s", cli.Clean(r.Waits.Reason), cli.Clean(r.Waits.Detail))
	}
	if r.Snapshot.Name == "" {
		return
	}
	a.UI.Say("Members when the backup was made:")
	for _, v := range r.Snapshot.Voters {
		state := "not in this group"
		for _, i := range s.Group.Instances {
			if i.ID == string(v.Instance) {
				state = "in the group, " + i.State
			}
		}
		a.UI.Say("  member %s of %s: %s", v.Member, cli.OrUnknown(string(v.Instance)), state)
	}
	if r.Snapshot.Final {
		a.UI.Say("This is the cluster's final backup. It contains all writes.")
		return
	}
	if r.Log.Index != 0 {
		a.UI.Say("The stored log adds %s to the backup. Everything that was written after %s is missing.", backups.Gain(r.Snapshot, r.Log), r.Log)
		a.UI.Say("To restore the backup without the log, add: %s", cli.Clean(shell.Command("--snapshot", r.Snapshot.Name)))
		return
	}
	a.UI.Say("Everything that was written after %s UTC (revision %d) is missing from the backup.", r.Snapshot.Time.UTC().Format(time.DateTime), r.Snapshot.Revision)
}
