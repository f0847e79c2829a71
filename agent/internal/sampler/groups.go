package sampler

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/internal/vitals"
	"github.com/quorumd/quorumd/agent/model"
)

// controlGroups has the directories of the control groups of etcd's process. Each is empty if it is unknown.
type controlGroups struct {
	// unified is the group of version 2. The others exist only on a machine that still uses version 1.
	unified, cpu, freezer string
	memoryLimit           int64
}

// findGroups ignores each group that also contains the agent, because its values are not those of etcd.
func findGroups(root, proc string) (g controlGroups) {
	mounts, memory := filepath.Join(root, "sys/fs/cgroup"), ""
	own := strings.Split(readText(filepath.Join(root, "proc/self/cgroup")), "\n")
	_, notHybrid := os.Stat(filepath.Join(mounts, "unified"))
	for line := range strings.SplitSeq(readText(filepath.Join(proc, "cgroup")), "\n") {
		f := strings.SplitN(line, ":", 3)
		if len(f) < 3 || slices.Contains(own, line) {
			continue
		}
		switch dir := filepath.Join(mounts, f[1], f[2]); {
		case f[1] == "" && notHybrid == nil:
			g.unified = filepath.Join(mounts, "unified", f[2])
		case f[1] == "":
			g.unified = dir
		case slices.Contains(strings.Split(f[1], ","), "cpu"):
			g.cpu = dir
		case f[1] == "freezer":
			g.freezer = dir
		case f[1] == "memory":
			memory = dir
		}
	}
	const noLimit = 1 << 62 // version 1 has a huge number in place of "max"
	for _, text := range []string{readIn(g.unified, "memory.high"), readIn(g.unified, "memory.max"), readIn(memory, "memory.limit_in_bytes")} {
		n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
		if isLower := g.memoryLimit == 0 || n < g.memoryLimit; err == nil && n < noLimit && isLower {
			g.memoryLimit = n
		}
	}
	return g
}

func (g controlGroups) signs() vitals.Process {
	p := vitals.Process{
		Throttled:   totalTime(readIn(g.cpu, "cpu.stat"), "throttled_time ", time.Nanosecond),
		CPUWait:     totalTime(readIn(g.unified, "cpu.pressure"), "total=", time.Microsecond),
		MemoryWait:  totalTime(readIn(g.unified, "memory.pressure"), "total=", time.Microsecond),
		MemoryLimit: g.memoryLimit,
	}
	if g.cpu == "" {
		p.Throttled = totalTime(readIn(g.unified, "cpu.stat"), "throttled_usec ", time.Microsecond)
	}
	return p
}

func (g controlGroups) frozen() bool {
	return wordAfter(readIn(g.unified, "cgroup.events"), "frozen ") == "1" || readIn(g.freezer, "freezer.state") == "FROZEN\n"
}

func readIn(group, name string) string {
	if group == "" {
		return ""
	}
	return readText(filepath.Join(group, name))
}

// totalTime returns the number after a label.
func totalTime(text, label string, unit time.Duration) model.Sign[time.Duration] {
	n, err := strconv.ParseInt(wordAfter(text, label), 10, 64)
	if err != nil {
		return model.Sign[time.Duration]{}
	}
	return model.Measured(time.Duration(n) * unit)
}
