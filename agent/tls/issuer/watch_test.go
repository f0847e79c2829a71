package issuer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/bubble"
)

// group is a cluster whose issuers run, share a parameter, and read each other's status every two seconds.
type group struct {
	t     *testing.T
	file  File // the content of the parameter
	nodes []*groupNode
	// version is that of the parameter, and calls counts the requests for it.
	version, calls atomic.Int64
}

// groupNode is one agent, and its client for the parameter.
type groupNode struct {
	g      *group
	id     model.InstanceID
	issuer *Issuer
	stop   context.CancelFunc
	read   atomic.Int64
	// The faults: no other agent reaches this one, it publishes no answer, AWS does not respond to it, and it uses
	// a parameter that never changes.
	cutOff, oldRelease, noAWS, otherParameter atomic.Bool

	mu    sync.Mutex
	peers map[model.InstanceID]model.Fact[model.Peer]
}

func (n *groupNode) call() error {
	if n.g.calls.Add(1); n.noAWS.Load() {
		return errors.New("AWS does not respond")
	}
	return nil
}

func (n *groupNode) Create(context.Context, string) error { return errors.New("the parameter exists") }

func (n *groupNode) Read(ctx context.Context) (string, error) {
	if err := n.call(); err != nil {
		return "", err
	}
	n.read.Store(n.g.version.Load())
	return n.g.file.Read(ctx)
}

func (n *groupNode) Changed(context.Context) (bool, error) {
	return !n.otherParameter.Load() && n.read.Load() != n.g.version.Load(), n.call()
}

func (n *groupNode) Version() string { return fmt.Sprint(n.otherParameter.Load(), n.read.Load()) }

func (n *groupNode) view() model.View {
	n.mu.Lock()
	defer n.mu.Unlock()
	return model.View{Self: model.Self{Instance: n.id}, Peers: n.peers}
}

// poll keeps the last report of an agent that does not respond, as the real agent does.
func (n *groupNode) poll() {
	peers := map[model.InstanceID]model.Fact[model.Peer]{}
	for _, other := range n.g.nodes {
		switch {
		case other == n:
		case other.cutOff.Load() || n.cutOff.Load():
			peers[other.id] = n.view().Peers[other.id]
		default:
			peers[other.id] = model.Observed(other.report(), time.Now())
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.peers = peers
}

func (n *groupNode) report() model.Peer {
	s := peer.Status{Version: peer.Version, Instance: string(n.id)}
	if !n.oldRelease.Load() {
		s.SetCAAnswer(n.issuer.StoreAnswer())
	}
	data, err := json.Marshal(s)
	if err == nil {
		s, err = peer.Decode(data)
	}
	if err != nil {
		n.g.t.Error(err)
	}
	return s.Peer()
}

// startGroup starts the agents some seconds apart, the one with the lowest id last.
func startGroup(t *testing.T, size int) *group {
	g := &group{t: t, file: newFile(t, time.Now())}
	for i := range size {
		n := &groupNode{g: g, id: model.InstanceID(fmt.Sprint("i-", i))}
		cfg := newNode(t, nil, fmt.Sprint("10.0.0.", i+1), 30*24*time.Hour).cfg
		cfg.Store, cfg.View = n, n.view
		n.issuer, g.nodes = New(cfg), append(g.nodes, n)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for i := range size {
		n := g.nodes[size-1-i]
		var ctx context.Context
		ctx, n.stop = context.WithCancel(t.Context())
		running.Go(func() { _ = n.issuer.Run(ctx) }) // Run never fails
		running.Go(func() {
			for sleep.For(ctx, 2*time.Second) {
				n.poll()
			}
		})
		g.wait(7300 * time.Millisecond)
	}
	g.wait(2 * time.Minute)
	return g
}

func (g *group) wait(d time.Duration) {
	synctest.Sleep(d)
}

func (g *group) wantCallsPerMinute(want int64) {
	g.t.Helper()
	const minutes = 10
	g.calls.Store(0)
	if g.wait(minutes * time.Minute); g.calls.Load() != minutes*want {
		g.t.Errorf("%d nodes have made %d calls in %d minutes, want %d", len(g.nodes), g.calls.Load(), minutes, minutes*want)
	}
}

// replaceAfterAnswer stores a new CA at the worst time, just after the first agent has asked.
func (g *group) replaceAfterAnswer() Edit {
	g.wait(time.Minute - g.nodes[0].issuer.StoreAnswer().Age + 100*time.Millisecond)
	e := replace(g.t, g.file, time.Now())
	g.version.Add(1)
	return e
}

func (g *group) wantCA(e Edit, nodes []*groupNode) {
	g.t.Helper()
	for _, n := range nodes {
		if got := n.issuer.Change().ID(); got != e.ID() {
			g.t.Errorf("%s has the CA %q, want %q", n.id, got, e.ID())
		}
	}
}

// noticeWithin is the time that docs/tls.md gives for a new CA.
const noticeWithin = 75 * time.Second

func TestOneAgentAsks(t *testing.T) {
	for _, size := range []int{3, 7} {
		bubble.Test(t, func(t *testing.T) {
			g := startGroup(t, size)
			g.wantCallsPerMinute(1)
			e := g.replaceAfterAnswer()
			g.wait(noticeWithin)
			g.wantCA(e, g.nodes)
			g.wantCallsPerMinute(1)
		})
	}
}

// TestAskingAgentFails lets the agent that asks fail at the moment of a replacement. The others must notice the new CA
// in time, and then only one of them may ask.
func TestAskingAgentFails(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(*groupNode)
		calls int64 // including those of the first agent
	}{
		"dead":              {func(n *groupNode) { n.stop(); n.cutOff.Store(true) }, 1},
		"its issuer hangs":  {func(n *groupNode) { n.stop() }, 1},
		"cut off":           {func(n *groupNode) { n.cutOff.Store(true) }, 2},
		"earlier release":   {func(n *groupNode) { n.oldRelease.Store(true) }, 2},
		"without AWS":       {func(n *groupNode) { n.noAWS.Store(true) }, 2},
		"another parameter": {func(n *groupNode) { n.otherParameter.Store(true) }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				g := startGroup(t, 5)
				e := g.replaceAfterAnswer()
				c.fault(g.nodes[0])
				g.wait(noticeWithin)
				g.wantCA(e, g.nodes[1:])
				g.wantCallsPerMinute(c.calls)
			})
		})
	}
}

// TestOperatorAsksStore checks that a command never relies on the answer of another agent.
func TestOperatorAsksStore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3)
		e := g.replaceAfterAnswer()
		must(t, g.nodes[2].issuer.Renew(t.Context(), time.Now()))
		g.wantCA(e, g.nodes[2:])
	})
}
