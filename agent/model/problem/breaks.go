package problem

// The cluster has lost data, and has kept its id.
var (
	DataWentBack = warning("DataWentBack", Lasting|Fails, wentBack,
		"the data went back: etcd has lost writes[ that it had at {time} UTC][ (revision {count})]", nextStepInStatus).
		explained("etcd has started with an empty or an older data directory, and the cluster has kept its id. Acknowledged writes are missing. The last backup of the lost data stays, with its log. Backups, reboots and replacements continue.",
			"Run `quorumd status`, whose second line restores the last backup of the lost data. The old data directory or a snapshot of your own can have more, so restore that instead if you have it (docs/runbook.md, The data went back). "+
				"A restore loses the writes since the data went back. To keep the present data, run `quorumd accept-loss` on any node.")

	RestoreLostData = decide(orAccept+"To restore the lost data, run '"+stopForRestore+"' on each node< (docs/restore.md)>, and then on {node}", given).
			withOwner(decide(orAccept+"To restore the lost data (docs/kubernetes.md, Restore a backup), begin on {node} with", given))
	FindLostData = stepsIn("No agent has found a backup of the lost data. "+orAccept+"Otherwise restore the old data directory, or a snapshot of your own", "DataWentBack")
)

const orAccept = "To keep the present data, run 'quorumd accept-loss'. "
