package policy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestParseVersion(t *testing.T) {
	for s, want := range map[string]Version{
		"3.6.16": {3, 6, 16}, "v3.5.0": {3, 5, 0}, "v3.7.3-arm64": {3, 7, 3}, "3.6": {3, 6, 0}, "3.7.0-rc.1": {3, 7, 0}, "3.6.0+git": {3, 6, 0},
	} {
		if got, ok := ParseVersion(s); !ok || got != want {
			t.Errorf("ParseVersion(%q) = %v, %t; want %v", s, got, ok, want)
		}
	}
	for _, s := range []string{"", "latest", "3", "3.x", "3.6.16.1", "not_decided", "-3.6", "3.-6.1", "3.6.99999999999999999999"} {
		if got, ok := ParseVersion(s); ok {
			t.Errorf("ParseVersion(%q) = %v, want a failure", s, got)
		}
	}
}

// simpleCheckVersion is a simple model of CheckVersion. It has a table of the minor versions that
// can join each cluster.
func simpleCheckVersion(v, cluster string) Reason {
	allowed := map[string]string{"3.4": "3.4 3.5", "3.5": "3.5 3.6", "3.6": "3.6 3.7", "3.7": "3.7 3.8", "3.8": "3.8", "4.0": "4.0"}
	switch {
	case strings.Contains(allowed[cluster], v):
		return ""
	case v < cluster:
		return EtcdTooOld
	}
	return EtcdTooNew
}

func TestCheckVersionAgainstTable(t *testing.T) {
	lines := []string{"3.4", "3.5", "3.6", "3.7", "3.8", "4.0"}
	for _, line := range lines {
		for _, cluster := range lines {
			for _, patch := range []string{".0", ".35"} {
				v, _ := ParseVersion(line + patch)
				c, _ := ParseVersion(cluster + ".0")
				if got, want := CheckVersion(v, c), simpleCheckVersion(line, cluster); got != want {
					t.Errorf("for etcd %s in a cluster of %s: got %q, want %q", v, c, got, want)
				}
			}
		}
	}
}

// newNode returns the view of a fourth instance that should join a healthy cluster of three. The
// parameter etcd is the version of etcd on this instance.
func newNode(etcd string) View {
	v := steady()
	v.Self = Self{Instance: "i-4", Boot: "b", PeerURL: "https://4:2380", ClientURL: "https://4:2379"}
	v.Record = Record{Instance: "i-4"}
	v.Data = Observed(Data{Empty: true}, t0)
	v.Unit = Observed(Unit{Load: "loaded", Active: "inactive", Sub: "dead"}, t0)
	v.Group.Value.Desired = 4
	v.Group.Value.Instances = append(v.Group.Value.Instances, GroupInstance{ID: "i-4", State: StatePendingWait})
	v.ClusterVersion = Observed("3.6.0", t0)
	v.EtcdVersion = Observed(etcd, t0)
	return v
}

// setVersions sets the version of every voter.
func setVersions(v *View, version string) {
	for id, h := range v.Health {
		h.Value.Version = version
		v.Health[id] = h
	}
}

// startLearner makes the node of newNode a learner of the cluster. The parameter sub is the
// sub-state of etcd's systemd unit.
func startLearner(v *View, sub string) {
	v.Record.Member, v.Record.Cluster = 4, 9
	v.Members.Value.Members = append(v.Members.Value.Members, Member{ID: 4, PeerURLs: []string{"https://4:2380"}, Learner: true})
	v.Members.Value.Joins = map[string]InstanceID{"https://4:2380": "i-4"}
	v.Unit.Value = Unit{Load: "loaded", Active: "activating", Sub: sub}
}

