//go:build unix

// Package ports reserves addresses and ports for tests, and frees ports.
//
// Close does not always free a listener's port at once. If another goroutine starts a process at
// the same time, the new process briefly has a copy of the socket. A new listener on the port then
// fails with "address already in use". Free also closes such copies.
package ports

import (
	"errors"
	"net"
	"syscall"
)

// Free closes a TCP listener and all copies of it, so that its port is free when Free returns.
// Accepted connections stay open.
func Free(ln net.Listener) error {
	tcp, ok := ln.(*net.TCPListener)
	if !ok {
		return errors.Join(errors.New("free a port: the listener is not a TCP listener"), ln.Close())
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return errors.Join(err, ln.Close())
	}
	var ended error
	err = raw.Control(func(fd uintptr) { ended = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
	return errors.Join(err, ended, ln.Close())
}
