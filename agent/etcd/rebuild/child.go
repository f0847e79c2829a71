package rebuild

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"
	"syscall"

	"github.com/quorumd/quorumd/agent/etcd/internal/child"
	"github.com/quorumd/quorumd/agent/internal/logentry"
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
	cmd := childCommand(ctx, "25")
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

func childCommand(ctx context.Context, gcPercent string) child.Cmd {
	cmd := child.Command(ctx, ChildCommand)
	// Ctrl-C must reach only the caller, which then ends the child.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	// With the agent's low limit, the child's garbage collector would run all the time. GOGC keeps its
	// memory near what it really needs.
	cmd.Env = append(os.Environ(), "GOMEMLIMIT=off", "GOGC="+gcPercent)
	return cmd
}

// childJob is the input of the child process. If Forward is set, the entries follow.
type childJob struct {
	Job
	Forward *Forward `json:",omitempty"`
}

// childOutput is one message of a replay. The last one has the result.
type childOutput struct {
	Changes []Change   `json:",omitempty"`
	Result  *Forwarded `json:",omitempty"`
}

// RunChild runs the replay in a child process, for the same reasons as the function [RunChild]. It reads
// entries until the replay needs no more. With f.Watch, it calls f.Changed in another goroutine.
func (f Forward) RunChild(ctx context.Context, entries iter.Seq[logentry.Entry]) (result Forwarded, err error) {
	job, err := json.Marshal(childJob{Forward: &f})
	if err != nil {
		return result, err
	}
	cmd := childCommand(ctx, "100")
	out, errOut := cmd.StdoutPipe()
	pipe, err := cmd.StdinPipe()
	if err = errors.Join(err, errOut); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return result, fmt.Errorf("replay the log: %w", err)
	}
	read := make(chan error, 1)
	go func() { read <- errors.Join(f.readOutput(out, &result), out.Close()) }()
	// A write fails only if the child has ended, and then its result tells why.
	in := bufio.NewWriterSize(pipe, 64<<10)
	_, _ = in.Write(job)
	for e := range entries {
		if _, err := in.Write(e.Append(in.AvailableBuffer())); err != nil {
			break
		}
	}
	_, _ = in.Flush(), pipe.Close()
	unread := <-read
	if err = cmd.Wait(); err == nil {
		return result, unread
	}
	if failure := cmd.Failure(); failure != "" {
		err = childError(failure)
	}
	return result, fmt.Errorf("replay the log: %w", cmp.Or(context.Cause(ctx), err))
}

// readOutput reads the messages of a replay up to its result.
func (f Forward) readOutput(out io.Reader, result *Forwarded) error {
	for messages := json.NewDecoder(out); ; {
		var m childOutput
		if err := messages.Decode(&m); err != nil {
			return fmt.Errorf("read the result of the replay: %w", err)
		}
		if m.Result != nil {
			*result = *m.Result
			return nil
		}
		for _, c := range m.Changes {
			f.Changed(c)
		}
	}
}

// childError is the text of an error in the child process.
type childError string

func (e childError) Error() string { return string(e) }

// Is lets callers recognize [ErrUncertain] and [ErrCorrupt], although only their text has left the child. The
// child is the same program, so it has the same texts.
func (e childError) Is(target error) bool {
	isKnown := errors.Is(ErrUncertain, target) || errors.Is(ErrCorrupt, target)
	return isKnown && strings.Contains(string(e), target.Error())
}

// Child reads a job from in, runs it and writes its steps to out.
func Child(ctx context.Context, in io.Reader, out io.Writer) error {
	var j childJob
	decoder := json.NewDecoder(in)
	if err := decoder.Decode(&j); err != nil {
		return fmt.Errorf("read the job: %w", err)
	}
	if j.Forward != nil {
		return j.Forward.run(ctx, io.MultiReader(decoder.Buffered(), in), out)
	}
	return Run(ctx, j.Job, func(step string) { fmt.Fprintln(out, step) })
}
