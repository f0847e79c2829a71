//go:build faults && linux

package histories

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// event happens to a healthy cluster, and ends when the cluster is healthy again.
type event struct {
	name   string
	happen func(*lab, *rand.Rand)
}

var (
	// These events excuse nothing, except that a new machine's own store lacks the past.
	election        = event{"election", (*lab).elect}
	restartedEtcd   = event{"restarted etcd", func(l *lab, _ *rand.Rand) { l.restartEtcd(l.fleet.Hosts()[0], func() {}) }}
	replacedAgent   = event{"replaced agent", (*lab).replaceAgents}
	frozenAgent     = event{"frozen agent", (*lab).freezeAgents}
	replacedMachine = event{"replaced machine", (*lab).replaceMachine}

	// These end a history.
	recovery    = event{"recovery", (*lab).loseMajority}
	restore     = event{"restore", (*lab).restoreBackup}
	emptiedNode = event{"emptied node", (*lab).emptyNode}
	olderCopy   = event{"older copy of the data", (*lab).putCopyBack}

	pruning = event{"pruning", (*lab).prune}
)

// shuffled returns the hosts in a random order.
func (l *lab) shuffled(r *rand.Rand) []host {
	hosts := l.fleet.Hosts()
	r.Shuffle(len(hosts), func(i, k int) { hosts[i], hosts[k] = hosts[k], hosts[i] })
	return hosts
}

func (l *lab) some(r *rand.Rand) []host { return l.shuffled(r)[:1+r.IntN(l.size())] }

// elect gives each member the leadership in turn, and sometimes restarts the last one.
func (l *lab) elect(r *rand.Rand) {
	hosts := l.shuffled(r)
	for _, next := range hosts {
		l.until(next.ID+" to lead", func(ctx context.Context) error {
			s, err := pb.NewMaintenanceClient(l.clients.conn(next)).Status(ctx, &pb.StatusRequest{})
			if err != nil || s.Leader == s.Header.MemberId {
				return err
			}
			for _, h := range hosts { // only the leader accepts the request
				if _, err = pb.NewMaintenanceClient(l.clients.conn(h)).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: s.Header.MemberId}); err == nil {
					break
				}
			}
			return err
		})
		l.note("%s leads", next.ID)
		l.awaitWrites(1 + r.IntN(25))
	}
	if r.IntN(3) == 0 {
		l.restartEtcd(hosts[len(hosts)-1], func() {})
	}
}

func (l *lab) restartEtcd(h host, whileStopped func()) {
	l.must(h.Machine().StopUnit(l.t.Context(), processhosts.EtcdUnit))
	l.note("etcd has stopped on %s", h.ID)
	whileStopped()
	l.must(h.Machine().StartUnit(processhosts.EtcdUnit))
	l.awaitHealthy()
}

// replaceAgents kills or restarts some agents.
func (l *lab) replaceAgents(r *rand.Rand) {
	for _, h := range l.some(r) {
		m, signal := h.Machine(), pick(r, []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM})
		old := m.UnitPID(processhosts.AgentUnit)
		l.signalAgents(signal, h)
		l.until("the end of the agent", func(context.Context) error { return unless(m.UnitPID(processhosts.AgentUnit) != old, "it runs") })
	}
	l.awaitHealthy()
}

// freezeAgents stops some agents for a moment, or for so long that another one takes the log over.
func (l *lab) freezeAgents(r *rand.Rand) {
	hosts := l.some(r)
	l.signalAgents(syscall.SIGSTOP, hosts...)
	sleep.For(l.t.Context(), pick(r, []time.Duration{4 * time.Second, 18 * time.Second}))
	l.signalAgents(syscall.SIGCONT, hosts...)
	l.awaitHealthy()
}

func (l *lab) signalAgents(s syscall.Signal, hosts ...host) {
	for _, h := range hosts {
		l.note("the agent of %s is %s", h.ID, s)
		l.must(h.Machine().KillUnit(processhosts.AgentUnit, s))
	}
}

// replaceMachine terminates an instance, with or without a notice.
func (l *lab) replaceMachine(r *rand.Rand) {
	before := l.shuffled(r)
	l.note("%s ends", before[0].ID)
	l.must(pick(r, []func(string) error{l.fleet.Terminate, l.fleet.Lose})(before[0].ID))
	l.awaitHealthy()
	l.awaitNewStores(before)
}

