package explain

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/internal/problem"
)

// leftToOwner are the reasons and alerts with a step that needs etcd's unit, or that lets the agents change the members.
var leftToOwner = strings.Fields(`MemberUnclear AgentsUnreachable TagConflict ClonedDisk UnexpectedEtcd WrongEtcd DataDirUnavailable ClusterMissing
	WitnessUnavailable StoreConflict OtherCluster SecondGroup PeerURLInUse MemberUnhealthy VotersUnhealthy Electing NoLeader QuorumLost Recovering
	ForceElectionDisabled ForceElectionCooldown RestartingEtcd AttemptsExhausted Rejoining ChangeFailed
	ChangeUnsafe ClusterUnconfirmed ClusterReplaced UnlistedVoter EtcdRestartsExhausted QuorumdDown`)

// WithOwner returns the entries for a node whose etcd has an owner.
func WithOwner(entries []Entry) []Entry {
	entries = slices.Clone(entries)
	for i, e := range entries {
		if slices.Contains(leftToOwner, e.Name) {
			e.Do = "Run `quorumd status`, which names the next step. Another program owns etcd on this node, so use it to restart etcd, " +
				"to replace a member, or to restore a backup: `quorumd explain EtcdHasOwner` has the steps."
		}
		entries[i].Do = cmp.Or(string(problem.Warning(e.Name).Do.Owner), e.Do)
	}
	return entries
}
