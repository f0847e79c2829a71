// Package authtoken sends requests to etcd with a given token. etcd's own client would replace a
// token that etcd refuses.
package authtoken

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"
)

// With returns a context whose requests contain the token.
func With(ctx context.Context, token string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
}

// Read reads a key with the token, and gives up after limit. The request has no deadline, because
// etcd refuses each token when the deadline has passed.
func Read(c *clientv3.Client, token string, limit time.Duration) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer time.AfterFunc(limit, cancel).Stop()
	_, err := etcdserverpb.NewKVClient(c.ActiveConnection()).Range(With(ctx, token), &etcdserverpb.RangeRequest{Key: []byte("key")})
	return rpctypes.Error(err)
}