// awaitNewStores excuses the past on each new machine that has a store of its own.
func (l *lab) awaitNewStores(before []host) {
	if l.store == local {
		l.awaitLogs(time.Time{}, slices.DeleteFunc(l.fleet.Hosts(), func(h host) bool { return slices.Contains(before, h) })...)
	}
}

// loseMajority ends two machines at once. It excuses no write that the survivor has.
func (l *lab) loseMajority(r *rand.Rand) {
	before, lost := l.shuffled(r), time.Now()
	l.read(before[0], probeKey)
	l.note("only %s survives", before[0].ID)
	l.must(errors.Join(l.fleet.PowerOff(before[1].ID), l.fleet.PowerOff(before[2].ID)))
	l.fleet.AllowNewCluster()
	l.must(errors.Join(l.fleet.Lose(before[1].ID), l.fleet.Lose(before[2].ID)))
	l.awaitHealthy()
	l.awaitLogs(lost, before[0])
	l.awaitNewStores(before)
}

// restoreBackup restores the newest data in the store, or the newest snapshot.
func (l *lab) restoreBackup(r *rand.Rand) {
	hosts, source := l.shuffled(r), "--latest"
	if r.IntN(2) == 0 {
		source = slices.MaxFunc(l.snapshots(hosts[0]), byTime).Name
	}
	stopped := time.Now()
	l.fleet.AllowNewCluster()
	for _, h := range hosts[1:] {
		l.succeed(h, "quorumd restore --stop --yes")
	}
	p := l.run(hosts[0], "quorumd restore --others-stopped --yes "+source)
	if _, accept, refused := strings.Cut(p.messages, "all later writes, run: "); refused { // the store lacks the last writes
		p = l.run(hosts[0], strings.TrimSpace(accept)+" --yes")
	}
	l.must(p.failure())
	for _, h := range hosts[1:] {
		l.succeed(h, "quorumd restore --join --yes")
	}
	l.awaitHealthy()
	l.awaitLogs(stopped, hosts...)
}

func (l *lab) emptyNode(r *rand.Rand) { l.replaceData(r, func(string) {}) }

// putCopyBack lets etcd continue with a copy that lacks some stored writes.
func (l *lab) putCopyBack(r *rand.Rand) {
	h := l.fleet.Hosts()[0]
	saved := filepath.Join(h.Dir, "copy")
	l.restartEtcd(h, func() { l.must(exec.Command("cp", "-a", "--sparse=always", memberDir(h), saved).Run()) })
	l.awaitWrites(10)
	l.judgeAll()
	l.replaceData(r, func(member string) { l.must(os.Rename(saved, member)) })
}

func memberDir(h host) string { return filepath.Join(h.DataDir(), "member") }

// replaceData deletes the data of the single node, whose etcd then starts with the same id. The new revision can pass
// the old one, also before the agent has seen it.
func (l *lab) replaceData(r *rand.Rand, fill func(member string)) {
	h, isUnseen, overtakes := l.fleet.Hosts()[0], r.IntN(3) == 0, r.IntN(3) > 0
	m, last := h.Machine(), l.write(l.clients.newValue(probeKey))[0].revision
	if isUnseen {
		l.must(m.StopUnit(l.t.Context(), processhosts.AgentUnit))
	}
	l.must(m.StopUnit(l.t.Context(), processhosts.EtcdUnit))
	l.must(os.RemoveAll(memberDir(h)))
	fill(memberDir(h))
	l.breaks = append(l.breaks, time.Now())
	l.note("the data is replaced after revision %d; the agent is stopped: %t", last, isUnseen)
	l.must(m.StartUnit(processhosts.EtcdUnit))
	l.read(h, probeKey)
	for revision := int64(0); overtakes && revision < last+10; {
		revision = l.write(l.clients.newValue(probeKey))[0].revision
	}
	l.must(m.StartUnit(processhosts.AgentUnit))
	l.awaitHealthy()
	l.awaitLogs(l.stored, h) // the writes that were not uploaded are gone
	if r.IntN(2) == 0 {
		l.succeed(h, "quorumd accept-loss --yes")
	}
}
