package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/quorumd/quorumd/test/trial/mailbox"
)

// nodes keeps one connection of SSH to each node.
type nodes struct {
	lines lines

	mu       sync.Mutex
	followed map[string]*node
}

type node struct {
	id, address string
	stop        context.CancelFunc
	conn        atomic.Pointer[ssh.Client]
}

// follow connects to new nodes, and forgets those that are gone. Their lines stay.
func (all *nodes) follow(addresses map[string]string, key []byte) error {
	signer, err := ssh.ParsePrivateKey(key)
	if err != nil {
		return err
	}
	// A new instance has a new host key, which nothing could confirm. The connection stays within the VPC.
	login := &ssh.ClientConfig{User: "core", Auth: []ssh.AuthMethod{ssh.PublicKeys(signer)}, HostKeyCallback: ssh.InsecureIgnoreHostKey()}
	all.mu.Lock()
	defer all.mu.Unlock()
	for id, n := range all.followed {
		if addresses[id] == "" {
			n.stop()
			delete(all.followed, id)
		}
	}
	for id, address := range addresses {
		if all.followed[id] == nil {
			ctx, stop := context.WithCancel(context.Background())
			all.followed[id] = &node{id: id, address: net.JoinHostPort(address, "22"), stop: stop}
			go all.followed[id].follow(ctx, login, &all.lines)
		}
	}
	return nil
}

// follow copies the journal until ctx ends. After a reboot, it reads the whole journal again, to get the shutdown.
func (n *node) follow(ctx context.Context, login *ssh.ClientConfig, to *lines) {
	seen, last := map[string]bool{}, ""
	for ; ctx.Err() == nil; time.Sleep(2 * time.Second) {
		err := n.readJournal(ctx, login, func(text string) {
			if !seen[text] {
				seen[text] = true
				to.add(n.id, text)
			}
		})
		if text := fmt.Sprint(err); text != last && ctx.Err() == nil {
			last = text
			log.Printf("SSH to %s: %s", n.id, text)
		}
	}
}

func (n *node) readJournal(ctx context.Context, login *ssh.ClientConfig, line func(string)) error {
	// A lost machine does not close its connections.
	dialer := net.Dialer{Timeout: 5 * time.Second, KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 5}}
	tcp, err := dialer.DialContext(ctx, "tcp", n.address)
	if err != nil {
		return err
	}
	defer tcp.Close()
	defer context.AfterFunc(ctx, func() { tcp.Close() })()
	hangs := time.AfterFunc(time.Minute, func() { tcp.Close() })
	defer hangs.Stop()
	plain, channels, requests, err := ssh.NewClientConn(tcp, n.address, login)
	if err != nil {
		return err
	}
	conn := ssh.NewClient(plain, channels, requests)
	session, err := conn.NewSession()
	if err != nil {
		return err
	}
	var stderr bytes.Buffer
	session.Stderr = &stderr
	out, err := session.StdoutPipe()
	if err != nil {
		return err
	}
	// Without --merge, --follow shows only this boot.
	if err := session.Start("sudo journalctl --merge --follow --lines=all --all --utc --no-hostname --output=short-iso-precise"); err != nil {
		return err
	}
	hangs.Stop()
	n.conn.Store(conn)
	defer n.conn.Store(nil)
	for r := bufio.NewReader(out); ; {
		text, err := r.ReadString('\n')
		if err != nil {
			err = session.Wait()
			return fmt.Errorf("journalctl has ended: %v %s", err, &stderr)
		}
		if !strings.Contains(text, " sudo[") { // the trial's own commands
			line(text)
		}
	}
}

func (all *nodes) run(ctx context.Context, ids []string, script string) ([]string, error) {
	outputs, errs := make([]string, len(ids)), make([]error, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { outputs[i], errs[i] = all.runOn(ctx, id, script) })
	}
	wg.Wait()
	return outputs, errors.Join(errs...)
}

// runOn runs a script as root, and returns its standard output.
func (all *nodes) runOn(ctx context.Context, id, script string) (string, error) {
	all.mu.Lock()
	var conn *ssh.Client
	if n := all.followed[id]; n != nil {
		conn = n.conn.Load()
	}
	all.mu.Unlock()
	if conn == nil {
		return "", fmt.Errorf("the client has no connection of SSH to %s", id)
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })() // follow connects again
	session, err := conn.NewSession()
	if err != nil {
		return "", fmt.Errorf("SSH to %s: %w", id, err)
	}
	defer session.Close()
	var stdout, stderr bytes.Buffer
	session.Stdin = strings.NewReader("PATH=$PATH:/opt/bin:/usr/local/bin\n{ " + script + "\n} </dev/null\n")
	session.Stdout, session.Stderr = &stdout, &stderr
	if err := session.Run("sudo sh -e"); err != nil {
		return "", fmt.Errorf("%q on %s: %w\n%s%s", script, id, err, &stdout, &stderr)
	}
	return stdout.String(), nil
}

// lines has the journals of all nodes, and the client's own log.
type lines struct {
	mu  sync.Mutex
	all []mailbox.Line
}

func (l *lines) add(node, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, mailbox.Line{Node: node, Text: strings.TrimSuffix(text, "\n")})
}

func (l *lines) Write(text []byte) (int, error) {
	l.add("", string(text))
	return len(text), nil
}

func (l *lines) after(known int) []mailbox.Line {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.all[min(known, len(l.all)):])
}
