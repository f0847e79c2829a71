package join

import (
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/fence"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/recovery"
	"github.com/quorumd/quorumd/agent/policy/internal/witness"
)

// forbidsEmptyCluster decides whether the nodes may agree on a new, empty cluster. They may only if
// every witness was read, and none knows a cluster. A missing tag alone proves nothing, because
// other tools delete tags. The result is true if the cluster must not start. The verdict then has
// the next step.
func forbidsEmptyCluster(p *know.Pass) (model.Verdict, bool) {
	found, unread, complete := witness.All(p)
	if len(found) > 0 && found[0].Kind == witness.ByTag {
		return recovery.ContinueCluster(p), true
	}
	if allowed, known := witness.FreshStartAllowed(p); !known {
		return unread, true
	} else if allowed {
		// The operator has overridden all witnesses, except the nodes of the group.
		complete = true
		found = slices.DeleteFunc(found, func(w witness.Witness) bool { return w.Kind != witness.ByNode })
	}
	switch rec := p.Record(); {
	case len(found) == 0:
		return unread, !complete
	case rec.Proposal.Active() && !rec.Proposal.Committed:
		return p.Withdraw(rec), true
	case !complete:
		return unread, true
	}
	if id := witness.KnownCluster(p.View, found); id != 0 {
		return fence.WriteTagAgain(p, id, found), true
	}
	return explainWitnesses(p, found), true
}

// explainWitnesses returns the verdict of a node that knows of a cluster, but not whether this
// cluster belongs to the node's group.
func explainWitnesses(p *know.Pass, found []witness.Witness) model.Verdict {
	if i := slices.IndexFunc(found, func(w witness.Witness) bool { return w.Kind == witness.ByStore }); i >= 0 {
		return recovery.AskForBackup(p, recovery.ChooseBackup(p, 0), "the group has no tag quorumd:cluster-id, but "+found[i].Text)
	}
	if i := slices.IndexFunc(found, func(w witness.Witness) bool { return w.Kind == witness.ByGroup }); i >= 0 {
		command := model.CmdBootstrap.With()
		if slices.ContainsFunc(found, func(w witness.Witness) bool { return w.Kind != witness.ByGroup }) {
			command = model.CmdBootstrap.With("--discard")
		}
		return witness.AskOperator(model.SecondGroup, found[i].Text, "Set that tag. Or, to start a new, empty cluster, run", command)
	}
	return witness.AskOperator(model.ClusterMissing, "the group has no tag quorumd:cluster-id, but "+found[0].Text,
		"If the group had a cluster, set the tag to its id, or run quorumd restore FILE. To start a new, empty cluster instead, run", model.CmdBootstrap.With("--discard"))
}
