package trouble

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// kind is one cause of trouble.
type kind struct {
	name   string // of its row in the table of situations
	effect know.Effect
	reason model.Reason
	// warns is false if the reason is a warning that only the node itself raises.
	warns bool
	// cause describes the evidence on a node, or returns "".
	cause func(*survey, *node) string
	step  stepFunc
	// after returns how long the evidence must last. It is nil if the sign has a history of its own.
	after func(*survey, *node) time.Duration
	// unfit reports whether the voter must not count as healthy, even if it passes its probes. It can be nil.
	unfit func(*node) bool
	// isSymptom is set if each earlier kind can cause this one.
	isSymptom bool
	// isLocal is set if only this node has the evidence.
	isLocal bool
}

type stepFunc func(*survey, *node) model.NextStep

func lasting(d time.Duration) func(*survey, *node) time.Duration {
	return func(*survey, *node) time.Duration { return d }
}

func always(*node) bool { return true }

// kinds has causes before their symptoms. The table in package status has a row for each, in the same order.
var kinds = []kind{
	{name: "DiskReadOnly", effect: know.Stops, reason: model.WarnDiskFailing, warns: true, cause: readOnlyDisk, step: repairFileSystem},
	{name: "DiskErrors", effect: know.Stops, reason: model.WarnDiskFailing, warns: true, cause: diskErrors, step: replaceDisk},
	{name: "DiskOutOfInodes", effect: know.Stops, reason: model.WarnLowDiskSpace, warns: true, cause: noInodes, step: freeInodes, unfit: hasJustExited},
	{name: "DiskFull", effect: know.Stops, reason: model.WarnLowDiskSpace, warns: true, cause: fullDisk, step: freeSpace, unfit: hasJustExited},
	{name: "DiskHangs", effect: know.Stops, reason: model.WarnDiskFailing, warns: true, cause: hungDisk, step: replaceDisk, unfit: always},
	{name: "ConfigNotRead", effect: know.Stops, reason: model.WarnEtcdFailing, cause: unreadConfig, step: restartAgent},
	{name: "OutOfMemory", effect: know.Stops, reason: model.WarnOutOfMemory, warns: true, cause: killedForMemory, step: addMemory},
	{name: "FilesDamaged", effect: know.Stops, reason: model.WarnEtcdFailing, cause: damagedFiles, step: giveUpFiles},
	{name: "EtcdCannotStart", effect: know.Stops, reason: model.WarnEtcdFailing, cause: failedStart, step: correctStart},
	{name: "EtcdFrozen", effect: know.Stops, reason: model.EtcdUnresponsive, cause: frozen, step: usualStep},
	{name: "CertificateNotYetValid", effect: know.Stops, reason: model.WarnClockWrong, warns: true, cause: earlyCertificate, step: compareClocks},
	{name: "UserMissing", effect: know.Stops, reason: model.WarnUserMissing, warns: true, cause: missingUser, step: addUser, after: lasting(5 * time.Second)},
	{name: "CertificateOfPeer", effect: know.Slows, reason: model.WarnCertificateRejected, cause: rejectedPeer, step: replaceCertificate, after: lasting(15 * time.Second)},

	{name: "OpenFiles", effect: know.Slows, reason: model.WarnOpenFiles, warns: true, cause: manyFiles, step: findLeak, after: lasting(10 * time.Second), unfit: refuses},
	{name: "MemoryShort", effect: know.Slows, reason: model.WarnOutOfMemory, warns: true, cause: waitsForMemory, step: addMemory, after: unlessDown},
	{name: "CPUStarved", effect: know.Slows, reason: model.WarnCPUStarved, warns: true, cause: waitsForCPU, step: addCPU, after: unlessDown},
	{name: "LargePacketsLost", effect: know.Slows, reason: model.WarnPacketLoss, warns: true, cause: losesLargePackets, step: compareMTU, after: lasting(15 * time.Second)},
	{name: "DiskSlow", effect: know.Slows, reason: model.WarnDiskSlow, warns: true, cause: slowDisk, step: fasterDisk},
	{name: "PacketLoss", effect: know.Slows, reason: model.WarnPacketLoss, warns: true, cause: losesPackets, step: checkNetwork, after: unlessDown},
	{name: "NetworkSlow", effect: know.Slows, reason: model.WarnNetworkSlow, warns: true, cause: slowNetwork, step: checkNetwork, after: unlessDown},
	{name: know.PeerPortBlocked, effect: know.Slows, reason: model.WarnPortBlocked, warns: true, cause: closedPeerPort, step: openPeerPort, after: lasting(10 * time.Second)},
	{name: "MemberCutOff", effect: know.Slows, reason: model.VotersUnhealthy, cause: noLinks, step: findCut, after: lasting(15 * time.Second), isSymptom: true},
	{name: "NoNewConnections", effect: know.Slows, reason: model.WarnNoNewConnections, warns: true, cause: refusesConnections, step: findRefusal, unfit: always, isSymptom: true},
	{name: "ClientPortBlocked", effect: know.Slows, reason: model.WarnPortBlocked, warns: true, cause: closedClientPort, step: openClientPort, after: lasting(25 * time.Second), isSymptom: true, isLocal: true},
	{name: "MemberLagging", effect: know.Slows, reason: model.WarnMemberLagging, warns: true, cause: lags, step: findLag, after: lasting(15 * time.Second), isSymptom: true},

	{name: "DiskNearlyFull", effect: know.Accompanies, reason: model.WarnLowDiskSpace, warns: true, cause: nearlyFullDisk, step: freeSpaceEarly},
	{name: "LeaderFlapping", effect: know.Accompanies, reason: model.WarnLeaderFlapping, cause: flaps, step: findStalls},
	{name: "ClockWrong", effect: know.Accompanies, reason: model.WarnClockWrong, warns: true, cause: wrongClock, step: setClock, after: untilClockIsSet},
}

const whileServing = 70 * time.Second

// unlessDown is for a share of the last minute. One short event keeps it high for that minute, so it must last
// longer, unless it explains why the member does not serve.
func unlessDown(_ *survey, n *node) time.Duration {
	if n.serves {
		return whileServing
	}
	return 15 * time.Second
}

// usualStep leaves the advice to the rows below.
func usualStep(*survey, *node) model.NextStep { return model.NextStep{} }
