package etcdchange

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
)

// HandOver is a plan that also keeps the fallback. The member must serve.
type HandOver struct {
	etcdunit.HandOver
	// starts describe the running etcd without its environment files, which a fallback could no longer use.
	starts record.Starts
}

// PlanHandOver changes nothing. It fails unless etcd runs with the settings that it would carry over.
func (c *Changes) PlanHandOver(ctx context.Context) (h HandOver, err error) {
	if h.HandOver, err = c.Unit.PlanHandOver(ctx); err != nil {
		return h, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	state, service, err := c.Unit.Conn.StateAndService(ctx, c.Unit.Config.Unit)
	if err != nil {
		return h, err
	}
	next := c.readNext(ctx, service)
	c.noteRun(state, next, false)
	same := next.Launch
	same.Files, same.Variables = nil, map[string]string{}
	if h.Program != "" {
		same.Commands = []record.Command{{Argv: []string{h.Program}}}
	}
	for _, assignment := range service.Inherited {
		name, value, _ := strings.Cut(assignment, "=")
		same.Variables[name] = value
	}
	maps.Copy(same.Variables, h.Today)
	// An interrupted hand-over can already have saved same.
	if running := c.starts.Running; !sameStart(running, next.Launch) && !sameStart(running, same) {
		return h, fmt.Errorf("the settings in %s have changed since etcd has started: undo that, or first run: quorumd restart", c.Unit.Config.Unit)
	}
	h.starts = c.starts
	h.starts.Served, h.starts.Running = &same, &same
	return h, nil
}

// HandOver carries out a plan. No agent may run.
func (c *Changes) HandOver(h HandOver) error {
	if err := c.Unit.Store.SaveStarts(h.starts); err != nil {
		return err
	}
	return c.Unit.HandOver(h.HandOver)
}
