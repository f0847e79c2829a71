package problem

import (
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/model/waits"
)

// This file has the problems of a cluster in which some voters serve.

// The first line puts a cause, its first text, after the healthy voters, its second one.
const (
	HealthyVoters say.Phrase = "{count} of {count2} voters are healthy"
	FewVoters     say.Phrase = "the cluster has {count} of {count2} voters"
	AllWell       say.Phrase = "{text2}, {count} can fail without an outage"
	NoneSpare     say.Phrase = "{text2}, and etcd stops if one fails"
	HealthyBut    say.Phrase = "<{text2}, but >{text}"
	Degraded      say.Phrase = "<{text2}<, {count} more can fail without an outage>: >{text}"
	AtRisk        say.Phrase = "<{text2}<, and etcd stops if one more fails>: >{text}"
	Minority      say.Phrase = "<<etcd still has a quorum, but only >{text2}<, so it can stop at any moment>: >{text}"
	StillServes   say.Phrase = "<etcd still serves, but >{text}"
	NoWrites      say.Phrase = "etcd accepts no writes"
	NoWritesFor   say.Phrase = "<" + NoWrites + ": >{text}"
	NoQuorumHere  say.Phrase = "<{this node} reaches no quorum<, and cannot tell whether the others have one>: >{text}"
	AlsoWarns     say.Phrase = "{text}; warning {reason}"
	ReportedBy    say.Phrase = "{text}[ (reported by {node})]"
)

var Healthy = situation("Healthy", "", firstSteps, "", none)

// OnlyWarning is the name of the situation in which a warning gives both lines, because nothing else is wrong.
const OnlyWarning = "Warning"

// A voter is unhealthy. The situation is the state of the first one that needs an operator.
var (
	VotersUnhealthy = situation("VotersUnhealthy", "VotersUnhealthy", memberDown, "{node} has an etcd that does not respond to {this node}",
		wait("Wait, because the agent checks {node} again"))
	UnknownCause = readLog("The cause is unknown to the agents", "{node}")
	VoterHashes  = VotersUnhealthy.or("{node} hashes its data for a comparison", wait("Wait until the comparison has ended"))
	CheckHashing = readLog("Check the disk and the memory of {node}", "{node}")

	VoterTerminated = situation("VoterTerminated", "VotersUnhealthy", memberDown, "{node} is terminated",
		wait("Wait. The agents remove the dead member, and the group replaces the instance"))
	AwaitRemoval  = wait("Wait until the agents have removed the dead member")
	RemovalStalls = stalled("the agents do not remove the member of {node}", "each node")

	VoterHoldsLock   = situation("VoterHoldsLock", "VotersUnhealthy", memberDown, "{node} holds the lock ({reason})", wait("Wait until {node} has released the lock"))
	RestartUnderLock = run("The agent does not restart etcd under an operator's lock. Run on {node}", restartEtcd)
	StartAfterWork   = decide("When the work on {node} is done, start etcd. Run on {node}", startEtcd)

	VoterSilent = situation("VoterSilent", "VotersUnhealthy", memberDown, "{node} does not respond",
		wait("Wait, because {node} may be rebooting. The group replaces an instance that fails its health checks").onStatic(AwaitReboot))
	AwaitReboot  = wait("Wait, because {node} may be rebooting")
	CheckMachine = decide("Check that {node} runs. If it is lost, replace it", given).
			onStatic(decide("Check that {node} runs. If it is lost, replace its machine or remove its member, with the steps in", explain+"MemberUnhealthy")).
			withOwner(decide("Check that {node} runs. If it is lost, let etcd's owner replace its member, with the steps in", explain+"MemberUnhealthy"))
	FindMachine       = decide("Check that the machine of {node} runs. If it has none, remove the member, with the steps in", explain+"MemberUnhealthy")
	VoterNeverStarted = VoterSilent.or("{node} has never started[ at the peer URL {name}, with which it was added]",
		decide("Start its etcd at that URL. If the URL is wrong, or the member has no machine, remove it ({command}). For details, run", explain+"MemberUnhealthy"))
	VoterWithoutTLS = VoterSilent.or("{node} has an agent with which no TLS connection is possible",
		decide("Check the certificates and the clocks of {this node} and of {node}. Run on both", doctor))
	OnlyAgentRuns = VoterSilent.or("{node} runs, but its etcd does not respond",
		wait("Wait, because the agent on {node} starts etcd, or joins again").withOwner(wait("Wait, because etcd's owner starts etcd on {node}")))
	FindOutWhy = decide("Find out why. Run on {node}", doctor)

	VoterHangs         = situation("VoterHangs", "VotersUnhealthy", memberDown, "{node} has an etcd that does not respond", wait("Wait, because the agent on {node} restarts etcd"))
	RestartHungEtcd    = decide("Restart etcd. If it hangs again, read its log. Run on {node}", restartEtcd)
	RestartWithoutKey  = run("The agent does not restart etcd, because force_election.enabled is false. Run on {node}", restartEtcd)
	RestartDuringAlarm = run("The agent does not restart etcd, because the lock cannot be written during an alarm. Run on {node}", restartEtcd)

	VoterStarts = situation("VoterStarts", "VotersUnhealthy", noStart, "{node} has an etcd that is starting or stopped",
		wait("Wait until etcd on {node} has started").withOwner(wait("Wait until etcd's owner starts etcd on {node}, unless you have stopped it there")))
	FindStartError = readLog("Find out why etcd does not start", "{node}").
			withOwner(readLog("Check that etcd's owner is told to run it. With kubeadm, etcd.yaml must be in /etc/kubernetes/manifests", "{node}").On(Owner))

	VoterWithoutLeader = situation("VoterWithoutLeader", "VotersUnhealthy", memberDown, "{node} has an etcd without a leader", UnknownCause)

	NotAsked       = situation("NotAsked", "HealthUnknown", stateUnknown, "{this node} has not checked all voters yet", refrain("the agent checks the voters"))
	CannotCheck    = situation("CannotCheck", "VotersUnhealthy", stateUnknown, "{this node} cannot check the members of etcd", checkThisNode)
	QuorumUnproven = situation("QuorumUnproven", "VotersUnhealthy", stateUnknown, "too few voters are healthy, so etcd is probably down: {text}",
		refrain("the agent checks the voters again"))
	checkThisNode = decide("Check the certificates, the clock and the network of {this node}", doctor)
)

