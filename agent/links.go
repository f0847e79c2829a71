package agent

import (
	"context"

	"github.com/quorumd/quorumd/agent/model"
)

// LinkReader checks the connections between this node's member and the other members.
type LinkReader interface {
	// Links returns the links of the member at a client URL of this node.
	Links(ctx context.Context, clientURL string) (model.Links, error)
}

// observeLinks reads to which members this node's member has a connection.
func (a *Agent) observeLinks(ctx context.Context) {
	v := a.facts.snapshot()
	list := v.Members.Value
	if _, listed := list.Find(v.Record.Member); !listed || len(list.Members) == 1 {
		a.facts.change(func(v *model.View) { v.Links.Forget() })
		return
	}
	a.readLinks(ctx, &v)
}

func (a *Agent) readLinks(ctx context.Context, v *model.View) {
	ctx, cancel := context.WithTimeout(ctx, etcdTimeout)
	defer cancel()
	links, err := a.deps.Links.Links(ctx, v.MemberURL())
	name := "links of the local member"
	if !serves(v.Health[v.Record.Member]) {
		name = "" // the log already has the failure of this member
	}
	put(a.facts, name, &a.facts.View.Links, links, v.Now, err)
}
