package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

const (
	maxLines = 200  // how many lines of a program's output are logged
	maxLine  = 1000 // how many bytes of each line are logged

	// outputGrace is how long output is still read after the program has ended. Its child processes
	// can keep the output open.
	outputGrace = time.Second
)

// cleanPath is the PATH for every program. It does not depend on the environment of the agent.
const cleanPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin"

// exit is the exit status of a program.
type exit struct {
	code   int // -1 if a signal ended the program
	signal syscall.Signal
}

func (e exit) String() string {
	if e.code < 0 {
		return fmt.Sprintf("killed by signal %d (%s)", int(e.signal), e.signal)
	}
	return fmt.Sprintf("exit code %d", e.code)
}

// errTimeLimit means that a program was killed after its timeout.
var errTimeLimit = errors.New("killed after the time limit")

// run runs a program, and returns its exit status. After the time limit, run kills the program. At
// the end, it also kills the remaining processes of the program's process group. It calls onLine
// with each line of output.
func run(ctx context.Context, limit time.Duration, argv, env []string, onLine func(string)) (exit, error) {
	argv, err := startable(argv)
	if err != nil {
		return exit{}, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errTimeLimit)
	defer cancel()
	out := &lines{emit: onLine}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append([]string{cleanPath, "LANG=C.UTF-8", "HOME=/root"}, env...)
	cmd.Dir = "/"
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = outputGrace
	killGroup := func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Cancel = killGroup
	if err := cmd.Start(); err != nil {
		return exit{}, err
	}
	err = cmd.Wait()
	_ = killGroup() // ignore the error, because usually no process remains
	out.flush()
	if cause := context.Cause(ctx); cause != nil {
		return exit{}, cause
	}
	var failed *exec.ExitError
	if err != nil && !errors.As(err, &failed) && !errors.Is(err, exec.ErrWaitDelay) {
		return exit{}, err
	}
	e := exit{code: cmd.ProcessState.ExitCode()}
	if st, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && st.Signaled() {
		e.signal = st.Signal()
	}
	return e, nil
}

// lines splits output into lines, and calls the function emit with each line. It shortens each line
// to maxLine bytes, and drops all lines after the first maxLines.
type lines struct {
	emit func(string)
	rest []byte
	n    int
}

// Write implements io.Writer. It needs no lock, because exec.Cmd calls it from one goroutine.
func (l *lines) Write(p []byte) (int, error) {
	for b := p; len(b) > 0; {
		i := bytes.IndexByte(b, '\n')
		part := b
		if i >= 0 {
			part, b = b[:i], b[i+1:]
		} else {
			b = nil
		}
		if room := maxLine - len(l.rest); room > 0 {
			l.rest = append(l.rest, part[:min(room, len(part))]...)
		}
		if i >= 0 {
			l.flush()
		}
	}
	return len(p), nil
}

func (l *lines) flush() {
	s := strings.ToValidUTF8(strings.TrimRight(string(l.rest), "\r"), "?")
	l.rest = l.rest[:0]
	if s == "" {
		return
	}
	l.n++
	switch {
	case l.n < maxLines:
		l.emit(s)
	case l.n == maxLines:
		l.emit("(more output is not shown)")
	}
}
