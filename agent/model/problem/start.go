package problem

// The situations that only quorumd status can see. Their first line is that of an agent, or its error.
var (
	AgentWaits    = situation("AgentWaits", "", stateUnknown, "", none)
	AgentFails    = situation("AgentFails", "", stateUnknown, "", decide("Correct that error, and systemd starts the agent again. To read its log, run", agentLog))
	AgentHangs    = situation("AgentHangs", "", stateUnknown, "", decide("Find out why the agent hangs", agentLog))
	MachineIsBack = situation("MachineIsBack", "", memberDown, "", wait("Wait, because {node} responds again"))
)

// The steps before the agent's first decision.
var (
	AwaitFirstDecision = wait("Wait, because the agent has not made a decision yet")
	StartStalls        = decide("Find out why the start takes so long", agentLog)
	CorrectStartError  = decide("If this lasts, correct that error. The agent then continues. To check {this node}, run", doctor)
	CorrectList        = decide("If this machine's address has changed, give it the old one. Otherwise correct DNS, or correct the section platform of quorumd.yaml and restart the agent. For details, run", explain+"ListUnavailable")
	ReachMetadata      = decide("If this lasts, check the way to instance metadata. Outside AWS, set platform.kind in quorumd.yaml. For details, run", explain+"MetadataUnavailable")
	FreePort           = decide("Stop the program that uses the port, or choose another one. For details, run", explain+"PortInUse")
	MoveEtcdsPort      = decide("Restart etcd with another port, or {text}. Then run", newAgent)
	CorrectName        = decide("Correct the section platform of quorumd.yaml, and restart the agent. To make the change on purpose, see", explain+"NodeRenamed")
	KeepMovedData      = decide("Keep etcd's data, because the cluster can need it. "+ifMoved, given)
	ReplaceMovedData   = decide("The other members have a quorum. If the disk can be an old copy, join as a new member< (docs/nodes.md, Move a machine or replace its board)>. "+ifMoved, given)
)

const ifMoved = "If you have moved the disk itself or changed the board, run on {this node}"
