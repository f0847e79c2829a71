//go:build faults && linux

package tlsrounds

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/processhosts"
	"github.com/quorumd/quorumd/units"
)

const moveClients = "Move each client to TLS"

func TestTurnOn(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]setup{
		"static-3.5": {etcd: "3.5", size: 3, issued: true}, "static-3.7": {etcd: "3.7", size: 3},
		"aws-3.5": {etcd: "3.5", size: 3, onAWS: true}, "aws-3.7": {etcd: "3.7", size: 3, onAWS: true, issued: true},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, s)
			plain := l.write("http")
			l.wantOpen("clients", "peers", "agents")
			l.change("optional", "All members serve TLS")
			l.settle(moveClients)
			l.wantOpen("clients", "agents")
			secure := l.write("https")
			l.upkeep()
			l.stop(plain)
			l.change("required", "cannot see which addresses", "All members refuse plain text")
			l.settle("do: nothing")
			l.succeeds(l.first(), "backup now")
			l.stop(secure)
			l.wantWrites("https", plain, secure)
			l.wantOpen()
		})
	}
}

// change applies a value of etcd.tls. On AWS, a refresh does that without any command.
func (l *lab) change(value string, output ...string) {
	l.t.Helper()
	old := l.Hosts()
	if !l.onAWS {
		l.distribute(value, old...)
		l.succeeds(l.first(), "restart --all", output...)
		return
	}
	l.template.Store(&value)
	seen := len(l.Cloud.Events())
	_, err := l.Cloud.StartRefresh(processhosts.Group, fakeaws.RefreshConfig{})
	l.must(err)
	for _, h := range old {
		l.until("the end of "+h.ID, func(context.Context) error {
			if h.Machine() != nil {
				out, _ := l.run(h, "status") // the output says what is wrong
				return errors.New(out)
			}
			return nil
		})
	}
	// The last old instance can end before its replacement has completed the launch hook.
	l.until("the end of the refresh", func(ctx context.Context) error {
		_, err := l.AwaitEvent(ctx, seen, fakeaws.RefreshEnded, "")
		return err
	})
	l.must(l.CheckHooks(0, nil))
}

// upkeep makes a backup, and reboots a node under the lock.
func (l *lab) upkeep() {
	l.t.Helper()
	h := l.first()
	l.succeeds(h, "backup now")
	boot := l.BootID(h.ID)
	l.must(l.Update(l.t.Context(), h.ID))
	l.until("the reboot", func(context.Context) error {
		if now := l.BootID(h.ID); now == boot || now == "" {
			return errors.New("the machine has not booted again")
		}
		return nil
	})
	l.settle("")
}

// TestOneMember is the quickest way through all stages.
func TestOneMember(t *testing.T) {
	l := newLab(t, setup{etcd: "3.6", size: 1, issued: true})
	w := l.write("http")
	l.change("optional", "etcd pauses", "All members serve TLS")
	l.stop(w)
	l.change("required", "All members refuse plain text")
	l.wantWrites("https", w)
	l.wantOpen()
}

// TestGoBack undoes the last round halfway, and then all others.
func TestGoBack(t *testing.T) {
	l := newLab(t, setup{etcd: "3.6", size: 3, issued: true})
	w := l.write("http")
	l.change("optional")
	l.distribute("required", l.Hosts()...)
	l.succeeds(l.first(), "restart")
	l.settle("plain text still works on 2 of 3")
	l.upkeep()
	l.change("off", "No member uses TLS")
	l.distribute("", l.Hosts()...)
	l.settle("do: nothing")
	l.stop(w)
	l.wantWrites("http", w)
	l.wantOpen("clients", "peers", "agents")
}

// TestMistakes makes one mistake after the other with one cluster.
func TestMistakes(t *testing.T) {
	l := newLab(t, setup{etcd: "3.6", size: 3})
	w, all := l.write("http"), l.Hosts()
	a, c := all[0], all[2]
	l.distribute("required", all...)
	l.fails(a, "restart --all", "first apply optional")

	l.must(l.PowerOff(c.ID))
	l.must(l.writeConfig(c, ""))
	l.until("the refusal", func(context.Context) error {
		out, _ := l.run(a, "restart --all") // the agent can still have the last report of c
		return lacks(out, "does not respond")
	})
	l.must(l.PowerOn(c.ID))
	l.distribute("optional", all[:2]...)
	l.settle("")
	l.fails(a, "restart --all", "the agent of c lacks etcd.tls")

	l.must(errors.Join(l.certify(c, net.IPv4(192, 0, 2, 1)), l.writeConfig(c, "optional"), l.PowerOff(c.ID), l.PowerOn(c.ID)))
	l.settle("")
	l.fails(a, "restart --all", "not for the node's address")
	l.must(l.certify(c, c.Addr.AsSlice()))
	l.wantOpen("clients", "peers", "agents")

	l.settle("To continue, run")
	l.await(a, "status", "the last restart was refused")
	l.succeeds(a, "restart", "The change of TLS is not complete")
	l.upkeep()
	l.distribute("", a)
	l.await(a, "status", "etcd.tls is not set")
	l.change("optional", "All members serve TLS")
	l.stop(w)
	l.wantWrites("https", w)
}

