package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// keepClosed applies the saved stage before the agent opens a port. An etcd.tls that a rollback has brought back does not count.
func (n *node) keepClosed() {
	e := &n.cfg.Etcd
	if e.HasOwner() || !e.HasCertificates() || e.AllowsPlainText() && !n.hasOutdatedConfig() {
		return
	}
	// An earlier release has not saved the stage, but the start that has last served.
	if !n.store.IsClosed() && hasServedClosed(n.store.LoadStarts().Served) {
		_ = n.store.SaveClosed(e.Unit) // the observer of etcd's unit tries again, and logs the error
	}
	if n.store.IsClosed() && e.AllowsPlainText() {
		e.TLS = config.TLSRequired
	}
}

func (n *node) hasOutdatedConfig() bool {
	return n.files != nil && n.files.Last().IsOutdated(n.configFile)
}

// hasServedClosed is false for a start with files or with a plain URL in its command, because these can add a listener.
func hasServedClosed(l *record.Launch) bool {
	if l == nil || len(l.Files) > 0 || strings.Contains(fmt.Sprint(l.Commands), "http://") {
		return false
	}
	return etcdunit.StageOf(l.Variables) == model.TLSOnly && l.Variables["ETCD_LISTEN_CLIENT_HTTP_URLS"] == ""
}

// agentsServer returns the server for the other agents. It shows nothing if an old configuration has taken the certificates away.
func (n *node) agentsServer() *http.Server {
	srv := peer.WithRestore(peer.WithBrief(peer.NewServer(n.status, nil), n.briefStatus), n.restorePart)
	// An adopted member can have TLS between the members without a CA that the agents could use.
	if n.certs.Peer == nil && (n.certs.Client == nil || n.hasOutdatedConfig()) && n.store.IsClosed() {
		srv.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "the node must refuse plain text, but its quorumd.yaml has no certificates", http.StatusForbidden)
		})
	}
	return srv
}

// CheckClosed is the part of quorumd guard that refuses plain text for a member that has once refused it. environ is the
// environment of etcd's unit. It decides if systemd does not respond, because etcd must also start without D-Bus.
func CheckClosed(ctx context.Context, store record.Store, environ []string) error {
	unit, closed := store.Closed()
	if !closed {
		return nil
	}
	next, err := nextStartOf(ctx, unit)
	if err != nil {
		next = launch.Read(launch.Unit{Environment: environ, Start: []launch.Command{{Argv: []string{"/usr/bin/etcd"}}}})
	}
	refusal := etcdunit.CheckClosed(next)
	if refusal != nil && err != nil {
		return fmt.Errorf("this member must refuse plain text, but neither its variables nor systemd show that it does (%w): start the agent", err)
	} else if refusal != nil {
		return fmt.Errorf("%w, and start the agent", refusal)
	}
	return nil
}

func nextStartOf(ctx context.Context, unit string) (*launch.Etcd, error) {
	if unit == "" {
		return nil, errors.New("the name of etcd's unit is not saved")
	}
	ctx, cancel := context.WithTimeout(ctx, guardWaitsForSystemd)
	defer cancel()
	conn, err := units.Dial(ctx, units.Options{})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	s, err := conn.Service(ctx, unit)
	if err != nil {
		return nil, err
	}
	return launch.Read(s.Unit), nil
}

// keepPlainText lets the agent go on working if an operator has required TLS before its member was ready for that.
// Only this node's own unit can cause it, and nothing that another node says.
func (n *node) keepPlainText(ctx context.Context, u *etcdunit.Unit) {
	if n.cfg.Etcd.TLS != config.TLSRequired || !n.hasMember() || n.store.IsClosed() {
		return
	}
	stage := u.WrittenStage()
	if next, err := u.NextStart(ctx); err == nil {
		stage = etcdunit.StageOfUnit(next)
	}
	if stage == model.TLSNone || stage == model.TLSLoaded {
		n.certs.SetUse(certs.WhereItWorks)
	}
}

// hasNoCAYet reports whether a cluster is about to get its first CA. Each agent in service must respond, and none with a certificate.
func (n *node) hasNoCAYet(ctx context.Context, aws *lifecycle.Client, g model.Group) bool {
	var ids []model.InstanceID
	for _, i := range g.Instances {
		if !i.State.Pending() {
			ids = append(ids, i.ID)
		}
	}
	if n.cfg.Etcd.TLS != config.TLSOptional || len(ids) == 0 {
		return false
	}
	all, err := aws.Instances(ctx, ids)
	for _, i := range all {
		if i.Address == "" || !lacksCertificate(ctx, n.cfg.Etcd.PeerCAFile, n.cfg.AgentURL(i.Address)) {
			return false
		}
	}
	return err == nil && len(all) == len(ids)
}

// lacksCertificate reports whether an agent has answered, and has no certificate.
func lacksCertificate(ctx context.Context, caFile, agentURL string) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	anonymous, err := certs.New(certs.Files{CA: caFile}, nil)
	if err != nil {
		return false
	}
	_, err = anonymous.Handshake(ctx, func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}, model.WithScheme("https", agentURL))
	return certs.OffersNoCertificate(err)
}
