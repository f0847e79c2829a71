//go:build faults && linux

package faults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/damage"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// wrongDataSuites returns the fleets in which the data of a member goes wrong.
func wrongDataSuites() []suite {
	const within = 2 * time.Minute
	return []suite{
		{name: "wrong data, automatic repair", core: true, waits: true, cfg: copiesFile("QUORUMD_VERIFY_EVERY=5s", "QUORUMD_VERIFY_REPAIR=automatic"), scenarios: []scenario{
			{name: "a wrong value on the leader", within: within, smooth: true, run: func(w *world) error { return w.repairsAlone(get(w.Leader(w.ctx))) }},
			{name: "a wrong value on a follower", within: within, smooth: true, run: func(w *world) error { return w.repairsAlone(w.intactFollower().ID) }},
		}},
		takeoverSuite("a shared store", false), takeoverSuite("local stores", true),
		rightCopySuite, disputeSuite, badDiskSuite, coldDatabaseSuite,
		{name: "wrong data, repair on request", waits: true, cfg: copiesFile(), scenarios: []scenario{
			{name: "a wrong value on the leader, and both followers replaced", within: 2 * within, run: wrongLeaderStays},
			{name: "a wrong value, and the group scaled in", within: within, run: scaleInKeepsCopy},
			{name: "three different copies", within: within, run: noMajority},
		}},
		{name: "damaged files", waits: true, cfg: keepsWrongData, scenarios: []scenario{
			{name: "a member has lost writes", within: within, run: lostWrites},
			{name: "a wrong checksum in the log", within: within, run: damagedLog(rightValue)},
			{name: "a log without its ids", within: within, run: damagedLog("")},
		}},
		{name: "etcd's CORRUPT alarm", core: true, waits: true, cfg: etcdChecks, scenarios: []scenario{
			{name: "a wrong value on the leader, so the alarm names a follower", within: within, run: alarmNamesFollower},
			{name: "the member removed by hand", within: within, run: alarmOutlivesMember},
		}},
		{name: "wrong data and a recovery", waits: true, cfg: etcdChecks, scenarios: []scenario{
			{name: "only the follower that the alarm names survives", within: 2 * within, run: namedFollowerSurvives},
		}},
		{name: "wrong data in a backup", waits: true, cfg: copiesFile(), scenarios: []scenario{
			{name: "a backup of a wrong member, and all nodes lost", within: within, run: wrongBackup},
		}},
		{name: "no false difference", waits: true, cfg: soakFleet, scenarios: []scenario{
			{name: "writes, deletes, compactions, kills, and an upgrade from 3.5 to 3.7", within: *soak + 8*time.Minute, run: noFalseDifference},
		}},
	}
}

// copiesFile makes a new member get the leader's database instead of the log, as in any older cluster. Unless
// agentEnv says otherwise, wrong data stays until the test acts.
func copiesFile(agentEnv ...string) func(*processhosts.Config) {
	return func(c *processhosts.Config) {
		c.Backups, c.Hook = true, 2*time.Minute
		keepsWrongData(c)
		c.AgentEnv = append(c.AgentEnv, agentEnv...)
		c.EtcdEnv = append(c.EtcdEnv, "ETCD_SNAPSHOT_COUNT=10", "ETCD_EXPERIMENTAL_SNAPSHOT_CATCHUP_ENTRIES=5")
	}
}

// keepsWrongData turns off the automatic repair, and etcd's own checks.
func keepsWrongData(c *processhosts.Config) {
	c.AgentEnv = append(c.AgentEnv, "QUORUMD_VERIFY_REPAIR=ask", "QUORUMD_ETCD_CORRUPTION_CHECKS=false")
}

// etcdChecks lets etcd find a difference before the agents do.
func etcdChecks(c *processhosts.Config) {
	copiesFile()(c)
	c.EtcdEnv = append(c.EtcdEnv, "ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME=2s")
}

const (
	preciousKey = "precious"
	rightValue  = "the value that the application wrote"
	wrongValue  = "the value that a bad disk has caused"
	otherValue  = "the value that one more disk changed"
)

