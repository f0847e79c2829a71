// Package backup stores snapshots of etcd in an S3 bucket or in a directory, and reads them back.
//
// The files of a store are:
//
//	snapshots/<cluster id>/<revision>-<random>.db     a snapshot, or an earlier release's note next to one of the next three
//	snapshots/<cluster id>/<revision>-<random>.db.zst a compressed snapshot
//	snapshots/<cluster id>/<revision>-<random>.db.age, .db.zst.age
//	                                                  an encrypted snapshot, see encrypt.go
//	snapshots/<cluster id>/<revision>-<random>.json   its description, written last
//	snapshots/<cluster id>/<revision>-<random>.confirmed
//	                                                  a later comparison has confirmed its data
//	snapshots/<cluster id>/<revision>-<random>.failed a test could not restore it
//	final/<cluster id>/...                            the last snapshots of nodes whose
//	                                                  data ends with their instance, and disputed copies
//	final/<cluster id>/break-<number>.json            the data went back; names the files from before
//	final/<cluster id>/break-<number>.settled         an operator has decided about that break
//	clusters/<cluster id>.json                        the cluster's name and group, and when and at which
//	                                                  revision it started
//	clusters/<cluster id>.announced                   a node began to restore a backup as this cluster
//	clusters/<cluster id>/origin.json                 the revision of the data with which it began
//	clusters/<cluster id>/end-<member id>.json        after its replacement: where a member's log ends
//	successors/<cluster id>                           after the loss of this cluster: the new
//	                                                  cluster that continues with its data
//	log/<cluster id>/<range>/...                      segments of etcd's log, see log_segment.go
//	restore-tests/<cluster name>.json                 the result of the last test of a restore
//	store-id                                          only on the disk of a node, see [Store.ID]
//
// The buckets of earlier releases have a lifecycle rule that deletes old files in snapshots/, but
// none in the other directories.
//
// A snapshot without its description is ignored, because its upload may be incomplete. The package
// never overwrites a snapshot. It replaces a description only if etcd runs again after the final
// snapshot, or to change its [Mark]. Only [Store.Prune] deletes snapshots, and in final/ only for a [PlainPlan].
//
// In a directory on a local disk, snapshots and segments stop at a reserve (room.go).
//
// # S3
//
// Each request transfers at most 8 MiB, and is repeated after an error. So a snapshot needs little
// memory and no space on the disk.
//
// Credentials, region, endpoint, proxy and CA bundle come from the configuration of AWS's SDK. To
// use another S3 server, set AWS_ENDPOINT_URL_S3.
package backup
