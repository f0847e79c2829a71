package policy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// TestBadInput checks nodes with an unexpected disk or group. For example, the disk has the data of
// another instance's member. The agent must archive such data only if the cluster does not need it.
// The agent must never start etcd with such data, and never start an empty cluster.
func TestBadInput(t *testing.T) {
	stopped := func(v *View) { v.Unit.Value = Unit{Load: "loaded", Active: "inactive", Sub: "dead"} }
	// otherResponds stops etcd on this node. Member 2 responds instead, and returns the member list.
	otherResponds := func(v *View) { stopped(v); v.Members.Value.Via = 2 }
	// foreignVolume attaches the volume of the instance i-0 to this node.
	foreignVolume := func(v *View) {
		v.Record.Instance, v.Record.Volume, v.Data.Value.Volume = "i-0", Volume{ID: "vol-1"}, Volume{ID: "vol-1"}
	}
	noMember := func(v *View) { // this node has no member yet, and the two other nodes form a cluster
		stopped(v)
		v.Record, v.Data.Value = Record{Instance: "i-1"}, Data{Empty: true}
		v.Members.Value.Members = v.Members.Value.Members[1:]
		delete(v.Health, 1)
		v.EtcdVersion, v.ClusterVersion = Observed("3.6.16", v.Now), Observed("3.6.0", v.Now)
		v.Group.Value.Instances[0].State = StatePendingWait
	}
	for _, tt := range []joinTest{
		{"another cluster's data", func(v *View) { otherResponds(v); v.Data.Value.Cluster = 8 },
			nil, MemberUnclear, "/var/lib/etcd holds member 1 of cluster 8, but this node was member 1 of cluster 9"},
		{"another cluster's data on a new node", func(v *View) { otherResponds(v); v.Record, v.Data.Value.Cluster = Record{Instance: "i-1"}, 8 },
			nil, ForeignData, "the members that respond are of cluster 9: if this node should join them, stop etcd and move /var/lib/etcd away"},
		{"another member's data", func(v *View) { otherResponds(v); v.Data.Value.Member = 3 },
			ArchiveData{Why: "foreign-3"}, ForeignData, "foreign-3"},
		{"another member's data, and etcd runs on it", func(v *View) { v.Data.Value.Member = 3 },
			nil, MemberUnclear, "/var/lib/etcd holds member 3 of cluster 9, but this node was member 1 of cluster 9"},
		{"another member's data, and no cluster responds", func(v *View) {
			otherResponds(v)
			v.Data.Value.Member = 3
			v.Record, v.Members = Record{Instance: "i-1"}, Fact[MemberList]{Err: "refused"}
		}, WriteRecord{Why: "data offered", Record: Record{Instance: "i-1", Cluster: 9, Recovery: &Recovery{Lost: 9}}}, ForeignData, "it is unknown which node this data belongs to, because no member responds"},
		{"another member's data on a node in standby", func(v *View) {
			otherResponds(v)
			v.Data.Value.Member = 3
			v.Lifecycle.Value = "Standby"
		}, nil, ForeignData, "member 3 of cluster 9"},
		{"a copy of a member that runs on another machine", func(v *View) {
			otherResponds(v)
			v.Record = Record{Instance: "i-1"}
			v.Members.Value.Members[0].Name = "etcd0"
		}, nil, ForeignData, "this member responds while no etcd runs here"},
		{"a new instance", func(v *View) { stopped(v); v.Record, v.Data.Value = Record{}, Data{Empty: true} },
			WriteRecord{Why: "first record", Record: Record{Instance: "i-1"}}, NewNode, ""},
		{"another instance's disk", func(v *View) { otherResponds(v); v.Record.Instance = "i-0" },
			ArchiveData{Why: "instance-i-0"}, ClonedDisk, "instance-i-0"},
		{"another instance's volume", func(v *View) { foreignVolume(v); otherResponds(v) }, ArchiveData{Why: "instance-i-0"}, ClonedDisk, "instance-i-0"},
		{"another instance's volume, and no member responds", func(v *View) {
			foreignVolume(v)
			stopped(v)
			v.Members = Fact[MemberList]{Err: "refused"}
		}, nil, ClonedDisk, "no member responds: attach the volume to i-0 again"},
		{"a copy of another instance's volume, and no member responds", func(v *View) {
			foreignVolume(v)
			stopped(v)
			v.Members, v.Data.Value.Volume.ID = Fact[MemberList]{Err: "refused"}, "vol-2"
			v.Instances = Observed(map[InstanceID]Instance{"i-0": {State: InstanceRunning}}, t0)
		}, ArchiveData{Why: "instance-i-0"}, ClonedDisk, "instance-i-0"},
		{"a copy of the volume of an instance that is possibly terminated, and no member responds", func(v *View) {
			foreignVolume(v)
			stopped(v)
			v.Members, v.Data.Value.Volume.ID = Fact[MemberList]{Err: "refused"}, "vol-2"
		}, nil, ClonedDisk, "the cluster may need this data"},
		{"another instance's saved record, but this node's own data", func(v *View) {
			stopped(v)
			v.Record = Record{Instance: "i-2", Member: 2, Cluster: 9, EtcdStarted: true}
		}, WriteRecord{Why: "first record on a copied disk", Record: Record{Instance: "i-1"}}, ClonedDisk, "i-2"},
		{"another instance's disk that cannot be read", func(v *View) {
			otherResponds(v)
			v.Record.Instance = "i-0"
			v.Data = Fact[Data]{Err: "input/output error"}
		}, nil, DataDirUnavailable, "input/output error"},
		{"a removed member's data", func(v *View) { otherResponds(v); v.Members.Value.Members = v.Members.Value.Members[1:] },
			ArchiveData{Why: "removed-1"}, MemberRemoved, "removed-1"},
		{"another member has this node's address", func(v *View) {
			noMember(v)
			v.Members.Value.Members[0].PeerURLs = []string{"https://1:2380"}
		}, nil, PeerURLInUse, "https://1:2380 of member 2 (i-2)"},
		{"the disk is empty, but the member list has this node's name", func(v *View) {
			stopped(v)
			v.Record, v.Data.Value = Record{Instance: "i-1"}, Data{Empty: true}
			v.Health[1] = Fact[Health]{Err: "refused"}
		}, RemoveMember{Member: 1, Cluster: 9, Instance: "i-1", Why: "data directory lost"}, DataLost, "1"},
		{"a full disk", func(v *View) { noMember(v); v.Data.Value.LowSpace = "/d has 0 MB left" },
			nil, LowDiskSpace, "/d has 0 MB left"},
		{"a full disk before the initial cluster", func(v *View) {
			noMember(v)
			v.Data.Value.LowSpace, v.Group.Value.ClusterTag = "/d has 0 MB left", ""
			v.Members, v.Health = Fact[MemberList]{Err: "refused"}, map[MemberID]Fact[Health]{}
			for id, f := range v.Peers {
				f.Value.HasData, f.Value.Member, f.Value.Cluster = false, 0, 0
				v.Peers[id] = f
			}
		}, nil, LowDiskSpace, "/d has 0 MB left"},
		{"a full disk while etcd runs", func(v *View) { v.Data.Value.LowSpace = "/d has 0 MB left" },
			nil, Healthy, ""},
		{"weighted capacity", func(v *View) { noMember(v); v.Group.Value.Weighted = "m7g.large has the weight 2" },
			nil, WeightedCapacity, "group g: m7g.large has the weight 2"},
		{"weighted capacity before the initial cluster", func(v *View) {
			noMember(v)
			v.Group.Value.Weighted, v.Group.Value.ClusterTag = "m7g.large has the weight 2", ""
			v.Members, v.Health = Fact[MemberList]{Err: "refused"}, map[MemberID]Fact[Health]{}
		}, nil, WeightedCapacity, "group g: m7g.large has the weight 2"},
	} {
		tt.run(t, steady())
	}
}

