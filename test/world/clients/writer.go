//go:build e2e && linux

package clients

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Writer writes new names through one client, five times a second. It does not repeat a failed write.
type Writer struct {
	mu    sync.Mutex
	acked []string
	last  time.Time // of the last acknowledged write
	since Period
}

// Period describes the writes between two calls of [Writer.EndPeriod].
type Period struct {
	Began time.Time
	Acked int
	// Failures has the error of each failed write.
	Failures []error
	// Stall is the longest time between two acknowledged writes.
	Stall time.Duration
}

// Run calls write until ctx ends.
func (w *Writer) Run(ctx context.Context, write func(ctx context.Context, name string) error) {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for n := 0; ctx.Err() == nil; n++ {
		name := fmt.Sprint("written-", n)
		w.record(name, write(ctx, name))
		<-tick.C
	}
}

func (w *Writer) record(name string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.since.Failures = append(w.since.Failures, err)
		return
	}
	if !w.last.IsZero() {
		w.since.Stall = max(w.since.Stall, time.Since(w.last))
	}
	w.acked, w.last = append(w.acked, name), time.Now()
	w.since.Acked++
}

// Acked returns the names of all acknowledged writes.
func (w *Writer) Acked() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acked)
}

// EndPeriod returns what has happened since its last call.
func (w *Writer) EndPeriod() (p Period) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p, w.since = w.since, Period{Began: time.Now()}
	return p
}
