// Package uninstall removes quorumd from a node, while etcd keeps running.
//
// The first steps stop the agent and give etcd long-lived certificates. If etcd does not serve after them, the agent
// returns. Only then are files deleted. The program is among the last, so an interrupted run can be repeated.
package uninstall

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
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
	// IsRemoved reports whether the cluster responds, and has no member of this node.
	IsRemoved func(context.Context) (bool, error)
	// HoldsLock asks etcd instead of the agent. It returns an error if that is unknown.
	HoldsLock func(context.Context) (bool, error)
	// Pending names the changes that etcd's next start would apply. It needs no agent either.
	Pending func(context.Context) ([]string, error)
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
	// Removed reports whether the node has no member any more.
	Removed bool
	// Only the steps in stop and prepare can be taken back, by the commands in undo.
	stop, prepare, remove []step
	undo                  [][]string
}

// NewPlan changes nothing. It returns a [control.Refusal] if etcd or the other nodes still need the agent. With
// deleteCA, the plan also deletes the file of the CA, and all keys of a removed machine.
func NewPlan(ctx context.Context, n Node, deleteCA bool) (*Plan, error) {
	if err := n.checkNoRestore(); err != nil {
		return nil, err
	}
	p := &Plan{node: n}
	etcd, err := n.etcdUnit(ctx)
	if err == nil {
		err = p.planStop(ctx)
	}
	if err != nil {
		return nil, err
	}
	guards := guardsOf(etcd)
	needsAgent := len(guards) > 0 || n.Config.Certificates.CA != ""
	var down error
	if needsAgent || etcd.Name != "" {
		down = n.Serves(ctx)
	}
	if down != nil && etcd.Name != "" {
		if removed, _ := n.IsRemoved(ctx); removed { // after an error, the node can still be a member
			p.planRemoved(ctx, etcd, deleteCA)
			return p, nil
		}
	}
	if needsAgent {
		if down != nil {
			return nil, refuse("etcd does not serve on this node (%v), and only the agent can start it safely; repair it first, as this command says: quorumd status\n"+
				"If the machine was removed, another member must confirm that, so check that it reaches one.", down)
		}
		// Only an earlier run deletes both the units and the CA, and it has then issued the certificates.
		if isRepeated := p.stop == nil && n.Config.Platform.Static() && n.CAFiles() == nil; n.Config.Certificates.CA != "" && !isRepeated {
			p.prepare = append(p.prepare, step{"give etcd certificates that last as long as the CA", n.Certify})
		}
		p.prepare = append(p.prepare, step{"check that etcd still serves", n.Serves})
	}
	if etcd.Name != "" && n.systemctl(ctx, "is-enabled", etcd.Name) == "disabled" {
		p.remove = append(p.remove, n.command("systemctl", "enable", etcd.Name))
	}
	p.planFiles(ctx, etcd, guards, deleteCA)
	return p, n.CheckIdle(ctx)
}

func refuse(format string, args ...any) error {
	return model.Refusal{Text: fmt.Sprintf(format, args...)}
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
		p.stop = append(p.stop, n.command("systemctl", "disable", "--now", unit))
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

// Steps describes the plan.
func (p *Plan) Steps() (texts []string) {
	for _, s := range slices.Concat(p.stop, p.prepare, p.remove) {
		texts = append(texts, s.text)
	}
	return texts
}

// StopAgent takes the first steps of the plan. undo lets the agent run as before.
func (p *Plan) StopAgent(ctx context.Context) (undo func() error, err error) {
	return func() error { return p.takeBack(ctx) }, p.runOrTakeBack(ctx, p.stop)
}

// Run takes the steps after [Plan.StopAgent]. Its error says in which state the node is, and what to do.
func (p *Plan) Run(ctx context.Context) error {
	if err := p.runOrTakeBack(ctx, p.prepare); err != nil {
		return err
	}
	for i, s := range p.remove {
		if err := s.run(ctx); err != nil {
			return fmt.Errorf("%s: %w\nThe agent stays off. Correct the cause, and repeat this command. If the program is already gone, take these steps yourself:\n%s",
				s.text, err, strings.Join(p.Steps()[len(p.stop)+len(p.prepare)+i:], "\n"))
		}
	}
	return nil
}

func (p *Plan) runOrTakeBack(ctx context.Context, steps []step) error {
	for _, s := range steps {
		err := s.run(ctx)
		if err == nil {
			continue
		}
		state := "and the agent's units are as before. Correct the cause, and repeat this command."
		if err := p.takeBack(ctx); err != nil {
			state = "but " + err.Error()
		}
		return fmt.Errorf("%s: %w\nNo file was deleted, %s", s.text, err, state)
	}
	return nil
}

// takeBack lets the agent run as before, because etcd's certificates would expire without it.
func (p *Plan) takeBack(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute) // also after Ctrl-C
	defer cancel()
	for _, argv := range p.undo {
		if _, err := p.node.Run(ctx, argv...); err != nil {
			return fmt.Errorf("the agent can still be off (%w); run: systemctl enable --now quorumd quorumd-shutdown", err)
		}
	}
	return nil
}
