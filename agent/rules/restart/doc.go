// Package restart applies a change of etcd, such as a new version, a setting or a CA, to a running cluster.
//
//   - quorumd restart stores one request for each member in etcd. Each agent restarts only its own member,
//     with the steps and the conditions of package lock. The leader is last (restart.go).
//   - The node keeps the lock until its member has served for some seconds, with all its links (after.go).
//   - A node stores its failure before it releases the lock. No request is carried out next to a failed one.
//   - A restart whose slot ends without a result has failed, for example because its node leaves, or because an
//     operator deletes the key. So has a restart whose member is replaced before the result (unproven.go).
//   - No restart, reboot or lock for an operator begins if the next start of etcd cannot work (unsafe.go).
//   - If etcd does not start with a change, or runs and does not work (suspect.go), the agent starts it as it has
//     last served (fallback.go).
//   - A member that does not work with a change gets the next one without a request (correct.go).
//   - Neither needs the lock, but neither takes a vote that the cluster needs (vote.go).
//
// # Rounds of TLS
//
// The package also decides when a member takes the next [model.TLSStage]. The member then restarts as for any other change.
//
//   - A round needs the same goal on all nodes, and no member that lags behind. On the way to TLS, it also needs a
//     new connection from each member's node to each other one (rounds.go).
//   - The member list follows the scheme that etcd speaks. So one rule completes a round, a fallback, and an
//     operator's own restart. No cluster rests at TLSLoaded, so the agents request the round that leaves it (rounds_steps.go).
//   - A new member joins at a stage that works with all others, or not at all (rounds_join.go).
//   - With the goal TLSOnly, no peer URL becomes http. A member that has served at that stage leaves it only by a round.
//     Otherwise it starts with it, or stays down (closed.go).
package restart
