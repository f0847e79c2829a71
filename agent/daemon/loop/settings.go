package loop

import "github.com/quorumd/quorumd/agent/model"

// SetSettings records the checksums of the keys that all members should have in common.
func (a *Agent) SetSettings(sums map[string]string) {
	a.facts.change(func(v *model.View) { v.Settings = sums })
}
