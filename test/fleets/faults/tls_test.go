//go:build faults && linux

package faults

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

func tlsSuites() []suite {
	return []suite{
		{name: "mutual TLS for clients, peers and agents", cfg: secured(processhosts.Security{Clients: true, ClientCerts: true, Peers: true}), scenarios: []scenario{
			{name: "all certificates replaced, then a node replaced", run: newCertificates},
			{name: "the CA replaced, then a node replaced", within: 2 * time.Minute, run: newAuthority},
			{name: "one agent's client certificate expired", run: expiredClient},
			{name: "one agent's peer certificate invalid", run: brokenPeer},
		}},
		{name: "TLS only on etcd's client port", cfg: secured(processhosts.Security{Clients: true}), scenarios: []scenario{
			{name: "the leader replaced", run: replaceLeader},
		}},
		{name: "authentication", cfg: secured(processhosts.Security{User: "quorumd", Password: "first"}), scenarios: []scenario{
			{name: "authentication turned on, then two nodes terminated at the same time", run: authOn},
			{name: "agents' tokens invalid after restarts of etcd", run: tokensLost},
			{name: "two of three machines lost while no client writes, then an old token used", within: 3 * time.Minute, run: oldToken},
		}},
	}
}

func secured(s processhosts.Security) func(*processhosts.Config) {
	return func(c *processhosts.Config) { c.Security = s }
}

// processes returns the process ids of the given units on all hosts.
func (w *world) processes(units ...string) map[string]int {
	pids := map[string]int{}
	for _, h := range w.Hosts() {
		if m := h.Machine(); m != nil {
			for _, unit := range units {
				pids[h.ID+" "+unit] = m.UnitPID(unit)
			}
		}
	}
	return pids
}

// sameProcesses returns an error if a process id has changed.
func sameProcesses(was, is map[string]int) error {
	for name, pid := range was {
		if is[name] != pid {
			return fmt.Errorf("%s has restarted or ended: its process id was %d, and is now %d", name, pid, is[name])
		}
	}
	return nil
}

// newCertificates replaces all certificates. The agents and etcd must use the new certificates
// without a restart. At the end, the leader's node is replaced.
func newCertificates(w *world) error {
	before := w.processes(processhosts.AgentUnit, processhosts.EtcdUnit)
	for _, h := range w.Hosts() {
		must(h.Certify())
	}
	for _, h := range w.Hosts() {
		must(errors.Join(w.awaitCertificate(h, h.ClientURL(), processhosts.ServerPair), w.awaitCertificate(h, h.StatusURL(), processhosts.PeerPair)))
	}
	must(sameProcesses(before, w.processes(processhosts.AgentUnit, processhosts.EtcdUnit)))
	return replaceLeader(w)
}

// awaitCertificate waits until a server presents the certificate from the host's disk.
func (w *world) awaitCertificate(h *processhosts.Host, serverURL, pair string) error {
	u := get(url.Parse(serverURL))
	text := get(os.ReadFile(filepath.Join(h.CertDir(), pair+".pem")))
	block, _ := pem.Decode(text)
	return w.await(serverURL+" to present "+pair+".pem", func() error {
		// Even a server that requires client certificates first presents its own certificate. With
		// TLS 1.3, the handshake of a client without a certificate succeeds.
		d := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13}}
		ctx, cancel := context.WithTimeout(w.ctx, 3*time.Second)
		defer cancel()
		conn, err := d.DialContext(ctx, "tcp", u.Host)
		if err != nil {
			return err
		}
		defer conn.Close()
		if !bytes.Equal(conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Raw, block.Bytes) {
			return errors.New("the server presents another certificate than the file contains")
		}
		return nil
	})
}

// newAuthority replaces the CA in the three steps that docs/tls.md describes. It
// restarts each etcd once, because etcd reads the CA files only at its start.
func newAuthority(w *world) error {
	must(w.AddAuthority())
	agents := w.processes(processhosts.AgentUnit)
	for _, h := range w.Hosts() {
		must(h.Certify())
		must(w.KillEtcd(h.ID))
		get(w.Settle(w.ctx))
	}
	w.UseAuthority()
	for _, h := range w.Hosts() {
		must(h.Certify())
	}
	w.ForgetAuthorities()
	must(sameProcesses(agents, w.processes(processhosts.AgentUnit)))
	return replaceLeader(w)
}