// TestJoinByVersion checks whether a node joins the cluster, depending on its version of etcd and
// on earlier failures. The node must remove its learner if the learner cannot run in the cluster.
func TestJoinByVersion(t *testing.T) {
	add := AddLearner{Instance: "i-4", PeerURL: "https://4:2380"}
	remove := func(r Reason) Action {
		return RemoveMember{Member: 4, Cluster: 9, Instance: "i-4", Learner: true, Why: string(r)}
	}
	failed := State{FailingSince: t0.Add(-2 * time.Minute), Learners: map[MemberID]Progress{4: {Since: t0.Add(-3 * time.Minute)}}}
	for _, c := range []struct {
		name   string
		etcd   string
		change func(*View)
		state  State
		reason Reason
		action Action
	}{
		{"the cluster's version", "3.6.4", nil, State{}, Joining, add},
		{"one minor version ahead", "3.7.0", nil, State{}, Joining, add},
		{"two minor versions ahead", "3.8.0", nil, State{}, EtcdTooNew, nil},
		{"two minor versions ahead, like one voter of a mixed initial cluster", "3.8.0", func(v *View) {
			h := v.Health[1]
			h.Value.Version = "3.8.0"
			v.Health[1] = h
		}, State{}, EtcdTooNew, nil},
		{"an older minor version", "3.5.35", nil, State{}, EtcdTooOld, nil},
		{"another major version", "4.0.0", nil, State{}, EtcdTooNew, nil},
		{"the cluster version is unavailable, but a voter runs the same minor version", "3.6.1", func(v *View) {
			v.ClusterVersion = Fact[string]{Err: "no answer"}
		}, State{}, Joining, add},
		{"the cluster version is unavailable", "3.7.1", func(v *View) {
			v.ClusterVersion = Fact[string]{Err: "no answer"}
		}, State{}, EtcdVersionUnknown, nil},
		{"the members have not agreed on a cluster version", "3.7.1", func(v *View) { v.ClusterVersion.Value = "3.0.0" }, State{}, EtcdVersionUnknown, nil},
		{"the cluster version is stale", "3.7.1", func(v *View) { v.ClusterVersion.At = t0.Add(-time.Minute) }, State{}, EtcdVersionUnknown, nil},
		{"etcd's version on this node was not read yet", "", func(v *View) { v.EtcdVersion = Fact[string]{} }, State{}, EtcdVersionUnknown, nil},
		{"etcd's version on this node cannot be read", "", func(v *View) { v.EtcdVersion = Fact[string]{Err: "a wrapper script hides the version"} }, State{}, Joining, add},
		{"etcd's version on this node could be read earlier", "3.5.1", func(v *View) { v.EtcdVersion.Err = "D-Bus does not respond" }, State{}, EtcdTooOld, nil},
		{"etcd has failed to run in this cluster", "3.7.3", nil,
			State{FailedVersion: FailedVersion{Declared: "3.7.3", Cluster: "3.6.0", Since: t0.Add(-time.Minute)}}, EtcdTooNew, nil},
		{"etcd failed to run in this cluster an hour ago", "3.7.3", nil,
			State{FailedVersion: FailedVersion{Declared: "3.7.3", Cluster: "3.6.0", Since: t0.Add(-time.Hour)}}, Joining, add},
		{"etcd failed to run before the cluster was upgraded", "3.7.3", func(v *View) { setVersions(v, "3.7.3"); v.ClusterVersion.Value = "3.7.0" },
			State{FailedVersion: FailedVersion{Declared: "3.7.3", Cluster: "3.6.0", Since: t0.Add(-time.Minute)}}, Joining, add},
		{"another etcd was installed", "3.7.4", nil,
			State{FailedVersion: FailedVersion{Declared: "3.7.3", Cluster: "3.6.0", Since: t0.Add(-time.Minute)}}, Joining, add},
		{"etcd reported a version that differs from the one in its unit", "3.6.16", nil,
			State{FailedVersion: FailedVersion{Declared: "3.6.16", Cluster: "3.6.0", Seen: "3.8.1", Since: t0.Add(-5 * time.Hour)}}, EtcdTooNew, nil},
		{"a learner of an unknown version does not run", "", func(v *View) {
			v.EtcdVersion = Fact[string]{Err: "a wrapper script hides the version"}
			startLearner(v, "auto-restart")
		}, failed, EtcdVersionUnknown, remove(EtcdVersionUnknown)},
		{"a learner of the next version does not run", "3.7.3", func(v *View) { startLearner(v, "auto-restart") }, failed, EtcdTooNew, remove(EtcdTooNew)},
		{"a learner of the next version does not run, but a voter of that version runs", "3.7.3", func(v *View) {
			startLearner(v, "auto-restart")
			h := v.Health[2]
			h.Value.Version = "3.7.1"
			v.Health[2] = h
		}, failed, BackOff, nil},
		{"a learner of the cluster's version does not run", "3.6.9", func(v *View) { startLearner(v, "auto-restart") }, failed, BackOff, nil},
		{"a learner runs a version that does not fit", "", func(v *View) {
			startLearner(v, "running")
			v.EtcdVersion = Fact[string]{Err: "a wrapper script hides the version"}
			v.Record.EtcdStarted = true
			v.Data.Value = Data{Member: 4, Cluster: 9}
			v.Health[4] = Observed(Health{Cluster: 9, Member: 4, Learner: true, Version: "3.8.0"}, t0)
		}, State{}, EtcdTooNew, remove(EtcdTooNew)},
	} {
		v := newNode(c.etcd)
		v.Outcomes["start-etcd"] = Outcome{Ended: t0.Add(-time.Second), Succeeded: t0.Add(-time.Second)}
		if c.change != nil {
			c.change(&v)
		}
		_, d := Next(DefaultConfig(), c.state, v)
		if got := d.Verdicts[ConcernJoin]; got.Reason != c.reason || cmp.Diff(c.action, d.Action) != "" {
			t.Errorf("%s: got %s (%s) and action %v, want %s and action %v", c.name, got.Reason, got.Detail, d.Action, c.reason, c.action)
		}
	}
}

