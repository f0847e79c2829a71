package report

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/model/warn"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// restoreTestWarning warns on all nodes if the last test of any store has not passed. A failure comes first.
func restoreTestWarning(p *know.Pass, w *warn.List) {
	worst := p.RestoreTest()
	for _, m := range p.List.Members {
		id := p.List.Instance(m)
		t := p.View.Peers[id].Value.RestoreTest
		if !backuprules.TestCounts(t, p.List.Cluster, p.Now) || p.View.SharesStore(id) || p.AgentUnresponsive(id) {
			continue
		}
		if worst == nil || worst.Verdict == model.TestPassed || worst.Verdict == model.TestNotRun && t.Verdict == model.TestFailed {
			worst = t
		}
	}
	if worst == nil || worst.Verdict == model.TestPassed {
		return
	}
	found := problem.RestoreUntested
	if worst.Verdict == model.TestFailed {
		found = problem.RestoreTestFailed
	}
	w.Add(found, say.Node(worst.Node), say.Error(worst.Why))
}
