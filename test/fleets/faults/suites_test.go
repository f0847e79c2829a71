//go:build faults && linux

package faults

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// suites returns all fleets of the test, except those that killSuites returns.
func suites() []suite {
	return slices.Concat(electionSuites(), tlsSuites(), caSuites(), versionSuites(), groupSuites(), recoverySuites(), severalGroupsSuites(), witnessSuites(), badStoreSuites(), lastDataSuites(), copySuites(), exactSuites(), logSuites(), s3TroubleSuites(), awsSuites(), rebootSuites(), wrongDataSuites(), []suite{
		fleetLockSuite(), settingsSuite(), pausedSuite(), defragSuite(), compactionSuite(),
		chaosSuite("random faults", nil), chaosSuite("random faults and lost responses from AWS and etcd", loseSome),
		{name: "lost responses from AWS and etcd", cfg: loseFirst, scenarios: []scenario{
			{name: "the leader replaced", run: replaceLeader},
			{name: "two of three nodes terminated at the same time", run: twoAtOnce},
			{name: "the group scaled to one instance and back", within: 90 * time.Second, run: scaleAndBack(1)},
		}},
		{name: "commands", core: true, scenarios: []scenario{
			{name: "doctor in a healthy fleet", run: healthyDoctor},
			{name: "doctor without the permission to read the group", run: deniedDoctor},
			{name: "all three members defragmented on request", smooth: true, within: 2 * time.Minute, run: defragmentAll, records: []string{"defragmentation operator done"}},
		}},
		{name: "leaving", core: true, scenarios: []scenario{
			{name: "a machine powered off, then replaced at the same address", run: powerOffThenReplaced, records: []string{"removal (instance-gone|termination|replaced) done"}},
			{name: "two nodes terminated, one of them with a paused etcd", run: healthyAndPaused},
			{name: "two nodes terminated, one of them with a crashing etcd", run: healthyAndCrashing},
		}},
		refusedSuite(), slowLeaderSuite, clientsSuite, mistakesSuite, fillingSuite,
		{name: "a name for clients", cfg: withName, waits: true, scenarios: []scenario{
			{name: "all three nodes replaced, one after the other", within: 4 * time.Minute, run: replaceAllBehindName},
			{name: "Route 53 refuses the record", within: 3 * time.Minute, run: nameRefused},
		}},
		{name: "disks", cfg: compressAndZeroSoon, scenarios: []scenario{
			{name: "the root volume of a node wiped", run: wipe(true)},
			{name: "the etcd data of a node wiped, with wrong start parameters left", run: wipe(false), records: []string{"repair lost-data done"}},
			{name: "the disk of a node replaced by a copy of another node's disk", run: diskOfAnother},
			{name: "agents installed next to a running etcd", within: 2 * time.Minute, run: installedNextToEtcd},
			{name: "power lost on all nodes", run: powerCut},
			{name: "the group scaled to zero and back", within: 90 * time.Second, run: toZero},
			{name: "all machines lost and replaced, then bootstrap --fresh --discard", within: 90 * time.Second, run: allLost},
			{name: "the data of two nodes wiped, then a snapshot restored", within: 2 * time.Minute, run: restoreSnapshot, records: []string{"restore operator done"}},
			{name: "all machines lost and replaced, then a backup restored by its name", within: 2 * time.Minute, run: restoreOnNewNode},
		}},
		{name: "short timeouts", cfg: shortTimes, scenarios: []scenario{
			{name: "the leader replaced with a heartbeat timeout of 6 s", run: replaceLeader},
			{name: "a leaving node waits for the lock for three heartbeat timeouts", within: 2 * time.Minute, run: longWait(3 * shortHook)},
			{name: "a Spot instance interrupted", run: spotNotice, records: []string{"leave spot-interruption done", "join new-node done"}},
		}},
		{name: "a hook that nothing extends", cfg: wholeMargin, scenarios: []scenario{
			{name: "a leaving node waits for the lock, and its heartbeats fail", run: deadlineWithoutLock},
		}},
		{name: "slow and lossy links (50 ms, 5 %)", cfg: slowLinks, scenarios: []scenario{
			{name: "the leader replaced", within: 2 * time.Minute, run: replaceLeader},
			{name: "the etcd of a follower killed", run: killFollower},
		}},
		{name: "full database", cfg: smallQuota, scenarios: []scenario{
			{name: "the leader replaced, then a compaction and defrag --all", within: 2 * time.Minute, run: fullDatabase},
			{name: "a compaction and defrag --all", run: fullOnRequest},
		}},
		{name: "full database, automatic defragmentation", cfg: smallQuotaDefrag, scenarios: []scenario{
			{name: "the history compacted, then all members defragmented", within: 2 * time.Minute, run: fullCompacted},
			{name: "live data fills the quota, then the quota raised", within: 3 * time.Minute, run: fullOfLiveData},
		}},
		unitQuotaSuite(),
	})
}

// everyday returns the changes that each cluster meets. Package e2e runs them with the usual settings.
func everyday() []scenario {
	return []scenario{
		smoothly("the leader replaced, and the leaving agent killed", fleetcheck.ReplaceLeader),
		smoothly("an update for all three nodes at the same time", fleetcheck.UpdateAll),
	}
}

// smoothly returns a scenario of package fleetcheck during which writes must continue.
func smoothly(name string, run func(context.Context, *fleetcheck.Observer) error) scenario {
	return scenario{name: name, within: 3 * time.Minute, smooth: true, run: func(w *world) error { return run(w.ctx, w.Observer) }}
}

// longHooks sets a heartbeat timeout of two minutes, so that lifecycle hooks stay open during a
// fault that lasts a minute.
func longHooks(c *processhosts.Config) {
	c.Hook = 2 * time.Minute
}

// slowLinks makes the connections between members slow and lossy. The connections of agents and
// writers stay fast.
func slowLinks(c *processhosts.Config) {
	c.Links = processhosts.Links{Delay: 50 * time.Millisecond, Loss: 0.05}
}

// smallQuota limits the size of etcd's database, so that the writes of one second fill it.
func smallQuota(c *processhosts.Config) {
	c.EtcdEnv = append(c.EtcdEnv, fmt.Sprintf("ETCD_QUOTA_BACKEND_BYTES=%d", quota))
}

// zeroSoon makes the last voter leave when the group's desired capacity has been zero for 5 s. It
// also turns on backups, because the last voter writes a final backup.
func zeroSoon(c *processhosts.Config) {
	c.Backups = true
	c.AgentEnv = append(c.AgentEnv, "QUORUMD_LIFECYCLE_ZERO_WAIT="+zeroWait.String())
}

func compressAndZeroSoon(c *processhosts.Config) {
	zeroSoon(c)
	c.AgentEnv = append(c.AgentEnv, "QUORUMD_BACKUP_COMPRESS=true")
}

const zeroWait = 5 * time.Second

const shortHook, shortMargin = 6 * time.Second, 3 * time.Second

func shortTimes(c *processhosts.Config) {
	c.Hook = shortHook
	c.AgentEnv = append(c.AgentEnv, "QUORUMD_LIFECYCLE_DEADLINE_MARGIN="+shortMargin.String())
}

// wholeMargin is like shortTimes, but a node has all of shortMargin to leave. An agent takes at most a
// quarter of the hook's timeout as its margin.
func wholeMargin(c *processhosts.Config) {
	shortTimes(c)
	c.Hook = 4 * shortMargin
}
