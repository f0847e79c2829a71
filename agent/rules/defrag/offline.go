package defrag

import (
	"fmt"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// whyAlwaysOnline returns why the configuration never lets the agent stop etcd for a defragmentation, or "".
func whyAlwaysOnline(cfg model.Config) string {
	switch {
	case cfg.Platform.HasOwner:
		return "another program owns etcd"
	case cfg.Defrag.Online:
		return "defrag.online is true"
	}
	return ""
}

// whyOnline returns why the agent must not stop etcd for a defragmentation, or "" if it can stop it.
// The action checks the database file and etcd's unit.
func whyOnline(p *know.Pass) string {
	if why := whyAlwaysOnline(p.Config); why != "" {
		return why
	}
	switch n := len(p.List.Voters()); {
	case n-1 < model.Quorum(n):
		return "the cluster has no quorum without this member"
	case p.NoSpace():
		return "no node can acquire the lock while a database is full"
	case !p.EtcdRuns():
		return "systemd does not report that etcd's unit runs"
	case !p.CannotStartAgain().IsEmpty() || p.KeptOutBy() != "" || p.Record().Member != p.Own:
		return "etcd would not start again"
	case p.View.Change.Value.LacksRoom(p.View.Health[p.Own].Value):
		return "etcd would start again with a quota that is too low"
	case !hasOwnData(p):
		return "the member's data directory is unknown, and so is its free space"
	}
	return ""
}

// running returns the defragmentation that runs now.
func running(p *know.Pass) (a model.Defragment, runs bool) {
	if f := p.View.InFlight; f != nil {
		a, runs = f.Action.(model.Defragment)
	}
	return a, runs
}

// Interrupt returns why the agent must give up a running offline defragmentation, and start etcd
// with the old file. It returns "" if the work can continue. The work can take minutes, in which the
// member does not vote, and the agent runs no other action.
func Interrupt(p *know.Pass) string {
	if a, runs := running(p); !runs || !a.Offline {
		return ""
	}
	if _, terminating := p.InstanceTerminating(); terminating {
		return "this instance is terminating"
	}
	for _, m := range p.List.Members {
		// That node can remove its member only if this member votes.
		if id := p.List.Instance(m); !m.Learner && m.ID != p.Own && p.TerminatingInstance(id) {
			return fmt.Sprintf("the instance %s is terminating", id)
		}
	}
	// A single probe can fail by chance, so a read through any member must also have failed.
	total, others := p.CountVoters(p.Config.StaleAfter, func(m model.Member) bool { return m.ID != p.Own })
	if !p.HasList && others < model.Quorum(total) {
		return "the other voters have no quorum without this member"
	}
	return ""
}
