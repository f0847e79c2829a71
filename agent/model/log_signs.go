package model

import "time"

// The warnings that relay etcd's own log.
const (
	WarnEtcdWarns      = "EtcdWarns"
	WarnEtcdStartHangs = "EtcdStartHangs"
)

// LogSigns are what the log of a running etcd shows. They contain only its fixed messages, because the agent publishes
// them without authentication. They are zero if the log cannot be read.
type LogSigns struct {
	// Repeated are the warnings that etcd keeps logging, the most frequent one first.
	Repeated []RepeatedMessage
	// LastOfStart is the last message of a start that has not reached the point at which etcd responds, or empty.
	LastOfStart string
	// StartHangsFor is how long that start has made no progress. It is 0 during a usual pause.
	StartHangsFor time.Duration
}

// RepeatedMessage is a message that etcd has logged at least Count times within For.
type RepeatedMessage struct {
	Message string
	Count   int
	For     time.Duration
}
