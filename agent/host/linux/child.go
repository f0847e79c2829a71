package linux

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// Child is a child process whose error message is kept. Callers must not set Stderr.
type Child struct {
	*exec.Cmd
	stderr     *bytes.Buffer
	background bool
}

type backgroundKey struct{}

// InBackground returns a context whose children give way to all other processes.
func InBackground(ctx context.Context) context.Context {
	return context.WithValue(ctx, backgroundKey{}, true)
}

// ChildCommand returns a child that runs the subcommand. The child is killed when ctx ends.
func ChildCommand(ctx context.Context, subcommand string) Child {
	// Do not use os.Executable, because an upgrade may have replaced that file.
	c := Child{exec.CommandContext(ctx, "/proc/self/exe", subcommand), new(bytes.Buffer), ctx.Value(backgroundKey{}) != nil}
	c.Stderr = c.stderr
	return c
}

// Start starts the child. One in the background gets one processor at the lowest priority, which also lowers that of
// its disk requests. If memory is short, the kernel ends it first.
func (c Child) Start() error {
	if !c.background {
		return c.Cmd.Start()
	}
	c.Env, c.SysProcAttr = append(c.Environ(), "GOMAXPROCS=1"), cmp.Or(c.SysProcAttr, new(syscall.SysProcAttr))
	c.SysProcAttr.Setpgid = true // only the priority of a group applies to all threads
	if err := c.Cmd.Start(); err != nil {
		return err
	}
	// Ignore the errors, because the unit of an earlier release forbids the call.
	_ = syscall.Setpriority(syscall.PRIO_PGRP, c.Process.Pid, 19)
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", c.Process.Pid), []byte("1000"), 0)
	return nil
}

// Failure returns the message of a child that has ended, or "" if it has written none. It returns only
// the first line, because a crash also prints the stacks.
func (c Child) Failure() string {
	first, _, _ := strings.Cut(strings.TrimSpace(c.stderr.String()), "\n")
	return strings.TrimPrefix(first, "quorumd: ")
}
