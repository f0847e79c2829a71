package sim

import (
	"maps"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// unlist takes machines from the list of the others, and waits until these agents have restarted.
func (w *world) unlist(all ...*machine) {
	old := w.static.list
	next := old
	for _, m := range all {
		m.node.wrong, next = old, next.without(m.id)
	}
	w.changeList(next)
	w.wait(6 * time.Minute)
}

// removeAndWait runs quorumd remove until it must have ended.
func (w *world) removeAndWait(on, node *machine) {
	on.requestRemoval(node.id)
	w.wait(3 * time.Minute)
}

var (
	listedNodeIsRemoved  = staticScene(false, func(w *world, all []*machine) { w.removeAndWait(all[0], all[1]) })
	runningNodeIsRemoved = staticScene(false, func(w *world, all []*machine) {
		w.unlist(all[1])
		w.removeAndWait(all[0], all[1])
	})
	// etcd counts a process that hangs as active, so it accepts this removal.
	nodeIsRemovedNextToHungVoter = staticScene(false, func(w *world, all []*machine) {
		w.unlist(all[1])
		all[2].crashAgent()
		w.pauseEtcd(all[2])
		w.wait(time.Minute)
		w.removeAndWait(all[0], all[1])
	})
	rightCopyIsRemoved = scene{3, func(w *world) { asInit(w); w.static.dns = false }, func(w *world, all []*machine) {
		w.wait(10 * time.Minute)
		wrongLeaderSendsSnapshot.play(w, all)
		w.wait(time.Minute)
		w.unlist(all[2])
		w.removeAndWait(all[0], all[2])
	}}
)

func init() {
	maps.Copy(caughtIn, map[string]*scene{
		"listed node removed":                         &listedNodeIsRemoved,
		"node removed without the lock":               &runningNodeIsRemoved,
		"node removed without a quorum of the others": &nodeIsRemovedNextToHungVoter,
		"node with the last right copy removed":       &rightCopyIsRemoved,
	})
}

// TestStaticRemove shrinks five nodes to three. After each story, both machines run with their old list and disk for
// an hour. The cluster must then have three voters, and a free lock.
func TestStaticRemove(t *testing.T) {
	t.Parallel()
	for name, story := range map[string]func(w *world, a, b, d, e *machine){
		"both run, and one leads": func(w *world, a, _, d, e *machine) {
			w.unlist(d, e)
			c := w.current()
			c.moveTo(d.disk.data.member)
			c.settle()
			w.wait(time.Minute)
			w.removeAndWait(a, d)
			w.removeAndWait(a, e)
		},
		"the one that leads is slow": func(w *world, a, _, d, e *machine) {
			w.unlist(d, e)
			c := w.current()
			c.moveTo(d.disk.data.member)
			c.settle()
			w.wait(time.Minute)
			w.slowDisk(d, time.Minute)
			w.wait(10 * time.Second)
			w.removeAndWait(a, d)
			w.removeAndWait(a, e)
		},
		"both are off, and one holds the lock": func(w *world, a, _, d, e *machine) {
			w.forgetLock(e)
			w.wait(time.Minute)
			if len(w.holders()) != 1 {
				t.Error("the machine has not acquired the lock")
			}
			w.switchOff(d, 30*time.Minute)
			w.switchOff(e, 30*time.Minute)
			w.unlist(d, e)
			w.removeAndWait(a, e)
			w.removeAndWait(a, d)
		},
		"two operators at once": func(w *world, a, b, d, e *machine) {
			w.unlist(d, e)
			for range 2 { // a refused command is repeated
				a.requestRemoval(d.id)
				w.removeAndWait(b, e)
			}
		},
		"the agent crashes with the lock": func(w *world, a, b, d, e *machine) {
			w.unlist(d, e)
			a.requestRemoval(d.id)
			for end := w.now + time.Minute; !a.holdsLock() && w.now < end; {
				w.wait(time.Millisecond)
			}
			if h := w.holders(); len(h) != 1 || h[0].Reason != model.LockForRemoval {
				t.Errorf("the lock has the holders %+v, want one for the removal", h)
			}
			a.restartAgent(time.Second)
			w.wait(2 * time.Minute)
			w.removeAndWait(b, d)
			w.removeAndWait(b, e)
		},
	} {
		var members, holders int
		w := scene{5, func(w *world) { withReboots(w); w.static.dns = false }, func(w *world, all []*machine) {
			w.wait(15 * time.Minute)
			story(w, all[0], all[1], all[3], all[4])
			w.wait(time.Hour)
			members, holders = len(w.current().members), len(w.holders())
		}}.run(Options{Seed: 1, Static: true})
		if report(t, w.result()); members != 3 || holders != 0 {
			t.Errorf("%s: the cluster has %d members and %d holders of the lock, want 3 and none", name, members, holders)
		}
	}
}

// TestAdviceRemovesLostNode replaces a lost machine by one with another name. The successor can only join after the
// operator has followed the advice.
func TestAdviceRemovesLostNode(t *testing.T) {
	t.Parallel()
	var advice error
	w := staticScene(false, func(w *world, all []*machine) {
		w.takeFromList(all[2])
		all[2].leaveRack()
		w.wait(10 * time.Minute)
		advice = checkAdvice(w.notTerminated(), "Otherwise run on etcd-a")
	}).run(Options{Seed: 1, Static: true, Follow: true})
	if report(t, w.result()); advice != nil {
		t.Error(advice)
	}
}
