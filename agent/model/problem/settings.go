package problem

// SettingsDiffer gets the node that is the exception, one of the others, and the keys.
var SettingsDiffer = warning("SettingsDiffer", Lasting, firstSteps, "{node} has other settings than {node2}[: {text}]",
	decide("Give all nodes the same quorumd.yaml, and restart their agents", "")).
	explained("For an hour, the agents of two members have run with different values of the keys that the warning names. The result then depends on which node does the work, such as deleting old backups. Paths, addresses, windows and other keys that describe one machine do not count.",
		"Compare `quorumd config` on both nodes. Give them the same values, and restart the agent, or replace the older instance.").
	onStatic("", "Compare `quorumd config` on both nodes. Run the newest `install.sh` of `quorumd init` on each machine, or correct `quorumd.yaml` and restart the agent.")
