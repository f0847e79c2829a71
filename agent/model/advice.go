package model

import (
	"strconv"
	"strings"
)

// Advice has the texts of rules that apply to all platforms, but need other words on each. A rule
// that applies to only one platform has its own texts.
type Advice struct {
	// VoterCount compares the number of voters {1} with the number {2} that the cluster should have.
	VoterCount Phrase
	// ReadingGroup says that the agent reads again which nodes should be there.
	ReadingGroup Phrase
	// VotersLost says that the voters {1} are permanently lost.
	VotersLost Phrase
	// Refrain is what an operator must not do while the state of the cluster is unclear.
	Refrain Phrase
	// MayReboot is what to do while the node {1} has not responded for a short time. After a longer
	// time, it is Unresponsive.
	MayReboot, Unresponsive Phrase
	// AwaitStart is what to do while the agent of the node {1} responds, but its etcd does not.
	AwaitStart Phrase
	// AwaitVoter is what to do while a voter has been missing for a short time. After a longer time,
	// it is FindVoter.
	AwaitVoter, FindVoter Phrase
	// QuorumLost is what to do about a lost quorum that the agents do not recover.
	QuorumLost Phrase
	// WithoutUnit is the problem and the remedy if etcd responds, but the agent finds no process. {1} is the command that
	// removes the member.
	WithoutUnit Phrase
	// NewVolume says what happens if a node's volume was replaced, and no member responds.
	NewVolume Phrase
	// MovedVolume is what to do with the volume of the node {1}, which is attached to this one.
	MovedVolume Phrase
}

// Phrase is a text in which {1} and {2} stand for values. A phrase need not use all of its values.
type Phrase string

// With returns the text with its values.
func (p Phrase) With(values ...string) string {
	var pairs []string
	for i, v := range values {
		pairs = append(pairs, "{"+strconv.Itoa(i+1)+"}", v)
	}
	return strings.NewReplacer(pairs...).Replace(string(p))
}

// Voters returns VoterCount with its values.
func (a *Advice) Voters(have, want int) string {
	return a.VoterCount.With(strconv.Itoa(have), strconv.Itoa(want))
}

const agentStarts = "Wait, because the agent on {1} starts etcd, or joins again"

var awsAdvice = Advice{
	VoterCount:   "{1} voters, desired capacity {2}",
	ReadingGroup: "reading the group again",
	VotersLost:   "{1} are terminated or have no data",
	Refrain:      "terminate no instance",
	MayReboot:    "Wait, because {1} may be rebooting. The group replaces an instance that fails its health checks",
	Unresponsive: "Check that {1} runs. If it is lost, replace it",
	AwaitStart:   agentStarts,
	AwaitVoter:   "Wait, because the group launches an instance",
	FindVoter:    "Find out why no new instance joins",
	QuorumLost:   "Bring a lost machine back, or let the agents continue with the data that is left",
	WithoutUnit:  "its unit does not run: set etcd.unit to the unit that runs etcd; if no unit runs etcd, and this instance is terminating, run: {1}",
	NewVolume:    "the node joins when a member of the cluster responds; if there is no cluster yet, terminate this instance",
	MovedVolume:  "attach the volume to {1} again; if that instance is terminated, the data takes part in the recovery",
}

var staticAdvice = Advice{
	VoterCount:   "{1} voters, but the list has {2} nodes",
	ReadingGroup: "reading the list of nodes again",
	VotersLost:   "{1} have no data",
	Refrain:      "reboot no node",
	MayReboot:    "Wait, because {1} may be rebooting",
	Unresponsive: "Check that {1} runs. If it is lost, replace its machine or remove its member, with the steps in",
	AwaitStart:   agentStarts,
	AwaitVoter:   "Wait, because a listed node without a member joins on its own",
	FindVoter:    "Find out why a listed node does not join",
	QuorumLost:   "Bring back the data of a lost node, or restore a snapshot, with the steps in",
	WithoutUnit:  "its unit does not run: set etcd.unit to the unit that runs etcd, or to none if another program runs it",
	NewVolume:    "the node joins when a member of the cluster responds",
	MovedVolume:  "put the disk back into {1}, or give this machine the name and the address of {1}",
}

// RestoreInstead is the answer to a request for a recovery, on a platform without a shared fence.
const RestoreInstead = "on the platform static, the agents start no recovery, because nothing proves that a machine is lost. " +
	"To continue with a snapshot, run 'quorumd restore FILE' on one node, then 'quorumd restore --join' on each other node. " +
	"If all data is lost, and you do not need it, run 'quorumd bootstrap --fresh' (docs/static.md)"
