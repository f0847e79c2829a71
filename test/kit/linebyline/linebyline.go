//go:build linux

// Package linebyline stops a command at each line that it prints, so that a test can interrupt it there.
//
// A signal from a reader of the output would arrive several steps late on a busy machine. So the kernel itself sends
// SIGSTOP during each write to the pipe. A command with several threads can still run for a moment, and its children
// keep running.
package linebyline

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Command is a process that runs only during [Command.Next].
type Command struct {
	cmd    *exec.Cmd
	pipe   int    // the end from which the output is read
	unread string // the output that Next has not returned yet
	ended  bool
}

// Start starts a command with one pipe for both outputs. The caller must call Next until the command has ended.
func Start(cmd *exec.Cmd) (*Command, error) {
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC); err != nil {
		return nil, err
	}
	out := os.NewFile(uintptr(ends[1]), "output")
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	// The shell stops itself, because the pipe needs the id of the process before the first line.
	cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `kill -STOP $$; exec "$0" "$@"`, cmd.Path}, cmd.Args[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, unix.Close(ends[0]))
	}
	c := &Command{cmd: cmd, pipe: ends[0]}
	for _, set := range [][2]int{{unix.F_SETOWN, cmd.Process.Pid}, {unix.F_SETSIG, int(unix.SIGSTOP)}, {unix.F_SETFL, unix.O_ASYNC | unix.O_NONBLOCK}} {
		if _, err := unix.FcntlInt(uintptr(c.pipe), set[0], set[1]); err != nil {
			return nil, errors.Join(fmt.Errorf("let the pipe stop the command: %w", err), cmd.Process.Kill(), cmd.Wait(), unix.Close(c.pipe))
		}
	}
	c.awaitStop()
	return c, nil
}

// Next lets the command run until it prints a line. If ok is false, the command has ended, and has its ProcessState.
func (c *Command) Next() (line string, ok bool) {
	for !strings.Contains(c.unread, "\n") && !c.ended {
		c.Signal(syscall.SIGCONT)
		c.awaitStop()
	}
	ok = c.unread != ""
	line, c.unread, _ = strings.Cut(c.unread, "\n")
	return line, ok
}

// Signal sends a signal, unless the command has ended. Other goroutines can call it during Next.
func (c *Command) Signal(s syscall.Signal) { _ = c.cmd.Process.Signal(s) }

// awaitStop waits until the process has stopped or ended, and reads its output.
func (c *Command) awaitStop() {
	const stopped = 5 // CLD_STOPPED
	var info unix.Siginfo
	for unix.Waitid(unix.P_PID, c.cmd.Process.Pid, &info, unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
	}
	for buffer := make([]byte, 4096); ; {
		n, _ := unix.Read(c.pipe, buffer) // an empty pipe gives an error
		if n <= 0 {
			break
		}
		c.unread += string(buffer[:n])
	}
	if c.ended = info.Code != stopped; c.ended {
		_, _ = c.cmd.Wait(), unix.Close(c.pipe) // ProcessState has the result
	}
}

// Children returns the processes that the command has started. They outlive a command that is killed.
func (c *Command) Children() (children []*os.Process) {
	if c.ended {
		return nil
	}
	all, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, path := range all {
		stat, _ := os.ReadFile(path) // the process can have ended
		var state string
		var parent int
		if _, err := fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent); err != nil || parent != c.cmd.Process.Pid {
			continue
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		child, _ := os.FindProcess(pid) // never fails on Linux
		children = append(children, child)
	}
	return children
}
