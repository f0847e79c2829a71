package look

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// memberVersion returns the version that a member has reported.
func (Report) memberVersion(n nodeRow) string {
	if n.member.Health == nil {
		return ""
	}
	return n.member.Health.Version
}

// PendingChanges groups the nodes by what waits for their restart.
type PendingChanges []pendingChange

type pendingChange struct {
	what  string
	nodes []string
}

func (p *PendingChanges) Add(node string, pending []string) {
	if len(pending) == 0 {
		return
	}
	what := strings.Join(pending, ", ")
	i := slices.IndexFunc(*p, func(c pendingChange) bool { return c.what == what })
	if i < 0 {
		i, *p = len(*p), append(*p, pendingChange{what: what})
	}
	(*p)[i].nodes = append((*p)[i].nodes, node)
}

// AddNoFallback adds a node if its agent could not undo its pending change. c can be nil.
func (p *PendingChanges) AddNoFallback(node string, c *peer.Change) {
	if c != nil && c.NoFallback != "" {
		p.Add(node, []string{"if the change fails, the agent cannot start etcd as before, because " + c.NoFallback})
	}
}

// Lines returns "NODES: CHANGE" for each group.
func (p PendingChanges) Lines() (all []string) {
	for _, c := range p {
		all = append(all, strings.Join(c.nodes, ", ")+": "+c.what)
	}
	return all
}

// HasLeft reports whether the member list proves that an instance has no member. The request of such an
// instance stays open, because only its own agent ends it.
func HasLeft(members *peer.Members, id model.InstanceID) bool {
	return members.Voters() > 0 && !slices.ContainsFunc(members.List, func(m peer.Member) bool {
		return m.Instance == string(id) || m.Instance == "" && !m.Learner
	})
}

// howToApply does not simply advise a change that the first member can have given up. The arguments can be nil.
func howToApply(lock *peer.Lock, members *peer.Members) string {
	for _, r := range cmp.Or(lock, &peer.Lock{}).Restarts {
		// The cause can have ended, and no command has shown it if the agents have requested the restart.
		if cause, refused := strings.CutPrefix(r.Error, string(model.ChangeUnsafe)+": "); refused && r.State == model.RequestFailed {
			return "the last restart was refused on " + cli.Clean(r.Instance) + " (" + cli.Clean(cause) + "); when you have corrected the cause, run: " + model.RestartCommand
		}
		// A lost instance says nothing about the change, and the next member can fall back.
		if HasLeft(members, model.InstanceID(r.Instance)) && r.State == model.RequestFailed {
			return "the last restart has stopped at " + cli.Clean(r.Instance) + ", which has left the cluster; to continue, run: " + model.RestartCommand
		}
		if r.State == model.RequestFailed {
			return "the last restart has failed on " + cli.Clean(r.Instance) + ", so undo that change on all nodes; to apply a corrected one, run: " + model.RestartCommand
		}
	}
	return "to apply it, run: " + model.RestartCommand
}

// printPending prints what waits for a restart of etcd, with one line for all nodes that have the same change.
func printPending(u *cli.UI, r Report) {
	var pending, unprotected PendingChanges
	for _, n := range r.nodes() {
		if s := r.status(n.id); n.isMember && s != nil && s.Etcd.Change != nil {
			pending.Add(n.id, s.Etcd.Change.Pending)
			unprotected.AddNoFallback(n.id, s.Etcd.Change)
		}
	}
	for i, line := range pending.Lines() {
		next := ""
		if i == len(pending)-1 && (r.Cluster.Do == "" || r.Cluster.OnlyWarns()) && TLSStatesOf(r.Self).ToEdit() == nil { // otherwise that advice comes first
			next = "; " + howToApply(r.Self.Lock, r.Self.Members)
		}
		fmt.Fprintf(u.Out, "pending on %s%s\n", cli.Clean(line), next)
	}
	for _, line := range unprotected.Lines() {
		fmt.Fprintf(u.Out, "no fallback on %s\n", cli.Clean(line))
	}
	printRoundSettings(u, r.Self)
}
