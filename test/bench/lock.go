//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// queueCost is the cost of the lock while many nodes wait in its queue. One after another, each
// node acquires and releases the lock.
type queueCost struct {
	queueing time.Duration // time until all nodes were in the queue
	serving  time.Duration // time from the first release to the last release
	cpu      time.Duration // CPU time of all etcd members together
	perNode  []*calls      // calls of each waiting node
}

// calls counts the requests and the watch events of one node. Lease requests have their own
// counter, because a node sends more of them if it waits longer.
type calls struct{ rpcs, leases, events atomic.Int64 }

// count returns the value of one counter for each waiting node.
func (h *queueCost) count(of func(*calls) *atomic.Int64) (ns []float64) {
	for _, c := range h.perNode {
		ns = append(ns, float64(of(c).Load()))
	}
	return ns
}

func rpcs(c *calls) *atomic.Int64   { return &c.rpcs }
func leases(c *calls) *atomic.Int64 { return &c.leases }
func events(c *calls) *atomic.Int64 { return &c.events }

// msPerNode returns a duration divided by the number of waiting nodes, in milliseconds.
func (h *queueCost) msPerNode(d time.Duration) []float64 {
	return []float64{float64(d.Microseconds()) / 1000 / float64(len(h.perNode))}
}

type method struct{}

func (*calls) TagRPC(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	return context.WithValue(ctx, method{}, info.FullMethodName)
}

func (c *calls) HandleRPC(ctx context.Context, s stats.RPCStats) {
	name, _ := ctx.Value(method{}).(string)
	switch s := s.(type) {
	case *stats.Begin:
		if strings.HasPrefix(name, "/etcdserverpb.Lease/") {
			c.leases.Add(1)
		} else {
			c.rpcs.Add(1)
		}
	case *stats.InPayload:
		if resp, ok := s.Payload.(*pb.WatchResponse); ok {
			c.events.Add(int64(len(resp.Events)))
		}
	}
}

func (*calls) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*calls) HandleConn(context.Context, stats.ConnStats)                       {}

// measureLock measures quorumd's lock with different numbers of waiting nodes. For comparison, it
// measures a simple lock, which all clients acquire by changing the same key. Finally, it measures
// FleetLock's requests.
func measureLock(ctx context.Context, b *bench) error {
	var secondsPerNode, cpu []float64
	for _, n := range b.waiters {
		h, err := onBare(ctx, b, func(c *bareCluster) (*queueCost, error) { return serveQueue(ctx, c, n) })
		if err != nil {
			return fmt.Errorf("%d waiting nodes: %w", n, err)
		}
		b.addQueueCost(fmt.Sprintf("%d waiting nodes", n), h)
		secondsPerNode = append(secondsPerNode, (h.queueing+h.serving).Seconds()/float64(n))
		cpu = append(cpu, h.cpu.Seconds()/float64(n))
	}
	if len(secondsPerNode) > 1 {
		last := len(secondsPerNode) - 1
		b.add("lock", fmt.Sprintf("time per node, %d compared with %d waiting nodes", b.waiters[last], b.waiters[0]), "x",
			[]float64{secondsPerNode[last] / secondsPerNode[0]}).atMost(1.5)
		b.add("lock", fmt.Sprintf("etcd's CPU time per node, %d compared with %d waiting nodes", b.waiters[last], b.waiters[0]), "x",
			[]float64{cpu[last] / cpu[0]}).atMost(1.5)
	}
	for _, n := range b.waiters {
		s, err := onBare(ctx, b, func(c *bareCluster) (*swapCost, error) { return serveSwappers(ctx, c, n) })
		if err != nil {
			return fmt.Errorf("%d clients of a lock on one key: %w", n, err)
		}
		name := fmt.Sprintf("%d waiting nodes, lock on one key: ", n)
		b.add("lock", name+"RPCs per acquisition", "", []float64{float64(s.rpcs) / swaps})
		b.add("lock", name+"watch events per acquisition", "", []float64{float64(s.events) / swaps})
		b.add("lock", name+"time per acquisition", "ms", []float64{float64(s.took.Microseconds()) / 1000 / swaps})
	}
	if _, err := onBare(ctx, b, func(c *bareCluster) (any, error) { return nil, b.measureFleetLock(ctx, c) }); err != nil {
		return err
	}
	return b.measureFleetLockWithAgents(ctx)
}

