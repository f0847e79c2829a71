package rebuild

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/quorumd/quorumd/agent/etcd/internal/child"
)

// ChildCommand is the subcommand of quorumd that calls [Child].
const ChildCommand = "rebuild-data"

// RunChild calls [Run] in a child process. Run needs up to 400 bytes of memory for each key, and
// this memory is free again when the child ends. If etcd's code ends the process because of invalid
// data, the agent continues.
func RunChild(ctx context.Context, j Job, report func(string)) error {
	job, err := json.Marshal(j)
	if err != nil {
		return err
	}
	cmd := child.Command(ctx, ChildCommand)
	// Ctrl-C must reach only the caller, which then ends the child.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	// With the agent's low limit, the child's garbage collector would run all the time. GOGC keeps its
	// memory near what it really needs.
	cmd.Env = append(os.Environ(), "GOMEMLIMIT=off", "GOGC=25")
	cmd.Stdin = bytes.NewReader(job)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("build new data for etcd: %w", err)
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		report(lines.Text())
	}
	err = cmd.Wait()
	if failure := cmd.Failure(); err != nil && failure != "" && ctx.Err() == nil {
		return childError(failure)
	}
	if err != nil {
		return fmt.Errorf("build new data for etcd: %w", errors.Join(ctx.Err(), err))
	}
	return nil
}

// childError is the text of an error in the child process.
type childError string

func (e childError) Error() string { return string(e) }

// Is lets callers recognize [ErrUncertain], although only its text has left the child.
func (e childError) Is(target error) bool {
	return target == ErrUncertain && strings.Contains(string(e), target.Error())
}

// Child reads a job from in, runs it and writes its steps to out.
func Child(ctx context.Context, in io.Reader, out io.Writer) error {
	var j Job
	if err := json.NewDecoder(in).Decode(&j); err != nil {
		return fmt.Errorf("read the job: %w", err)
	}
	return Run(ctx, j, func(step string) { fmt.Fprintln(out, step) })
}
