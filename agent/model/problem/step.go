package problem

import (
	"cmp"
	"slices"

	"github.com/quorumd/quorumd/agent/model/say"
)

// Kind says who must act next. Package model describes the kinds.
type Kind int

const (
	Nothing Kind = iota
	Wait
	Run
	Decide
)

// Step is the declaration of a second line.
type Step struct {
	Kind        Kind
	Do, Command say.Phrase
	static      *Step
	owner       *Step
}

var steps []*Step

// Steps returns each declared step.
func Steps() []*Step { return slices.Clone(steps) }

// On returns the step for a platform.
func (s *Step) On(p Platform) *Step {
	switch p {
	case Owner:
		return cmp.Or(s.owner, s.static, s)
	case Static:
		return cmp.Or(s.static, s)
	}
	return s
}

func (s *Step) onStatic(other *Step) *Step  { s.static = other; return s }
func (s *Step) withOwner(other *Step) *Step { s.owner = other; return s }

// The commands of several steps. A command with an argument of its own is given by the rule, which quotes it.
const (
	given         = "{command}"
	etcdLog       = "journalctl -u {unit}"
	startEtcd     = "systemctl start {unit}"
	restartEtcd   = "systemctl restart {unit}"
	agentLog      = "journalctl -u quorumd"
	newAgent      = "systemctl restart quorumd"
	status        = "quorumd status"
	doctor        = "quorumd doctor"
	top           = "quorumd top"
	restartAll    = "quorumd restart --all"
	forceElection = "quorumd force-election"
	rejoin        = "quorumd rejoin"
	release       = "quorumd lock release"
	discard       = "quorumd bootstrap --fresh --discard"
	allow         = "quorumd recover --yes"
	explain       = "quorumd explain "
	ownersSteps   = explain + "EtcdHasOwner"
)

// none is the step of a problem that has several, or that leaves the second line to another problem.
var none = &Step{}

func wait(do say.Phrase) *Step            { return newStep(Wait, do, "") }
func run(do, command say.Phrase) *Step    { return newStep(Run, do, command) }
func decide(do, command say.Phrase) *Step { return newStep(Decide, do, command) }

// newStep leaves a step to etcd's owner if its command needs etcd's unit, or lets the agents change the members.
func newStep(kind Kind, do, command say.Phrase) *Step {
	s := &Step{Kind: kind, Do: do, Command: command}
	steps = append(steps, s)
	switch command {
	case startEtcd, restartEtcd:
		return s.withOwner(OwnerRestarts)
	case restartAll, forceElection:
		return s.withOwner(&Step{Kind: Decide, Do: "Let etcd's owner restart etcd on each node, with the steps in", Command: ownersSteps})
	case rejoin:
		return s.withOwner(OwnerReplaces)
	case etcdLog:
		return s.withOwner(&Step{Kind: kind, Do: do, Command: ownersSteps})
	}
	return s
}

var (
	OwnerRestarts = &Step{Kind: Decide, Do: "Let etcd's owner restart etcd on {node}, with the steps in", Command: ownersSteps}
	OwnerReplaces = &Step{Kind: Decide, Do: "Let etcd's owner replace the member on {node}, with the steps in", Command: ownersSteps}
)

// readLog returns a step that ends with etcd's log on a node. With an owner, the command only says where the log is.
func readLog(do, on say.Phrase) *Step { return readError(do, "etcd's log", on) }

func readError(do, what, on say.Phrase) *Step {
	return decide(do+". To read "+what+", run on "+on, etcdLog).withOwner(decide(do+". To find etcd's log, run on "+on, ownersSteps))
}

// stepsIn returns a step that ends with the explanation of a reason.
func stepsIn(do, reason say.Phrase) *Step { return decide(do+". The steps are in", explain+reason) }

// stalled returns the step for work of the agents that has not ended in time.
func stalled(what, on say.Phrase) *Step {
	return decide("Find out why "+what+". To see what the agent waits for, run on "+on, status+" --verbose")
}

// The steps of several problems. Their rules give the command that explains a reason.
var (
	Correct    = decide("Correct this, with the steps in", given)
	ForSteps   = decide("For the steps, run", given)
	ForDetails = decide("{text}. For details, run", given)
)

// The answers to a request that the platform does not allow.
const (
	OwnerRefusal = "etcd.unit is none, so another program owns etcd's process and its member list; " +
		"with kubeadm, these are the kubelet and kubeadm; to see the steps, run: " + ownersSteps
	RestoreInstead = "on the platform static, the agents start no recovery, because nothing proves that a machine is lost. " +
		"To continue with the backups, run 'quorumd restore --latest --others-stopped' on one node, then 'quorumd restore --join' on each other node. " +
		"If all data is lost, and you do not need it, run 'quorumd bootstrap --fresh' (docs/machines.md)"
)
