//go:build !linux

package moto

import "os/exec"

// endWithParent does nothing, because only Linux can end a program together with its parent.
func endWithParent(*exec.Cmd) {}
