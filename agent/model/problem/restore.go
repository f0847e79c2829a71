package problem

// A restore holds this node. Only a command can end that, so the agent makes no decision.
var (
	RestoreUnfinished = situation("RestoreUnfinished", "", unfinishedRestore, "a restore is under way: {text}", decide("For the next step, run on {this node}", status))

	AwaitCommand    = wait("Wait until the command that is changing {this node} has ended ({text})")
	ContinueRestore = run("To continue, run on {this node}", given)
	JoinRestored    = run("Cluster {id} serves. To join it, run on {this node}", joinRestored)
	RestoreOrCancel = decide("Stop the other nodes, and restore the data on one node (docs/restore.md). If no node has begun that, you can instead continue with the unchanged data", cancelRestore)
	CancelOrStop    = decide("The cluster< of {this node}> serves on {node}. For a restore, stop the other nodes, too (docs/restore.md). To return to that cluster instead, run", cancelRestore)
	FinishThere     = decide("{node} has begun to restore the data. For the next step, run on {node}", status)
	FindRestored    = decide("Another cluster has replaced that of {this node}, but no agent reports that it serves. To find the next step, run on each other node", status)
	StopRival       = run("{node} is about to start another cluster. To finish the restore here, first run on {node}", stopForRestore)
	StopServing     = decide("The cluster that the restore replaces serves on {node}. To finish the restore, or to keep that data instead< (docs/restore.md, Take back a restore)>, first run on {node}", stopForRestore)
	RestoreAgain    = decide("Repeat the command of the restore on {this node}. To find the name of its backup, run", "quorumd backup list")

	// AgentStopped replaces a wait for a node whose machine runs without a working agent.
	AgentStopped = decide("{node} is up, but its agent is stopped or waiting, for example for a restore. Unless it is just rebooting, run on {node}", status)
)

const (
	stopForRestore = "quorumd restore --stop"
	cancelRestore  = "quorumd restore --cancel"
)
