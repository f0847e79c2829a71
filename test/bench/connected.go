//go:build linux

package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// startConnectedWriter starts a writer that knows only one DNS name of the cluster, as kube-apiserver
// does. It has one connection, at first to the member on host h. When that connection ends, the
// writer tries the addresses of all members in random order, including that of h.
func startConnectedWriter(ctx context.Context, f *processhosts.Fleet, h *processhosts.Host, prefix string, timeout time.Duration) (*fleetcheck.Writer, error) {
	all := f.Endpoints()
	var connected atomic.Bool
	dial := func(ctx context.Context, _ string) (conn net.Conn, err error) {
		for _, i := range rand.Perm(len(all)) {
			url := all[i]
			if !connected.Load() {
				url = h.ClientURL()
			}
			if conn, err = new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(url, "http://")); err == nil {
				connected.Store(true)
				break
			}
		}
		return conn, err
	}
	w := fleetcheck.StartWriter(fleetcheck.WriterConfig{Prefix: prefix, Pause: writePause, Timeout: timeout,
		Endpoints: func() []string { return []string{"http://etcd.invalid:2379"} },
		Client: func(name ...string) (*clientv3.Client, error) {
			return clientv3.New(clientv3.Config{Endpoints: name, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)}})
		}})
	err := fleetcheck.Until(ctx, writePause, "the first write through "+h.ID, func(context.Context) error {
		if w.Acked() == 0 {
			return errors.New("no write is acknowledged")
		}
		return nil
	})
	if err != nil {
		w.Stop()
	}
	return w, err
}

// measureConnected measures how long a client waits for a write while the node of its member leaves.
// It alternates between the leader's node and another node.
func measureConnected(ctx context.Context, b *bench) (err error) {
	f, err := b.launch(ctx, 3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	var waits, failed []float64
	for i := range b.samples {
		id, err := b.scaleToFour(ctx, f, i%2 == 0)
		if err != nil {
			return err
		}
		w, err := startConnectedWriter(ctx, f, f.Host(id), id+"/", writeTimeout)
		if err != nil {
			return err
		}
		wait, err := longestWait(ctx, w, func() error { _, err := leaveOnce(ctx, f, id); return err })
		if err = errors.Join(err, b.checkWrites(ctx, f.Endpoints(), w)); err != nil {
			return err
		}
		b.say("connected: sample %d of %d: longest write %s, %d failed", i+1, b.samples, wait, w.Failed())
		waits, failed = append(waits, milliseconds(wait)), append(failed, float64(w.Failed()))
	}
	b.add("connected", "longest write of a client whose member leaves", "ms", waits).atMost(100)
	b.add("connected", "failed writes of that client", "writes", failed)
	return nil
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