// precious returns the value of preciousKey in one member's own copy.
func precious(ctx context.Context, member *clientv3.Client) (string, error) {
	resp, err := member.Get(ctx, preciousKey, clientv3.WithSerializable())
	if err != nil || len(resp.Kvs) == 0 {
		return "", err
	}
	return string(resp.Kvs[0].Value), nil
}

func (w *world) aFollower() *processhosts.Host {
	ids, _ := w.followers()
	return w.Host(ids[0])
}

// intactFollower returns a follower that has not been repaired yet.
func (w *world) intactFollower() *processhosts.Host {
	ids, _ := w.followers()
	return w.Host(ids[slices.IndexFunc(ids, func(id string) bool { return len(archivesOf(w.Host(id))) == 0 })])
}

func archivesOf(h *processhosts.Host) []string {
	return get(filepath.Glob(h.DataDir() + ".archive/*/member/snap/db"))
}

// awaitWitnesses compares the data until the voters have agreed on the present database of each.
func (w *world) awaitWitnesses() {
	for _, h := range w.Hosts() {
		must(w.await(h.ID+" to be a witness", func() error {
			s, err := w.Status(w.ctx, h.ID)
			if err == nil && (s.Verify == nil || s.Verify.Origin == nil || !s.Verify.Origin.Witness) {
				_, err = w.command(h, "verify")
				err = errors.Join(err, errors.New("it has a new database"))
			}
			return err
		}))
	}
}

// writePrecious writes the right value, and waits until each member has it in its database file, and is a witness. Further
// writes make etcd drop the value from its log, and fill its page, so that etcd no longer copies that page.
func (w *world) writePrecious() {
	client := get(w.Client(w.Endpoints()...))
	defer client.Close()
	last := fmt.Sprint("written after revision ", get(client.Put(w.ctx, preciousKey, rightValue)).Header.Revision)
	for range 15 {
		get(client.Put(w.ctx, "other", strings.Repeat("x", 1000)))
	}
	get(client.Put(w.ctx, "other", last))
	for _, h := range w.Hosts() {
		must(w.await("the database file of "+h.ID, func() error {
			if db, err := os.ReadFile(damage.Database(h.DataDir())); !bytes.Contains(db, []byte(last)) {
				return errors.Join(err, errors.New("it lacks the last write"))
			}
			return nil
		}))
	}
	w.awaitWitnesses()
}

// changeValue changes the value in the database of a running member.
func (w *world) changeValue(h *processhosts.Host, to string) {
	must(damage.ChangeValue(h.Machine().UnitPID(processhosts.EtcdUnit), h.DataDir(), rightValue, to))
	must(w.await("a wrong value on "+h.ID, func() error { return w.hasValue(to, h) }))
}

// hasValue returns an error unless the members on the hosts have this value.
func (w *world) hasValue(want string, on ...*processhosts.Host) error {
	for _, h := range on {
		member, err := w.Client(h.ClientURL())
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(w.ctx, time.Second)
		got, err := precious(ctx, member)
		cancel()
		member.Close()
		if got != want {
			return fmt.Errorf("%s has the value %q, want %q: %v", h.ID, got, want, err)
		}
	}
	return nil
}

// awaitRepair waits until all members have the right value, and the agents confirm that. Settle fails if a
// node has a new member that the scenario has not announced, so the right members must have stayed.
func (w *world) awaitRepair(repaired ...*processhosts.Host) error {
	must(w.await("the right value on all members", func() error { return w.hasValue(rightValue, w.Hosts()...) }))
	get(w.Settle(w.ctx))
	for _, h := range repaired {
		if len(archivesOf(h)) == 0 {
			return fmt.Errorf("%s has not archived its data", h.ID)
		}
	}
	for _, h := range w.Hosts() {
		must(w.awaitAdvice(h, `etcd OK`))
	}
	_, err := w.command(w.Hosts()[0], "verify")
	return err
}

