package peer

import "time"

// Decision is the agent's newest decision.
type Decision struct {
	Sequence uint64    `json:"sequence"`
	Time     time.Time `json:"time"`
	// Action is the action that the agent has begun after this decision, or empty. Concern is the
	// purpose of the action, such as leaving or rebooting.
	Action  string `json:"action,omitempty"`
	Concern string `json:"concern,omitempty"`
	// Coordinator reports whether this agent is the coordinator, which maintains the whole cluster.
	// For example, it removes dead members.
	Coordinator bool      `json:"steward"`
	Concerns    []Verdict `json:"concerns"`
	// Warnings are problems that an operator should check. No decision depends on them.
	Warnings []Warning `json:"warnings,omitempty"`
	// InFlight is the running action, even if it began after an earlier decision.
	InFlight *InFlight `json:"in_flight,omitempty"`
	Outcomes []Outcome `json:"receipts,omitempty"`
	// Writes are the agent's recent attempts to write the DNS record, tags, the image and backups.
	Writes []Write `json:"writes,omitempty"`
}

// Verdict is the decision about one concern of the agent, such as joining or rebooting.
type Verdict struct {
	Concern string `json:"concern"`
	Reason  string `json:"reason"`
	Detail  string `json:"detail,omitempty"`
	// Label is set only for the status page, and only if [Status.Label] differs from the concern and
	// its reason.
	Label string `json:"label,omitempty"`
}

// Warning is a problem that an operator should check.
type Warning struct {
	Name   string `json:"name"`
	Detail string `json:"detail"`
	// Command is the command with which Detail ends, if it has one.
	Command string `json:"command,omitempty"`
}

// InFlight is a running action.
type InFlight struct {
	Action  string    `json:"action"`
	Started time.Time `json:"started"`
}
