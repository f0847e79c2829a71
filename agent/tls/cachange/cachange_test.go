package cachange

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/agent/tls/issuer"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// cluster has members whose etcd, like the real one, reads the CAs only at its start.
type cluster struct {
	t       *testing.T
	members []*member
	apps    []model.ClientCertificate
}

type member struct {
	*Observer
	name        string
	file        issuer.File
	etcd, agent net.Listener
}

func (c *cluster) serve(cfg *tls.Config) net.Listener {
	ln := must(tls.Listen("tcp", "127.0.0.1:0", cfg))
	c.t.Cleanup(func() { ln.Close() })
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			go func(conn net.Conn) {
				defer conn.Close()
				_, _ = io.Copy(io.Discard, conn) // the client reports a failed handshake
			}(conn)
		}
	}()
	return ln
}

func (c *cluster) startEtcd(m *member) {
	current := m.Peer.Server().GetConfigForClient
	loaded := must(current(nil)).ClientCAs
	if m.etcd != nil {
		m.etcd.Close()
	}
	m.etcd = c.serve(&tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		cfg := must(current(hello))
		cfg.ClientCAs = loaded
		return cfg, nil
	}})
}

func (c *cluster) add(name string, from issuer.File) *member {
	dir := c.t.TempDir()
	m := &member{name: name, file: issuer.File(filepath.Join(dir, "store.pem"))}
	cfg := issuer.Config{CAFile: dir + "/ca.pem", ServerFile: dir + "/server.pem", PeerFile: dir + "/peer.pem", Life: time.Hour,
		Address: net.IPv4(127, 0, 0, 1), Store: m.file, Member: func() bool { return true }}
	set := must(certs.New(certs.Files{CA: cfg.CAFile, Cert: cfg.PeerFile, Key: cfg.PeerFile}, nil))
	m.Observer = &Observer{Issuer: issuer.New(cfg), Cluster: c, Nodes: func() []Node { return c.nodes(m) }, Client: set, Peer: set, Log: slog.New(slog.DiscardHandler),
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}}
	c.give(m, from)
	m.agent = c.serve(set.Server())
	c.members = append(c.members, m)
	if err := m.Inherit(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	m.Follow(c.t.Context())
	c.startEtcd(m)
	return m
}

func (c *cluster) give(m *member, from issuer.File) {
	if err := errors.Join(os.WriteFile(string(m.file), must(os.ReadFile(string(from))), 0o600), m.Issuer.Renew(c.t.Context(), time.Now())); err != nil {
		c.t.Fatal(err)
	}
}

func urlOf(ln net.Listener) string { return "https://" + ln.Addr().String() }

func (c *cluster) nodes(self *member) (all []Node) {
	for i, m := range c.members {
		n := Node{Name: m.name, Member: model.MemberID(i + 1), Self: m == self}
		if !n.Self {
			n.AgentURL = urlOf(m.agent)
		}
		all = append(all, n)
	}
	return all
}

func (c *cluster) Members(context.Context) (list model.MemberList, err error) {
	for i, m := range c.members {
		list.Members = append(list.Members, model.Member{ID: model.MemberID(i + 1), ClientURLs: []string{urlOf(m.etcd)}, PeerURLs: []string{urlOf(m.etcd)}})
	}
	return list, nil
}

func (c *cluster) Certificates(context.Context) ([]model.ClientCertificate, error) {
	return c.apps, nil
}

func (c *cluster) ForgetCertificate(_ context.Context, name string) (bool, error) {
	c.apps = slices.DeleteFunc(c.apps, func(a model.ClientCertificate) bool { return a.Name == name })
	return true, nil
}

