package sim

import (
	"time"
)

// dataWorld is the part of the world in which the members' data goes wrong.
type dataWorld struct {
	// rng is the stream for comparisons and snapshots.
	rng stream
	// hashTime is the longest time that a member without a fault needs for a hash.
	hashTime time.Duration
}

// planData chooses the size of the data, and lets the agents repair a member on half of the seeds.
func (w *world) planData() {
	w.data = dataWorld{rng: newStream(w.opt.Seed, forData, 0), hashTime: 50 * time.Millisecond}
	if w.opt.plan != nil {
		return
	}
	w.cfg.Verify.Repair = w.data.rng.chance(0.5)
	if w.data.rng.chance(0.25) {
		w.data.hashTime = time.Second
	}
}
