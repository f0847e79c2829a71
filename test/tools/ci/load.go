//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// load records how late the timers of this process fire. If timers are late, the machine is
// overloaded, and a timeout in a test does not prove a bug.
type load struct {
	mu      sync.Mutex
	samples []sample
}

type sample struct {
	at     time.Time
	late   time.Duration
	waited time.Duration // total time that processes have waited for a processor since the boot (/proc/pressure/cpu)
}

// interval is the time between two samples.
const interval = 100 * time.Millisecond

// watch takes samples until ctx ends.
func (l *load) watch(ctx context.Context) {
	for ctx.Err() == nil {
		due := time.Now().Add(interval)
		time.Sleep(interval)
		now := time.Now()
		l.mu.Lock()
		l.samples = append(l.samples, sample{now, now.Sub(due), pressure()})
		l.mu.Unlock()
	}
}

// samplesIn returns the samples of a span of time.
func (l *load) samplesIn(from, to time.Time) []sample {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, _ := slices.BinarySearchFunc(l.samples, from, func(s sample, t time.Time) int { return s.at.Compare(t) })
	last, _ := slices.BinarySearchFunc(l.samples, to, func(s sample, t time.Time) int { return s.at.Compare(t) })
	return slices.Clone(l.samples[first:max(first, last)])
}

// describe returns a text about the load in a span of time, for the report of a failed test.
func (l *load) describe(from, to time.Time) string {
	in := l.samplesIn(from, to)
	if len(in) < 2 {
		return "load unknown"
	}
	share := float64(in[len(in)-1].waited-in[0].waited) / float64(in[len(in)-1].at.Sub(in[0].at))
	slices.SortFunc(in, func(a, b sample) int { return int(a.late - b.late) })
	return fmt.Sprintf("timers were %d ms late (99th percentile; at most %d ms), processes waited for a processor %.0f %% of the time",
		in[len(in)*99/100].late.Milliseconds(), in[len(in)-1].late.Milliseconds(), 100*share)
}

// pressure returns how long processes have waited for a processor since the boot. It returns 0 if
// the kernel has no /proc/pressure/cpu.
func pressure() time.Duration {
	text, _ := os.ReadFile("/proc/pressure/cpu")
	some, _, _ := strings.Cut(string(text), "\n")
	_, total, _ := strings.Cut(some, "total=")
	us, _ := strconv.ParseInt(total, 10, 64)
	return time.Duration(us) * time.Microsecond
}
