// Package mission has the steps that the cluster of a trial lives through, and judges each of them.
package mission

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/trial/mailbox"
	"github.com/quorumd/quorumd/test/trial/plan"
)

// Mission works on the cluster of one trial.
type Mission struct {
	// Endpoint is the URL for clients. It must be set before the first step.
	Endpoint string

	spec    plan.Spec
	account plan.Account
	key     []byte
	box     *mailbox.Box
	groups  *autoscaling.Client
	ec2     *ec2.Client

	// nodes and status are those of the cluster when it last settled.
	nodes  []string
	status status
	// judged is the number of lines that an earlier step has judged. denied has the counters that one has reported.
	judged int
	denied map[string]bool

	// following is held during a request for further lines.
	following chan struct{}
	mu        sync.Mutex
	seen      []string // all instances, also terminated ones
	lines     []mailbox.Line
}

// New sends no request. key is the private half of the spec's public key.
func New(spec plan.Spec, account plan.Account, bucket string, key []byte) *Mission {
	return &Mission{spec: spec, account: account, key: key, box: mailbox.New(spec.AWS, bucket),
		groups: autoscaling.NewFromConfig(spec.AWS), ec2: ec2.NewFromConfig(spec.AWS),
		denied: map[string]bool{}, following: make(chan struct{}, 1)}
}

// Flaw is a failure after which the cluster still works, so the mission continues.
type Flaw struct{ error }

// NotRun is the reason why a step cannot run.
type NotRun struct{ error }

// Do runs a step, waits until the cluster has settled, and reads all acknowledged writes. It returns what it has measured.
func (m *Mission) Do(ctx context.Context, s Step) (string, error) {
	err := s.run(m, ctx)
	if errors.As(err, new(NotRun)) {
		return "", err
	}
	if err != nil && !errors.As(err, new(Flaw)) {
		return "", errors.Join(err, m.Findings(s.causes...))
	}
	writes, broken := m.verify(ctx)
	if broken != nil {
		return "", errors.Join(broken, m.Findings(s.causes...))
	}
	if err := errors.Join(err, m.Findings(s.causes...)); err != nil {
		return "", Flaw{err}
	}
	return fmt.Sprintf("all %d acknowledged writes are there; the longest wait for one was %.1fs", writes.Acknowledged, writes.Stall.Seconds()), nil
}

func (m *Mission) verify(ctx context.Context) (writes mailbox.Reply, err error) {
	if err := m.settle(ctx, plan.Size); err != nil {
		return writes, err
	}
	err = m.until(ctx, "the client to write and read", func(ctx context.Context) (err error) {
		writes, err = m.box.Ask(ctx, mailbox.Request{Kind: mailbox.Check})
		return err
	})
	switch {
	case err != nil:
		return writes, err
	case writes.Lost != "":
		return writes, errors.New(writes.Lost)
	}
	return writes, m.until(ctx, "the journals", m.follow)
}

// Versions returns what the nodes run, as far as it is known.
func (m *Mission) Versions() map[string]string {
	s := m.status.Self
	versions := map[string]string{"agent on the nodes": s.Quorumd, "system of the nodes": s.OS, "etcd": s.Etcd.Version}
	maps.DeleteFunc(versions, func(_, version string) bool { return version == "" })
	return versions
}

// run runs a script as root on each of the nodes, and returns their outputs.
func (m *Mission) run(ctx context.Context, script string, nodes ...string) ([]string, error) {
	reply, err := m.box.Ask(ctx, mailbox.Request{Kind: mailbox.Run, Nodes: nodes, Script: script})
	return reply.Outputs, err
}

// act is run for a script that belongs into the log.
func (m *Mission) act(ctx context.Context, script string, nodes ...string) error {
	m.logf("on %s: %s", strings.Join(nodes, " "), script)
	outputs, err := m.run(ctx, script, nodes...)
	if text := strings.TrimSpace(strings.Join(outputs, "")); text != "" {
		m.logf("%s", text)
	}
	return err
}

func (m *Mission) logf(format string, args ...any) {
	fmt.Fprintf(m.spec.Log, "%s %s\n", time.Now().UTC().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// followers returns the nodes without the leader.
func (m *Mission) followers() []string {
	return slices.DeleteFunc(slices.Clone(m.nodes), func(id string) bool { return id == m.status.leader() })
}

const pollEvery = 5 * time.Second

// until repeats ok until it succeeds. Its error has that of the last attempt that the end of ctx has not cut short.
func (m *Mission) until(ctx context.Context, what string, ok func(context.Context) error) error {
	var last error
	logged := time.Now()
	err := fleetcheck.Until(ctx, pollEvery, what, func(ctx context.Context) error {
		err := ok(ctx)
		if ctx.Err() == nil || last == nil {
			last = err
		}
		if err != nil && time.Since(logged) > time.Minute {
			logged = time.Now()
			m.logf("waiting for %s: %v", what, last)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%w, while waiting for %s: %w", context.Cause(ctx), what, last)
	}
	return nil
}
