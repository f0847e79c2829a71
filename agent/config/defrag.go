package config

import "github.com/quorumd/quorumd/agent/model"

// Defrag configures the defragmentation of this node's member.
type Defrag struct {
	// FreePercent is the percentage of the database file that must be free before the agent
	// defragments the member. Default 0: the agent defragments the member only if an operator requests
	// it (`quorumd defrag`).
	FreePercent int
	// MinFreeMiB is how much of the file must also be free, in MiB. With less free space, a
	// defragmentation is not worth the disruption. Default 256.
	MinFreeMiB int
	// Windows are the time windows in which a defragmentation can begin. Default: always.
	Windows []Window
	// Online forbids the agent to stop etcd for a defragmentation. Default false.
	Online bool
}

func (d Defrag) policy() model.DefragConfig {
	return model.DefragConfig{FreePercent: d.FreePercent, MinFree: int64(d.MinFreeMiB) << 20, Windows: policyWindows(d.Windows), Online: d.Online}
}
