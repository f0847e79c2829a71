package doctor

import (
	"net"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
)

var now = time.Date(2026, 11, 22, 10, 0, 0, 0, time.UTC)

func TestExamine(t *testing.T) {
	warning := func(name, detail string) Facts {
		return Facts{Now: now, Decision: model.Decision{Warnings: []model.Warning{{Name: name, Detail: detail}}}}
	}
	join := func(r model.Reason) Facts {
		return Facts{Decision: model.Decision{Verdicts: map[model.Concern]model.Verdict{model.ConcernJoin: {Reason: r}}}}
	}
	expires := func(at time.Time) Facts {
		f := warning(model.WarnCertificateExpiring, "/c.pem expires")
		f.Decision.Warnings[0].File = "/c.pem"
		f.Certificates = []model.Certificate{{File: "/c.pem", NotAfter: at}, {File: "/c", NotAfter: now.Add(-time.Hour)}}
		return f
	}
	fail, warn := true, false
	for _, tt := range []struct {
		name  string
		facts Facts
		want  map[string]bool // the names of the expected findings; true if the finding is a failure
	}{
		{"healthy", join(model.Healthy), nil},
		{"the node only waits", join(model.AwaitAgreement), nil},
		{"small clock offset, fast disk", Facts{ClockOffset: time.Second, Disk: 9 * time.Millisecond}, nil},
		{"no terminate hook", warning(problem.NoTerminateHook.Name, ""), map[string]bool{problem.NoTerminateHook.Name: fail}},
		{"no launch hook", warning(problem.NoLaunchHook.Name, ""), map[string]bool{problem.NoLaunchHook.Name: warn}},
		{"data directory is not mounted", join(model.AwaitMount), map[string]bool{string(model.AwaitMount): fail}},
		{"etcd is too new", join(model.EtcdTooNew), map[string]bool{string(model.EtcdTooNew): fail}},
		{"certificate expires soon", expires(now.Add(time.Hour)), map[string]bool{model.WarnCertificateExpiring: warn}},
		{"certificate has expired", expires(now.Add(-time.Hour)), map[string]bool{model.WarnCertificateExpiring: fail}},
		{"only the agent has seen lasting faults of the links", Facts{AgentWarnings: []model.Warning{{Name: model.WarnPeerURLWrong}, {Name: string(model.VotersDisconnected)}}},
			map[string]bool{model.WarnPeerURLWrong: warn, string(model.VotersDisconnected): warn}},
		{"only the agent knows that its backups have no room", Facts{AgentWarnings: []model.Warning{{Name: model.WarnLowDiskSpace}}}, map[string]bool{model.WarnLowDiskSpace: fail}},
		{"this node's agent uploads the log, and the old report of another one looks late", Facts{AgentResponds: true, Decision: warning(problem.LogLate.Name, "").Decision}, nil},
		{"the log is late while this node's agent is down", warning(problem.LogLate.Name, ""), map[string]bool{problem.LogLate.Name: fail}},
		{"only the agent knows about its uploads", Facts{AgentResponds: true, AgentWarnings: []model.Warning{{Name: problem.LogLate.Name}, {Name: problem.BackupsLost.Name}}},
			map[string]bool{problem.LogLate.Name: fail, problem.BackupsLost.Name: warn}},
		{"only the agent knows for how long the settings have differed", Facts{AgentWarnings: []model.Warning{{Name: problem.SettingsDiffer.Name}}}, map[string]bool{problem.SettingsDiffer.Name: warn}},
		{"missing permission", Facts{Denied: []string{"ec2:DescribeInstances"}}, map[string]bool{WarnMissingPermission: fail}},
		{"wrong clock", Facts{ClockOffset: -time.Minute}, map[string]bool{WarnClockWrong: warn}},
		{"slow disk", Facts{Disk: time.Second}, map[string]bool{WarnDiskSlow: warn}},
		{"another etcd", Facts{Units: []Unit{{Name: "etcd.service"}}}, map[string]bool{WarnUnitConflict: fail}},
		{"locksmith", warning(model.WarnUnitConflict, ""), map[string]bool{WarnUnitConflict: warn}},
		{"one closed port", Facts{Hosts: []Host{{Tried: 3, Unresponsive: []int{2380}}}}, map[string]bool{WarnPortClosed: fail}},
		{"all ports closed, in service", Facts{Hosts: []Host{{Tried: 1, Unresponsive: []int{2380}, InService: true}}}, map[string]bool{WarnPortClosed: fail}},
		{"all ports closed, not in service yet", Facts{Hosts: []Host{{Tried: 1, Unresponsive: []int{2380}}}}, map[string]bool{WarnPortClosed: warn}},
		{"a machine with both kinds of address", Facts{Address: "fd00::1", Hosts: []Host{{Address: "10.0.0.1", Tried: 3}}}, nil},
		{"only one of two instances has an IPv4 address", Facts{Address: "fd00::1", Hosts: []Host{{Address: "10.0.0.1", Tried: 1, Unresponsive: []int{2380}}}}, map[string]bool{WarnPortClosed: fail}},
		{"only IPv6 addresses", Facts{Address: "fd00::1", Hosts: []Host{{Address: "fd00::2", Tried: 1}}}, nil},
		{"a zone for each member", Facts{Zone: "a", Hosts: []Host{{Zone: "b"}, {Zone: "c"}}}, nil},
		{"two members, one zone", Facts{Zone: "a", Hosts: []Host{{Zone: "a"}}}, nil},
		{"two of three members in one zone", Facts{Zone: "a", Hosts: []Host{{Zone: "b"}, {Zone: "b"}}}, map[string]bool{WarnQuorumInOneZone: warn}},
		{"two of five members in one zone", Facts{Zone: "a", Hosts: []Host{{Zone: "b"}, {Zone: "b"}, {Zone: "c"}, {Zone: "c"}}}, nil},
		{"the zones are unknown", Facts{Hosts: []Host{{}, {}}}, nil},
		{"this node's port is closed", Facts{Hosts: []Host{{Tried: 3, Unreachable: true}}}, map[string]bool{WarnPortClosed: fail}},
	} {
		var got map[string]bool
		for _, f := range Examine(tt.facts) {
			if got == nil {
				got = map[string]bool{}
			}
			got[f.Word] = f.Failed
		}
		if d := cmp.Diff(tt.want, got); d != "" {
			t.Errorf("%s: findings (-want +got):\n%s", tt.name, d)
		}
	}
}