// TestFallback names a missing file that etcd reads only when it has certificates.
func TestFallback(t *testing.T) {
	l := newLab(t, setup{etcd: "3.6", size: 3})
	w := l.write("http")
	for _, h := range l.Hosts() {
		l.writeUnit(h, "[Service]\nEnvironment=ETCD_PEER_CLIENT_CERT_FILE=/missing ETCD_PEER_CLIENT_KEY_FILE=/missing\n")
	}
	l.succeeds(l.first(), "restart --all")
	l.distribute("optional", l.Hosts()...)
	l.fails(l.first(), "restart --all", "the restart has failed")
	l.settle("was started as before")
	l.change("off", "No member uses TLS")
	l.settle("do: nothing")
	l.stop(w)
	l.wantWrites("http", w)
}

func (l *lab) writeUnit(h *processhosts.Host, text string) {
	l.t.Helper()
	_, err := h.Machine().Dirs().WriteDropIn(units.DropIn{Unit: processhosts.EtcdUnit, Name: "40-operator.conf", Content: []byte(text)})
	l.must(errors.Join(err, h.Machine().Reload()))
}

var printedSetting = regexp.MustCompile(`(?m)^  ETCD_\S+$`)

// TestAdopted gives each unit only what quorumd status prints.
func TestAdopted(t *testing.T) {
	l := newLab(t, setup{etcd: "3.6", size: 3, issued: true})
	unit := l.adopt()
	w := l.write("http")
	for round, value := range []string{"optional", "optional", "required"} {
		if value == "required" {
			l.stop(w)
			l.distribute("''", l.first())
			l.await(l.first(), "status", "etcd.tls is not set")
		}
		if round != 1 {
			l.distribute(value, l.Hosts()...)
		}
		l.settle("Give etcd's unit on")
		l.fails(l.first(), "restart --all", "you must edit etcd's unit on a, b, c")
		for _, h := range l.Hosts() {
			printed := l.await(h, "status", "settings of the next round")
			if round == 0 {
				l.must(lacks(printed, "ETCD_CLIENT_CERT_FILE"))
			}
			for i, setting := range printedSetting.FindAllString(printed, -1) {
				if i == 1 && h == l.first() {
					l.fails(h, "restart", "only a part of the settings")
				}
				unit[h] += fmt.Sprintf("Environment=%q\n", strings.TrimSpace(setting))
				l.writeUnit(h, unit[h])
			}
			l.succeeds(h, "restart", "restarted")
		}
	}
	l.settle("do: nothing")
	l.wantWrites("https", w)
	l.wantOpen()
}

// adopt turns each agent's drop-in into an operator's file, and resets the agents. It returns these files.
func (l *lab) adopt() map[*processhosts.Host]string {
	unit := map[*processhosts.Host]string{}
	for _, h := range l.Hosts() {
		m := h.Machine()
		l.must(m.StopUnit(l.t.Context(), processhosts.AgentUnit))
		path := m.Dirs().Path(units.DropIn{Unit: processhosts.EtcdUnit, Name: "90-quorumd.conf"})
		text, err := os.ReadFile(path)
		l.must(errors.Join(err, os.RemoveAll(filepath.Dir(path)), os.RemoveAll(h.StateDir()), os.Mkdir(h.StateDir(), 0o700)))
		unit[h] = string(text)
		l.writeUnit(h, unit[h])
		l.must(errors.Join(m.StopUnit(l.t.Context(), processhosts.EtcdUnit), m.StartUnit(processhosts.EtcdUnit)))
	}
	for _, h := range l.Hosts() {
		l.must(h.Machine().StartUnit(processhosts.AgentUnit))
	}
	l.settle("")
	return unit
}
