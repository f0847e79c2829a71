// Package sim runs a whole auto scaling group of quorumd nodes in one goroutine and in virtual
// time. The nodes use the agent's real policy (package agent/rules). The seed decides which faults
// happen.
//
// The same seed always gives the same run. Replay a failing seed alone, with its whole transcript:
//
//	make replay FLAGS='-seed 4711'
//
// # What is modelled
//
// The world (world.go) consists of machines (machine.go), an auto scaling group (group.go) and etcd
// clusters (cluster.go, process.go). A machine's disk (disk.go) survives reboots. It can be lost,
// mounted late or restored from a snapshot. The group launches and terminates instances, and its
// hooks expire. EC2 shows changes late. The simulated etcd has only the features on which the
// agents' decisions depend, such as voters, learners, elections, log indices, the lock (lock.go)
// and versions (versions.go).
//
// A unit can keep the agent's settings from etcd, which then serves a cluster of its own until the
// agent stops it (wrong_etcd.go).
//
// Reboots (reboot.go) depend on updates, logged-in users, scripts, units and logind. Sometimes
// logind refuses or ignores a reboot. On some seeds, a FleetLock client reboots the machines. This
// client also makes mistakes. For example, it requests the lock for the next update before it has
// released the lock of the last reboot.
//
// Each etcd reports to which members it has a connection, which partitions and cut links end (links.go).
//
// Operators pause and resume reboots, and reboot a node whose lock they hold (pause.go).
//
// On half of the seeds, the scripts before a reboot drain the machine, until other scripts undo that (drain.go).
// On half of them, an etcd sometimes crashes again and again (crashes.go).
//
// On a third of the seeds, disks are slow: for long, for a moment, in turn, most of them, or that of each leader
// (slow.go). The agents then publish the times of their syncs through the real package vitals (vitals.go), and
// check_slow.go judges each move of the leadership that only slowness explains.
//
// On a third of the seeds without Options.Recover, Restore and Owner, an operator changes etcd's settings, often for
// the worse, and cancels, undoes, corrects and repeats that (change_operator.go). After the faults, the operator only
// follows the advice, and check_change.go requires that each member serves again.
//
// With Options.Recover, the members that remain after a loss of the quorum recover the cluster
// (recovery.go). Such runs lose the quorum in one of two ways: EC2 terminates most instances at
// once, or the group replaces all members except one, while that one is cut off from the others.
//
// With Options.Restore, EC2 terminates all instances at the end, and operators restore snapshots on
// new instances (snapshot.go).
//
// Each restored or recovered cluster must begin above the revisions of all earlier ones, whatever the
// clocks show (revision.go).
//
// In all modes, other tools delete the group's tag, reset it to an earlier value, or copy it from
// another group, at any moment (tags.go). Volumes return in new instances, and groups go to zero
// without a quorum (last_data.go).
//
// With Options.Volumes, etcd's data is on volumes that outlive their instances (volumes.go, volume_agent.go). EC2 shows
// them late. They get stuck, unreadable or destroyed, calls are denied, and a second loss hits the recovery
// (volume_faults.go). An operator runs quorumd recover only if the status advises it. check_volumes.go judges by what
// the disks have. No log has an entry that
// is not committed, so all logs have the same term.
//
// With Options.Static, there is no AWS (static.go). The agents adopt a running cluster, or the machines
// begin empty. An operator runs quorumd bootstrap --fresh at any time, also on two nodes at once, and
// while agents crash (static_bootstrap.go, check_bootstrap.go). Machines are off for days, or are replaced under their names. DNS fails or is wrong, and the lists differ
// (static_faults.go). An operator restores snapshots, also while a majority of the old cluster is off
// (static_operator.go). check_static.go has the additional invariants. The simulator imitates the
// adapter of this platform and the command quorumd restore, which have their own tests. It calls the
// command's real rule for whether the old cluster can return (static_restore.go).
//
// With Options.TLS, an operator turns TLS on and off, and also skips, cancels, repeats and undoes steps (tls_operator.go).
// Only the scenes of tls_closed_test.go give a closed member an old unit.
//
// With Options.Owner, another program starts etcd on these machines, and changes its members (owner.go).
//
// A group can keep an unhealthy instance until its replacement is in service. During the outage of a
// zone, EC2 answers only for the ids of instances in other zones (outage.go).
//
// Databases fill up with history or with live data. Operators then compact, delete keys or raise the
// quota, and leave the rest to the agents (full.go).
//
// Each disk has a size. etcd's data and its archives take space, and etcd ends when none is left (space.go). On
// some seeds, the disks are small, backups and the log are on them, and another program fills them. The agents
// then write and delete by the real rule for etcd's reserve (space_agent.go).
//
// On half of the seeds, the data of members goes wrong (data_faults.go). New members, backups and
// recoveries inherit the copy of their source, and etcd raises its alarm CORRUPT (copies.go). Comparisons
// take time, miss members, and meet compactions and false hashes (compare.go). The repair is automatic on
// half of the seeds, and an operator follows the advice of quorumd status (data_operator.go). The checks
// (check_data.go) use the true copies, and the results and reports that each agent has received
// (evidence.go, standing.go). The world also knows which member has received the leader's database since all voters
// last agreed, and which must be a witness (origins.go). So check_repair.go sees the loss of the last right copy
// whatever the agents knew.
// With Options.DenseData, the data goes wrong on each seed, and five times as often. The tests use that on the odd seeds.
//
// The real rules (package backuprules) decide when a backup is due (backups.go). In half of the worlds with
// backups, the agents also upload the log, and the same package decides when a range begins and whether it needs a
// base (stored_log.go). A member that takes over can lack the next entry, and some segments are damaged. Others
// disappear, and the agents then find them missing, with one check for each upload (stored_log_check.go). The
// simulated store has no single entries, no marked or unreadable backups, and no two clusters with one id, and no
// agent pauses between its attempts to make room. Only the tests of backuprules and member reach these rules.
//
// With Options.Follow, some faults do not end alone (lasting_faults.go). After the faults, one operator replaces
// all others, and only follows the advice of quorumd status (follow.go, follow_steps.go).
//
// Each machine also has an agent. Its main loop is quorumd's real code (package agent/daemon/core). The
// simulator replaces the code that observes (observe.go), acts (act.go, act_effects.go) and runs tasks (tasks.go).
// The agent can crash between any two steps.
//
// The simulator skips polls that would read nothing new (poller.go). So a day of virtual time takes
// a few thousand decisions, not millions.
//
// # Random numbers
//
// Each scheduled fault draws from a stream of its own, and so do the delays of each machine
// (random.go). So a change of the policy does not change which faults happen, or when. It still
// changes what they hit, so a seed is no regression test. Turn each bug into a named scenario that
// fails without the fix, as in leave_test.go.
//
// # What is checked
//
// [Checker] receives events and checks them against the rules. Each rule is an [Invariant], and has
// a [Class]. One violation of safety ends the run and fails the test. A violation of progress fails
// a named scenario. It also fails a random seed, unless stalls_test.go lists that seed with its cause.
// The tests of random seeds print the counts of both classes.
//
// The checks judge by the world (truth.go). No label, state or claim of an agent excuses a step, and
// neither the checker nor the simulated etcd calls a function of package rules. TestChecksTrustOnlyTheWorld
// follows each value on which a check depends. check_reads_test.go lists what a check may read of an agent,
// such as a saved vote for a recovery. An agent decides on old observations, and its actions take effect late.
// So a check asks whether a condition was true at some time between the two (check_history.go).
//
// [OneDisrupted] judges each step that takes a running voter away by its outcome for the quorum
// (check_disruption.go). The tests of random seeds print how many removals it has judged. With 200 removals or
// more, they fail below nine of ten.
//
// On half of the seeds, a fault sometimes hides one fact from an agent (hide.go). The same checks
// then judge what the agent does. audit.go checks a sample of the calls of rules.Next for changed
// inputs and wrong timers. In real_test.go three real agents (package agent) run in this world.
//
// [Variants] are policies that are broken on purpose. Some of them lie about their reason
// (variant_lies.go). Each of them names the invariant that it must violate, and TestVariants checks
// that it does.
//
// # How to extend it
//
//   - An invariant: declare a constant of the type [Invariant], and call Checker.fail in the check
//     method of an [Event]. It is a safety invariant unless class.go lists it. TestInvariantsCanFail
//     requires a broken policy that violates it.
//   - A fault: add it to a list such as faults, and draw its random numbers with world.between,
//     world.chance and pick. End it in world.heal at the latest.
//   - A scenario for one rule: write a story (story_test.go). It names a policy without the rule, and
//     fails unless that policy fails it.
//   - A broken policy: add it to [Variants], and name its scene (scenes_test.go) in caughtIn
//     (variant_test.go). Without a scene, TestVariants searches 300 seeds.
//
// If a safety check fails, first assume that the policy is wrong. A change that relaxes a safety
// check or removes a fault needs a second reader. List a removed fault below.
//
// # Assumptions
//
// The world never causes these faults. `make docs` copies the list to docs/design.md.
//
//   - An instance boots from a copy of a member's disk that no agent has used yet (group.nextDisk).
//     Nothing on that disk names its machine, so the copy looks like a volume that an operator has
//     moved. If the original member is down, the agent adopts the copy.
//   - Another tool changes the group's tag, or deletes the last group with the tag, while a voter's
//     role cannot write the tag quorumd:member (world.changeTag). The group's tag is then the only
//     place that names this voter.
//   - A bind mount is late before the agent has saved the mount point (machine.dataDir).
//   - An agent crashes just after it has started a member's etcd that ignores its settings
//     (wrongUnits). The next agent does not check that etcd.
//   - A snapshot is restored under the cluster's old id while a lock is in progress
//     (world.restoreLock). No agent can prevent the holder's reboot.
//   - A volume returns in an instance whose etcd is too old for its data (group.returnedDisk). That
//     etcd would refuse to start until an operator installs a newer one.
//   - A release of the lock takes effect more than a minute after its agent has ended (world.maxDelay).
//     After a reboot, the next agent could then restart a hung etcd without the lock.
//   - A fault happens while an operator installs the agents on an existing cluster (existing.go).
//   - A member with wrong data shows another state of the lock or of the member list (copies.go). The
//     agents avoid such a member only after a comparison has found it.
//   - A member reports a false hash twice (dataFaults). The two hashes would confirm each other.
//   - On the platform static, two machines with one name run at the same time, or a virtual machine
//     is reset to a snapshot (static_faults.go). The manual forbids both.
//   - An empty cluster starts on the platform static while a clock can be behind the revision of an
//     earlier cluster (world.clockMayBeBehind). Only a backup store could then show that revision.
package sim
