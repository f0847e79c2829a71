//go:build linux

package processhosts

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Answer describes a successful call to AWS or etcd. The call has taken effect, but the caller has
// not received the response yet.
type Answer struct {
	// Caller returns the host whose agent made the call. If no agent made the call, it returns nil.
	Caller func() *Host
	// Call is the API's action ("CompleteLifecycleAction"), or etcd's method
	// ("/etcdserverpb.Cluster/MemberAdd").
	Call string
	// Form holds the parameters of a call to AWS.
	Form url.Values
	// Request is the message of a call to etcd.
	Request []byte
}

// awsHandler returns a handler for calls to AWS. After each successful call, the handler calls
// Config.Answered. If Answered returns false, the handler closes the connection without a response.
func (f *Fleet) awsHandler(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		kept := &bufferedResponse{header: w.Header(), status: http.StatusOK}
		api.ServeHTTP(kept, r)
		if kept.status == http.StatusOK {
			a := Answer{Call: r.Form.Get("Action"), Form: r.Form, Caller: func() *Host {
				return f.callerAt(r.RemoteAddr, r.Context().Value(http.LocalAddrContextKey))
			}}
			if !f.cfg.Answered(a) {
				panic(http.ErrAbortHandler)
			}
		}
		w.WriteHeader(kept.status)
		_, _ = w.Write(kept.body.Bytes()) // the caller may have closed the connection
	})
}

// bufferedResponse buffers a response.
type bufferedResponse struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (r *bufferedResponse) Header() http.Header         { return r.header }
func (r *bufferedResponse) WriteHeader(status int)      { r.status = status }
func (r *bufferedResponse) Write(b []byte) (int, error) { return r.body.Write(b) }

func (f *Fleet) callerAt(remote string, local any) *Host {
	addr, ok := local.(net.Addr)
	if !ok {
		return nil
	}
	return f.caller(remote, addr.String())
}

// caller returns the host whose agent has opened a connection. The address does not identify the
// host, because all agents connect from 127.0.0.1. So caller looks for the agent process that owns
// the client's end of the connection.
func (f *Fleet) caller(remote, local string) *Host {
	// The remote end of this connection is the local end for the agent, so exchange the addresses.
	inode, err := socketInode(remote, local)
	if err != nil {
		return nil
	}
	for _, h := range f.Hosts() {
		m := h.Machine()
		if m == nil {
			continue
		}
		if pid := m.UnitPID(AgentUnit); pid != 0 && ownsSocket(pid, inode) {
			return h
		}
	}
	return nil
}

// socketInode returns the inode of the TCP socket that connects a local address to a remote
// address.
func socketInode(local, remote string) (string, error) {
	a, err := procAddr(local)
	if err != nil {
		return "", err
	}
	b, err := procAddr(remote)
	if err != nil {
		return "", err
	}
	table, err := os.Open("/proc/net/tcp")
	if err != nil {
		return "", err
	}
	defer table.Close()
	for lines := bufio.NewScanner(table); lines.Scan(); {
		if col := strings.Fields(lines.Text()); len(col) > 9 && col[1] == a && col[2] == b {
			return col[9], nil
		}
	}
	return "", fmt.Errorf("no socket from %s to %s", local, remote)
}

// procAddr formats an address as in /proc/net/tcp, where the four bytes of the IP address are in
// little-endian order.
func procAddr(s string) (string, error) {
	ap, err := netip.ParseAddrPort(s)
	if err != nil {
		return "", err
	}
	ip := ap.Addr().Unmap().As4()
	return fmt.Sprintf("%02X%02X%02X%02X:%04X", ip[3], ip[2], ip[1], ip[0], ap.Port()), nil
}

func ownsSocket(pid int, inode string) bool {
	want := "socket:[" + inode + "]"
	dir := filepath.Join("/proc", strconv.Itoa(pid), "fd")
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false
	}
	for _, e := range entries {
		if to, err := os.Readlink(filepath.Join(dir, e.Name())); err == nil && to == want {
			return true
		}
	}
	return false
}
