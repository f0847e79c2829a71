// Package uninstall removes quorumd from a node, while etcd keeps running.
//
// The first steps stop the agent and give etcd long-lived certificates. If etcd does not serve after them, the agent
// returns. Only then are files deleted. The program is among the last, so an interrupted run can be repeated.
package uninstall

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/control"
	"github.com/quorumd/quorumd/agent/peer"
	"github.com/quorumd/quorumd/agent/record"
	"github.com/quorumd/quorumd/agent/shell"
	"github.com/quorumd/quorumd/units"
)

// Node is the machine from which quorumd is removed.
type Node struct {
	Config config.Config
	// Root is the directory below which all paths are. Only a test uses another one than /.
	Root string
	// Run runs a program, and returns its standard output, also after an error.
	Run func(ctx context.Context, argv ...string) (string, error)
	// Service reads a unit, see [units.Conn.Service].
	Service func(ctx context.Context, unit string) (units.Service, error)
	// Status reads the status of this node's agent.
	Status func(context.Context) (peer.Status, error)
	// Certify gives etcd certificates that last as long as the CA.
	Certify func(context.Context) error
	// Serves returns an error unless this node's member serves.
	Serves func(context.Context) error
	// HoldsLock asks etcd instead of the agent. It returns false if that is unknown.
	HoldsLock func(context.Context) bool
}

// agentUnits are in the order in which they stop. The first one asks the agent when it stops.
var agentUnits = []string{"quorumd-shutdown.service", units.AgentUnit, "quorumd-doctor.service", "quorumd-install.service"}

// step is one change of the node.
type step struct {
	text string
	run  func(context.Context) error
}

// Plan has the steps for one node.
type Plan struct {
	node Node
	// Only the steps in prepare can be taken back, by the commands in undo.
	prepare, remove []step
	undo            [][]string
}

// NewPlan changes nothing. It returns a [control.Refusal] if etcd or the other nodes still need the agent. With
// deleteCA, the plan also deletes the file of the CA.
func NewPlan(ctx context.Context, n Node, deleteCA bool) (*Plan, error) {
	p := &Plan{node: n}
	etcd, err := n.etcdUnit(ctx)
	if err == nil {
		err = p.planStop(ctx)
	}
	if err != nil {
		return nil, err
	}
	// Only an earlier run deletes both the units and the CA, and it has then issued the certificates.
	isRepeated := p.prepare == nil && n.Config.Platform.Static() && n.CAFiles() == nil
	if n.Config.Certificates.CA != "" && !isRepeated {
		p.prepare = append(p.prepare, step{"give etcd certificates that last as long as the CA", n.Certify})
	}
	guards := guardsOf(etcd)
	if len(guards) > 0 || n.Config.Certificates.CA != "" {
		if err := n.Serves(ctx); err != nil {
			return nil, refuse("etcd does not serve on this node (%v), and only the agent can start it safely; repair it first, as this command says: quorumd status", err)
		}
		p.prepare = append(p.prepare, step{"check that etcd still serves", n.Serves})
	}
	if etcd.Name != "" && n.systemctl(ctx, "is-enabled", etcd.Name) == "disabled" {
		p.remove = append(p.remove, n.command("systemctl", "enable", etcd.Name))
	}
	p.planFiles(ctx, etcd, guards, deleteCA)
	return p, n.checkIdle(ctx)
}

func refuse(format string, args ...any) error {
	return control.Refusal{Text: fmt.Sprintf(format, args...)}
}

// etcdUnit returns zero if the agent controls no unit.
func (n Node) etcdUnit(ctx context.Context) (units.Service, error) {
	if n.Config.Worker() || n.Config.Etcd.HasOwner() {
		return units.Service{}, nil
	}
	s, err := n.Service(ctx, n.Config.Etcd.Unit)
	if errors.Is(err, units.ErrNoUnit) {
		return units.Service{}, nil
	}
	return s, err
}

