package etcdunit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units/launch"
)

// JoinObstacles implements [loop.Control]. It leaves nothing behind. It fails only if the unit cannot be read,
// and [Unit.Start] then also fails. What the agent cannot see in a unit is no obstacle.
func (u *Unit) JoinObstacles(ctx context.Context) ([]string, error) {
	unit, err := u.withoutDropIns(ctx)
	if err != nil {
		return nil, err
	}
	return append(u.obstaclesOf(ctx, unit), u.writeObstacles(ctx)...), nil
}

// writeObstacles returns where the agent cannot write, although it must archive the member's data and save its
// record before the node can join again. A node without data has no member that it could lose.
func (u *Unit) writeObstacles(ctx context.Context) (found []string) {
	dirs, err := u.Dirs().Find(ctx)
	if err != nil { // the observer of the data reports this error
		return nil
	}
	if data, _ := datadir.Inspect(dirs); data.Empty { // damaged files need an archive, too
		return nil
	}
	for _, dir := range []string{dirs.Data, dirs.WAL, u.Store.Dir} {
		if dir == "" {
			continue
		}
		if err := datadir.CheckWrite(dir); err != nil {
			if errno, ok := errors.AsType[syscall.Errno](err); ok {
				err = errno // without the temporary name, so that the text stays the same
			}
			found = append(found, durable.ExplainReadOnly(fmt.Errorf("the agent cannot write to %s (%w): repair or replace that disk", dir, err), dir).Error())
		}
	}
	return found
}

// obstaclesOf returns why a unit without the agent's drop-ins would not start a new member.
func (u *Unit) obstaclesOf(ctx context.Context, unit launch.Unit) []string {
	own := launch.Read(unit)
	if now := u.peerURLs(own, u.keepsOwnSettings(ctx, own)); !slices.Equal(now, u.Self.PeerURLs()) {
		return []string{fmt.Sprintf("the URLs in %s have changed since the agent has started: run systemctl restart quorumd", u.Config.Unit)}
	}
	m := u.planMember(own, u.Config.DataDir, model.StartEtcd{Initial: []model.InitialMember{{Name: string(u.Self.Instance), PeerURL: anyMembers}}})
	next := launch.Read(withDropIn(unit, m.written))
	found := membershipProblems(next, u.Config.Unit, m.wanted)
	found = append(found, u.urlObstacles(ctx, own)...)
	// A script can map the paths, a command can create or renew the files, and the agent renews what it has issued.
	if next.Wrapped || len(unit.StartPre) > 0 || u.PeerName != "" {
		return found
	}
	files := startFiles{unit: u, etcd: next}
	if strings.HasPrefix(u.Self.ClientURL, "https://") {
		files.clientPort()
	}
	if strings.HasPrefix(u.Self.PeerURL, "https://") {
		files.peerPort(hostOf(u.Self.PeerURL))
	}
	return append(found, files.obstacles()...)
}

// urlObstacles returns why the other members could not use the peer URLs of a new member.
func (u *Unit) urlObstacles(ctx context.Context, own *launch.Etcd) (found []string) {
	if !u.Self.OwnSettings {
		if rec, err := u.Store.Load(); err == nil && rec.Adopted && own.Wrapped && u.peerURLChanged(rec) {
			return []string{fmt.Sprintf("the node's member has the peer URL %s, but %s starts a script, in which the agent cannot read that URL: set ETCD_NAME and "+
				"ETCD_INITIAL_ADVERTISE_PEER_URLS in the unit instead of in the script", rec.PeerURL(u.Self), u.Config.Unit)}
		}
		return nil
	}
	remedy := "correct the host, or the URL in " + own.Option("initial-advertise-peer-urls").Origin
	if u.listed {
		remedy += "; behind NAT, give the node's entry in platform.nodes that host, and local=IP"
	}
	for _, raw := range u.Self.PeerURLs() {
		if _, err := u.addressesHere(ctx, hostOf(raw)); err != nil {
			found = append(found, fmt.Sprintf("the host of the peer URL %s %v: %s", raw, err, remedy))
		}
	}
	return found
}
