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
	"runtime"
	"syscall"

	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/host/linux"
)

// ChildCommand is the subcommand of quorumd that calls [Child].
const ChildCommand = "rebuild-data"

// RunChild calls [Run] in a child process. Run needs up to 400 bytes of memory for each key, and
// this memory is free again when the child ends. If etcd's code ends the process because of invalid
// data, the agent continues.
func RunChild(ctx context.Context, j Job, report func(string)) error {
	return childJob{Job: j}.runChild(ctx, report)
}

// BuildInChild is like [RunChild], but ends as soon as the new data is complete, and leaves the old data in
// place. A later run of the same job only installs the new data, and does not need the snapshot.
func BuildInChild(ctx context.Context, j Job, report func(string)) error {
	return childJob{Job: j, OnlyBuild: true}.runChild(ctx, report)
}

func (j childJob) runChild(ctx context.Context, report func(string)) error {
	// The kernel kills the child when the thread that has started it ends.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	job, err := json.Marshal(j)
	if err != nil {
		return err
	}
	cmd := childCommand(ctx, "25")
	linux.KillWithParent(cmd.SysProcAttr) // the locks of a killed caller no longer protect the data
	cmd.Stdin = bytes.NewReader(job)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("build new data for etcd: %w", err)
	}
	last, _ := readOutput(out, func(m childOutput) { report(m.Step) }) // without a last message, the exit status tells the result
	_, _ = io.Copy(io.Discard, out)
	err = cmd.Wait()
	if failure := cmd.Failure(); err != nil && failure != "" && ctx.Err() == nil {
		return childError{failure, last.Failure}
	}
	if err != nil {
		return fmt.Errorf("build new data for etcd: %w", errors.Join(ctx.Err(), err))
	}
	return nil
}

func childCommand(ctx context.Context, gcPercent string) linux.Child {
	cmd := linux.ChildCommand(ctx, ChildCommand)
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
	Forward   *Forward `json:",omitempty"`
	Hash      *hashJob `json:",omitempty"`
	OnlyBuild bool     `json:",omitempty"`
}

// childOutput is one message of the child process. The last one has the result of a replay, or a failure.
type childOutput struct {
	Step    string     `json:",omitempty"`
	Changes []Change   `json:",omitempty"`
	Result  *Forwarded `json:",omitempty"`
	// Failure is a key of knownFailures.
	Failure string `json:",omitempty"`
}

// knownFailures has the errors of the child process that callers can recognize.
var knownFailures = map[string]error{"uncertain": ErrUncertain, "corrupt": ErrCorrupt}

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
	var last childOutput
	read := make(chan error, 1)
	go func() {
		var err error
		last, err = readOutput(out, func(m childOutput) {
			for _, c := range m.Changes {
				f.Changed(c)
			}
		})
		read <- errors.Join(err, out.Close())
	}()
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
	if last.Result != nil {
		result = *last.Result
	}
	if err = cmd.Wait(); err == nil {
		return result, unread
	}
	if failure := cmd.Failure(); failure != "" {
		err = childError{failure, last.Failure}
	}
	return result, fmt.Errorf("replay the log: %w", cmp.Or(context.Cause(ctx), err))
}

// readOutput passes each message to progress, up to the last one, which it returns.
func readOutput(out io.Reader, progress func(childOutput)) (childOutput, error) {
	for messages := json.NewDecoder(out); ; {
		var m childOutput
		if err := messages.Decode(&m); err != nil {
			return childOutput{}, fmt.Errorf("read the result of the replay: %w", err)
		}
		if m.Result != nil || m.Failure != "" {
			return m, nil
		}
		progress(m)
	}
}

// childError is an error in the child process. Its code is a key of knownFailures, or empty.
type childError struct{ text, code string }

func (e childError) Error() string { return e.text }
func (e childError) Unwrap() error { return knownFailures[e.code] }

// Child reads a job from in, runs it and writes its steps to out.
func Child(ctx context.Context, in io.Reader, out io.Writer) (err error) {
	var j childJob
	decoder := json.NewDecoder(in)
	if err := decoder.Decode(&j); err != nil {
		return fmt.Errorf("read the job: %w", err)
	}
	send := func(m childOutput) { _ = json.NewEncoder(out).Encode(m) } // it fails only if the parent no longer reads
	if j.Forward != nil {
		err = j.Forward.run(ctx, io.MultiReader(decoder.Buffered(), in), out)
	} else if j.Hash != nil {
		err = j.Hash.run(ctx, out)
	} else {
		err = runJob(ctx, j.Job, j.OnlyBuild, func(step string) { send(childOutput{Step: step}) })
	}
	for code, known := range knownFailures {
		if errors.Is(err, known) {
			send(childOutput{Failure: code})
			break
		}
	}
	return err
}
