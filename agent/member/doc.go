// Package member operates the etcd member on this node. It carries out what the agent has decided,
// and decides nothing itself.
//
//   - [Unit] writes etcd's settings, and starts and stops etcd through systemd.
//   - [Dirs] finds etcd's directories, and [Storage] reads and archives their data.
//   - [Backups] uploads snapshots of the member, [LogUploader] uploads its log, and [RoomKeeper] deletes both
//     near etcd's reserve. They read etcd and the store, and ask package backuprules what is due.
//   - [Defragmenter] stops etcd to defragment its database.
//   - [Successor] builds a new cluster from the member's data or from a backup.
//   - [CertSets] has the certificates for the connections to members and agents.
package member
