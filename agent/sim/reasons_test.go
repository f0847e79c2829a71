package sim

import "github.com/quorumd/quorumd/agent/policy"

// unreached lists the reasons that agents never report in the simulator, each with the cause.
var unreached = map[policy.Reason]string{
	policy.StillVoter:               "no concern decides to stop a voter",
	policy.SecondGroup:              "no other cluster's group has this launch template",
	policy.TerminatedMemberResponds: "a machine is off before EC2 reports it as terminated",
	policy.DataDirUnavailable:       "disks are always readable",
	policy.SystemdUnavailable:       "systemd's bus never fails",
	policy.UnitNotFound:             "every machine has etcd's unit",
	policy.PeerURLInUse:             "an old member is removed before a new instance with its address joins",
	policy.LowDiskSpace:             "disks are never full",
	policy.AwaitEtcdImage:           "no machine downloads an image",
	policy.WeightedCapacity:         "no group gives weights to its instance types",
	policy.Worker:                   "every node runs a member",
	policy.WrongGroup:               "only workers report this reason, and every node runs a member",
	policy.RebootSourceUnavailable:  "reboot sources always respond",
	policy.ForceElectionDisabled:    "forced elections are enabled in every world",
	policy.CorruptAlarm:             "data is never corrupt",
	policy.FinalBackup:              "only TestRestore keeps a group at zero",
	policy.EndsWithoutBackup:        "only TestRestore keeps a group at zero",
	policy.AwaitNameExpiry:          "no world has a DNS name for clients",
	policy.WritingName:              "no world has a DNS name for clients",
	policy.WritingImage:             "no world updates the image of new instances",
	policy.Recovering:               "agents recover a lost quorum only in TestRecovery",
	policy.LeaderTooOld:             "no etcd in the simulator is older than 3.5.7",
	// The following reasons are rare. Even a few thousand seeds can pass without them.
	policy.StoreConflict: "occurs only if all members are lost, and wrong clocks make a replaced cluster look newer",
	policy.MemberUnclear: "occurs only if a learner is removed before its first start, and its machine then reboots",
	policy.LeaderStalled: "occurs only if a leader commits nothing for a while, and the other members still follow it",
	policy.LockChanged:   "occurs only if a lock changes after an operator has read it and before the operator releases it",
}
