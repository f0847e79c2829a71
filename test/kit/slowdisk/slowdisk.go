//go:build linux

// Package slowdisk delays each sync of a running process, as a slow or hung disk would. It attaches strace
// to the process, so it needs root or the permission to trace. A restarted process is fast again.
//
// strace also stops the process briefly at each other system call. An etcd that runs with
// --unsafe-no-fsync, as in package etcdproc, never syncs.
package slowdisk

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Hang is a delay that outlasts each test.
const Hang = 30 * time.Minute

// Delay makes each fsync and fdatasync of a process take this much longer, until undo is called. The
// parameter pid is the id that the caller's namespace shows. A sync that waits continues when undo is called.
// It is safe to call undo twice, or after the process has ended.
func Delay(pid int, each time.Duration) (undo func(), err error) {
	cmd := exec.Command("strace", "-f", "-p", strconv.Itoa(pid), "-o", "/dev/null", "-e", "trace=fsync,fdatasync",
		"-e", fmt.Sprintf("inject=fsync,fdatasync:delay_enter=%d", each.Microseconds()))
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	attached, ended := make(chan error, 1), make(chan struct{})
	go func() {
		defer close(ended)
		runtime.LockOSThread() // Pdeathsig kills strace when the thread that started it ends
		defer runtime.UnlockOSThread()
		trace(cmd, attached)
	}()
	if err := <-attached; err != nil {
		return nil, fmt.Errorf("delay the syncs of process %d: %w; install Debian's package strace, and run the test as root", pid, err)
	}
	return func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // fails only if strace has already ended
		<-ended
	}, nil
}

// trace runs strace until it ends. It sends one value to attached, as soon as strace has attached or failed.
func trace(cmd *exec.Cmd, attached chan<- error) {
	stderr, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		attached <- err
		return
	}
	var said []string
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		if strings.Contains(lines.Text(), " attached") {
			attached <- nil
			_, _ = io.Copy(io.Discard, stderr)
			_ = cmd.Wait() // strace ends with the signal of undo
			return
		}
		said = append(said, lines.Text())
	}
	attached <- fmt.Errorf("strace ended (%v): %s", cmd.Wait(), strings.Join(said, "; "))
}