// refrain returns a wait during which the state of the cluster is unclear.
func refrain(because say.Phrase) *Step {
	return wait("Wait, and " + Refrain.AWS + ": " + because).onStatic(wait("Wait, and " + Refrain.Static + ": " + because))
}

var Refrain = Varied{AWS: "terminate no instance", Static: "reboot no node"}

// A voter keeps crashing.
var (
	untilStable = say.Phrase("counts as healthy when it has run for " + waits.Stable.String())

	VoterKeepsCrashing = situation("VoterKeepsCrashing", "MemberUnstable", memberDown, "etcd on {node} keeps crashing[ ({count} times[, {text}])]",
		decide("Find out why etcd crashes. It "+untilStable+". To read its log, run on {node}", etcdLog).
			withOwner(decide("Find out why etcd crashes. It "+untilStable+". To find its log, run on {node}", ownersSteps)))
	VoterAlsoCrashes = situation("VoterAlsoCrashes", "", memberDown, "", none)
	MemberUnstable   = warning("MemberUnstable", 0, memberDown, "{text}[, so the other nodes do not reboot; a member "+untilStable+"]",
		decide("To read etcd's log, run on {node}", etcdLog).withOwner(decide("To find etcd's log, run on {node}", ownersSteps)))
	RepeatedCrashes = warning("RepeatedCrashes", Lasting, memberDown, "etcd on {node} has crashed {count} times within an hour[ (last: {text})]", none).
			explained("A member has crashed at least three times within an hour. The warning stays between the crashes, and for up to an hour after a repair.", "Run `quorumd status`, which shows the cause of the last crash, and read etcd's log on that node (docs/runbook.md, A member is down).")
)