func (b *bench) addQueueCost(name string, h *queueCost) {
	b.add("lock", name+": RPCs per acquisition", "", h.count(rpcs)).atMost(6)
	b.add("lock", name+": watch events per acquisition", "", h.count(events)).atMost(1.2)
	b.add("lock", name+": lease calls of a node while it waits", "", h.count(leases))
	b.add("lock", name+": time to enter the queue, per node", "ms", h.msPerNode(h.queueing))
	b.add("lock", name+": time per acquisition", "ms", h.msPerNode(h.serving))
	b.add("lock", name+": CPU time of the three etcd members, per node", "ms", h.msPerNode(h.cpu))
}

// onBare starts a new cluster of three members and runs the measurement f on it.
func onBare[T any](ctx context.Context, b *bench, f func(*bareCluster) (T, error)) (got T, err error) {
	// Linux kills etcd when the thread that started etcd ends (Pdeathsig), so keep this thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	c, err := b.newBare()
	if err != nil {
		return got, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	if err := c.bootstrap(ctx, 3); err != nil {
		return got, err
	}
	return f(c)
}

// node simulates one node that waits for the lock. It has its own client and connections, like the
// agent of a real node.
type node struct {
	*etcd.Client
	id       model.InstanceID
	cluster  model.ClusterID
	holding  *atomic.Int32 // how many nodes hold the lock now; all nodes share this counter
	stop     context.CancelFunc
	moved    chan struct{} // gets a value when the node should read its position in the queue again
	queueErr chan error    // result of KeepQueued
}

func newNode(c *bareCluster, i int, cluster model.ClusterID, count stats.Handler) (*node, error) {
	id := model.InstanceID(fmt.Sprintf("i-%06d", i))
	cl, err := etcd.New(etcd.Config{
		Cluster: "bench", Group: "workers", Self: model.Self{Instance: id, Machine: "m", Boot: "b"},
		DialOptions: []grpc.DialOption{grpc.WithStatsHandler(count)},
	})
	if err != nil {
		return nil, err
	}
	urls := c.urls()
	turn := i % len(urls) // spread the nodes over the members
	cl.SetEndpoints(append(slices.Clone(urls[turn:]), urls[:turn]...))
	return &node{Client: cl, id: id, cluster: cluster, moved: make(chan struct{}, 1), queueErr: make(chan error, 1)}, nil
}

// queue enters the queue in the same way as an agent.
func (n *node) queue(ctx context.Context) {
	ctx, n.stop = context.WithCancel(ctx)
	go func() {
		n.queueErr <- n.KeepQueued(ctx, model.KeepQueued{Reason: model.LockForReboot}, func() {
			select {
			case n.moved <- struct{}{}:
			default:
			}
		})
	}()
}

// isQueued reports whether the node has seen its own entry in the queue.
func (n *node) isQueued() bool {
	return slices.ContainsFunc(n.LastRead().Queue, func(w model.Waiter) bool { return w.Instance == n.id })
}

// useLock waits until the node is the first in the queue. Then the node acquires the lock, marks
// the lock as in progress, and releases the lock.
func (n *node) useLock(ctx context.Context) error {
	for {
		select {
		case <-n.moved:
		case <-ctx.Done():
			return ctx.Err()
		}
		l, err := n.Lock(ctx)
		if err != nil {
			return err
		}
		if len(l.Holders) < l.Slots && len(l.Queue) > 0 && l.Queue[0].Instance == n.id {
			break
		}
	}
	take := model.LockClaim{Reason: model.LockForReboot, Phase: model.Reserved, Cluster: n.cluster}
	if err := n.AcquireLock(ctx, take); err != nil {
		return err
	}
	if others := n.holding.Add(1); others != 1 {
		return fmt.Errorf("%d nodes hold the lock at the same time", others)
	}
	n.stop()
	if err := n.MarkInProgress(ctx, n.heldRevision()); err != nil {
		return err
	}
	n.holding.Add(-1) // before the release, because the next node can acquire the lock before ReleaseLock returns
	return n.ReleaseLock(ctx, 0, n.heldRevision())
}

// heldRevision returns the revision of the lock that this node holds, according to the last read.
func (n *node) heldRevision() int64 {
	for _, h := range n.LastRead().Holders {
		if h.Instance == n.id {
			return h.Revision
		}
	}
	return 0
}

// maxEntering limits how many nodes enter the queue at the same time. More nodes would overload the
// test machine.
const maxEntering = 32

// serveQueue measures the lock while many nodes wait in its queue. Another node holds the lock
// until the queue is complete. Then each node in the queue acquires and releases the lock once.
func serveQueue(ctx context.Context, c *bareCluster, waiters int) (*queueCost, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Minute, errors.New("timed out after 10 minutes"))
	defer cancel()
	// Collect garbage less often, because thousands of simulated nodes run in this process.
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	h := &queueCost{}
	cluster, err := clusterOf(ctx, c)
	if err != nil {
		return nil, err
	}
	first, err := newNode(c, 0, cluster, &calls{})
	if err != nil {
		return nil, err
	}
	defer first.Close()
	if err := first.AcquireLock(ctx, model.LockClaim{Reason: model.LockForReboot, Phase: model.InProgress, Cluster: cluster}); err != nil {
		return nil, err
	}
	h.cpu = -c.cpu()
	var holding atomic.Int32
	nodes := make([]*node, waiters)
	for i := range nodes {
		count := &calls{}
		h.perNode = append(h.perNode, count)
		if nodes[i], err = newNode(c, i+1, cluster, count); err != nil {
			return nil, err
		}
		defer nodes[i].Close()
		nodes[i].holding = &holding
	}
	began := time.Now()
	if err := enqueue(ctx, nodes); err != nil {
		return nil, err
	}
	h.queueing = time.Since(began)
	served := make(chan error, waiters)
	for _, n := range nodes {
		go func() { served <- n.useLock(ctx) }()
	}
	began = time.Now()
	if err := first.ReleaseLock(ctx, 0, first.heldRevision()); err != nil {
		return nil, err
	}
	for range nodes {
		err = errors.Join(err, <-served)
		if err != nil {
			cancel() // stops the other nodes
		}
	}
	h.serving = time.Since(began)
	h.cpu += c.cpu()
	for _, n := range nodes {
		n.stop()
		if lerr := <-n.queueErr; err == nil {
			err = lerr
		}
	}
	return h, err
}

