package model

import (
	"errors"
	"fmt"
)

// Action is one step that the agent takes, for example to start etcd or to add a member. The agent
// runs at most one action at a time.
type Action interface {
	// Kind returns the action's name in logs and metrics, for example "start-etcd".
	Kind() string
	// Key returns the key of the action's result in View.Outcomes. A failed action delays only actions
	// with the same key.
	Key() string
	// ChangedSources returns the sources whose facts this action can change. The agent observes these
	// sources again before the next action.
	ChangedSources() Sources
	// VoteCost tells the gate whether it must prove that the cluster can spare a vote.
	VoteCost() VoteCost
}

// VoteCost tells whether the cluster can lose a vote through an action. The gate refuses an action
// with the zero value.
type VoteCost int

const (
	// LeavesVotes is for an action that leaves each voter as it is. That includes the steps of the lock,
	// although a client can reboot its machine under it. The lock's own rules protect the quorum then.
	LeavesVotes VoteCost = iota + 1
	// CanCostVote is for an action that can stop, restart or remove a voter, take its data, end its
	// machine, or replace its cluster.
	CanCostVote
)

// Sources is a set of values of the type [Source].
type Sources uint32

// Has reports whether a source is in the set.
func (set Sources) Has(s Source) bool { return set&(1<<s) != 0 }

// SetOf returns the set of the given sources.
func SetOf(sources ...Source) (set Sources) {
	for _, s := range sources {
		set |= 1 << s
	}
	return set
}

// OnlyFailures reports whether the agent keeps the outcome of an action only if the action failed.
// This applies to actions whose key is new each time, for example "release-lock/17". Their
// successful outcomes would only fill the memory.
func OnlyFailures(a Action) bool {
	switch a.(type) {
	case ReleaseLock, AnswerRequest, WritePause, DeletePause:
		return true
	}
	return false
}

// Affected returns the sources whose facts can change because of an action.
func Affected(a Action) Sources { return a.ChangedSources() }

// ErrInconclusive reports that a request to another agent failed because of certificates. The
// failure does not show whether that agent is healthy.
var ErrInconclusive = errors.New("inconclusive")

// WriteRecord saves this node's record to disk, with fsync.
type WriteRecord struct {
	// Why is the purpose of the write, such as "member added". The agent logs it.
	Why    string
	Record Record
	// If AllowEtcd is set, systemd can start etcd from now on. The agent sets AllowEtcd when it adopts
	// a member that existed before quorumd was installed.
	AllowEtcd bool
}

func (WriteRecord) Kind() string { return "write-record" }

func (a WriteRecord) Key() string { return a.Kind() }

func (WriteRecord) ChangedSources() Sources { return 0 }
func (WriteRecord) VoteCost() VoteCost      { return LeavesVotes }

// AnswerRequest sends the answer to a request of an operator or a FleetLock client.
type AnswerRequest struct {
	ID string
	OK bool
	// Reason is why the request is refused.
	Reason Reason
	// Undecided is true if the request timed out before the agent accepted or refused it.
	Undecided bool
	Answer    string
}

func (AnswerRequest) Kind() string            { return "answer-request" }
func (a AnswerRequest) Key() string           { return a.Kind() + "/" + a.ID }
func (AnswerRequest) ChangedSources() Sources { return 0 }
func (AnswerRequest) VoteCost() VoteCost      { return LeavesVotes }

// Answer returns the answer that the agent sends to a client or operator when an action succeeds.
// It returns false if no request waits for the action.
func Answer(a Action) (AnswerRequest, bool) {
	ans := AnswerRequest{OK: true}
	switch a := a.(type) {
	case AnswerRequest:
		return a, true
	case AcquireLock:
		ans.ID, ans.Answer = a.Answers, "this node holds the lock"
	case MarkInProgress:
		ans.ID, ans.Answer = a.Answers, "this node holds the lock"
	case ReleaseLock:
		ans.ID, ans.Answer = a.Answers, "the lock of "+string(a.Instance)+" is released"
	case DeletePause:
		ans.ID, ans.Answer = a.Answers, "reboots are resumed"
	case SetSlots:
		ans.ID, ans.Answer = a.Answers, fmt.Sprintf("the group has %d slots", a.Slots)
	}
	return ans, ans.ID != ""
}
