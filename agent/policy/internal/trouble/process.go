package trouble

import (
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/advice"
)

// This file has the causes for which etcd's process ends, or does not get to run.

const (
	frozenAfter  = 5 * time.Second
	refusesAfter = 20 * time.Second
	// nextStartWithin is longer than the pause of etcd's unit after a failure.
	nextStartWithin = 30 * time.Second
)

func hasExited(n *node) bool { return n.Exits.Crashes+n.Exits.FailedStarts > 0 }

// hasJustExited also covers the time in which etcd serves between two crashes.
func hasJustExited(n *node) bool { return hasExited(n) && n.Exits.Ago < 2*time.Minute }

// isStillDown reports whether etcd has not got past its last exit. The cause of an older exit has possibly been corrected.
func isStillDown(n *node) bool {
	awaitsStart := n.Exits.Ago < nextStartWithin || !n.etcd.Running
	return hasJustExited(n) && !n.etcd.Active && awaitsStart
}

func endedBy(n *node, cause model.ExitCause) bool {
	return isStillDown(n) && n.Exits.Last.Cause == cause
}

func unreadConfig(_ *survey, n *node) string {
	if !n.newConfig {
		return ""
	}
	return "etcd on " + n.name + " keeps failing with its old settings, because the agent has not read the changed quorumd.yaml"
}

func restartAgent(_ *survey, n *node) model.NextStep {
	return model.Run("Let the agent give etcd the new settings. Run on "+n.name, model.CmdRestartUnit.With("quorumd")).On(n.id)
}

func killedForMemory(_ *survey, n *node) string {
	isCurrent := isStillDown(n) || n.crashes >= model.UnstableCrashes
	if !isCurrent || n.Exits.Last.Cause != model.ExitOutOfMemory {
		return ""
	}
	return "etcd on " + n.name + " runs out of memory" + memoryLimit(n) + ", and the kernel kills it"
}

func memoryLimit(n *node) string {
	if n.Process.MemoryLimit == 0 {
		return ""
	}
	return " at its unit's limit of " + model.Megabytes(n.Process.MemoryLimit)
}

func isHigh(share model.Sign[float64]) bool { return share.Known && share.Value >= model.HighWait }

// suffers reports whether a member shows an effect that a wait for the machine would explain.
func suffers(n *node) bool { return !n.serves || isBehind(n) || hasJustLost(n) }

func waitsForMemory(_ *survey, n *node) string {
	hasEffect := n.Process.MemoryLimit > 0 || suffers(n)
	if !isHigh(n.Process.MemoryWait) || !hasEffect || !n.etcd.Running {
		return ""
	}
	return "etcd on " + n.name + " is short of memory" + memoryLimit(n) + ", and waits for it"
}

func addMemory(s *survey, n *node) model.NextStep {
	if n.Process.MemoryLimit > 0 {
		return explain("Raise MemoryMax= and MemoryHigh= of etcd's unit on {1}", model.WarnOutOfMemory)(s, n)
	}
	return explain("Give {1} more memory, or stop other programs there", model.WarnOutOfMemory)(s, n)
}

func isThrottled(n *node) bool { return isHigh(n.Process.Throttled) }

// waitsForCPU compares the voters, because all of them wait in a busy cluster.
func waitsForCPU(s *survey, n *node) string {
	wait := n.Process.CPUWait
	waitsMuchLess := func(o *node) bool { return o.Process.CPUWait.Known && o.Process.CPUWait.Value < wait.Value/3 }
	hasEffect := suffers(n) || wait.Value >= 3*model.HighWait
	switch {
	case !n.etcd.Running:
	case isThrottled(n):
		return "etcd on " + n.name + " gets too little CPU time, because a CPU quota throttles it"
	case isHigh(wait) && hasEffect && s.others(n, waitsMuchLess) > 0:
		return "etcd on " + n.name + " gets too little CPU time, because the processors are busy"
	}
	return ""
}

func addCPU(s *survey, n *node) model.NextStep {
	if isThrottled(n) {
		return explain("Raise or remove CPUQuota= of etcd's unit on {1}", model.WarnCPUStarved)(s, n)
	}
	return explain("Stop other programs that use the processors of {1}, or give it more", model.WarnCPUStarved)(s, n)
}

func frozen(_ *survey, n *node) string {
	if n.Process.FrozenFor < frozenAfter {
		return ""
	}
	return "etcd's process on " + n.name + " is frozen by SIGSTOP or by its control group"
}

func damagedFiles(_ *survey, n *node) string {
	if !endedBy(n, model.ExitDamagedFiles) {
		return ""
	}
	return "etcd on " + n.name + " fails, because its files are damaged"
}

// giveUpFiles advises quorumd rejoin only with a quorum, which that command needs.
func giveUpFiles(s *survey, n *node) model.NextStep {
	if s.others(n, serves) == 0 {
		return explain(model.Phrase("Without a quorum, {1} cannot join again. "+advice.GiveUpFiles("{1}", "")), model.WarnEtcdFailing)(s, n)
	}
	return decide(n, "Check the disk of {1}. Then archive the damaged files, and join again. Run on {1}", model.CmdRejoin.With())
}

// startRemedies has the causes of an exit that have no kind of their own. Each of them repeats at the next start.
var startRemedies = map[model.ExitCause]model.Phrase{
	model.ExitPermission:  "Give etcd's user its data directory and its certificates on {1}",
	model.ExitOpenFiles:   "Raise LimitNOFILE= of etcd's unit on {1}",
	model.ExitPortTaken:   "Stop the other program on {1}, which 'ss -ltnp' shows",
	model.ExitNoAddress:   "Give {1} its address again, or correct etcd's URLs",
	model.ExitCertificate: "Correct etcd's certificate files on {1}",
	model.ExitSetting:     "Correct the setting on {1}, in quorumd.yaml or in etcd's unit",
	model.ExitNoProgram:   "Install etcd on {1} again",
}

func failedStart(_ *survey, n *node) string {
	if !isStillDown(n) || startRemedies[n.Exits.Last.Cause] == "" {
		return ""
	}
	return "etcd on " + n.name + " cannot start: " + advice.ExitText(n.Exits.Last)
}

func correctStart(s *survey, n *node) model.NextStep {
	return readLog(startRemedies[n.Exits.Last.Cause]+", and etcd starts again")(s, n)
}

func refuses(n *node) bool { return n.RefusesFor >= refusesAfter }

func manyFiles(_ *survey, n *node) string {
	f := n.Files.Value
	switch {
	case !n.Files.Known || !f.NearLimit():
		return ""
	case refuses(n):
		return fmt.Sprintf("etcd on %s accepts no new connections, because it has reached its limit of %d open files", n.name, f.Limit)
	}
	return fmt.Sprintf("etcd on %s is near its limit of %d open files, at which it accepts no new connections", n.name, f.Limit)
}

var findLeak = explain("Find the client that keeps many connections to {1}, or raise LimitNOFILE= of etcd's unit", model.WarnOpenFiles)

func refusesConnections(_ *survey, n *node) string {
	if !refuses(n) || !n.serves {
		return ""
	}
	return "etcd on " + n.name + " accepts no new connections, although the old ones work"
}

var findRefusal = explain("The cause is unknown. Check the firewall of {1}, its connections and etcd's log", model.WarnNoNewConnections)
