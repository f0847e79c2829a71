package know

import (
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// JoinObstacle returns a verdict if the last check has found that this node could not start a new member.
func (p *Pass) JoinObstacle() (model.Verdict, bool) {
	found := p.View.JoinObstacles.Value
	return model.Verdict{Reason: model.CannotJoin, Detail: strings.Join(found, "; ")}, len(found) > 0
}

// AwaitJoinCheck returns a verdict until the agent has a check that is at most maxAge old. The agent
// checks only on demand, because a healthy member does not need the result.
func (p *Pass) AwaitJoinCheck(maxAge time.Duration) (model.Verdict, bool) {
	f := p.View.JoinObstacles
	if hasNoCheck := !f.Ever() && f.Err == ""; hasNoCheck || IsFresh(p, model.SourceVersions, f, maxAge) {
		return model.Verdict{}, false
	}
	return model.Verdict{Reason: model.Refreshing, Detail: strings.TrimSuffix("checking whether this node could join: "+f.Err, ": "), Tasks: []model.Task{model.WatchVersions{}}}, true
}
