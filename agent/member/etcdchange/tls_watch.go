package etcdchange

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/units/launch"
)

// Restarter is what [TLSWatch] needs of [Changes].
type Restarter interface {
	Observe(ctx context.Context, own model.Health, since time.Time) (model.Change, error)
	Apply(ctx context.Context, how model.ApplyChange) error
	FallBack(ctx context.Context, how model.FallBack) error
}

// TLSWatch adds [model.TLSState] to the observed changes.
type TLSWatch struct {
	Changes   Restarter
	Unit      *etcdunit.Unit
	Sets      member.CertSets
	View      func() model.View
	AgentPort int
	// HasAuthentication asks etcd.
	HasAuthentication func(context.Context) (bool, error)
	// Saves is false for quorumd doctor, which writes nothing to the state directory.
	Saves bool

	// rewriting is held while a restart changes the unit. The drop-ins and systemd's copy of them then differ.
	rewriting sync.Mutex

	mu    sync.Mutex
	ports ownPorts
	links triedLinks
	// isSettled is set once the unit of a node without etcd.tls was seen outside the rounds.
	isSettled      atomic.Bool
	cannotSave     atomic.Bool
	authentication atomic.Pointer[authentication]
}

// Observe implements [loop.Control].
func (w *TLSWatch) Observe(ctx context.Context, own model.Health, since time.Time) (model.Change, error) {
	c, err := w.Changes.Observe(ctx, own, since)
	switch {
	case err != nil:
	case w.Unit.Config.TLS == "":
		c.TLS.Obstacle = w.missingKey(ctx)
	default:
		c.TLS, err = w.observe(ctx, c.Runs)
	}
	if err == nil {
		err = w.observeClosed(ctx, &c, own.Serves)
	}
	return c, err
}

// Apply implements [loop.Control].
func (w *TLSWatch) Apply(ctx context.Context, how model.ApplyChange) error {
	w.rewriting.Lock()
	defer w.rewriting.Unlock()
	if err := w.reopenForRound(ctx, how); err != nil {
		return err
	}
	return w.Changes.Apply(ctx, how)
}

// FallBack implements [loop.Control].
func (w *TLSWatch) FallBack(ctx context.Context, how model.FallBack) error {
	w.rewriting.Lock()
	defer w.rewriting.Unlock()
	return w.Changes.FallBack(ctx, how)
}

// unitNow describes etcd's unit at one moment.
type unitNow struct {
	run     string
	next    *launch.Etcd
	written model.TLSStage
}

// readUnit never sees half of a restart. That would look like an obstacle, which ends the round on all nodes.
func (w *TLSWatch) readUnit(ctx context.Context) (unitNow, error) {
	w.rewriting.Lock()
	defer w.rewriting.Unlock()
	u := w.Unit
	state, service, err := u.Conn.StateAndService(ctx, u.Config.Unit)
	if err != nil {
		return unitNow{}, err
	}
	return unitNow{state.InvocationID, launch.Read(service.Unit), u.WrittenStage()}, nil
}

// missingKey describes a configuration that would change TLS without the rounds, or returns "".
func (w *TLSWatch) missingKey(ctx context.Context) string {
	u := w.Unit
	switch {
	case w.servesBoth(ctx):
		return "etcd has TLS beside plain text, but etcd.tls is not set: keep the certificates in quorumd.yaml, and set it to optional, required or off"
	case u.Config.PeerCAFile != "" && u.WrittenStage() == model.TLSNone:
		return "quorumd.yaml has certificates, but the member has joined without TLS: set etcd.tls to optional"
	}
	return ""
}

// servesBoth also covers an adopted member. An idle agent asks systemd only once.
func (w *TLSWatch) servesBoth(ctx context.Context) bool {
	if w.isSettled.Load() {
		return false
	}
	next, err := w.Unit.NextStart(ctx)
	if err != nil {
		return w.Unit.IsBetweenStages()
	}
	w.isSettled.Store(!etcdunit.ServesBoth(next))
	return !w.isSettled.Load()
}

func (w *TLSWatch) observe(ctx context.Context, runs bool) (model.TLSState, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	u, v := w.Unit, w.View()
	t := model.TLSState{Goal: u.Config.TLSGoal(), Manual: u.Self.OwnSettings || v.Record.Adopted}
	unit, err := w.readUnit(ctx)
	if err != nil {
		return t, err
	}
	if t.Next = etcdunit.StageOfUnit(unit.next); !runs {
		return t, nil
	}
	var tries sync.WaitGroup
	tries.Go(func() { t.Reaches, t.Unreached = w.tryLinks(ctx, &v) })
	t.Runs, t.PeerScheme = w.readPorts(ctx, unit.run)
	tries.Wait()
	if t.Manual && t.HasRound() {
		t.Settings = u.MissingFor(t.Runs.Toward(t.Goal), unit.next)
	}
	if t.Obstacle = w.obstacle(ctx, t, unit); t.Obstacle == "" {
		t.Obstacle = w.loginObstacle(ctx, t, unit.next)
	}
	return t, nil
}

// obstacle returns what is against the next round on this node. Wrong certificates never block the way back.
func (w *TLSWatch) obstacle(ctx context.Context, t model.TLSState, unit unitNow) string {
	u := w.Unit
	switch {
	case t.Next == 0:
		return "the URLs at which " + u.Config.Unit + " listens fit no round, because only one port has TLS, or a script sets them: correct them, or remove etcd.tls"
	case !t.Manual && t.HasRound() && t.Next != unit.written:
		return u.Config.Unit + " overrides the URLs at which etcd listens: remove them from the unit, and run systemctl daemon-reload"
	case !t.HasRound() || t.Goal < t.Runs:
		return ""
	case t.Manual:
		return cmp.Or(strings.Join(u.CertificateObstacles(unit.next), "; "), w.refusesAgent(ctx, t))
	}
	cert, key := u.Config.ServerPair()
	server, _ := certs.New(certs.Files{CA: u.Config.CAFile, Cert: cert, Key: key}, nil) // the configuration has all files
	atClientPort, _ := server.Expect(certs.ForServer).WhyRefused(u.Node().ClientHost())
	atPeerPort, _ := w.Sets.Peer.WhyRefused(u.Node().Host)
	if why := cmp.Or(atClientPort, atPeerPort); why != "" {
		return why + ": replace it"
	}
	return w.refusesAgent(ctx, t)
}

// refusesAgent returns why the agent would lose its member together with plain text, or "".
func (w *TLSWatch) refusesAgent(ctx context.Context, t model.TLSState) string {
	if t.Runs < model.TLSLoaded {
		return ""
	}
	if err := w.refusal(ctx, w.Sets.Client, w.Unit.Ports.Client); err != nil {
		return fmt.Sprintf("%v: correct the certificates", err)
	}
	return ""
}
