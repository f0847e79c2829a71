package tryrestore

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/host/sleep"
)

const (
	// startMemory is what the test of a small database needs. The rest depends on the number of keys, which is unknown.
	startMemory = 64 << 20
	// The machine keeps a tenth of its memory, up to machineKeeps. A control group keeps groupKeeps.
	machineKeeps, groupKeeps = 256 << 20, 32 << 20
	// memoryEvery is so short that the test takes only a small part of that between two checks.
	memoryEvery = 100 * time.Millisecond
)

var errMemory = obstacle{errors.New("the test needs about as much memory as etcd, and the machine or the agent's unit has too little left")}

// watchMemory calls work, and ends it before the kernel would have to end a process.
func watchMemory(ctx context.Context, root string, work func(context.Context) error) error {
	if spareMemory(root) < startMemory {
		return errMemory
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for sleep.For(ctx, memoryEvery) {
			if spareMemory(root) < 0 {
				cancel(errMemory)
			}
		}
	}()
	err := work(ctx)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// spareMemory returns how many more bytes this process and its children may use. It ignores a limit that it cannot read.
func spareMemory(root string) int64 {
	spare := int64(math.MaxInt64)
	info := readText(root, "proc/meminfo")
	if available, known := numberAfter(info, "MemAvailable:"); known {
		total, _ := numberAfter(info, "MemTotal:")
		spare = available<<10 - min(total<<10/10, machineKeeps)
	}
	for line := range strings.Lines(readText(root, "proc/self/cgroup")) {
		mount, limits, used := "sys/fs/cgroup", []string{"memory.max", "memory.high"}, "\nanon "
		group, found := strings.CutPrefix(strings.TrimSpace(line), "0::")
		if !found {
			_, group, found = strings.Cut(strings.TrimSpace(line), ":memory:")
			mount, limits, used = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}, "\ntotal_rss "
		}
		for ; found; group, found = filepath.Dir(group), group != filepath.Dir(group) {
			for _, file := range limits {
				if limit, known := numberAfter(readText(root, mount, group, file), ""); known {
					anonymous, _ := numberAfter("\n"+readText(root, mount, group, "memory.stat"), used) // the kernel can free the cache
					spare = min(spare, limit-anonymous-groupKeeps)
				}
			}
		}
	}
	return spare
}

func readText(path ...string) string {
	data, _ := os.ReadFile(filepath.Join(path...)) // a missing file sets no limit
	return string(data)
}

func numberAfter(text, label string) (n int64, known bool) {
	_, rest, _ := strings.Cut(text, label)
	for word := range strings.FieldsSeq(rest) {
		n, err := strconv.ParseInt(word, 10, 64)
		return n, err == nil
	}
	return 0, false
}
