//go:build faults && linux

package restores

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/freecpu"
	"github.com/quorumd/quorumd/test/kit/frugal"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/kit/seeds"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

var quorumd = flag.String("quorumd", "", "path of the binary to test (default: a build of this checkout with short waits)")

type platform string

const (
	static platform = "static"
	aws    platform = "aws"
)

var platforms = []platform{static, aws}

const (
	// soon limits the wait for something that a command has already reported.
	soon = 20 * time.Second
	// patience limits a command, and the wait for the agents' work.
	patience = 4 * time.Minute
)

var programs = sync.OnceValues(func() (bin processhosts.Binaries, err error) {
	ctx, agent := context.Background(), *quorumd
	if agent == "" {
		if agent, err = checkout.Build(ctx, "./cmd/quorumd", os.Stderr, "shortwaits"); err != nil {
			return bin, err
		}
	}
	bin, err = processhosts.Build(ctx, "3.6", agent, os.Stderr)
	bin.Runtime = frugal.Env()
	return bin, err
})

// lab is a cluster of three nodes with a writer, and a backup that lacks some writes.
type lab struct {
	t        *testing.T
	fleet    *processhosts.Fleet
	nodes    []*node
	writer   *writer
	original model.ClusterID
	backup   backup
	// open has the commands that have not ended, the oldest first.
	open []*command

	mu         sync.Mutex
	transcript strings.Builder
}

// newLab returns a healthy cluster. Its nodes run the given binary, or the one under test if that is "".
func newLab(t *testing.T, p platform, binary string, agentEnv ...string) *lab {
	l := openLab(t, binary, processhosts.Config{AgentEnv: agentEnv})
	l.launch(p)
	l.until(patience, "a healthy cluster", func(context.Context) error { return allHealthy(l.statuses()) })
	l.awaitWrite(l.nodes[0], soon)
	l.original = l.writer.newest()
	l.takeBackup()
	return l
}

// openLab returns a lab without nodes.
func openLab(t *testing.T, binary string, cfg processhosts.Config) *lab {
	l := &lab{t: t, writer: &writer{}}
	bin, err := programs()
	l.must(err)
	if binary != "" {
		bin.Quorumd = binary
		// An earlier release refuses this key.
		cfg.Provision = func(h *processhosts.Host, _ string) error { return h.RemovePlainKey() }
	}
	done, err := freecpu.Await(t.Context())
	l.must(err)
	t.Cleanup(done)
	logs, err := os.MkdirTemp("", "restores-")
	l.must(err)
	cfg.Binaries, cfg.Logs, cfg.Backups, cfg.Hook = bin, logs, true, patience
	l.fleet, err = processhosts.New(cfg)
	l.must(err)
	t.Cleanup(l.close)
	return l
}

func (l *lab) launch(p platform) {
	if p == static {
		l.must(l.fleet.LaunchStatic("etcd-a", "etcd-b", "etcd-c"))
	} else {
		l.must(l.fleet.Launch(3))
	}
	l.until(patience, "three hosts", func(context.Context) error { return unless(len(l.fleet.Hosts()) == 3, "a host is off") })
	for _, h := range l.fleet.Hosts() {
		n, err := newNode(h)
		l.must(err)
		l.nodes = append(l.nodes, n)
		l.writer.start(l.t.Context(), n, l.note)
	}
	if p == static {
		l.repeat(l.nodes[0], "quorumd bootstrap --fresh --yes")
	}
}

// repeat runs a line until it succeeds, and returns its output.
func (l *lab) repeat(n *node, line string) string {
	var out []byte
	l.until(patience, line, func(ctx context.Context) (err error) {
		out, err = n.shell(ctx, line).CombinedOutput()
		return unless(err == nil, "%v: %s", err, out)
	})
	return string(out)
}

func (l *lab) close() {
	for _, n := range l.nodes {
		l.killCommands(n)
	}
	l.writer.running.Wait()
	err := l.fleet.Close()
	for _, n := range l.nodes {
		err = errors.Join(err, n.conn.Close())
	}
	if l.t.Failed() {
		l.t.Logf("transcript:\n%s\nThe logs are in %s. To repeat the test, run: %s", &l.transcript, l.fleet.LogDir(), commandFor(l.t))
	} else {
		err = errors.Join(err, os.RemoveAll(l.fleet.LogDir()))
	}
	l.must(err)
}

// commandFor returns the command that repeats a test.
func commandFor(t *testing.T) string {
	line := fmt.Sprintf("make restores RUN='%s' RESTORES=%d", regexp.QuoteMeta(t.Name()), *seedCount)
	if seed := os.Getenv(seeds.Variable); seed != "" {
		line += fmt.Sprintf(" %s='%s'", seeds.Variable, seed)
	}
	if *quorumd != "" {
		line += fmt.Sprintf(" FLAGS='-quorumd %s'", *quorumd)
	}
	return line
}

// note adds a line to the transcript.
func (l *lab) note(n *node, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(&l.transcript, "%s %s %s\n", time.Now().Format("15:04:05.0"), n.ID, fmt.Sprintf(format, args...))
}

// must ends the test after an error, or if two clusters have accepted writes.
func (l *lab) must(err error) {
	l.t.Helper()
	if !l.t.Failed() {
		err = errors.Join(err, l.writer.checkOneCluster())
	}
	if err != nil {
		result.Fatal(l.t, err)
	}
}

// unless returns an error unless ok is true.
func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// within waits until ok returns nil.
func (l *lab) within(limit time.Duration, what string, ok func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(l.t.Context(), limit, result.NotWithin(limit))
	defer cancel()
	return fleetcheck.Until(ctx, 500*time.Millisecond, what, ok)
}

func (l *lab) until(limit time.Duration, what string, ok func(context.Context) error) {
	l.t.Helper()
	l.must(l.within(limit, what, ok))
}

func (l *lab) others(n *node) []*node {
	return slices.DeleteFunc(slices.Clone(l.nodes), func(o *node) bool { return o == n })
}

// reboot shuts a node down, and boots it.
func (l *lab) reboot(n *node) {
	l.note(n, "reboots")
	l.killCommands(n)
	l.must(n.Reboot(l.t.Context()))
}

// cutPower ends all processes of a node at once, and boots it.
func (l *lab) cutPower(n *node) {
	l.note(n, "loses power, and boots")
	l.killCommands(n)
	l.must(errors.Join(l.fleet.PowerOff(n.ID), l.fleet.PowerOn(n.ID)))
}