// enqueue makes all nodes enter the queue, in any order.
func enqueue(ctx context.Context, nodes []*node) error {
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxEntering)
	for _, n := range nodes {
		slots <- struct{}{}
		n.queue(ctx)
		wg.Go(func() {
			defer func() { <-slots }()
			_ = fleetcheck.Until(ctx, time.Millisecond, "a queue entry", func(context.Context) error {
				if !n.isQueued() {
					return errors.New("the node is not in the queue yet")
				}
				return nil
			}) // ignore a timeout, because enqueue reports it at the end
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// cpu returns the CPU time that all members have used so far. If a process has ended, cpu returns
// 0.
func (c *bareCluster) cpu() (used time.Duration) {
	for _, m := range c.alive {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", m.cmd.Process.Pid))
		_, rest, ok := strings.Cut(string(stat), ") ") // skip the process name, which can contain spaces
		fields := strings.Fields(rest)
		if err != nil || !ok || len(fields) < 13 {
			return 0
		}
		for _, ticks := range fields[11:13] { // user and kernel mode, 100 ticks per second
			n, err := strconv.Atoi(ticks)
			if err != nil {
				return 0
			}
			used += time.Duration(n) * 10 * time.Millisecond
		}
	}
	return used
}

func clusterOf(ctx context.Context, c *bareCluster) (model.ClusterID, error) {
	client, err := processhosts.Client(c.urls()...)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	resp, err := client.Get(ctx, "x", clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return model.ClusterID(resp.Header.ClusterId), nil
}
