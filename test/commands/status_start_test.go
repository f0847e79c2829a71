package commands

import (
	"fmt"
	"net"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member/platform"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/look"
	"github.com/quorumd/quorumd/test/kit/long"
)

const oldUUID, newUUID = "11111111-aaaa-aaaa-aaaa-aaaaaaaaaaaa", "22222222-bbbb-bbbb-bbbb-bbbbbbbbbbbb"

// saveMember gives the node the state of member a1, which has run on this machine.
func (n *labNode) saveMember() record.Store {
	n.write("dmi/product_uuid", oldUUID)
	n.write("dmi/board_asset_tag", "Default string")
	n.write("state/lock", "")
	store := record.Store{Dir: n.path("state")}
	n.must(store.Save(model.Record{Instance: "a", Member: 0xa1, Cluster: 0xc1, EtcdStarted: true, Volume: model.Volume{ID: "old-serial"}}))
	n.must(store.AllowEtcd(n.machine(), "an earlier boot", record.EtcdDirs{Data: n.path("data")}))
	return store
}

func (n *labNode) machine() record.MachineID {
	here, _, err := platform.ThisMachine(config.Systemd{BootIDFile: n.BootIDFile(), MachineIDFile: n.MachineIDFile(), DMIDir: n.path("dmi")})
	n.must(err)
	return here
}

// guard returns what the guard says about the member's own data, on a volume with a serial number.
func (n *labNode) guard(store record.Store, serial string) error {
	return store.EtcdAllowed(n.machine(), "this boot", model.Data{Member: 0xa1, Cluster: 0xc1, Volume: model.Volume{ID: serial}})
}

// serveNodeB lets an agent on b report a cluster in which these members serve. The returned function changes them.
func (n *labNode) serveNodeB() (set func(serving ...model.MemberID)) {
	var status atomic.Pointer[peer.Status]
	ln, err := net.Listen("tcp", fmt.Sprintf("%s:%d", n.ips[1], n.free[0]))
	n.must(err)
	srv, done := peer.NewServer(status.Load, nil), make(chan error, 1)
	go func() { done <- peer.Serve(srv, ln) }()
	n.t.Cleanup(func() { srv.Close(); <-done })
	return func(serving ...model.MemberID) {
		s := peer.Status{Version: 1, Instance: "b", Cluster: peer.Cluster{State: string(model.ClusterAtRisk)}, Decision: peer.Decision{Time: time.Now().Add(time.Hour)},
			Members: &peer.Members{Cluster: 0xc1, List: []peer.Member{{ID: 0xa1}, {ID: 0xa2}, {ID: 0xa3}}}}
		for _, id := range serving {
			s.Members.List[id-0xa1].Health = &peer.Health{Serves: true}
		}
		status.Store(&s)
	}
}

func TestNewAssetTag(t *testing.T) {
	t.Parallel()
	n := newLabNode(t, "etcd.service")
	store := n.saveMember()
	n.write("dmi/board_asset_tag", "INV-0042")
	n.must(n.guard(store, "old-serial"))
	n.start()
	n.awaitLoop()
}

// TestMovedMachine follows the advice after a move to another hypervisor.
func TestMovedMachine(t *testing.T) {
	long.Test(t)
	t.Parallel()
	n := newLabNode(t, "etcd.service")
	store := n.saveMember()
	n.await(cli.ExitOK, "^Nothing was changed", "forget", "machine")
	n.write("dmi/product_uuid", newUUID)
	n.start()
	const (
		cause   = `^etcd UNKNOWN: this disk ran on another machine.*: the product UUID is ` + newUUID + `, but was ` + oldUUID + `\n`
		command = `.*: systemctl stop quorumd; quorumd forget machine; systemctl start quorumd\n`
		keep    = cause + `do: Keep etcd's data` + command
	)
	n.await(cli.ExitUnhealthy, keep, "status")
	n.await(look.ExitStateUnknown, keep+"$", "health")
	n.await(cli.ExitUnhealthy, `"reason": "MachineChanged"`, "status", "--output", "json")
	n.await(cli.ExitFailed, "FAIL +MachineChanged .*"+newUUID+".*quorumd forget machine", "doctor")

	serving := n.serveNodeB()
	serving(0xa2, 0xa3)
	n.await(cli.ExitUnhealthy, cause+`do: The other members have a quorum.*join as a new member`+command, "status")
	serving(0xa1, 0xa2) // the quorum needs this member
	n.await(cli.ExitUnhealthy, keep, "status")

	n.stop()
	n.await(cli.ExitFailed, "not confirmed", "forget", "machine")
	if err := n.guard(store, "old-serial"); err == nil {
		t.Error("the guard allows etcd without a confirmation")
	}
	n.await(cli.ExitOK, "no longer has the machine", "forget", "machine", "--yes")
	n.must(n.guard(store, "new-serial"))
	n.start()
	n.awaitLoop()
}

// TestForgetMachineOnCopy checks that the command never gives the data of one node to another one.
func TestForgetMachineOnCopy(t *testing.T) {
	t.Parallel()
	n := newLabNode(t, "etcd.service")
	store := n.saveMember()
	n.write("dmi/product_uuid", newUUID)
	n.edit("self: a", "self: b")
	n.await(cli.ExitOK, "^Nothing was changed", "forget", "machine", "--yes")
	if err := n.guard(store, "old-serial"); err == nil {
		t.Error("the guard allows etcd on a copy of another node's disk")
	}
}

func TestMovedMachineWithOwner(t *testing.T) {
	t.Parallel()
	n := newLabNode(t, "none")
	n.saveMember()
	n.write("dmi/product_uuid", newUUID)
	n.start()
	n.awaitLoop()
}

// TestRefusalsBeforeLoop checks that each kind of refusal has the usual two lines.
func TestRefusalsBeforeLoop(t *testing.T) {
	for _, c := range []struct {
		name  string
		cause func(*labNode)
		code  int
		want  string
	}{
		{"another name", func(n *labNode) { n.edit("self: a, nodes: [a=", "self: z, nodes: [z=") }, cli.ExitUnhealthy,
			`as the node a, but quorumd.yaml gives it the name z\ndo: .*: quorumd explain NodeRenamed\n`},
		{"not in the list", func(n *labNode) { n.edit("a="+n.ips[0].String(), "a=192.0.2.1") }, cli.ExitUnhealthy,
			`waits for the list of nodes: .*\ndo: .*: quorumd explain ListUnavailable\n`},
		{"an invalid configuration", func(n *labNode) { n.edit("self: a", "self: z") }, cli.ExitUnreachable,
			`the agent is not running: .*\ndo: .*: journalctl -u quorumd\n`},
		{"a damaged record", func(n *labNode) { n.write("state/record.json", "{") }, cli.ExitUnreachable,
			`the agent is not running.*\ndo: .*: journalctl -u quorumd\n\ndetails: .*record.json: damaged`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			n := newLabNode(t, "etcd.service")
			n.saveMember()
			c.cause(n)
			n.start()
			out := n.await(c.code, `(?m)^etcd UNKNOWN: .*`+c.want, "status")
			if first := regexp.MustCompile(`etcd UNKNOWN: .*`).FindString(out); len(first) > model.FirstLineLength {
				t.Errorf("the first line has %d characters: %s", len(first), first)
			}
		})
	}
}
