package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/model/waits"
	"github.com/quorumd/quorumd/agent/model/warn"
	"github.com/quorumd/quorumd/agent/rules/know"
)

type nodeSettings struct {
	node model.InstanceID
	sums map[string]string
}

// memberSettings returns what the members' agents have last reported. An agent of 2a3e840c reports nothing.
func memberSettings(p *know.Pass) (all []nodeSettings) {
	for _, m := range p.List.Members {
		id := p.List.Instance(m)
		sums := p.View.Peers[id].Value.Settings
		if id == p.View.Self.Instance {
			sums = p.View.Settings
		}
		if sums != nil {
			all = append(all, nodeSettings{id, sums})
		}
	}
	return all
}

// sharing returns how many nodes have the settings of one.
func sharing(all []nodeSettings, one nodeSettings) (n int) {
	for _, other := range all {
		if maps.Equal(one.sums, other.sums) {
			n++
		}
	}
	return n
}

// trackSettings begins the wait again with each step of a rollout, so only one that has stopped causes a warning.
func trackSettings(p *know.Pass) {
	if !p.HasList {
		return
	}
	all := memberSettings(p)
	if len(all) == 0 || sharing(all, all[0]) == len(all) {
		p.State.SettingsSeen, p.State.SettingsSince = "", time.Time{}
	} else if seen := fmt.Sprint(all); seen != p.State.SettingsSeen {
		p.State.SettingsSeen, p.State.SettingsSince = seen, p.Now
	}
}

// settingsWarning compares the node with the rarest settings to one with the most common ones. It leaves out a node
// that is down, because nobody can update it.
func settingsWarning(p *know.Pass, w *warn.List) {
	if since := p.State.SettingsSince; since.IsZero() || p.Now.Sub(since) < waits.SettingsDifferAfter {
		return
	}
	all := slices.DeleteFunc(memberSettings(p), func(s nodeSettings) bool { return s.node != p.View.Self.Instance && p.AgentUnresponsive(s.node) })
	if len(all) == 0 || sharing(all, all[0]) == len(all) {
		return
	}
	byCount := func(a, b nodeSettings) int { return sharing(all, a) - sharing(all, b) }
	usual := slices.MaxFunc(all, byCount)
	others := slices.DeleteFunc(slices.Clone(all), func(s nodeSettings) bool { return maps.Equal(s.sums, usual.sums) })
	odd := slices.MinFunc(others, byCount)
	differing := maps.Clone(usual.sums)
	maps.Copy(differing, odd.sums)
	maps.DeleteFunc(differing, func(key, _ string) bool { return odd.sums[key] == usual.sums[key] })
	w.Add(problem.SettingsDiffer, say.Node(odd.node), say.Node(usual.node), say.Detail(strings.Join(slices.Sorted(maps.Keys(differing)), ", ")))
}