// awaitLog waits until the agent of host h has logged a line that contains all the given words. It
// reads only the part of the log after line number skip.
func (w *world) awaitLog(h *processhosts.Host, skip int, words ...string) error {
	return w.await(h.ID+" to log "+strings.Join(words, " ... "), func() error {
		lines, err := h.Journal()
		if err != nil {
			return err
		}
	line:
		for _, l := range lines[min(skip, len(lines)):] {
			for _, word := range words {
				if !strings.Contains(l.Raw, word) {
					continue line
				}
			}
			return nil
		}
		return errors.New("the agent has logged no such line")
	})
}

// takesNoAction checks for 8 s that the agent of host h takes no action, and that no member is
// replaced or restarted. It reads only the part of the agent's log after line number skip.
func (w *world) takesNoAction(h *processhosts.Host, skip int, members fleetcheck.Members) error {
	etcds := w.processes(processhosts.EtcdUnit)
	return fleetcheck.StaysTrue(w.ctx, 8*time.Second, func() error {
		if err := sameProcesses(etcds, w.processes(processhosts.EtcdUnit)); err != nil {
			return err
		}
		now, err := w.Members(w.ctx)
		if err != nil {
			return err
		}
		for id, m := range members {
			if now[id] == nil || now[id].ID != m.ID || len(now) != len(members) {
				return fmt.Errorf("the members have changed: they were %s, and are now %s", members, now)
			}
		}
		lines, err := h.Journal()
		if err != nil {
			return err
		}
		for _, l := range lines[min(skip, len(lines)):] {
			if savesComparison := l.What == "data agreed"; l.Msg == processhosts.Acting && !savesComparison {
				return fmt.Errorf("the agent has taken an action: %s", l.Raw)
			}
		}
		return nil
	})
}

// expiredClient restarts an agent with an expired client certificate, so that the agent cannot read
// etcd. The agent must log the path of the certificate, and take no action. When the certificate is
// valid again, the agent must read etcd without another restart.
func expiredClient(w *world) error {
	ids, _ := w.followers()
	h := w.Host(ids[0])
	members := get(w.Members(w.ctx))
	lines := get(h.Journal())
	skip := len(lines)
	expired := time.Now().Add(-time.Hour)
	must(errors.Join(h.CertifyAs(processhosts.ClientPair, expired), w.KillAgent(h.ID)))
	path := filepath.Join(h.CertDir(), processhosts.ClientPair+".pem")
	must(w.awaitLog(h, skip, `"cannot observe"`, `"fact":"members"`, path+" expired on "+expired.UTC().Format(time.DateOnly)))
	must(w.awaitLog(h, skip, "CertificateExpiring", path))
	must(w.takesNoAction(h, skip, members))
	agents := w.processes(processhosts.AgentUnit)
	must(h.CertifyAs(processhosts.ClientPair, time.Time{}))
	must(w.awaitLog(h, skip, `"observed again"`, `"fact":"members"`))
	return sameProcesses(agents, w.processes(processhosts.AgentUnit))
}

// brokenPeer replaces an agent's peer key with a key that does not belong to the certificate. The
// agent must log an error, and continue to use the old key.
func brokenPeer(w *world) error {
	ids, _ := w.followers()
	h := w.Host(ids[0])
	members := get(w.Members(w.ctx))
	lines := get(h.Journal())
	skip := len(lines)
	path := filepath.Join(h.CertDir(), processhosts.PeerPair)
	good := get(os.ReadFile(path + ".key"))
	other := get(os.ReadFile(filepath.Join(h.CertDir(), processhosts.ClientPair+".key")))
	must(os.WriteFile(path+".key", other, 0o600))
	must(w.awaitLog(h, skip, "the old content stays in use", path+".pem"))
	must(w.takesNoAction(h, skip, members))
	if _, err := h.Get(w.ctx, h.StatusURL()); err != nil {
		return fmt.Errorf("the agent does not serve with its old certificate: %w", err)
	}
	must(os.WriteFile(path+".key", good, 0o600))
	return w.awaitLog(h, skip, "certificate files are valid again")
}

// authOn turns on authentication, and terminates two nodes. So one agent waits for the lock with a token.
func authOn(w *world) error {
	must(w.EnableAuth(w.ctx))
	return twoAtOnce(w)
}

// tokensLost restarts one etcd after the other. The restarts make the agents' authentication tokens
// invalid, and the agents must get new tokens.
func tokensLost(w *world) error {
	agents := w.processes(processhosts.AgentUnit)
	for _, h := range w.Hosts() {
		must(w.KillEtcd(h.ID))
		get(w.Settle(w.ctx))
	}
	must(sameProcesses(agents, w.processes(processhosts.AgentUnit)))
	return replaceLeader(w)
}
