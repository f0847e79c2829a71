package maintain

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// defragFull does the work of defragAll during the NOSPACE alarm. etcd cannot store the request, so
// the agent on this node publishes it, and its status shows the progress.
func defragFull(ctx context.Context, u *cli.UI, agent *control.Client) error {
	// An older status can lack the alarm, or a compaction that the operator has just made.
	began := time.Now()
	_, err := cli.AgentWait{Limit: probeWithin, ExpectsAgent: true}.UntilStatus(ctx, agent, func(s peer.Status) error {
		if !hasProbeAfter(s, began) {
			return cli.NotYet{}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if _, err := agent.Submit(ctx, control.Request{Kind: string(model.RequestDefragAll)}); err != nil {
		return err
	}
	u.Say("A database is full. The agents defragment the full members, one after the other, and end the alarm. They continue if you interrupt this command.")
	f := fullProgress{u: u, shown: map[string]model.SpaceState{}}
	shown := time.Now()
	_, err = cli.FollowStatus(ctx, agent, func(s peer.Status) error {
		// An agent that has restarted knows no alarm at first, so only a probe proves the end of the alarm.
		isOverdue := s.Space != nil && time.Since(shown) > probeWithin
		if !hasProbeAfter(s, shown) && !isOverdue {
			return cli.NotYet{}
		}
		shown = time.Now()
		if done, err := f.show(s); done {
			return err
		}
		return cli.NotYet{}
	})
	return err
}

// probeWithin is how long the agent can take for its next probe of a member that responds.
const probeWithin = 10 * time.Second

// hasProbeAfter reports whether a status has a probe of etcd that began after a given time.
func hasProbeAfter(s peer.Status, after time.Time) bool {
	return slices.ContainsFunc(s.Facts, func(f peer.Fact) bool {
		return strings.HasPrefix(f.Name, peer.FactHealth) && f.Observed && f.AgeSeconds < s.Decision.Time.Sub(after).Seconds()
	})
}

// fullProgress prints each member's result once.
type fullProgress struct {
	u *cli.UI
	// names are the members in the order of the status, and shown has the last state of each.
	names []string
	shown map[string]model.SpaceState
}

// show prints what has changed in a status, and reports whether the command is done.
func (f *fullProgress) show(s peer.Status) (done bool, err error) {
	if s.Space == nil {
		if s.Cluster.State == string(model.ClusterDown) || s.Cluster.State == string(model.ClusterUnknown) {
			return false, nil // the agent has just restarted, or no member responds
		}
		for _, name := range f.names { // the agents end the alarm only when all members have room
			f.print(model.MemberSpace{Name: name, State: model.SpaceEnough, Defragmented: true})
		}
		f.u.Say("The alarm has ended.")
		return true, nil
	}
	open, full := len(s.Space.Members) == 0, false
	for _, m := range s.Space.Members {
		f.print(m)
		switch m.State {
		case model.SpaceFailed:
			err = fmt.Errorf("%s was not defragmented, so the alarm stays", cli.Clean(m.Name))
		case model.SpaceNeedsRequest:
			err = fmt.Errorf("the agent has restarted, and has lost the request; run again: %s", model.DefragAllCommand)
		case model.SpaceStillFull:
			full = true
		case model.SpaceEnough:
		default:
			open = true
		}
	}
	if err != nil || open || !full {
		return err != nil, err
	}
	return true, fmt.Errorf("the alarm stays: %s. %s: %s", cli.Clean(s.Cluster.Text), cli.Clean(s.Cluster.Do), cli.Clean(s.Cluster.Command))
}

func (f *fullProgress) print(m model.MemberSpace) {
	was, known := f.shown[m.Name]
	if !known {
		f.names = append(f.names, m.Name)
	}
	if was == m.State || was == model.SpaceEnough || was == model.SpaceStillFull {
		return
	}
	f.shown[m.Name] = m.State
	switch {
	case m.State == model.SpaceUnknown:
		f.u.Say("Waiting for %s, where %s.", cli.Clean(m.Name), cli.Clean(m.Detail))
	case m.State == model.SpaceFailed:
		f.u.MemberResult(m.Name, m.Detail)
	case m.State == model.SpaceEnough && !m.Defragmented && !known:
		f.u.MemberResult(m.Name, "not needed, because its database is not full")
	case m.State == model.SpaceEnough, m.State == model.SpaceStillFull:
		f.u.MemberResult(m.Name, defragDone)
	}
}
