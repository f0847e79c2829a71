//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// runForPeak runs a command, and returns the highest resident memory of its largest process, in MiB. It misses what
// a process adds in its last 20 ms. The peak in the command's resource usage is of no use, because it is at least the
// peak of the benchmark itself, which is several GB after some parts.
func runForPeak(cmd *exec.Cmd) (mib float64, err error) {
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	ended := make(chan error)
	go func() { ended <- cmd.Wait() }()
	for samples := time.Tick(20 * time.Millisecond); ; {
		mib = max(mib, familyPeakKiB(cmd.Process.Pid)/1024)
		select {
		case <-samples:
		case err := <-ended:
			if err == nil && mib == 0 {
				err = errors.New("the command has ended before its memory was read")
			}
			return mib, err
		}
	}
}

// familyPeakKiB returns the highest peak of a process and its descendants. It ignores errors, because each of them
// can end at any time.
func familyPeakKiB(pid int) float64 {
	kib, _ := peakKiB(pid)
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, path := range lists {
		children, _ := os.ReadFile(path)
		for word := range strings.FieldsSeq(string(children)) {
			child, _ := strconv.Atoi(word)
			kib = max(kib, familyPeakKiB(child))
		}
	}
	return kib
}

// peakKiB returns the most memory that a process has used since its start.
func peakKiB(pid int) (float64, error) {
	const name = "VmHWM"
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if v, ok := strings.CutPrefix(line, name+":"); ok {
			return strconv.ParseFloat(strings.Fields(v)[0], 64)
		}
	}
	return 0, fmt.Errorf("/proc/%d/status has no line %s", pid, name)
}
