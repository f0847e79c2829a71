package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/trial/mailbox"
)

// application uses etcd as docs/clients.md advises: through the DNS name, and with a certificate from a node.
type application struct {
	mu      sync.Mutex
	etcd    *clientv3.Client
	writer  *fleetcheck.Writer
	checked time.Time
}

func (a *application) start(ctx context.Context, all *nodes, node, endpoint string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	pair, err := all.runOn(ctx, node, "quorumd certificate trial --write-ca /run/trial-ca.pem")
	if err != nil {
		return err
	}
	ca, err := all.runOn(ctx, node, "cat /run/trial-ca.pem")
	if err != nil {
		return err
	}
	certificate, err := tls.X509KeyPair([]byte(pair), []byte(pair))
	if err != nil {
		return fmt.Errorf("read the output of quorumd certificate: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca)) // without a CA, each connection fails with a clear error
	// gRPC would wait up to two minutes after an outage, which would count as a stall of the cluster.
	soon := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 20 * time.Second}
	soon.Backoff.MaxDelay = 3 * time.Second
	a.etcd, err = clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint}, TLS: &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: roots},
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second,
		DialOptions: []grpc.DialOption{grpc.WithConnectParams(soon)}, Logger: zap.NewNop(),
	})
	if err != nil {
		return err
	}
	a.writer = fleetcheck.StartWriter(fleetcheck.WriterConfig{
		Endpoints: func() []string { return []string{endpoint} },
		Client:    func(...string) (*clientv3.Client, error) { return a.etcd, nil },
	})
	return nil
}

func (a *application) check(ctx context.Context) (reply mailbox.Reply, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.writer == nil {
		return reply, errors.New("the client has not begun to write")
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	before := a.writer.Acked()
	err = fleetcheck.Until(ctx, 100*time.Millisecond, "a write to "+a.etcd.Endpoints()[0], func(ctx context.Context) error {
		if a.writer.Acked() > before {
			return nil
		}
		// Only a call that does not wait for a connection says why there is none.
		_, err := etcdserverpb.NewMaintenanceClient(a.etcd.ActiveConnection()).Status(ctx, &etcdserverpb.StatusRequest{})
		return errors.Join(errors.New("none is acknowledged"), err)
	})
	if err != nil {
		return reply, err
	}
	var lost *fleetcheck.LostError
	if err := a.writer.Check(ctx, a.etcd); errors.As(err, &lost) {
		reply.Lost = lost.Error()
	} else if err != nil {
		return reply, err
	}
	now := time.Now()
	reply.Acknowledged, reply.Stall, a.checked = a.writer.Acked(), a.writer.Stall(a.checked, now), now
	return reply, nil
}
