//go:build e2e && systems && linux

package e2e

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// reads has the times at which a linearizable read through the member of each instance has succeeded.
type reads struct {
	mu    sync.Mutex
	times map[string][]time.Time
}

func (r *reads) of(id string) []time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.times[id])
}

// readEachMember reads once a second through each instance, from its entry into service until its end.
func (s *soak) readEachMember() {
	s.reads.times = map[string][]time.Time{}
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	s.t.Cleanup(func() { cancel(); all.Wait() })
	all.Go(func() {
		for seen := map[string]bool{}; sleep.For(ctx, time.Second); {
			for _, inst := range s.Instances() {
				if inst.Lifecycle == fakeaws.LifecycleInService && !seen[inst.ID] {
					seen[inst.ID] = true
					all.Go(func() { s.readThrough(ctx, inst) })
				}
			}
		}
	})
}

func (s *soak) readThrough(ctx context.Context, inst fakeaws.Instance) {
	client, err := s.eagerClient(s.Observer.ClientURL(inst))
	if err != nil {
		s.t.Error(err)
		return
	}
	defer client.Close()
	for sleep.For(ctx, time.Second) {
		if now, _ := s.Cloud.Instance(inst.ID); now.State != fakeaws.Running {
			return
		}
		read, cancel := context.WithTimeout(ctx, 2*time.Second)
		if _, err := client.Get(read, "soak"); err == nil {
			s.reads.mu.Lock()
			s.reads.times[inst.ID] = append(s.reads.times[inst.ID], time.Now())
			s.reads.mu.Unlock()
		}
		cancel()
	}
}
