// Package backuprules decides when the agent uploads a snapshot, when the stored log begins a new range, and
// what a range needs. It uses no I/O, clock or randomness. Package upload reads etcd and the store, asks these
// rules, and writes. The simulator asks the same rules, except those about single entries, turns, marked or unreadable
// backups, and the pauses between checks and between attempts to make room.
//
// Which node uploads is a decision of the package maintain. The rules here run on that node.
// They depend on what is in the store, so a node that takes over continues the work of the last one.
//
// # Snapshots (snapshot.go)
//
// The newest backup of any node decides when the next one is due ([Predecessor], [IsDue]):
//
//   - at once, if there is none, if its time is in the future, or if it is marked and the next one would not be;
//   - after one interval, if the keys or the users have changed ([Backup.Unchanged]);
//   - after a day in any case.
//
// If the newest backup cannot be read, the agent uploads one snapshot in each interval ([IsDueUnread]). The
// [Purpose] of a snapshot decides whether it may use etcd's reserve, and whether wrong data prevents it.
//
// Agents with different stores take their snapshots one after the other ([NextTurn], turn.go).
//
// # Ranges of the log (range.go)
//
// A [Range] is a part of the log without a gap. An agent continues the newest range, unless it has a [Cause] for
// a new one. It finds some causes in the store ([AtStart]), and others only when an upload fails
// ([Gap.AfterFailure]). A gap is a cause only after [GapWait], because another member can still have the missing
// entry, and no moment between two ranges can be restored.
//
// The log alone restores nothing. So each range needs a base, a snapshot with which a replay can begin
// ([Range.IsBase]). An agent that begins or takes over a range without one uploads a snapshot, and reports
// the writes as saved only after that. A recovery uses the range that adds the most to its snapshot ([Range.Extends]).
//
// # Checks of the store (check.go)
//
// The agent that uploads the log lists the store in each [CheckEvery]. The names show whether the range has a base, and
// a [Chain] of them shows each [Hole]. The agent reports writes as saved only while that [Stock] can restore them. If two
// checks in a row miss a file ([Watch]), it begins a new range, as often as [Renewals] allows. While it uploads nothing,
// it checks less often ([Rest]). With or without the log, the agent that makes the snapshots also looks for the newest one
// ([SnapshotCheckEvery]). A file that is cut or archived counts as missing.
//
// # Segments (segment.go)
//
// A replay can confirm entries only up to a mark. So the agent sends a mark after new writes, and uploads a
// segment when it reads that mark ([Tail]). A cluster without writes causes no upload.
//
// # Room on etcd's disk (room.go)
//
// model.Disk says what fits next to etcd's reserve. [MakesRoom] says when the agent deletes for it, and
// [Replacement] when it may try to replace the log with a snapshot.
//
// # Breaks in the data (breaks.go, witness.go)
//
// The package also has the rules with which a node sees that its cluster's data went back under the same id, and
// with which it merges the reports of such breaks. The agent and the simulator share them.
//
// # The end of a cluster (end.go, notes.go)
//
// The package also says where a replaced cluster has ended, and what the nodes of its successor tell each other
// about that. It uses no I/O.
//
// The point at which a successor continues proves no end. A restore can go back to an earlier moment, and the lost
// members can have acknowledged writes that a survivor never got.
package backuprules
