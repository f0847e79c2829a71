package report

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/verify"
)

// dataWarnings warns about a difference, and about etcd's alarm.
func dataWarnings(p *know.Pass, warn func(name, format string, args ...any)) {
	const advice = "; for the next step, run: quorumd status"
	if why := p.Difference(); why != "" {
		warn(string(model.DataDiffers), "%s"+advice, why)
	}
	if p.CorruptAlarm() {
		warn(model.WarnCorruptAlarm, "etcd has raised a CORRUPT alarm, and refuses writes; the alarm can name a member whose data is right"+advice)
	}
	if names := verify.RepairedNodes(p); names != "" {
		warn(model.WarnDataRepaired, "the data of %s was wrong, and was replaced within the last week; check the disk and the memory there", names)
	}
}
