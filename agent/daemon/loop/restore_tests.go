package loop

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumd/quorumd/agent/model"
)

// RestoreTested records the last test of this node's store.
func (a *Agent) RestoreTested(t *model.RestoreTest) {
	a.facts.change(func(v *model.View) { v.RestoreTest = t })
	a.opts.Events.Tested(*t)
}

// Hashing tells the rules and the other agents whether the members hash their data for a test of a restore.
func (a *Agent) Hashing(now bool) {
	a.facts.change(func(v *model.View) { v.HashesForTest = now })
}

func (a *Agent) registerRestoreTest(r prometheus.Registerer) {
	gauge := func(opts prometheus.GaugeOpts, value func(*model.RestoreTest) float64) {
		r.MustRegister(prometheus.NewGaugeFunc(opts, func() float64 {
			if p := a.Published(); p != nil && p.Decision.RestoreTest != nil {
				return value(p.Decision.RestoreTest)
			}
			return 0
		}))
	}
	gauge(prometheus.GaugeOpts{Name: "quorumd_restore_test_passed_timestamp_seconds",
		Help: "Unix time of the last test of a restore from the agent's store that has passed; 0 if this agent knows none."},
		func(t *model.RestoreTest) float64 { return float64(max(0, t.LastPassed.Unix())) })
	gauge(prometheus.GaugeOpts{Name: "quorumd_restore_test_duration_seconds", Help: "Duration of the last test of a restore from the agent's store."},
		func(t *model.RestoreTest) float64 { return t.Seconds })
}
