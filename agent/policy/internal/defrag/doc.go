// Package defrag decides when this node's member is defragmented.
//
//   - defrag.go: A member does not serve while it is defragmented. So this is a disruption like a
//     reboot, and needs the lock.
//   - offline.go: If the cluster can spare the member, the agent stops etcd for that time, so that
//     its clients move to other members. It starts etcd early if the cluster needs the member.
//   - full.go: If a database is full, no node can acquire the lock. The members are then defragmented
//     in a fixed order, one after the other, and the agents end the alarm.
package defrag