// exitCode returns the exit code of a command that has failed, or -1 for any other result.
func exitCode(err error) int {
	if exit := new(*exec.ExitError); errors.As(err, exit) {
		return (*exit).ExitCode()
	}
	return -1
}

// exits runs a command, and returns its output if it has this exit code.
func (w *world) exits(code int, h *processhosts.Host, args ...string) string {
	out, err := w.command(h, args...)
	if exitCode(err) != code {
		must(fmt.Errorf("quorumd %s on %s: got %v, want the exit code %d\n%s", args, h.ID, err, code, out))
	}
	return out
}

// rejoinAsAdvised waits until each node advises to run quorumd rejoin on one host, and does that.
func (w *world) rejoinAsAdvised(h *processhosts.Host) error {
	for _, other := range w.Hosts() {
		must(w.awaitAdvice(other, `the data of `+h.ID+` differs from that of the majority\n.*Run on `+h.ID+`: quorumd rejoin`))
	}
	w.ExpectNewMember(h.ID)
	get(w.command(h, "rejoin", "--yes"))
	return w.awaitRepair(h)
}

func (w *world) repairsAlone(id string) error {
	w.writePrecious()
	w.ExpectNewMember(id)
	w.changeValue(w.Host(id), wrongValue)
	return w.awaitRepair(w.Host(id))
}

// wrongLeaderStays replaces both followers before any regular comparison. Without one before the join, both
// new members would get the leader's value, and the right copies would end with their instances.
func wrongLeaderStays(w *world) error {
	w.writePrecious()
	followers, id := w.followers()
	leader := w.Host(id)
	w.changeValue(leader, wrongValue)
	for _, id := range followers {
		must(w.Terminate(id))
		get(w.awaitEvent(fakeaws.HookCompleted, id))
		get(w.Settle(w.ctx))
	}
	others := slices.DeleteFunc(w.Hosts(), func(h *processhosts.Host) bool { return h == leader })
	must(errors.Join(w.hasValue(rightValue, others...), w.hasValue(wrongValue, leader)))
	if out := w.exits(4, others[0], "rejoin", "--yes"); !strings.Contains(out, "the cluster needs this node's copy") {
		return fmt.Errorf("quorumd rejoin on a node with the right data does not say why it refuses:\n%s", out)
	}
	return w.rejoinAsAdvised(leader)
}

// whileStopped changes the files of a member while its node is off.
func (w *world) whileStopped(h *processhosts.Host, change func() error) {
	for _, unit := range []string{processhosts.AgentUnit, processhosts.EtcdUnit} {
		must(h.Machine().StopUnit(w.ctx, unit))
	}
	must(change())
	must(h.Machine().StartUnit(processhosts.AgentUnit))
}

// lostWrites lets the polls find the difference, long before the next regular comparison.
func lostWrites(w *world) error {
	w.writePrecious()
	h := w.aFollower()
	w.writer.Stop() // the damaged member would acknowledge further writes with its own, lower revisions
	w.whileStopped(h, func() error { return damage.LoseWritesSince(h.DataDir(), preciousKey) })
	must(errors.Join(w.rejoinAsAdvised(h), w.checkWrites()))
	w.startWriter()
	return nil
}

// noMajority follows the advice for three different copies. The one to keep is not the leader's.
func noMajority(w *world) error {
	w.writePrecious()
	followers, id := w.followers()
	keep, wrong := w.Host(followers[0]), []*processhosts.Host{w.Host(followers[1]), w.Host(id)}
	w.changeValue(wrong[0], wrongValue)
	w.changeValue(wrong[1], otherValue)
	must(wrong[0].Machine().StopUnit(w.ctx, processhosts.AgentUnit)) // so an operator must save this copy
	w.exits(5, keep, "verify")
	must(w.awaitAdvice(keep, `Save the data of `+wrong[0].ID+` by hand`))
	saves := regexp.MustCompile(`(?m)^  (.*quorumd etcdctl .*)$`).FindAllStringSubmatch(w.exits(5, keep, "verify"), -1)
	dir := filepath.Join(w.Dir(), "copies")
	must(os.Mkdir(dir, 0o700))
	for _, save := range saves {
		cmd := exec.CommandContext(w.ctx, "sh", "-c", strings.Replace(save[1], " quorumd ", ` "$0" `, 1), w.Binaries().Quorumd)
		cmd.Dir, cmd.Env = dir, keep.AgentEnv()
		get(cmd.CombinedOutput())
	}
	if copies := get(os.ReadDir(dir)); len(copies) != 1 {
		return fmt.Errorf("the advised commands have saved %d copies, want 1", len(copies))
	}
	must(wrong[0].Machine().StartUnit(processhosts.AgentUnit))
	for _, h := range w.Hosts() {
		must(w.awaitAdvice(h, `no majority.*\n.*Remove no member yet. Each copy has a backup`))
	}
	return w.rejoinBoth(wrong...)
}

