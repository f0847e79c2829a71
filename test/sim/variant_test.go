package sim

import (
	"slices"
	"strings"
	"sync"
	"testing"
)

// caughtIn has the scene that catches each broken policy. The key is the policy's name up to the
// first comma.
var caughtIn = map[string]*scene{
	"Spot interruptions ignored":                             &twoSpotInterruptions,
	"advice is always to wait":                               &launchStaysSuspended,
	"advice is always to do nothing":                         &launchStaysSuspended,
	"advice is always to compare the data":                   &launchStaysSuspended,
	"all other voters treated as healthy":                    &nodeLeavesNextToHungVoter,
	"attempts not counted":                                   &electionsFailForHours,
	"backups left to an agent that hangs":                    new(backupScene(1, uploadHangs)),
	"backups left to an agent with another store":            &eachNodeHasStore,
	"backups left to an agent that is down":                  new(backupScene(1, agentIsDown)),
	"each backup counts as new":                              new(backupScene(1, func(*world, *machine) {})),
	"backups ignore the free space":                          &snapshotsFillDisks,
	"log ignores the free space":                             &logFillsDisks,
	"reserve lacks the space for a second database":          &snapshotsFillDisks,
	"blocked nodes stay in the queue":                        &waitingNodeIsBlocked,
	"bootstrap without agreement":                            &groupIsResizedWhileForming,
	"change continues after a failure":                       &settingIsRefused,
	"change continues without a result":                      &firstMemberIsLost,
	"restart into any version":                               &versionIsSkipped,
	"reboot into any version":                                &rebootWouldSkip,
	"round ignores the other members":                        &tlsIsRepeated,
	"peer URL is never updated":                              &tlsIsAdded,
	"open member runs on while its vote is needed":           &neededVoterIsRolledBack,
	"peer URL follows an open member":                        &voterIsRolledBack,
	"restart on entries of 3.5":                              &twoUpgrades,
	"fallback without a quorum":                              &changeStartsWithoutQuorum,
	"correction waits for the member":                        &badSettingIsUndone,
	"only an exit counts as a failed change":                 &peersAreRejected,
	"correction takes a needed vote":                         &undoNextToStoppedVoter,
	"client gets the lock of an operator":                    &clientNextToStoppedVoter,
	"coordinator removes a voter whose agent responds":       &nodeIsReplaced,
	"copied disk treated as the node's own":                  &diskIsCopied,
	"data of a stopped member archived":                      &etcdIsStoppedByHand,
	"data of other instances ignored":                        &volumesAreExchanged,
	"defragmentation of a full database without the lock":    &databasesAreFull,
	"defragmentation without the lock":                       &keysAreDeleted,
	"defragmentation without room":                           &diskIsSmall,
	"defragmentation never interrupted":                      &voterFailsInDefrag,
	"etcd stopped to defragment one of two voters":           &twoVotersAreDefragmented,
	"lock released as soon as the defragmentation ends":      &keysAreDeleted,
	"detached instances ignored":                             &onlyVoterIsDetached,
	"reboot just after a return":                             new(afterPowerCut(scene{3, withReboots, secondIsUpdated})),
	"client's reboot just after a return":                    new(afterPowerCut(scene{3, withFleetLock, secondIsUpdated})),
	"restart just after a return":                            new(afterPowerCut(settingIsChanged)),
	"defragmentation just after a return":                    new(afterPowerCut(keysAreDeleted)),
	"reboot next to a crash loop":                            &updateNextToCrashLoop,
	"client reboots next to a crash loop":                    &clientNextToCrashLoop,
	"voter leaves next to a crash loop":                      &nodeLeavesNextToCrashLoop,
	"defragmentation next to a crash loop":                   new(nextToCrashLoop(keysAreDeleted)),
	"repair next to a crash loop":                            new(nextToCrashLoop(wrongDataWaits)),
	"leadership moved back and forth":                        &eachLeaderIsSlow,
	"leadership moved without counting":                      &eachLeaderIsSlow,
	"moves without success never stop":                       &eachLeaderIsSlow,
	"leadership moved after a slow moment":                   &slownessPasses,
	"leadership moved within a slow majority":                &majorityIsSlow,
	"leadership moved while a node holds the lock":           &slowLeaderUnderLock,
	"drain not undone":                                       &drainFailsEverywhere,
	"drain forgotten when the agent restarts":                &agentRestartsInDrain,
	"failing drain repeated without a limit":                 &drainKeepsFailing,
	"failed undo ignored":                                    &undoFails,
	"etcd left stopped":                                      &electionsFail,
	"etcd not checked after a restart":                       &voterIgnoresSettings,
	"etcd not checked after its first start":                 &learnerIgnoresSettings,
	"etcd restarted without a plan":                          &electionsFail,
	"etcd started in the middle of its restart":              &majorityHangs,
	"etcd stopped because its unit is unknown":               &unitIsHidden,
	"every fresh start allowed":                              &freshStartIsRequested,
	"healthy voter leaves without the lock":                  &nodeLeaves,
	"hook completed because the voter cannot be removed":     &nodeLeavesNextToHungVoter,
	"hook completed while the lock is unknown":               &nodeIsCutOffAfterItsRemoval,
	"hook completed with the lock":                           &nodeLeaves,
	"hook never completed":                                   &nodeLeaves,
	"hook of a voter abandoned":                              &nodeLeavesNextToHungVoter,
	"hook of a voter completed":                              &nodeLeavesNextToHungVoter,
	"last reboot ignored":                                    &updateFails,
	"last voter leaves as soon as the desired capacity is 0": &groupIsScaledToZero,
	"only copy given up without an operator":                 new(scene{3, func(w *world) { w.cfg.BackupEvery = 0 }, func(w *world, _ []*machine) { w.group.resize(0) }}),
	"late bind mount treated as lost data":                   &bindMountIsLate,
	"mounts not saved":                                       &bindMountIsLate,
	"late volume treated as lost":                            &volumeIsMountedLate,
	"launch hook completed at once":                          &nothingHappens,
	"learner promoted before it has caught up":               &nodeIsReplaced,
	"learners of terminated instances kept":                  &learnerIsTerminated,
	"lock acquired while other voters are unhealthy":         &clientNextToStoppedVoter,
	"links ignored":                                          &leaderLeavesCutFollowers,
	"log ignored after the loss of all nodes":                &allAreLostWithLog,
	"a gap never begins a new range":                         &logHasGap,
	"a missing segment is ignored":                           &logLosesSegment,
	"each backup counts as a base":                           &logHasGap,
	"log left to the first follower":                         &logTakesOver,
	"survivor not compared with the log":                     new(survivorBehindLog(false)),
	"survivor not compared with a damaged log again":         new(survivorBehindLog(true)),
	"lock ignored":                                           &nodeLeaves,
	"lock released after the reboot without a health check":  &etcdFailsAfterReboot,
	"lock released for an operator who has not asked":        &etcdFailsAfterReboot,
	"lock released when the agent restarts":                  &agentRestartsInReboot,
	"lost quorum reported as healthy":                        &majorityIsLost,
	"missing entries not reported":                           &survivorLacksEntries,
	"never reboots":                                          &updateIsInstalled,
	"never recovers":                                         &majorityIsLost,
	"old lock treated as stale":                              &etcdFailsAfterReboot,
	"only the own quota compared":                            &quotaIsRaised,
	"database counts as full above half of the quota":        &mostDataIsLive,
	"turns of other agents ignored":                          &mostDataIsLive,
	"reports in etcd ignored":                                &survivorLacksEntries,
	"other groups ignored":                                   &groupIsReplaced,
	"pause ignored":                                          &updateInPause,
	"pause not compared when the lock is marked":             &pauseRacesWithClient,
	"unreadable pause ignored":                               &updateInUnreadablePause,
	"reboot as the leader":                                   &updateIsInstalled,
	"reboot for an operator who has not asked":               &updateFails,
	"reboot while another member joins":                      &updateWhileNodeJoins,
	"reboot while another member leaves":                     &updateWhileNodeLeaves,
	"reboot while other voters are unhealthy":                &updateNextToStoppedVoter,
	"reboot while voters are missing":                        &updateWhileVotersAreMissing,
	"reboot without the lock":                                &updateIsInstalled,
	"reboots never end":                                      &rebootsNeverEnd,
	"recovery forgotten":                                     &survivorRestartsInRecovery,
	"recovery from the survivor with the lowest instance id": &threeOfFiveAreLost,
	"recovery trusts its own member list":                    &agentMissesReplacements,
	"refused clients keep the lock":                          &clientIsRefusedLater,
	"reported leaders ignored":                               &nothingHappens,
	"revision raised only above the restored data":           &olderBackupIsRestored,
	"revisions in the backup store ignored":                  &clockIsBehindInRestore,
	"shutting down treated as terminated":                    &leaderIsLost,
	"successors overwritten in the backup store":             &allInstancesAreLost,
	"survivors ignored":                                      &threeOfFiveAreLost,
	"unknown treated as healthy":                             &nodeLeavesNextToHungVoter,
	"unresponsive agents treated as terminated":              &nodeIsCutOff,
	"missing tag taken as proof that there is no cluster":    &tagIsDeletedAtZero,
	"order of clusters ignored":                              &tagIsResetAtZero,
	"copied tag trusted":                                     &tagIsCopiedAtZero,
	"data without a quorum not uploaded":                     &groupIsScaledToZeroWithoutQuorum,
	"returned volumes ignored":                               &volumeOfLeaderReturns,
	"versions ignored":                                       &newNodeHasOldEtcd,
	"volumes ignored":                                        &volumeIsRestored,
	"voter stopped because it cannot be removed":             &nodeLeavesNextToHungVoter,
	"voter stopped":                                          &nodeLeavesNextToHungVoter,
	"serving voter of an unhealthy instance removed":         &workingMachineIsUnhealthy,
	"failing voter of a healthy instance removed":            &groupGrowsNextToHungVoter,
	"learner added next to a disputed leader":                &twoCopiesAreWrong,
	"disputed survivor continues":                            &disputedSurvivor,
	"disputed copies in the store ignored":                   &allLostInDispute,
	"wrong member makes backups":                             &followerIsWrong,
	"newest log wins although it is wrong":                   &wrongSurvivorHasNewestLog,
	"member that the alarm names removed":                    &alarmNamesIntactFollower,
	"disputed member repairs itself":                         &twoCopiesAreWrong,
	"repair without the permission":                          &followerIsWrong,
	"right voter leaves next to a wrong one":                 &rightVoterLeaves,
	"first sight of a difference counts":                     &hashIsFalseOnce,
	"alarm ended although the data differs":                  &alarmNamesIntactFollower,
	"voter leaves without a comparison":                      &nodeLeaves,
	"repair while voters are missing":                        &twoOfFiveAreWrong,
	"copy of the leader's data counts as a witness":          &wrongLeaderSendsSnapshot,
	"disputed voter without an agent removed at once":        &rightCopyLosesAgent,
	"reboot without a comparison":                            &updateIsInstalled,
	"repairs without a limit":                                &diskStaysBad,
	"never repairs":                                          &wrongDataWaits,
	"alarm never ended":                                      &alarmIsFalse,
	"volumes of lost members ignored":                        &twoAheadAreLost,
	"volumes end with their instances":                       &twoAheadAreLost,
	"volumes never deleted":                                  &twoAheadAreLost,
	"unread volume deleted":                                  &volumesAreGivenUp,
	"no warning for a volume that stays":                     &volumesAreGivenUp,
	"wrong start forgotten":                                  &voterIgnoresSettings,
}

