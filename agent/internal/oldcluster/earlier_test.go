package oldcluster

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
)

// other is the state of another machine.
type other struct {
	state                    model.InstanceState
	group                    string
	attached, inTag, unnamed bool
	responds, hasData        bool
}

// TestEqualsSeparateChecks compares Decide with a copy of the three checks that it replaces.
func TestEqualsSeparateChecks(t *testing.T) {
	kinds := []other{{unnamed: true}}
	for _, state := range []model.InstanceState{model.InstanceRunning, model.InstanceNotFound, model.InstanceTerminated} {
		for _, o := range []other{{}, {attached: true, group: "other"}, {inTag: true}, {group: "other"}} {
			o.state = state
			kinds = append(kinds, o)
		}
	}
	kinds = append(kinds, other{state: model.InstanceUnknown}, other{state: model.InstanceRunning, responds: true},
		other{state: model.InstanceRunning, attached: true, responds: true}, other{state: model.InstanceRunning, attached: true, responds: true, hasData: true})
	for others := range lists(kinds, 4) {
		n := Node{Name: "i-0", Record: model.Record{Member: 9}, Group: model.Group{Name: "own", Instances: []model.GroupInstance{{ID: "i-0"}}}}
		voters := []model.Voter{{Member: 9, Instance: "i-0"}}
		instances, reports := map[model.InstanceID]model.Instance{"i-0": {}}, map[model.InstanceID]model.Peer{}
		for i, o := range others {
			id := model.InstanceID(fmt.Sprint("i-", i+1))
			if o.unnamed {
				id = ""
			} else {
				instances[id] = model.Instance{State: o.state, Group: o.group}
			}
			voters = append(voters, model.Voter{Member: model.MemberID(i + 1), Instance: id})
			if o.attached {
				n.Group.Instances = append(n.Group.Instances, model.GroupInstance{ID: id})
			}
			if o.inTag {
				n.Group.Detached = append(n.Group.Detached, id)
			}
			if o.responds {
				reports[id] = model.Peer{HasData: o.hasData}
			}
		}
		noData := func(id model.InstanceID) bool { o, ok := reports[id]; return ok && !o.HasData }
		for saved := range len(voters) + 1 {
			n.Record.Voters = voters[:saved]
			for i, c := range []struct {
				e    Evidence
				left []model.InstanceID
			}{{n.OnAWS(instances, noData), leftOnAWS(n, instances, noData)}, {n.OnStatic(reports), leftOnStatic(n, reports)}} {
				got := Decide(c.e)
				sameNames := slices.EqualFunc(got.Left, c.left, func(m Machine, id model.InstanceID) bool { return m.Name == id })
				if !sameNames || got.MayBegin != (len(c.left) < max(1, model.Quorum(saved))) {
					t.Fatalf("mode %d, %d saved voters, %+v: got %+v, want %v", i, saved, others, got, c.left)
				}
			}
		}
	}
	for n := range 5 {
		if got := Decide(WithoutAgent(make([]model.Member, n))); got.MayBegin != (n < model.Quorum(n+1)) {
			t.Errorf("without the agent, with %d other members: got %+v", n, got)
		}
	}
}

func leftOnAWS(n Node, instances map[model.InstanceID]model.Instance, noData func(model.InstanceID) bool) (left []model.InstanceID) {
	for _, id := range slices.Sorted(maps.Keys(instances)) {
		i := instances[id]
		if _, listed := n.Group.Find(id); !listed && n.Group.IsOther(i.Group) {
			continue
		}
		gone := i.State == model.InstanceTerminated || i.State == model.InstanceNotFound && !slices.Contains(n.Group.Fleet(), id)
		if id != n.Name && !gone && !noData(id) {
			left = append(left, id)
		}
	}
	for _, v := range n.Record.Voters {
		if v.Instance == "" && v.Member != n.Record.Member {
			left = append(left, "")
		}
	}
	return left
}

func leftOnStatic(n Node, reports map[model.InstanceID]model.Peer) (left []model.InstanceID) {
	ids := n.Group.Fleet()
	for _, v := range n.Record.Voters {
		if v.Instance == "" && v.Member != n.Record.Member {
			v.Instance = model.InstanceID("member " + v.Member.String())
		}
		ids = append(ids, v.Instance)
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if o, responds := reports[id]; id != "" && id != n.Name && (!responds || o.HasData) {
			left = append(left, id)
		}
	}
	return left
}
