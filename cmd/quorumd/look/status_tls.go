package look

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// TLSStates has what the agent of each voter with etcd.tls reports, by node.
type TLSStates map[string]model.TLSState

func TLSStatesOf(s peer.Status) TLSStates {
	all := TLSStates{}
	for _, m := range cmp.Or(s.Members, &peer.Members{}).List {
		if m.Change != nil && m.Change.TLS.Goal != "" && !m.Learner {
			all[m.Instance] = m.Change.TLS.State()
		}
	}
	return all
}

func (all TLSStates) Some(has func(model.TLSState) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(all)), has)
}

// ToEdit names the nodes whose next round waits only for an operator to edit etcd's unit.
func (all TLSStates) ToEdit() (nodes []string) {
	oneIsClosed := all.Some(func(t model.TLSState) bool { return t.Runs == model.TLSOnly })
	for _, node := range slices.Sorted(maps.Keys(all)) {
		own := all[node]
		comesFirst := func(t model.TLSState) bool {
			isEdited := t.Next != t.Runs && own.Next == own.Runs
			return t.Goal != own.Goal || t.Runs == 0 || t.LagsBehind(own) || t.SkipsPhase(oneIsClosed) || t.Manual && isEdited
		}
		if own.Manual && own.HasRound() && !all.Some(comesFirst) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// NextStep is for a change of TLS that a command leaves unfinished.
func (all TLSStates) NextStep() string {
	if nodes := all.ToEdit(); nodes != nil {
		return "you must edit etcd's unit on " + cli.Clean(strings.Join(nodes, ", ")) + "; to see how, run there: quorumd status"
	}
	return "to see the next step, run: quorumd status"
}

// printRoundSettings prints what the operator's unit on this node lacks, unless another member must come first.
func printRoundSettings(u *cli.UI, s peer.Status) {
	c := s.Etcd.Change
	if c == nil || len(c.TLS.Settings) == 0 || s.Members == nil {
		return
	}
	all := TLSStatesOf(s)
	waiting := all.ToEdit()
	if len(all) < s.Members.Voters() || !slices.Contains(waiting, s.Instance) {
		return
	}
	if waiting[0] != s.Instance {
		fmt.Fprintf(u.Out, "it is the turn of %s, so do not edit etcd's unit on this node yet\n", cli.Clean(waiting[0]))
		return
	}
	fmt.Fprintln(u.Out, "settings of the next round, for etcd's unit on this node:")
	for _, line := range c.TLS.Settings {
		fmt.Fprintf(u.Out, "  %s\n", cli.Clean(line))
	}
	fmt.Fprintln(u.Out, "apply them before you edit another node: systemctl daemon-reload && quorumd restart")
}