// In a scene, the seed chooses only the delays, so few seeds are enough. A broken policy without a
// scene needs a seed whose random faults reach its mistake.
const (
	sceneSeeds  = 20
	randomSeeds = 300
)

// control names a run of the real policy. The scene is nil for random faults.
type control struct {
	scene                                         *scene
	seed                                          uint64
	recover, restore, static, owner, tls, volumes bool
}

// controls runs each control once, because many broken policies share a scene.
type controls struct {
	mu      sync.Mutex
	results map[control]func() Result
}

func (all *controls) of(c control, run func(Options) Result) Result {
	all.mu.Lock()
	if all.results[c] == nil {
		all.results[c] = sync.OnceValue(func() Result {
			o := Options{Seed: c.seed, Recover: c.recover, Restore: c.restore, Static: c.static, Owner: c.owner, TLS: c.tls, Volumes: c.volumes}
			return Result{Violations: run(o).Violations} // without the large transcript
		})
	}
	result := all.results[c]
	all.mu.Unlock()
	return result()
}

// TestVariants checks that each broken policy violates the intended invariant. Under the same
// faults, the real policy must violate neither that invariant nor safety.
func TestVariants(t *testing.T) {
	t.Parallel()
	controls := controls{results: map[control]func() Result{}}
	for _, v := range Variants() {
		t.Run(v.Name, func(t *testing.T) {
			t.Parallel()
			run, n := Run, uint64(randomSeeds)
			name, _, _ := strings.Cut(v.Name, ",")
			if s, ok := caughtIn[name]; ok {
				run, n = func(o Options) Result { return s.run(o).result() }, sceneSeeds
			}
			intended := func(x Violation) bool { return x.Invariant == v.Invariant }
			others := map[Invariant]int{}
			for seed := range n {
				r := run(Options{Seed: seed, Variant: &v})
				if i := slices.IndexFunc(r.Violations, intended); i >= 0 {
					t.Logf("seed %d: %s", seed, r.Violations[i])
					intact := controls.of(control{caughtIn[name], seed, v.Recover, v.Restore, v.Static, v.Owner, v.TLS, v.Volumes}, run)
					if violates(intact, Safety) || slices.ContainsFunc(intact.Violations, intended) {
						t.Errorf("seed %d: the real policy also violates invariants: %v", seed, intact.Violations)
					}
					return
				}
				for _, x := range r.Violations {
					others[x.Invariant]++
				}
			}
			t.Errorf("the broken policy violated %s on none of %d seeds; it violated other invariants: %v", v.Invariant, n, others)
		})
	}
}