// rejoinBoth gives up two copies. The first node cannot join while the second one is left, so both commands run at the same time.
func (w *world) rejoinBoth(wrong ...*processhosts.Host) error {
	ended := make(chan error, len(wrong))
	for _, h := range wrong {
		w.ExpectNewMember(h.ID)
		go func() {
			_, err := w.command(h, "rejoin", "--yes")
			ended <- err
		}()
	}
	must(errors.Join(<-ended, <-ended))
	return w.awaitRepair(wrong...)
}

// scaleInKeepsCopy terminates a node with the right data, without a replacement. Only the comparison before
// it leaves can find the difference, and without its voter, no majority could decide.
func scaleInKeepsCopy(w *world) error {
	w.writePrecious()
	followers, _ := w.followers()
	wrong := w.intactFollower()
	leaving := w.Host(followers[1-slices.Index(followers, wrong.ID)])
	w.changeValue(wrong, wrongValue)
	must(w.Shrink(leaving.ID))
	must(w.await(leaving.ID+" to keep its copy", func() error {
		s, err := w.Status(w.ctx, leaving.ID)
		if got := s.Reason(string(model.ConcernLeave)); err == nil && got != string(model.DataDiffers) {
			err = errors.New("the reason is " + got)
		}
		return err
	}))
	must(w.awaitAdvice(wrong, `Run on `+wrong.ID+`: quorumd rejoin`))
	w.ExpectNewMember(wrong.ID)
	get(w.command(wrong, "rejoin", "--yes"))
	must(w.Scale(3))
	return w.awaitRepair(wrong)
}

// damagedLog overwrites a text in the log of a stopped member. Without a text, it overwrites the first bytes.
func damagedLog(text string) func(*world) error {
	return func(w *world) error {
		w.writePrecious()
		h := w.aFollower()
		w.whileStopped(h, func() error {
			log := get(filepath.Glob(filepath.Join(h.DataDir(), "member", "wal", "*.wal")))[0]
			right := text
			if right == "" {
				right = string(get(os.ReadFile(log))[:len(wrongValue)])
			}
			return damage.Replace(log, right, wrongValue)
		})
		advice := `\n.*damaged.*quorumd rejoin`
		if text != "" { // only etcd's journal proves this damage, and these hosts have none; see TestTroubles in test/hosts/e2e
			advice += `|\n.*The cause is unknown.*journalctl`
		}
		must(w.awaitAdvice(h, advice))
		w.ExpectNewMember(h.ID)
		must(w.await("quorumd rejoin", func() error { // it rightly refuses while a busy voter misses a probe
			_, err := w.command(h, "rejoin", "--yes")
			return err
		}))
		return w.awaitRepair(h)
	}
}

// awaitAlarm waits for etcd's own alarm, which all nodes must show as an outage. It returns the member that
// the alarm names.
func (w *world) awaitAlarm() (named uint64) {
	client := get(w.Client(w.Endpoints()...))
	defer client.Close()
	must(w.await("a CORRUPT alarm", func() error {
		all, err := client.AlarmList(w.ctx)
		if err != nil || len(all.Alarms) == 0 {
			return errors.Join(err, errors.New("there is no alarm"))
		}
		named = all.Alarms[0].MemberID
		return nil
	}))
	for _, h := range w.Hosts() {
		must(w.awaitAdvice(h, `etcd DOWN.*CORRUPT`))
		w.exits(2, h, "health")
	}
	return named
}