// TestUnfitVersionDoesNotAbandonLaunch checks a node whose etcd version does not fit the cluster.
// While the node waits, it must keep its launch hook open, and must not abandon the launch. The
// launch timeout must begin only when the version fits.
func TestUnfitVersionDoesNotAbandonLaunch(t *testing.T) {
	v := newNode("3.8.0")
	st := State{LaunchingSince: t0.Add(-time.Hour), LaunchAbandoned: true}
	st, d := Next(DefaultConfig(), st, v)
	if !st.LaunchingSince.IsZero() || st.LaunchAbandoned || d.Action != nil {
		t.Errorf("got LaunchingSince %s, LaunchAbandoned %t and action %v; want the zero time, false and no action", st.LaunchingSince, st.LaunchAbandoned, d.Action)
	}
	if !hasTask[Heartbeat](d) || !hasTask[WatchVersions](d) {
		t.Errorf("got tasks %v, want a heartbeat and WatchVersions among them", d.Tasks)
	}
	v.ClusterVersion.Value = "3.7.0"
	v.Outcomes["add-learner"] = Outcome{Ended: t0.Add(-time.Minute), Failures: 3}
	if _, d = Next(DefaultConfig(), st, v); d.Verdicts[ConcernJoin].Reason != Joining {
		t.Errorf("when the version fits: got reason %s, want Joining", d.Verdicts[ConcernJoin].Reason)
	}
}