// TestOrder checks that failures come first, and that a finding appears only once, even if two
// checks report it.
func TestOrder(t *testing.T) {
	f := Facts{ClockOffset: time.Hour, Decision: model.Decision{
		Warnings: []model.Warning{{Name: problem.TagConflict.Name, Detail: "x"}},
		Verdicts: map[model.Concern]model.Verdict{model.ConcernLeave: {Reason: model.UnitNotFound, Detail: "x"}, model.ConcernJoin: {Reason: model.UnitNotFound, Detail: "x"}},
	}}
	var got []string
	for _, f := range Examine(f) {
		got = append(got, f.Word)
	}
	if d := cmp.Diff([]string{problem.TagConflict.Name, string(model.UnitNotFound), WarnClockWrong}, got); d != "" {
		t.Errorf("the order of the findings (-want +got):\n%s", d)
	}
}

// TestTry checks that a refused connection is treated as a response, because it shows that no
// firewall blocks the port.
func TestTry(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := ln.Addr().(*net.TCPAddr).Port
	for _, state := range []string{"listening", "closed"} {
		hosts := []Host{{Address: "127.0.0.1"}}
		Try(t.Context(), hosts, []int{port})
		if hosts[0].Tried != 1 || len(hosts[0].Unresponsive) != 0 {
			t.Errorf("%s port: got %+v, want one attempt and no unresponsive port", state, hosts[0])
		}
		ln.Close()
	}
}

func TestSyncTime(t *testing.T) {
	took, err := SyncTime(t.TempDir())
	if err != nil {
		t.Skip("this file system has no unnamed files:", err)
	}
	if took <= 0 || took > time.Minute {
		t.Errorf("SyncTime returned %s, want more than 0 and less than a minute", took)
	}
	if _, err := SyncTime(t.TempDir() + "/missing"); err == nil {
		t.Error("SyncTime returned no error for a missing directory")
	}
}

// TestFailingWrites checks that the findings have the running agent's warnings about writes, each
// only once. The examination finds the agent's other warnings itself.
func TestFailingWrites(t *testing.T) {
	f := Facts{
		Decision: model.Decision{Warnings: []model.Warning{{Name: model.WarnNameFailing, Detail: "RequestID: 1"}, {Name: model.WarnImageFailing, Detail: "RequestID: 2"}}},
		AgentWarnings: []model.Warning{{Name: model.WarnNameFailing, Detail: "RequestID: 3"}, {Name: model.WarnBackupFailing, Detail: "RequestID: 4"},
			{Name: problem.NoTerminateHook.Name}},
	}
	want := []Finding{{Word: model.WarnBackupFailing, Failed: true, Detail: "RequestID: 4"}, {Word: model.WarnImageFailing, Detail: "RequestID: 2"},
		{Word: model.WarnNameFailing, Detail: "RequestID: 3"}}
	if d := cmp.Diff(want, Examine(f)); d != "" {
		t.Errorf("findings (-want +got):\n%s", d)
	}
}
