// Package soakjudge compares what a cluster has reported with what has happened to it. It does no I/O.
// TestSoak in test/hosts/e2e collects the [Record].
//
// The package imports nothing of the agent, so it reads the reports as an operator's script would.
package soakjudge

import (
	"fmt"
	"slices"
	"time"
)

// Record is what a test has done and seen until Now.
type Record struct {
	Now time.Time

	// What has happened:

	Writes     []time.Time // when the client got each acknowledgement, the oldest first
	Scenes     []Scene
	Recoveries []Recovery
	Injected   []Injected

	// What was reported:

	Servers []Server
	Nodes   []Node
}

// Span is a period that includes both ends.
type Span struct{ From, To time.Time }

func (s Span) String() string { return clock(s.From) + " to " + clock(s.To) }

func (s Span) length() time.Duration { return s.To.Sub(s.From) }

func (s Span) has(t time.Time) bool { return !t.Before(s.From) && !t.After(s.To) }

func (s Span) contains(other Span) bool { return s.has(other.From) && s.has(other.To) }

func (s Span) extended(d time.Duration) Span { return Span{s.From, s.To.Add(d)} }

func clock(t time.Time) string { return t.UTC().Format(time.TimeOnly) }

// Scene is a group of overlapping events.
type Scene struct {
	Span
	Name string
	// Incident lasts from a fault that takes the quorum until the cluster is whole again. A routine scene has none.
	Incident Span
	// Lost is the number of acknowledged writes that the scene has cost.
	Lost int
	// Harmed are the nodes whose etcd was frozen or killed while their agent ran.
	Harmed []string
}

// Recovery lasts from the loss of the machines until an operator has accepted the loss.
type Recovery struct{ Span }

// Injected is an event that the test has caused. It must begin within the span. Empty fields match anything.
type Injected struct {
	Span
	Kind, Node, Cause string
	Detail            string // a part of the event's detail
	// Optional marks an event that the agents may need, but do not have to.
	Optional bool
}

// Server is what one Prometheus has stored.
type Server struct {
	Interval                          time.Duration
	Pages, Tickets, Warnings, Crashes []Series
}

// Series is a period in which a series existed without a gap.
type Series struct {
	Span
	Name string // of the alert or the warning, or the cause of the crash
	Node string // empty for the whole cluster
}

// Node is what the agent of one instance has reported.
type Node struct {
	Name string
	// InService ends with the first notice or fault that ends the instance.
	InService Span
	// Reads are the times at which the client has read through its member, the oldest first.
	Reads []time.Time
	// Events is the output of quorumd events. It is nil if the instance is gone.
	Events  []Event
	Journal []Line
}

// Event is an entry of quorumd events -o json.
type Event struct {
	ID, Kind, Node, Cause, Detail, Outcome, Text string
	Time, Ended                                  time.Time
}

func (e Event) String() string {
	return fmt.Sprintf("%s %s at %s (%s)", e.Kind, e.ID, clock(e.Time), e.Text)
}

// Line is an entry of an agent's journal that reports an event or is a warning.
type Line struct {
	Time      time.Time
	Message   string
	EventID   string
	IsWarning bool
}

// Violations returns all differences between the reports and what has happened, each once.
func (r Record) Violations() []string {
	var v violations
	r.judgeClient(&v)
	for _, s := range r.Servers {
		r.judgeOutagePages(&v, s)
		r.judgeLossPages(&v, s)
		r.judgeFalsePages(&v, s)
		r.judgeCrashes(&v, s)
	}
	for _, n := range r.Nodes {
		r.judgeWarnings(&v, n)
		if n.Events != nil {
			r.judgeEvents(&v, n.Events)
			r.judgeOutageEvents(&v, n.Events)
			r.judgeAbsences(&v, n.Events)
			r.judgeJournals(&v, n.Events)
		}
	}
	return v
}

type violations []string

func (v *violations) add(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(*v, text) {
		*v = append(*v, text)
	}
}

// SceneAt returns the name of the last scene that has begun at a time.
func (r Record) SceneAt(t time.Time) string {
	name := "start"
	for _, s := range r.Scenes {
		if !s.From.After(t) {
			name = s.Name
		}
	}
	return name
}