// A voter is missing, or no node can join.
var (
	VotersMissing = situation("VotersMissing", "VotersMissing", memberDown, "{text}[, because {text2}][, {node} is joining]",
		wait("Wait, because the group launches an instance").onStatic(wait("Wait, because a listed node without a member joins on its own")))
	AwaitLearner    = wait("Wait until it has joined")
	AwaitOtherNodes = wait("Wait until the other nodes join. Their agents must run, and after a restore they can need 'quorumd restore --join'")
	LearnerStalls   = stalled("{node} does not become a voter", "{node2}")
	JoinStalls      = stalled("{node} does not join", "{node}")
	FindVoter       = decide("Find out why no new instance joins", explain+"VotersMissing").onStatic(decide("Find out why a listed node does not join", explain+"VotersMissing"))

	VoterCount         = Varied{AWS: "{count} voters, desired capacity {count2}", Static: "{count} voters, but the list has {count2} nodes"}
	VoterCountMismatch = warning("VoterCountMismatch", 0, memberDown, "{text}", none).
				explained("The number of voters is not the desired capacity. This has lasted for over 15 minutes, or the group cannot launch or replace an instance because one of its processes is suspended.", "Run `quorumd status` on the nodes that do not vote. If a process is suspended, resume it with the command that `quorumd status` shows.").
				onStatic("The number of voters has differed from the number of nodes on the list for over 15 minutes.", "Run `quorumd status` on the nodes that do not vote, or correct the list on all nodes.")
	TooFewLaunched = VoterCountMismatch.or("{count} voters, desired capacity {count2}, because {text}", none)

	ProcessSuspended = warning("ProcessSuspended", 0, memberDown, "{text}[, so the group does not replace an instance that fails]", none).
				explained("The group needs its processes `HealthCheck`, `ReplaceUnhealthy`, `Terminate` and `Launch` to replace a failed instance, and one of them is suspended. `quorumd doctor` always shows this, and `quorumd status` when a voter is lost or missing.", "Resume the processes with the command that `quorumd doctor` shows. The group then terminates each instance that is unhealthy or stopped, so first save the data that you need from those.")
	ResumeReplacement = decide("Let the group replace instances. It then terminates each one that is unhealthy or stopped", given)

	DowngradeEnabled = warning("DowngradeEnabled", Fails, memberDown, "a downgrade of etcd is enabled, so no node can join",
		decide("Unless you are downgrading the members in place, cancel it. That needs an etcdctl of 3.6 or later", given))
)

const (
	UnderOperatorsLock say.Phrase = "{text} while an operator holds its lock"
	HoldsLockAnd       say.Phrase = "{node} holds the lock ({reason}), and{text}" // the text has no node
	OneVoterMissing    say.Phrase = "a voter is missing"
	SomeVotersMissing  say.Phrase = "{count} voters are missing"
	NoReplacement      say.Phrase = "no new instance replaces the one that leaves"
	OneSuspended       say.Phrase = "the process {name} of group {group} is suspended"
	SomeSuspended      say.Phrase = "the processes {name} of group {group} are suspended"
)

// Something keeps the agents from their work.
var (
	AgentSilent = situation("AgentSilent", "AgentsUnreachable", stateUnknown, "the agent of {node} does not respond",
		decide("Check that {node} runs, and that its agent's port is open. If the agent is stopped, run on {node}", "systemctl start quorumd"))
	ReplacementSuspended = situation("ReplacementSuspended", "VotersMissing", memberDown, "{text}", run("Let the group launch instances", given))

	UnhealthyInstancesKept = situation("UnhealthyInstancesKept", "QuorumLost", majorityLost, "the group reports {nodes} as unhealthy, but keeps unhealthy instances while etcd is down",
		decide("Try to reboot {nodes}. If that does not help, give up that data, so that etcd can continue with the data that is left", given))
	GiveUpLastData = decide("Try to reboot {nodes}. If that does not help, create a snapshot of each volume<, because no other node is known to have data>. Then give up that data", given)

	LockHeldLong = warning("LockHeldLong", 0, nothingReboots, "{node} has held the lock for {duration}[ ({reason}, {name})]", none).
			explained("A node has held the lock for over 30 minutes.", "Run `quorumd status`, which names the node. Then run `quorumd status` on that node to see what it waits for.")
	LockBlocks       = LockHeldLong.or("{node} has held the lock ({reason}) since {time} UTC, so no other node reboots", decide("Check that {node} is not about to go down. Then release its lock", given))
	ReleaseAfterWork = decide("When the work on {node} is done, release the lock. Run on {node}", release)
)

