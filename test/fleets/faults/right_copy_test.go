//go:build faults && linux

package faults

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// asInit repairs a wrong voter without an operator, and compares only every hour, as quorumd init does.
var asInit = copiesFile("QUORUMD_VERIFY_REPAIR=automatic")

var rightCopySuite = suite{name: "the last right copy", waits: true, cfg: asInit, scenarios: []scenario{
	{name: "a follower gets the database of a wrong leader", within: 3 * time.Minute, run: wrongDataSpreads},
}}

var badDiskSuite = suite{name: "a bad disk", waits: true, cfg: asInit, scenarios: []scenario{
	{name: "a wrong value on the leader, and a follower requires a reboot", within: 3 * time.Minute, run: rebootComparesFirst},
	{name: "a second wrong value on the same node", within: 3 * time.Minute, run: secondRepair},
}}

// wrongDataSpreads leaves one right copy, next to the leader's wrong data and a copy of that.
func wrongDataSpreads(w *world) error {
	w.writePrecious()
	followers, id := w.followers()
	right, copied, leader := w.Host(followers[0]), w.Host(followers[1]), w.Host(id)
	get(w.quorumd(right, "backup", "now"))
	w.whileStopped(copied, func() error {
		w.changeValue(leader, wrongValue)
		return w.awaitWrites(w.writer.Acked() + 30)
	})
	must(w.await("the wrong value on "+copied.ID, func() error { return w.hasValue(wrongValue, copied) }))
	for _, h := range w.Hosts() {
		must(w.awaitAdvice(h, `no majority shows which copy is right.*\n.*Remove no member`))
		must(w.await("the status of "+h.ID+" to name the copy", func() error { // the first line has no room for that
			if out, err := w.command(h, "status"); !strings.Contains(out, copied.ID+" can have received it") {
				return errors.Join(errors.New(out), err)
			}
			return nil
		}))
	}
	w.exits(5, right, "verify")
	name := regexp.MustCompile(`snapshots/\S+`).FindString(get(w.quorumd(leader, "backup", "now")))
	w.exits(5, right, "verify")
	if list := get(w.command(right, "backup", "list")); !regexp.MustCompile(name + ` .* marked `).MatchString(list) {
		return fmt.Errorf("want a mark on %s:\n%s", name, list)
	}
	must(errors.Join(w.hasValue(rightValue, right), w.rejoinBoth(leader, copied)))
	return w.await("a mark on "+name, func() error {
		list, err := w.command(right, "backup", "list")
		if err == nil && !regexp.MustCompile(name+` .* marked `).MatchString(list) {
			err = errors.New(list)
		}
		return err
	})
}

// rebootComparesFirst lets a follower require a reboot, long before the next regular comparison.
func rebootComparesFirst(w *world) error {
	w.writePrecious()
	followers, id := w.followers()
	leader, before := w.Host(id), get(w.bootIDs())
	w.ExpectNewMember(id)
	w.changeValue(leader, wrongValue)
	must(os.WriteFile(w.Host(followers[0]).RebootRequiredFile(), nil, 0o644))
	must(w.awaitReboots(before, followers[0]))
	if len(archivesOf(leader)) == 0 {
		return fmt.Errorf("%s has rebooted before the repair of %s", followers[0], id)
	}
	return w.awaitRepair(leader)
}

// secondRepair lets a value go wrong on one node twice.
func secondRepair(w *world) error {
	bad := w.intactFollower()
	w.writePrecious()
	w.ExpectNewMember(bad.ID)
	w.changeValue(bad, wrongValue)
	if out := w.exits(5, bad, "verify"); !regexp.MustCompile(bad.ID + ` .* differs from that of the majority`).MatchString(out) {
		return fmt.Errorf("quorumd verify does not name %s:\n%s", bad.ID, out)
	}
	must(w.awaitRepair(bad))
	for _, h := range w.Hosts() {
		if out, _ := w.command(h, "status"); !regexp.MustCompile(model.WarnDataRepaired + `.*` + bad.ID).MatchString(out) {
			return fmt.Errorf("%s does not warn about the repair:\n%s", h.ID, out)
		}
	}
	if metrics := get(bad.Get(w.ctx, bad.MetricsURL())); !regexp.MustCompile(`(?m)^quorumd_data_repaired_timestamp_seconds\S* [1-9]`).Match(metrics) {
		return errors.New("the metrics lack the time of the repair")
	}
	w.writePrecious()
	must(bad.Machine().StopUnit(w.ctx, processhosts.AgentUnit)) // the limit must survive this
	w.changeValue(bad, wrongValue)
	must(bad.Machine().StartUnit(processhosts.AgentUnit))
	must(w.awaitAdvice(bad, `etcd (OK|DEGRADED|AT RISK)`)) // an agent that still starts says UNKNOWN
	w.exits(5, bad, "verify")
	for _, h := range w.Hosts() {
		must(w.awaitAdvice(h, `\n.*Replace its disk.*terminate-instance-in-auto-scaling-group.*`+bad.ID))
	}
	if n := len(archivesOf(bad)); n != 1 {
		return fmt.Errorf("%s has %d archives, want only that of the first repair", bad.ID, n)
	}
	must(w.Terminate(bad.ID))
	must(w.await(bad.ID+" to end", func() error {
		if bad.Machine() != nil {
			return errors.New("it still runs")
		}
		return nil
	}))
	return w.awaitRepair()
}