func alarmNamesFollower(w *world) error {
	w.writePrecious()
	leader := w.Host(get(w.Leader(w.ctx)))
	id := get(w.Members(w.ctx))[leader.ID].ID
	w.changeValue(leader, wrongValue)
	if w.awaitAlarm() == id {
		return errors.New("etcd's alarm names the leader, so this scenario shows nothing")
	}
	return w.rejoinAsAdvised(leader)
}

// alarmOutlivesMember removes the wrong member with etcd's own request. The alarm then stays, and keeps the
// node from joining again, unless the agents end it.
func alarmOutlivesMember(w *world) error {
	w.writePrecious()
	h := w.aFollower()
	id := get(w.Members(w.ctx))[h.ID].ID
	w.changeValue(h, wrongValue)
	w.awaitAlarm()
	leader := get(w.Client(w.Host(get(w.Leader(w.ctx))).ClientURL()))
	defer leader.Close()
	w.ExpectNewMember(h.ID)
	must(w.await("the removal", func() error {
		_, err := leader.MemberRemove(w.ctx, id)
		return err
	}))
	return w.awaitRepair(h)
}

// namedFollowerSurvives loses the wrong leader and one follower during the alarm. The survivor's data has an
// alarm that names its own member, but the majority has confirmed that data.
func namedFollowerSurvives(w *world) error {
	w.writePrecious()
	leader := w.Host(get(w.Leader(w.ctx)))
	members := get(w.Members(w.ctx))
	w.changeValue(leader, wrongValue)
	named := w.awaitAlarm()
	var lost []string
	for _, h := range w.Hosts() {
		must(w.awaitAdvice(h, `the data of `+leader.ID+` differs`))
		if members[h.ID].ID != named {
			lost = append(lost, h.ID)
		}
	}
	if len(lost) != 2 || !slices.Contains(lost, leader.ID) {
		return fmt.Errorf("the alarm names the member %x, want a follower", named)
	}
	must(errors.Join(w.PowerOff(lost[0]), w.PowerOff(lost[1])))
	must(w.awaitRecovery(lost...))
	return w.awaitRepair()
}

// wrongBackup makes a backup on a wrong member before any comparison has shown the difference. That backup
// must get a mark, and a recovery must take another one.
func wrongBackup(w *world) error {
	w.writePrecious()
	followers, _ := w.followers()
	right, wrong := w.Host(followers[0]), w.Host(followers[1])
	w.changeValue(wrong, wrongValue)
	name := regexp.MustCompile(`snapshots/\S+`).FindString(get(w.quorumd(wrong, "backup", "now")))
	w.exits(5, right, "verify")
	marked := regexp.MustCompile(`(?m)^` + name + ` .* marked `)
	must(w.await("a mark on "+name+", and a newer backup", func() error {
		list, err := w.command(right, "backup", "list")
		if rows := strings.Split(list, "\n"); err == nil && (!marked.MatchString(list) || strings.Contains(rows[1], " marked ")) {
			err = errors.New(list)
		}
		return err
	}))
	if out := w.exits(1, right, "backup", "verify", name); !strings.Contains(out, "is marked") {
		return fmt.Errorf("quorumd backup verify does not say why it fails:\n%s", out)
	}
	must(w.awaitAdvice(wrong, `the data of `+wrong.ID+` differs`))
	w.exits(4, wrong, "backup", "now")
	w.writer.Stop()
	nodes := w.loseAll()
	w.AllowNewCluster()
	unmarked := regexp.MustCompile(`The backup is confirmed|No fault is known in the backup`)
	if out := get(w.runRecover(nodes[0])); !unmarked.MatchString(out) || strings.Contains(out, "restores "+name) {
		return fmt.Errorf("want another backup than %s, and what is known about it:\n%s", name, out)
	}
	w.startWriter()
	return w.awaitRepair()
}
