package report

import (
	"maps"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
)

// seenServingBy returns another node whose agent finds that etcd serves, although this node reaches no
// member. It returns "" if there is none. Only a report from well after this node's last contact counts,
// because each agent needs some seconds to notice an outage.
func (a *adviser) seenServingBy() model.InstanceID {
	noticed := a.State.Cluster.MinoritySince.Add(a.Config.StaleAfter)
	for _, id := range slices.Sorted(maps.Keys(a.View.Peers)) {
		f := a.View.Peers[id]
		isOtherCluster := f.Value.Cluster != 0 && f.Value.Cluster != a.Record().Cluster
		seesQuorum := a.isColleague(f) && f.Value.Opinion.State.Serves() && !isOtherCluster
		if seesQuorum && f.At.After(noticed) && !a.View.Members.Known() {
			return id
		}
	}
	return ""
}

// summarizeCutOff explains that only this node fails to reach etcd. The state down would lead an operator
// to a restore, and so to a second cluster.
func (a *adviser) summarizeCutOff(s *model.Summary) {
	s.State, s.Reason = model.ClusterUnknown, model.VotersUnhealthy
	s.Cause = "no voter responds to this node, but " + string(a.seenServingBy()) + " reports that etcd serves"
	s.NextStep = model.Decide("Check the certificates and the network of this node", model.CmdDoctor.With()).On(a.View.Self.Instance)
}