// joinTest is one test case for the decision of a node that wants to join. It changes a view, and
// compares the agent's action, reason and detail with the expected ones.
type joinTest struct {
	name   string
	change func(*View)
	action Action
	reason Reason
	detail string // text that the verdict's detail must contain
}

func (tt joinTest) run(t *testing.T, v View) {
	t.Run(tt.name, func(t *testing.T) {
		tt.change(&v)
		_, d := Next(DefaultConfig(), State{}, v)
		if diff := cmp.Diff(tt.action, d.Action); diff != "" {
			t.Errorf("action (-want +got):\n%s", diff)
		}
		if ver := d.Verdicts[ConcernJoin]; ver.Reason != tt.reason || !strings.Contains(ver.Detail, tt.detail) {
			t.Errorf("got reason %s (%q), want %s with a detail that contains %q", ver.Reason, ver.Detail, tt.reason, tt.detail)
		}
	})
}

// TestWeightedKeepsHook checks a node whose group gives instance types different weights, which
// quorumd does not support. The node must keep its launch hook open. Otherwise the hook would
// expire, and the group would replace one instance after another. The node must also keep reading
// the group, so that it joins after an operator has corrected the group.
func TestWeightedKeepsHook(t *testing.T) {
	v := steady()
	v.Record, v.Data.Value = Record{Instance: "i-1"}, Data{Empty: true}
	v.Unit.Value = Unit{Load: "loaded", Active: "inactive", Sub: "dead"}
	v.Members, v.Health = Fact[MemberList]{Err: "refused"}, map[MemberID]Fact[Health]{}
	v.Group.Value.Weighted, v.Group.Value.ClusterTag = "m7g.large has the weight 2", ""
	v.Group.Value.Instances[0].State = StatePendingWait
	_, d := Next(DefaultConfig(), State{}, v)
	for _, want := range []Task{Heartbeat{Hook: "in", Every: HeartbeatInterval(v.Group.Value.Hooks[0])}, WatchGroup{Every: 5 * time.Second}} {
		if !slices.Contains(d.Tasks, want) {
			t.Errorf("got tasks %+v, want %+v among them", d.Tasks, want)
		}
	}
}
