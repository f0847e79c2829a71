//go:build faults && linux

package faults

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	saved "github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/test/world/processhosts"
	"github.com/quorumd/quorumd/units"
)

// settingsSuite returns a fleet whose members have unusual or dangerous settings.
func settingsSuite() suite {
	return suite{name: "settings of operators", cfg: longHooks, waits: true, scenarios: []scenario{
		{name: "spaces in names and paths, a separate log directory, a stopped member", within: 4 * time.Minute, run: unusualMembers},
		{name: "force-new-cluster left in the unit of a member", within: 2 * time.Minute, run: forgottenForce},
	}}
}

// unusualMembers installs agents next to three members whose names and directories contain spaces.
// One member is stopped. The agents must adopt all three members, and start the stopped one.
//
// Then one of the running members loses its data. Its etcd unit still contains
// initial-cluster-state=new, but the node must join the existing cluster as a new member, with its
// old name. At the end, the instances of the other two members are terminated at the same time,
// and then its own.
func unusualMembers(w *world) error {
	older := w.Hosts()
	for _, h := range older {
		must(h.Machine().StopUnit(w.ctx, processhosts.AgentUnit))
	}
	for i, h := range older {
		must(w.installByHand(h, fmt.Sprintf("my etcd %d", i), unusualDataDir(h), unusualWALDir(h)))
	}
	must(older[2].Machine().StopUnit(w.ctx, processhosts.EtcdUnit))
	for _, h := range older {
		must(h.Machine().StartUnit(processhosts.AgentUnit))
	}
	for _, h := range older {
		must(w.await("the member of "+h.ID+" to be adopted", func() error {
			s, err := w.Status(w.ctx, h.ID)
			if err == nil && !s.Record.Adopted {
				err = fmt.Errorf("the agent reports %s for the concern join", s.Reason("join"))
			}
			return err
		}))
	}
	must(w.await("the stopped member to run", func() error {
		inst, _ := w.Cloud.Instance(older[2].ID)
		return w.CheckMachine(w.ctx, inst)
	}))
	wiped := older[1]
	const name = "my etcd 1"
	old := get(w.Members(w.ctx))[name].ID
	w.ExpectNewMember(wiped.ID)
	must(errors.Join(w.PowerOff(wiped.ID), os.RemoveAll(unusualDataDir(wiped)), os.RemoveAll(unusualWALDir(wiped)), w.PowerOn(wiped.ID)))
	must(w.await("the node without data to join as a new member", func() error {
		members, err := w.Members(w.ctx)
		if err == nil && (!members.Votes(name) || members[name].ID == old) {
			err = errors.New(members.String())
		}
		return err
	}))
	must(errors.Join(w.Terminate(older[0].ID), w.Terminate(older[2].ID)))
	must(w.await("the members of the two instances to be removed", func() error {
		members, err := w.Members(w.ctx)
		if err == nil && (members["my etcd 0"] != nil || members["my etcd 2"] != nil) {
			err = errors.New(members.String())
		}
		return err
	}))
	return w.Terminate(wiped.ID) // a settled fleet has only members with the names of instances
}

func unusualDataDir(h *processhosts.Host) string { return filepath.Join(h.Dir, "etcd data") }
func unusualWALDir(h *processhosts.Host) string  { return filepath.Join(h.Dir, "log of etcd") }

// forgottenForce sets force-new-cluster in the etcd unit of one member, and kills this etcd. With
// this setting, a new etcd process would form a separate cluster of one member. So the guard must
// refuse each such start, and the agent must start etcd as it has last served.
func forgottenForce(w *world) error {
	ids, _ := w.followers()
	m := w.Host(ids[0]).Machine()
	must(w.await("a start that has served", func() error {
		if (saved.Store{Dir: w.Host(ids[0]).StateDir()}).LoadStarts().Served == nil {
			return errors.New("the agent has saved none")
		}
		return nil
	}))
	forced := units.DropIn{Unit: processhosts.EtcdUnit, Name: "99-force.conf", Content: []byte("[Service]\nEnvironment=ETCD_FORCE_NEW_CLUSTER=true\n")}
	_, err := m.Dirs().WriteDropIn(forced)
	killed := m.UnitState(processhosts.EtcdUnit).MainPID
	must(errors.Join(err, m.Reload(), w.KillEtcd(ids[0])))
	var variables []byte
	must(w.await("a new etcd", func() (err error) {
		s := m.UnitState(processhosts.EtcdUnit)
		if s.ActiveState != units.ActiveStateActive || s.MainPID == killed {
			return fmt.Errorf("etcd is %s", s.ActiveState)
		}
		variables, err = os.ReadFile(fmt.Sprintf("/proc/%d/environ", s.MainPID))
		return err
	}))
	if !bytes.Contains(variables, []byte("ETCD_NAME=")) || bytes.Contains(variables, []byte("ETCD_FORCE_NEW_CLUSTER")) {
		return fmt.Errorf("etcd runs with the variables %q", variables)
	}
	_, err = m.Dirs().RemoveDropIn(forced)
	return errors.Join(err, m.Reload())
}
