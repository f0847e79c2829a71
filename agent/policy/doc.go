// Package policy has all rules by which quorumd decides what to do, as pure functions.
//
// [Next] reads one [View], which has all observations with their times. It returns one [Decision],
// which has at most one action, the tasks that must run, and a reason from every concern. It
// performs no I/O, reads no clock, uses no randomness and does not change its inputs. So the same
// inputs give the same decision in the agent and in the simulator (package agent/sim).
//
// The rules:
//
//   - A member whose state is unknown is never considered healthy.
//   - If no member responds, the cluster can still exist. So the nodes replace it only after they
//     have proven that its quorum is permanently lost.
//   - Each agent runs only one action at a time. Before the next action, it reads everything again
//     that the previous action may have changed.
//   - A healthy voter is removed only when its instance terminates. The agent on that instance
//     removes the voter, and must hold the lock. The agent does not need the lock if etcd refuses
//     writes, if it has waited for the lock for 15 minutes (lifecycle.lock_timeout), or if the
//     instance ends soon.
//   - If the agent of a terminating instance does not respond, the coordinator removes the voter
//     before the terminate hook expires. The coordinator is the agent that maintains the cluster,
//     usually the agent on the leader's node.
//   - If a voter does not serve, the coordinator removes it only after EC2 has terminated its
//     instance. The agent on the voter's instance can remove it earlier, for example if the voter's
//     data is lost.
//   - After each removal, the healthy voters must be a quorum of all voters that remain.
//   - The last voter leaves only if the group is scaled to zero or deleted.
//   - Before a node goes down, it marks its lock as in progress. From then on, the lock never
//     expires.
//   - If the lock is free, but a node cannot use it, for example because another voter is
//     unhealthy, the node leaves the lock's queue. Then the nodes behind it can acquire the lock.
//   - The machine of a member reboots only under the lock, and only if every other voter is
//     healthy, no voter is missing, and no member joins or leaves. Clusters of one or two voters
//     also need the setting reboot.allow_small_clusters.
//
// Reboots in detail:
//
//   - After the node has reserved the lock, it checks again whether the rules allow the reboot.
//     Then it marks the lock as in progress, checks once more, and reboots.
//   - The node releases the lock when it has a new boot id and is healthy.
//   - If the reboot does not happen, for example because logind refuses it, the node tries again.
//   - If the rules no longer allow the reboot, the node releases the lock. An earlier request to
//     reboot can still take effect. So the node first waits until that request is a minute old, and
//     until logind reports that no shutdown is in progress.
//   - A release of the lock that timed out can still take effect later. So before the reboot, the
//     node marks the lock again, which gives the lock a new revision. The late release then fails,
//     because it is valid only for the old revision.
//   - A reboot that an operator requests does not wait for a reboot window or for logged-in users.
//     All other rules apply.
//   - If EC2 has scheduled a reboot, the node only warns, because an earlier reboot does not cancel
//     that event.
//
// The clocks of two machines are never compared. Every time in a View is from this machine's clock,
// except the deadlines that AWS sets.
package policy
