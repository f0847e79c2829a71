//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/quorumd/quorumd/test/kit/result"
)

// load records how busy the machine is: how late the timers of this process fire, and how many threads want a processor.
type load struct {
	mu      sync.Mutex
	samples []sample
}

type sample struct {
	at    time.Time
	late  time.Duration
	queue float64 // threads that run or wait to run, for each processor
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
		l.samples = append(l.samples, sample{now, now.Sub(due), queueLength()})
		l.mu.Unlock()
	}
}

// samplesIn returns the samples of a span of time, including one that was due in that time, but came later.
func (l *load) samplesIn(from, to time.Time) []sample {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, _ := slices.BinarySearchFunc(l.samples, from, func(s sample, t time.Time) int { return s.at.Compare(t) })
	last, _ := slices.BinarySearchFunc(l.samples, to, func(s sample, t time.Time) int { return s.at.Compare(t) })
	if last < len(l.samples) && l.samples[last].at.Add(-l.samples[last].late).Before(to) {
		last++
	}
	return slices.Clone(l.samples[first:max(first, last)])
}

// These limits define an overload. Two busy processors are none, because every run has them.
const (
	// longQueue is the mean queue at which a thread gets only a tenth of a processor.
	longQueue = 10
	// standstill is the delay of a timer that shows that the whole machine has stopped. It is etcd's election timeout.
	standstill = time.Second
)

// usage describes the load in a span of time.
type usage struct {
	samples int
	queue   float64       // the mean
	late    time.Duration // the longest delay of a timer
}

// in returns the load in a span of time.
func (l *load) in(span result.Span) (u usage) {
	all := l.samplesIn(span.From, span.To)
	for _, s := range all {
		u.queue, u.late = u.queue+s.queue/float64(len(all)), max(u.late, s.late)
	}
	u.samples = len(all)
	return u
}

// isOverload is false for an unknown load.
func (u usage) isOverload() bool { return u.queue >= longQueue || u.late >= standstill }

func (u usage) String() string {
	if u.samples == 0 {
		return "load unknown"
	}
	return fmt.Sprintf("%.1f threads for each processor, timers at most %d ms late", u.queue, u.late.Milliseconds())
}

// explain returns the load during a failure, and whether each of its lapses was during an overload. If one
// was not, it returns the load during that one.
func (l *load) explain(f *failure) (u usage, overloaded bool) {
	u = l.in(result.Span{From: f.began, To: f.ended})
	for _, span := range f.lapses {
		if u = l.in(span); !u.isOverload() {
			return u, false
		}
	}
	return u, len(f.lapses) > 0
}

// queueLength returns for each processor how many other threads run or wait to run, or 0 if that is unknown.
func queueLength() float64 {
	text, _ := os.ReadFile("/proc/loadavg")
	var average float64
	var runnable int
	if _, err := fmt.Sscanf(string(text), "%f %f %f %d/", &average, &average, &average, &runnable); err != nil {
		return 0
	}
	return float64(runnable-1) / float64(runtime.NumCPU())
}
