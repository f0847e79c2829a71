package sim

// This file lists all that a check may read of an agent. An entry must not let an agent excuse its own step.

// noJudgesOfSteps are the functions that TestChecksTrustOnlyTheWorld ignores.
var noJudgesOfSteps = []string{
	// These check what an agent says, or whether its decision is well-formed.
	"world.audit", "world.auditRecheck", "agent.pass", "agent.setTimer", "agent.checkMarks", "agent.checkBreak", "agent.checkRecoveryTold",
	"agent.reportFindings", "agent.publishVerify", "world.follow", "world.checkWait", "world.judgeAdvice",
	"agent.noteVolumesLeft", "world.checkVolumesNamed",
	// These are the operators who follow the advice, and the command quorumd restore.
	"machine.runCommand", "world.followWords", "world.decideAbout", "world.tryRestore", "machine.advisedToRecover", "world.followRecoveryAdvice", "agent.answerPage",
	"world.followTagAdvice",
	// These imitate the agent's own adapters, which tell the checker what they do.
	"agent.observeList", "agent.server", "agent.storeSegment", "agent.uploadSnapshot", "agent.ownData",
	"agent.recordOwnCluster", "machine.openStatic",
}

// allowedReads has the fields that each other function reads for a check.
var allowedReads = map[string]string{
	// An agent is held to what the simulator's observers have delivered to it.
	"agent.newCall":          "Group Lock Peers View",
	"agent.hiddenAgents":     "Peers View",
	"agent.unlinked":         "Links Members Peers View",
	"agent.readEvidence":     "Peers View",
	"agent.observeTagged":    "View",
	"machine.knownCommitted": "Health View",

	// The write of the record is the step that is judged.
	"agent.begin":          "Action",
	"agent.began":          "Instance Member record",
	"Checker.checkBegun":   "Instance Recovery",
	"agent.reportFounding": "Proposal record",
	"machine.witness":      "Cluster record",
	"machine.writeFence":   "Cluster Member record",

	// The record says whose disk this is, as it does to the guard in etcd's unit.
	"machine.hasForeignRecord": "Instance record",
	"machine.memberID":         "Member record",
	"machine.outlivesCluster":  "Instance Member record",
	"machine.survivor":         "Instance Member record",
	"world.recoverable":        "Member record",
	"cluster.mayStillStart":    "Cluster Instance Member record",

	// A saved proposal, plan or recovery is a vote that binds its node. The checks count these votes, and judge
	// by the world whether they were justified.
	"world.lossReason":             "Instance Proposal record",
	"world.lostBeforeStart":        "Instance Proposal record",
	"machine.effectLocal":          "Recovery Restart record",
	"machine.reportIfStillStopped": "Restart record",
	"machine.noteRecord":           "Group Member Proposal Recovery View record",
	"agent.applied":                "Recovery record",
	"machine.reportGivingUp":       "Recovery record",
	"machine.buildSuccessor":       "Cluster record",
	"machine.restoreSnapshot":      "Recovery record",
	"cluster.reportSuccessor":      "Member Recovery record",
	"world.newestReturned":         "Recovery record",

	// A fault tells the writes of the record apart, so that it kills the agent at each one.
	"agent.killedAt": "Why",
	// The adapter refuses the action, so it has no effect.
	"machine.fallBack": "Hangs",
	// An operator's request excuses the reboot, and only while the agent has it.
	"machine.recordReboot": "Reboot record",

	// These permit no step. They only say how long the agents may take for one.
	"group.scheduleExpiry": "Instance Member Recovery record",
	"machine.awaitsChoice": "Findings State record",
	"cluster.canRepair":    "Reason",
	"machine.checkRefused": "Reason",
	"machine.recorded":     "LastReboot record",
	"world.missingReboots": "Reboot record",
}
