package fakesystemd

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// process is one run of a unit.
type process struct {
	pid        int
	invocation string
	socket     *net.UnixConn // NOTIFY_SOCKET, or nil
	closing    chan struct{}
	readers    sync.WaitGroup
}

// notification is one sd_notify message.
type notification struct {
	from *process
	text string
}

// exit is the exit code or the signal that ended a main process.
type exit struct {
	code   int
	signal syscall.Signal
}

// outputGrace limits how long the Host reads the output after the main process has ended. A child
// process can keep the pipe open.
const outputGrace = 500 * time.Millisecond

// spawn starts the unit's program.
func (u *unit) spawn(dropInEnv []string) (*process, error) {
	p := &process{invocation: randomHex(), closing: make(chan struct{})}
	env := append(u.environment(dropInEnv), "INVOCATION_ID="+p.invocation)
	if u.spec.NotifyReady {
		path := filepath.Join(u.host.dir, "n"+strconv.Itoa(int(u.host.sockets.Add(1))))
		if err := p.listen(path); err != nil {
			return nil, err
		}
		env = append(env, "NOTIFY_SOCKET="+path)
	}
	cmd := exec.Command(u.spec.ExecStart[0], u.spec.ExecStart[1:]...)
	cmd.Env, cmd.Dir, cmd.WaitDelay = env, u.spec.WorkingDir, outputGrace
	if u.spec.Stdout != nil {
		cmd.Stdout, cmd.Stderr = u.spec.Stdout, u.spec.Stdout
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		p.close()
		return nil, fmt.Errorf("start process: %w", err)
	}
	p.pid = cmd.Process.Pid
	if p.socket != nil {
		p.readers.Go(func() { p.readNotes(u.notes) })
	}
	// unit.run reads from u.exits before it calls p.close. So p.close, which waits for this
	// goroutine, cannot block forever.
	p.readers.Go(func() { u.exits <- waitFor(cmd) })
	return p, nil
}

// environment returns the environment of the unit's processes. Like systemd, it does not pass on
// the variables of its own process. If a variable occurs twice, the last value applies.
func (u *unit) environment(dropIns []string) []string {
	env := []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
		"LANG=C.UTF-8", "DBUS_SYSTEM_BUS_ADDRESS=" + u.host.Address()}
	return append(append(env, u.spec.Env...), dropIns...)
}

func waitFor(cmd *exec.Cmd) exit {
	// Ignore the error. It either repeats the exit status, or reports that a child process keeps
	// the output open.
	_ = cmd.Wait()
	status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus)
	if ok && status.Signaled() {
		return exit{signal: status.Signal()}
	}
	return exit{code: cmd.ProcessState.ExitCode()}
}

func (p *process) listen(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove old notification socket: %w", err)
	}
	var err error
	p.socket, err = net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("listen for notifications: %w", err)
	}
	return nil
}

// readNotes forwards messages from the process until the socket is closed.
func (p *process) readNotes(notes chan<- notification) {
	buf := make([]byte, 4096)
	for {
		n, err := p.socket.Read(buf)
		if err != nil {
			return
		}
		select {
		case notes <- notification{p, strings.TrimSpace(string(buf[:n]))}:
		case <-p.closing:
			return
		}
	}
}

// drainNotes handles the messages that the process has sent before its end, as systemd does. It puts a
// mark behind them.
func (p *process) drainNotes(notes chan notification, handle func(notification)) {
	if p.socket == nil {
		return
	}
	mark := notification{p, "END=" + p.invocation}
	p.readers.Go(func() {
		if _, err := p.socket.WriteTo([]byte(mark.text), p.socket.LocalAddr()); err != nil {
			notes <- mark
		}
	})
	for n := <-notes; n != mark; n = <-notes {
		handle(n)
	}
}

// signal sends a signal to the process group. It ignores the error, which only means that the group
// has ended.
func (p *process) signal(sig syscall.Signal) {
	_ = syscall.Kill(-p.pid, sig)
}

// close kills the other processes in the process group and ends the goroutines. Call it only after
// the main process has ended or has failed to start.
func (p *process) close() {
	if p.pid != 0 {
		p.signal(syscall.SIGKILL)
	}
	close(p.closing)
	if p.socket != nil {
		name := p.socket.LocalAddr().String()
		p.socket.Close()
		_ = os.Remove(name) // Close does not remove the file of a datagram socket
	}
	p.readers.Wait()
}
