//go:build linux

package systemdlab

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// watchEnv is an environment variable that makes Main run as a watcher. Its value is the id of the
// process to watch.
const watchEnv = "QUORUMD_LAB_WATCH"

// Main wraps the tests of a package that uses labs:
//
//	func TestMain(m *testing.M) { os.Exit(systemdlab.Main(m.Run)) }
//
// Main first removes the labs of crashed processes. It closes the labs of this process after the
// tests, and on Ctrl-C. If this process ends in another way, such as a panic or SIGKILL, a watcher
// process removes the labs.
func Main(run func() int) int {
	if pid := os.Getenv(watchEnv); pid != "" {
		return watch(pid)
	}
	if os.Geteuid() != 0 {
		fmt.Fprintln(os.Stderr, "lab:", ErrNotRoot)
		return 1
	}
	if err := Reap(); err != nil {
		fmt.Fprintln(os.Stderr, "lab: remove the remains of an earlier run:", err)
		return 1
	}
	if err := startWatcher(); err != nil {
		fmt.Fprintln(os.Stderr, "lab: start the watcher:", err)
		return 1
	}
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, syscall.SIGINT, syscall.SIGTERM)
	go func() { // ends with the process
		sig := <-interrupted
		fmt.Fprintln(os.Stderr, "lab: closing on", sig)
		if err := openLabs.closeAll(); err != nil {
			fmt.Fprintln(os.Stderr, "lab:", err)
		}
		// End this process with the same signal, so that the caller's shell sees why it ended.
		signal.Reset(sig)
		_ = syscall.Kill(os.Getpid(), sig.(syscall.Signal))
	}()
	code := run()
	if err := openLabs.closeAll(); err != nil {
		fmt.Fprintln(os.Stderr, "lab:", err)
		return max(code, 1)
	}
	return code
}

func startWatcher() error {
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d", watchEnv, os.Getpid()))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // survives Ctrl-C at the terminal
	// Do not pass this process's stdout to the watcher. Otherwise `go test` would wait for the
	// watcher.
	if err := cmd.Start(); err != nil {
		return err
	}
	// Nothing waits for the watcher, because it ends after this process.
	return cmd.Process.Release()
}

// watch waits until a process has ended, and then removes its labs. It returns the watcher's exit
// code.
func watch(owner string) int {
	pid, err := strconv.Atoi(owner)
	if err != nil {
		return 2
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if err == nil && os.Getppid() == pid { // otherwise the process has ended already
		waitReadable(fd)
	}
	if Reap() != nil {
		return 1
	}
	return 0
}

func waitReadable(fd int) {
	for {
		_, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, -1)
		if err != unix.EINTR {
			return
		}
	}
}

// waitExited returns when a child process has ended. The kernel keeps the pid of the child until
// the caller calls Cmd.Wait.
func waitExited(pid int) {
	for unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
	}
}
