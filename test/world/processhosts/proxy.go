//go:build linux

package processhosts

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/quorumd/quorumd/test/kit/ports"
)

// proxy forwards the connections from clients to one host's etcd. It calls Config.Answered before a
// client gets a response. The proxy listens on etcd's usual client port, and etcd listens on
// another port.
type proxy struct {
	fleet  *Fleet
	ln     net.Listener
	server *grpc.Server
	to     *grpc.ClientConn
	served chan struct{}
}

func (f *Fleet) newProxy(h *Host) (*proxy, error) {
	ln, err := net.Listen("tcp", netip.AddrPortFrom(h.Addr, uint16(f.ports.client)).String())
	if err != nil {
		return nil, err
	}
	soon := grpc.ConnectParams{MinConnectTimeout: time.Second,
		Backoff: backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1.2, MaxDelay: 200 * time.Millisecond}}
	to, err := grpc.NewClient("passthrough:///"+netip.AddrPortFrom(h.Addr, uint16(f.ports.etcdClient)).String(),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithConnectParams(soon),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(bytesCodec{}), grpc.MaxCallRecvMsgSize(64<<20)))
	if err != nil {
		return nil, errors.Join(err, ports.Free(ln))
	}
	p := &proxy{fleet: f, ln: ln, to: to, served: make(chan struct{})}
	p.server = grpc.NewServer(grpc.ForceServerCodec(bytesCodec{}), grpc.UnknownServiceHandler(p.forward), grpc.MaxRecvMsgSize(64<<20))
	go func() {
		defer close(p.served)
		_ = p.server.Serve(ln) // close ends the server
	}()
	return p, nil
}

// close closes the listener and all connections.
func (p *proxy) close() {
	_ = ports.Free(p.ln) // if the port is still in use, the next Listen returns an error
	p.server.Stop()
	p.to.Close()
	<-p.served
}

// forward forwards one call of any method, with its metadata and its status.
func (p *proxy) forward(_ any, in grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(in)
	ctx, cancel := context.WithCancel(in.Context())
	defer cancel()
	if md, ok := metadata.FromIncomingContext(ctx); ok {
		ctx = metadata.NewOutgoingContext(ctx, md.Copy())
	}
	both := &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}
	out, err := p.to.NewStream(ctx, both, method)
	if err != nil {
		return err
	}
	request := make(chan []byte, 1)
	go func() { // this goroutine ends with the stream, because RecvMsg then fails
		for n := 0; ; n++ {
			var m []byte
			if err := in.RecvMsg(&m); err != nil {
				_ = out.CloseSend()
				return
			}
			if n == 0 {
				request <- m
			}
			if out.SendMsg(m) != nil {
				return // out.RecvMsg returns the cause
			}
		}
	}()
	for n := 0; ; n++ {
		var m []byte
		switch err := out.RecvMsg(&m); {
		case errors.Is(err, io.EOF):
			in.SetTrailer(out.Trailer())
			return nil
		case err != nil:
			in.SetTrailer(out.Trailer())
			return err
		}
		if n == 0 {
			if !p.callAnswered(in.Context(), method, request) {
				return status.Error(codes.Unavailable, "the response was dropped")
			}
		}
		if err := in.SendMsg(m); err != nil {
			return err
		}
	}
}

// callAnswered calls Config.Answered for a call to etcd. It returns false if the client must not
// get the response. The channel request contains the message that the client has sent.
func (p *proxy) callAnswered(ctx context.Context, method string, request <-chan []byte) bool {
	select {
	case message := <-request:
		return p.fleet.cfg.Answered(Answer{Call: method, Request: message, Caller: func() *Host {
			if from, ok := peer.FromContext(ctx); ok {
				return p.fleet.callerAt(from.Addr.String(), from.LocalAddr)
			}
			return nil
		}})
	case <-ctx.Done():
		return false
	}
}

// bytesCodec passes on each message as bytes, without decoding it.
type bytesCodec struct{}

func (bytesCodec) Marshal(v any) ([]byte, error) { return v.([]byte), nil }
func (bytesCodec) Unmarshal(b []byte, v any) error {
	*v.(*[]byte) = append([]byte(nil), b...)
	return nil
}
func (bytesCodec) Name() string { return "proto" }
