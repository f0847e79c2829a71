package etcd

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

func TestBufferOfSnapshotMessage(t *testing.T) {
	size := proto.Size(&pb.SnapshotResponse{RemainingBytes: 1 << 30, Blob: make([]byte, 32<<10)})
	if have := cap(*mem.DefaultBufferPool().Get(size)); have > 2*size {
		t.Errorf("gRPC clears %d bytes for a message of %d bytes, want at most twice its size", have, size)
	}
}
