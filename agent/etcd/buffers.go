package etcd

import (
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/mem"
)

// etcd sends a snapshot in messages of a little more than 32 KiB. gRPC's default pool has no size
// between 32 KiB and 1 MiB, so it would clear 1 MiB for each message. That would be a seventh of a
// backup's CPU time. The codec uses only the default pool, which must be set before main begins.
func init() {
	experimental.SetDefaultBufferPool(mem.NewTieredBufferPool(256, 4<<10, 16<<10, 32<<10, 64<<10, 1<<20))
}
