package moto

import (
	"os/exec"
	"syscall"
)

// endWithParent ends the program even if the test's process is killed.
func endWithParent(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
