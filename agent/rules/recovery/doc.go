// Package recovery continues with the newest data if the quorum is permanently lost. The result is
// always a new cluster with a new id.
//
// With survivors, that is, nodes that still have the data (see [Decide]):
//
//  1. loss.go proves that too few voters can ever return. A cluster that does not respond can still
//     exist, so this needs EC2's state terminated, or an operator who abandons the instance
//     (abandon.go).
//  2. permission.go checks that the setting recover.survivors or an operator allows the recovery.
//  3. survivor_data.go stops etcd on all survivors, and continues with the newest log. The volume of a
//     terminated member takes part, too (returned_volume.go).
//  4. If the node with the newest log is lost, the others begin again. That needs an operator if its
//     cluster can have served (lost_successor.go).
//
// With data volumes, new nodes fetch the logs of the lost members, also if no survivor is left (fetch.go). Step 3 then
// waits until the disks that were read include a quorum of the voters (enough_disks.go), or until no volume is left
// unread (unread_volumes.go). If the node with the newest log is lost just after it has changed the group's tag, a new
// node sets the tag back (unstarted_successor.go).
//
// Without survivors and volumes:
//
//  1. restore_choice.go decides which backup is restored. It follows the clusters in the backup store
//     to the last one that has started, and takes the newest backup there. By default, only a final
//     backup is restored without an operator. The stored log continues the backup. If a replay cannot reach
//     its end, only an operator gives up the rest (stored_log.go).
//  2. restore.go proves that no voter is left, and reserves the restore for one node. It shares the
//     rule of the package restorerules with the command quorumd restore.
//
// In both cases, the backup store records the new cluster (order.go), and the group's tag names it,
// before its etcd starts. Each step is saved before it begins, so a crash does not end the recovery.
// build.go gives the new cluster the revisions above which it must begin, and decides whether the
// locks stay.
//
// fresh_start.go handles quorumd bootstrap --fresh, with which an operator gives up the old data.
package recovery
