package peer

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Lock is the lock of one group of nodes. A node holds it while it reboots or leaves. In the status
// of a worker, Queue is not complete, because the agent reads only a part of the queue.
type Lock struct {
	Group      string   `json:"group,omitempty"`
	Slots      int      `json:"slots"`
	Holders    []Holder `json:"holders"`
	LeaveQueue []Waiter `json:"leaving"`
	Queue      []Waiter `json:"queue"`
	// Defrags contains the members that quorumd defrag --all has not defragmented yet, or could not
	// defragment.
	Defrags []Defrag `json:"defrags,omitempty"`
	// Restarts has the requests of the last quorumd restart.
	Restarts []RestartRequest `json:"restarts,omitempty"`
	// Pause is missing unless reboots are paused.
	Pause *Pause `json:"pause,omitempty"`
}

// Defrag is an operator's request to defragment the member of an instance.
type Defrag struct {
	Instance string `json:"instance"`
	// Error is the error of a failed defragmentation, which is not repeated.
	Error string `json:"error,omitempty"`
}

// Waiter is a node that waits for a slot. In [Lock], the first waiter is the next one to acquire a
// slot.
type Waiter struct {
	Instance string `json:"instance"`
	// Reason is why the node needs the lock. Since is when it began to wait, by its own clock. Both
	// are empty if the agent does not know them.
	Reason string    `json:"reason,omitempty"`
	Since  time.Time `json:"since,omitzero"`
}

// Holder is the holder of one slot.
type Holder struct {
	Slot     int            `json:"slot"`
	Instance string         `json:"instance"`
	Member   model.MemberID `json:"member,omitempty"`
	Reason   string         `json:"reason"`
	Phase    string         `json:"phase"`
	// Client is the FleetLock client that the lock is for. Why is a text for display.
	Client string    `json:"client,omitempty"`
	Why    string    `json:"why,omitempty"`
	Since  time.Time `json:"since"`
	// Revision changes whenever the slot changes. `quorumd lock release` sends the revision that
	// the operator has seen, so that it cannot release the lock of a later holder by mistake.
	Revision int64 `json:"revision,omitempty"`
}
