// Package explain describes each reason and each warning of package model to operators, and what
// to do about it. `quorumd explain` prints the text.
package explain

// Topic is the part of the work to which a word belongs.
type Topic string

// The topics, in the order of the tables.
const (
	General         Topic = "every concern"
	Leaving         Topic = "leaving"
	Cluster         Topic = "cluster maintenance"
	Joining         Topic = "joining, also the initial cluster"
	ForcedElections Topic = "an etcd without a leader"
	Data            Topic = "comparing the data"
	Reboots         Topic = "rebooting"
	Requests        Topic = "requests of operators and FleetLock clients"
	Listed          Topic = "only on the platform static"
	Warnings        Topic = "warnings"
	Doctor          Topic = "findings of quorumd doctor"
	Alerts          Topic = "alerts of Prometheus"
)

// Topics returns every topic in order.
func Topics() []Topic {
	return []Topic{General, Leaving, Cluster, Joining, ForcedElections, Data, Reboots, Requests, Listed, Warnings, Doctor, Alerts}
}

// Entry describes one reason or warning.
type Entry struct {
	// Name is the reason or warning, as logs, metrics and status show it.
	Name  string `json:"word"`
	Topic Topic  `json:"topic"`
	// Meaning describes what the agent has found, or what it is doing.
	Meaning string `json:"means"`
	// Do is what an operator should do. It is empty if there is nothing to do.
	Do string `json:"do,omitempty"`
}

// Find returns the description of a reason or warning.
func Find(word string) (Entry, bool) {
	for _, e := range entries {
		if e.Name == word {
			return e, true
		}
	}
	return Entry{}, false
}

// All returns all descriptions, by topic.
func All() []Entry { return append([]Entry(nil), entries...) }
