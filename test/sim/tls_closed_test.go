package sim

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// closedScene plays in a cluster whose members refuse plain text.
func closedScene(play func(w *world, all []*machine)) scene {
	return scene{3, withReboots, func(w *world, all []*machine) {
		w.applyTLS(model.TLSPeers)
		w.applyTLS(model.TLSOnly)
		play(w, all)
		w.wait(20 * time.Minute)
	}}
}

// startOldUnit starts etcd with the unit of an earlier stage.
func (m *machine) startOldUnit(stage model.TLSStage) {
	m.w.install(startAt(stage, works), m)
	m.lastFault = m.w.now
	m.restartUnit()
}

var (
	voterIsRolledBack       = closedScene(func(_ *world, all []*machine) { all[1].startOldUnit(model.TLSNone) })
	neededVoterIsRolledBack = closedScene(func(w *world, all []*machine) {
		all[2].reboot(10 * time.Minute)
		w.wait(time.Minute)
		all[1].startOldUnit(model.TLSPeers)
		if w.wait(closesWithin + time.Second); !w.current().serves(all[1]) {
			w.check.fail(w.now, ServesAgain, "%s does not serve again", all[1].id)
		}
	})
)

func TestStaysClosed(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]scene{
		"one voter":      voterIsRolledBack,
		"a needed voter": neededVoterIsRolledBack,
		"all voters": closedScene(func(_ *world, all []*machine) {
			for _, m := range all {
				m.startOldUnit(model.TLSPeers)
			}
		}),
		"an adopted voter whose vote is needed": closedScene(func(w *world, all []*machine) {
			all[1].disk.record.Adopted = true
			all[2].reboot(10 * time.Minute)
			all[1].startOldUnit(model.TLSPeers)
			w.wait(5 * time.Minute)
			w.install(startAt(model.TLSOnly, works), all[1])
		}),
	} {
		t.Run(name, func(t *testing.T) { wantStage(t, s.run(Options{Seed: 1, TLS: true}), model.TLSOnly) })
	}
}
