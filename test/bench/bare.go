//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/ports"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// bareCluster is a cluster of etcd processes without quorumd agents.
type bareCluster struct {
	etcd string     // path of the etcd binary
	dir  string     // directory for the data of all members
	net  *ports.Net // subnet of the members
	made int        // number of members created so far

	mu    sync.Mutex
	alive []*bareMember // current members, the oldest first
}

type bareMember struct {
	name         string
	client, peer string // URLs
	cmd          *exec.Cmd
	started      time.Time
}

func (b *bench) newBare() (*bareCluster, error) {
	n, err := ports.Take()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "quorumd-bare-")
	if err != nil {
		return nil, errors.Join(err, n.Return())
	}
	return &bareCluster{etcd: b.bin.Etcd, dir: dir, net: n}, nil
}

// retryInterval is how long the benchmark waits before it repeats a failed request.
const retryInterval = 20 * time.Millisecond

// replaceBare replaces the oldest member of a cluster without agents, for each sample. seconds has
// the duration of each replacement. startups has the time from the start of each new etcd until it
// serves clients. This takes either 0.1 s or 7 s, because etcd sometimes waits for a timeout first.
func (b *bench) replaceBare(ctx context.Context, size int) (seconds, startups []float64, err error) {
	// Linux kills etcd when the thread that started etcd ends (Pdeathsig), so keep this thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	c, err := b.newBare()
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer func() { err = errors.Join(err, c.close()) }()
	if err := c.bootstrap(ctx, size); err != nil {
		return nil, nil, err
	}
	w := fleetcheck.StartWriter(fleetcheck.WriterConfig{Endpoints: c.urls, Client: processhosts.Client, Pause: writePause, Timeout: writeTimeout})
	defer w.Stop()
	for range b.samples {
		if err := sleep(ctx, quietTime); err != nil {
			return nil, nil, err
		}
		old, began := c.alive[0], time.Now()
		bounded, cancel := context.WithTimeout(ctx, time.Minute)
		served, err := c.replace(bounded, old)
		cancel()
		if err != nil {
			return nil, nil, err
		}
		startups = append(startups, served.Seconds())
		seconds = append(seconds, time.Since(began).Seconds())
		b.say("replace: %d nodes without agents: %s replaced after %.2fs", size, old.name, time.Since(began).Seconds())
	}
	return seconds, startups, b.checkWrites(ctx, c.urls(), w)
}

// urls returns the client URLs of the current members.
func (c *bareCluster) urls() (urls []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.alive {
		urls = append(urls, m.client)
	}
	return urls
}

// untilServes waits for the first successful linearizable read through a member. It returns the
// time since the start of this member.
func (c *bareCluster) untilServes(ctx context.Context, m *bareMember) time.Duration {
	client, err := processhosts.Client(m.client)
	if err != nil {
		return 0
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	_ = fleetcheck.Until(ctx, retryInterval, "a member to serve", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := client.Get(ctx, "serves")
		return err
	}) // ignore a timeout, because the result then shows more than 30 s
	return time.Since(m.started)
}

func (c *bareCluster) bootstrap(ctx context.Context, size int) error {
	var all []*bareMember
	var initial []string
	for range size {
		m := c.newMember()
		all = append(all, m)
		initial = append(initial, m.name+"="+m.peer)
	}
	for _, m := range all {
		if err := c.start(m, "new", initial); err != nil {
			return err
		}
	}
	return c.retry(ctx, "the initial cluster", func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.MemberList(ctx)
		return err
	})
}

// replace adds a new member and then removes the old member, like a group that terminates an
// instance only after its replacement has started. It returns the time from the start of the new
// member until the new member serves clients.
func (c *bareCluster) replace(ctx context.Context, old *bareMember) (time.Duration, error) {
	m := c.newMember()
	var id uint64
	var initial []string
	if err := c.retry(ctx, "a learner to be added", func(ctx context.Context, client *clientv3.Client) error {
		resp, err := client.MemberAddAsLearner(ctx, []string{m.peer})
		if err != nil {
			return err
		}
		id = resp.Member.ID
		for _, other := range resp.Members {
			name := other.Name
			if other.ID == id {
				name = m.name
			}
			initial = append(initial, name+"="+other.PeerURLs[0])
		}
		return nil
	}); err != nil {
		return 0, err
	}
	if err := c.start(m, "existing", initial); err != nil {
		return 0, err
	}
	if err := c.retry(ctx, "the learner to be promoted", func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.MemberPromote(ctx, id)
		return err
	}); err != nil {
		return 0, err
	}
	served := c.untilServes(ctx, m)
	return served, c.remove(ctx, old, id)
}

// remove removes the old member from the cluster and stops its process. If the old member is the
// leader, remove first transfers leadership to the member with the id newLeader.
func (c *bareCluster) remove(ctx context.Context, old *bareMember, newLeader uint64) error {
	client, err := processhosts.Client(old.client)
	if err != nil {
		return err
	}
	defer client.Close()
	status, err := client.Status(ctx, old.client)
	if err != nil {
		return err
	}
	id := status.Header.MemberId
	if status.Leader == id {
		if _, err := client.MoveLeader(ctx, newLeader); err != nil {
			return err
		}
	}
	c.mu.Lock()
	c.alive = slices.DeleteFunc(slices.Clone(c.alive), func(m *bareMember) bool { return m == old })
	c.mu.Unlock()
	defer stop(old)
	return c.retry(ctx, "a member to be removed", func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.MemberRemove(ctx, id)
		return err
	})
}

// retry sends a request to the current members until the request succeeds.
func (c *bareCluster) retry(ctx context.Context, what string, f func(context.Context, *clientv3.Client) error) error {
	urls := c.urls()
	// Leave out the newest member. It can be a learner, which refuses most requests.
	urls = urls[:max(1, len(urls)-1)]
	client, err := processhosts.Client(urls...)
	if err != nil {
		return err
	}
	defer client.Close()
	return fleetcheck.Until(ctx, retryInterval, what, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		return f(ctx, client)
	})
}

// newMember returns a member with the next free address. The member does not run yet.
func (c *bareCluster) newMember() *bareMember {
	c.made++
	addr := c.net.Addr(byte(10 + c.made))
	return &bareMember{
		name:   fmt.Sprintf("m%d", c.made),
		client: fmt.Sprintf("http://%s:2379", addr),
		peer:   fmt.Sprintf("http://%s:2380", addr),
	}
}

func (c *bareCluster) start(m *bareMember, state string, initial []string) error {
	m.cmd = exec.Command(c.etcd,
		"--name", m.name, "--data-dir", filepath.Join(c.dir, m.name),
		"--listen-client-urls", m.client, "--advertise-client-urls", m.client,
		"--listen-peer-urls", m.peer, "--initial-advertise-peer-urls", m.peer,
		"--initial-cluster", strings.Join(initial, ","), "--initial-cluster-state", state, "--log-level", "error")
	m.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	m.started = time.Now()
	if err := m.cmd.Start(); err != nil {
		return fmt.Errorf("start etcd: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.alive = append(c.alive, m)
	return nil
}

// stop kills the process of a member.
func stop(m *bareMember) {
	_ = m.cmd.Process.Kill()
	_ = m.cmd.Wait() // the error only says that the process was killed
}

func (c *bareCluster) close() error {
	for _, m := range c.alive {
		stop(m)
	}
	return errors.Join(os.RemoveAll(c.dir), c.net.Return())
}