// TestPromoteByVersion checks whether the coordinator promotes a learner, depending on the versions
// of the leader, the learner and the cluster.
func TestPromoteByVersion(t *testing.T) {
	for _, c := range []struct {
		name, leader, learner, cluster string
		want                           Reason
	}{
		{"all have the same version", "3.6.16", "3.6.16", "", PromotingLearner},
		{"one minor version ahead", "3.6.16", "3.7.3", "3.6.0", PromotingLearner},
		{"two minor versions ahead", "3.5.35", "3.7.3", "3.5.0", EtcdTooNew},
		{"the cluster version is unknown", "3.6.16", "3.7.3", "", EtcdVersionUnknown},
		{"a leader with a known fault", "3.5.6", "3.5.35", "3.5.0", LeaderTooOld},
		{"a leader without known faults", "3.5.7", "3.5.35", "3.5.0", PromotingLearner},
		{"the leader's version is unknown", "", "3.6.16", "3.6.0", VotersUnhealthy},
		{"the learner's version is unknown", "3.6.16", "", "3.6.0", EtcdVersionUnknown},
	} {
		v := steady()
		setVersions(&v, c.leader)
		if c.cluster != "" {
			v.ClusterVersion = Observed(c.cluster, t0)
		}
		v.Members.Value.Members = append(v.Members.Value.Members, Member{ID: 4, Name: "i-4", PeerURLs: []string{"https://4:2380"},
			ClientURLs: []string{"https://4:2379"}, Learner: true})
		v.Health[4] = Observed(Health{Cluster: 9, Member: 4, Learner: true, Applied: 100, Version: c.learner}, t0)
		_, d := Next(DefaultConfig(), State{}, v)
		if got := d.Verdicts[ConcernCluster]; got.Reason != c.want || (d.Action != nil) != (c.want == PromotingLearner) {
			t.Errorf("%s: got %s (%s) and action %v, want %s", c.name, got.Reason, got.Detail, d.Action, c.want)
		}
		if !hasTask[WatchVersions](d) {
			t.Errorf("%s: got tasks %v, want WatchVersions among them", c.name, d.Tasks)
		}
	}
}

// TestVersionWarnings checks the warnings about the versions of a cluster's three members.
func TestVersionWarnings(t *testing.T) {
	for _, c := range []struct {
		versions [3]string
		want     []string
	}{
		{[3]string{"3.5.26", "3.6.16", "3.6.16"}, nil},
		{[3]string{"3.6.11", "3.7.0", "3.7.0"}, nil},
		{[3]string{"3.5.35", "3.5.35", ""}, nil},
		{[3]string{"3.5.6", "3.5.35", "3.5.35"}, []string{"EtcdOutdated member 1 (i-1) runs etcd 3.5.6: versions before 3.5.7 can promote a learner too early, so no learner is promoted while this member is the leader; update the member in place"}},
		{[3]string{"3.5.16", "3.5.35", "3.6.16"}, []string{
			"EtcdOutdated member 1 (i-1) runs etcd 3.5.16: versions before 3.5.26 can forget that a learner was promoted; update to the newest 3.5 before an upgrade to 3.6",
			"UpgradeUnsafe member 1 (i-1) runs etcd 3.5.16, and a node has etcd 3.6: an upgrade to 3.6 is safe only from 3.5.26 or later"}},
		{[3]string{"3.6.3", "3.6.4", "3.7.3"}, []string{"EtcdOutdated member 1 (i-1) runs etcd 3.6.3: versions of 3.6 before 3.6.4 have a known fault (etcd issue 20387); update to 3.6.4 or later",
			"UpgradeUnsafe member 1 (i-1) runs etcd 3.6.3, and a node has etcd 3.7: an upgrade to 3.7 is safe only from 3.6.11 or later",
			"UpgradeUnsafe member 2 (i-2) runs etcd 3.6.4, and a node has etcd 3.7: an upgrade to 3.7 is safe only from 3.6.11 or later"}},
	} {
		v := steady()
		for i, version := range c.versions {
			h := v.Health[MemberID(i+1)]
			h.Value.Version = version
			v.Health[MemberID(i+1)] = h
		}
		_, d := Next(DefaultConfig(), State{}, v)
		var got []string
		for _, w := range d.Warnings {
			got = append(got, fmt.Sprintf("%s %s", w.Name, w.Detail))
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("versions %v: warnings (-want +got):\n%s", c.versions, diff)
		}
	}
}