// planStop adds a step for each of the agent's units that this node has.
func (p *Plan) planStop(ctx context.Context) error {
	n := p.node
	for _, unit := range agentUnits {
		s, err := n.Service(ctx, unit)
		switch {
		case errors.Is(err, units.ErrNoUnit):
			continue
		case err != nil:
			return err
		case slices.Contains(s.Dependents, n.Config.Etcd.Unit):
			return refuse("systemd would stop %s together with %s: remove that dependency from etcd's unit, and run: systemctl daemon-reload", n.Config.Etcd.Unit, unit)
		}
		p.prepare = append(p.prepare, n.command("systemctl", "disable", "--now", unit))
		if n.systemctl(ctx, "is-enabled", unit) == "enabled" {
			p.undo = append(p.undo, []string{"systemctl", "enable", unit})
		}
		if state := n.systemctl(ctx, "is-active", unit); state == units.ActiveStateActive || state == units.ActiveStateActivating {
			p.undo = append(p.undo, []string{"systemctl", "start", "--no-block", unit})
		}
	}
	return nil
}

// systemctl returns the answer to a question. The exit code only repeats it.
func (n Node) systemctl(ctx context.Context, question, unit string) string {
	out, _ := n.Run(ctx, "systemctl", question, unit)
	return strings.TrimSpace(out)
}

func (n Node) command(argv ...string) step {
	return step{strings.TrimSpace(shell.Command("", argv...)), func(ctx context.Context) error {
		_, err := n.Run(ctx, argv...)
		return err
	}}
}

// checkIdle refuses while the agent has work that nothing else would finish.
func (n Node) checkIdle(ctx context.Context) error {
	if (record.Store{Dir: filepath.Join(n.Root, n.Config.StateDir)}).LoadStarts().Failed != nil {
		return refuse("etcd has failed with its last change, and only the agent can start it with the earlier settings; correct the change first, as this command says: quorumd status")
	}
	s, err := n.Status(ctx)
	isOwn := func(h peer.Holder) bool { return h.Instance == s.Instance }
	switch {
	case err != nil && n.HoldsLock(ctx):
		return refuse("this node holds the lock, and its agent does not work, so the other nodes would wait for it; to see how to release it, run on another node: quorumd status")
	case err != nil: // an agent that has no status does no work
	case s.Record.Terminating != nil:
		return refuse("this node is leaving the cluster, and needs the agent for that; to see how far it is, run: quorumd status")
	case s.Lock != nil && slices.ContainsFunc(s.Lock.Holders, isOwn):
		return refuse("this node holds the lock, and the other nodes would wait for it; repeat this command when it is free: quorumd lock status")
	}
	return nil
}

// Steps describes the plan.
func (p *Plan) Steps() (texts []string) {
	for _, s := range slices.Concat(p.prepare, p.remove) {
		texts = append(texts, s.text)
	}
	return texts
}

// Run carries out the plan. Its error says in which state the node is, and what to do.
func (p *Plan) Run(ctx context.Context) error {
	if err := p.node.checkIdle(ctx); err != nil { // the operator can have taken long to confirm
		return err
	}
	for _, s := range p.prepare {
		if err := s.run(ctx); err != nil {
			return fmt.Errorf("%s: %w\n%s", s.text, err, p.takeBack(ctx))
		}
	}
	for i, s := range p.remove {
		if err := s.run(ctx); err != nil {
			return fmt.Errorf("%s: %w\nThe agent stays off. Correct the cause, and repeat this command. If the program is already gone, take these steps yourself:\n%s",
				s.text, err, strings.Join(p.Steps()[len(p.prepare)+i:], "\n"))
		}
	}
	return nil
}

// takeBack lets the agent run as before, because etcd's certificates would expire without it. It describes the result.
func (p *Plan) takeBack(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute) // also after Ctrl-C
	defer cancel()
	for _, argv := range p.undo {
		if _, err := p.node.Run(ctx, argv...); err != nil {
			return fmt.Sprintf("No file was deleted, but the agent can still be off (%v). Run: systemctl enable --now quorumd quorumd-shutdown", err)
		}
	}
	return "No file was deleted, and the agent's units are as before. Correct the cause, and repeat this command."
}