func (c *cluster) refuses(why string, revoke ...string) {
	c.t.Helper()
	a := c.members[0]
	before := a.Issuer.Change().AcceptsOld
	if _, err := a.End(c.t.Context(), EndOldCA{Revoke: revoke}); !errors.Is(err, model.ErrRefused) || !strings.Contains(err.Error(), why) {
		c.t.Errorf("got the error %v, want a refusal with %q", err, why)
	}
	if before && !a.Issuer.Change().AcceptsOld {
		c.t.Fatal("the node has ended the old CA")
	}
}

func (c *cluster) shows(want ...CAStage) {
	c.t.Helper()
	ca := must(c.members[0].Observe(c.t.Context()))
	var got []CAStage
	for _, m := range ca.Members {
		got = append(got, m.Stage)
	}
	done := !slices.ContainsFunc(want, func(s CAStage) bool { return s != CADone })
	if !slices.Equal(got, want) || done != (ca.Code != "") {
		c.t.Errorf("got the stages %v and the code %q, want %v", ca.Members, ca.Code, want)
	}
}

func newFile(t *testing.T, content string) issuer.File {
	path := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return issuer.File(path)
}

func TestStages(t *testing.T) {
	const both, restart, done = CAAcceptsOld, CANeedsRestart, CADone
	ctx, first := t.Context(), must(issuer.NewCA("etcd", time.Now()))
	c, file, second := &cluster{t: t}, newFile(t, first), newFile(t, first)
	a, b := c.add("a", file), c.add("b", file)
	c.refuses("this node has no new CA")

	edit := must(issuer.Replace(ctx, file, time.Now()))
	c.give(a, file)
	c.refuses("b has no certificate of the new CA")

	// A holder of the old key has another CA, which a accepts through its link, and has ended the old one.
	other := must(issuer.Replace(ctx, second, time.Now()))
	c.give(b, second)
	if err := b.Issuer.EndOldCA(other.ID()); err != nil {
		t.Fatal(err)
	}
	a.Follow(ctx)
	c.shows(both, CAOldCertificate)

	c.members = c.members[:1]
	b = c.add("b", file)
	a.Follow(ctx)
	c.shows(both, both)
	b.etcd.Close()
	c.refuses("b cannot be checked")
	c.startEtcd(b)

	valid := time.Now().Add(time.Hour)
	c.apps = []model.ClientCertificate{{Name: "expired"}, {Name: "moved", Expires: valid, CA: edit.ID()}, {Name: "old one", Expires: valid}}
	c.refuses("of the old CA: old one\n")
	c.refuses("--revoke 'old one'", "typo")
	c.refuses("this name in --revoke: typo", "typo")
	c.refuses("moved already has a certificate of the new CA", "old one", "moved")
	must(a.End(ctx, EndOldCA{Revoke: []string{"old one"}, Check: true}))
	c.shows(both, both)

	must(a.End(ctx, EndOldCA{Revoke: []string{"old one"}}))
	c.shows(restart, both)
	b.Follow(ctx)
	c.add("c", file)
	c.shows(restart, restart, done)
	must(b.End(ctx, EndOldCA{}))
	c.startEtcd(a)
	c.startEtcd(b)
	c.shows(done, done, done)
	if len(c.apps) != 2 || a.Warning() != "" {
		t.Errorf("at the end, the agents know %v and warn with %q", c.apps, a.Warning())
	}
}

// TestOutdatedNode asks the one member that the script has not reached.
func TestOutdatedNode(t *testing.T) {
	c, file := &cluster{t: t}, newFile(t, must(issuer.NewCA("etcd", time.Now())))
	edit := must(issuer.Replace(t.Context(), file, time.Now()))
	must(issuer.ForgetOld(t.Context(), file, edit.Code()))
	a, b := c.add("a", file), c.add("b", file)
	must(issuer.Replace(t.Context(), file, time.Now()))
	c.give(b, file)
	c.refuses("another member has a newer CA than this node")
	if got := must(a.Observe(t.Context())).Members[1].String(); got != "b has a newer CA, which this node lacks" {
		t.Errorf("the node that is behind says: %s", got)
	}
}
