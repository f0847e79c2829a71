package report_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/waits"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

func TestSettingsWarning(t *testing.T) {
	const long = waits.SettingsDifferAfter
	type sums = map[string]string
	own := sums{"backup.keep_daily": "90", "etcd.quota": "8"}
	n := rulestest.BackupNode{View: model.View{Settings: own}}
	for _, step := range []struct {
		name  string
		at    time.Duration
		other sums
		down  bool
		want  string
	}{
		{name: "an earlier release"},
		{name: "still that release", at: 2 * long},
		{name: "a rollout begins", at: 3 * long, other: sums{}},
		{name: "it goes on", at: 4*long - time.Second, other: sums{"backup.keep_daily": "7", "etcd.quota": "8", "verify.every": "2"}},
		{name: "it has just moved", at: 4*long + time.Second, other: sums{"backup.keep_daily": "7", "etcd.quota": "8", "verify.every": "2"}},
		{name: "it has stopped", at: 5 * long, other: sums{"backup.keep_daily": "7", "etcd.quota": "8", "verify.every": "2"},
			want: "i-2 has other settings than i-1: backup.keep_daily, verify.every"},
		{name: "the other node is down", at: 6 * long, down: true},
		{name: "it is corrected", at: 7 * long, other: own},
	} {
		n.First.Settings, n.Down = step.other, step.down
		got := ""
		for _, w := range n.At(step.at).Warnings {
			if w.Name == problem.SettingsDiffer.Name {
				got += w.Detail
			}
		}
		if (got == "") != (step.want == "") || !strings.HasPrefix(got, step.want) {
			t.Errorf("%s: got the warning %q, want %q", step.name, got, step.want)
		}
	}
}