// The agents disagree about their list, or a voter is not on it.
var (
	UnlistedVoter = warning("UnlistedVoter", 0, memberDown, "the voter {id} belongs to {node}, which is not on the list", decide("Add that node to the list, or run", given))
	NotOnList     = UnlistedVoter.or("the voter {node} is not on the list",
		decide("If the cluster should keep {node2}, add it to the list again. Otherwise run on {node}", given).withOwner(OwnerReplaces))
	NotAdopted = UnlistedVoter.or("no agent has adopted the voter {id} ({name})", decide("Start the agent on its machine, and check that the list has it", ""))
	OldList    = UnlistedVoter.or("{this node} has no member, and its list lacks the voter {node}", decide("If {this node} was removed, switch it off; otherwise correct its list", ""))

	_ = warning("ListUnavailable", Fails, stateUnknown, "{text}", none)
	_ = warning("ListDiffers", Fails, stateUnknown, "{text}", none)
	_ = warning("ClusterReplaced", Fails, stateUnknown, "{text}", none)
	_ = warning("GroupUnavailable", Fails, stateUnknown, "{text}", none)
)

// Voters cannot reach each other.
var (
	PeerURLWrong = warning("PeerURLWrong", Lasting, memberDown, wrongURL, run("Run as root on {this node}", given)).
			explained("The other members cannot connect to a member, and its peer URL in the member list does not lead to its node, for example after a change of the node's address. Two such members do not reach each other.", "Run `quorumd status`, and then the command that it shows.")
	CorrectURL = run("Correct the peer URL of {node}. Run as root on {this node}", given)

	VotersDisconnected = warning("VotersDisconnected", Lasting, memberDown, "{text}", nextStepInStatus)
	FindCut            = readError("The cause is unknown. Check the peer certificates of the nodes< {node} and {node2}>, and what lies between them", "etcd's error", "{node}")
	OpenCut            = readError("Allow connections to etcd's peer port between the nodes< {node} and {node2}>", "the error", "{node}")
	LinkAlsoFails      = situation("LinkAlsoFails", "", memberDown, "", none)

	PeerProxy = warning("PeerProxy", 0, badNetwork, "etcd on {this node} does not reach all members, and "+Proxy, decide(exemptPeers, "")).
			explained("etcd on this node does not reach another member, and a variable such as `HTTPS_PROXY` sends that connection to a proxy. The variable can come from etcd's unit, or from systemd's environment for all units. The agents use no proxy between the nodes, so they can still reach each other.", "Add the hosts or the network of all members to `NO_PROXY` in etcd's unit on each node. Then run `systemctl daemon-reload`, and restart etcd on one node at a time (docs/runbook.md, The network is faulty). If the members need the proxy, check that it allows their peer port.").
			withOwner("Add the hosts or the network of all members to `NO_PROXY` in etcd's environment on each node: with kubeadm, `env` in `etcd.yaml`. Change one node at a time, because that restarts etcd. If the members need the proxy, check that it allows their peer port.")
	BypassProxy = decide("<On {this node}, "+Proxy+". >"+exemptPeers+". For details, run", explain+"PeerProxy")

	nextStepInStatus = decide("For the next step, run", status)
)

const (
	wrongURL    say.Phrase = "the peer URL {name} of {node} does not lead to that node"
	Pair        say.Phrase = "{node} and {node2}"
	Cut         say.Phrase = "{text} do not reach each other"
	Proxy       say.Phrase = "{name} sends etcd's peer connections to a proxy"
	exemptPeers say.Phrase = "Add the hosts of all members to NO_PROXY of etcd's unit on each node, and restart etcd on one node at a time"
)
