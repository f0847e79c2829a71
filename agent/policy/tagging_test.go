package policy

import (
	"slices"
	"testing"
	"time"
)

// TestJoinWithoutTag checks a new node that waits for the tag of its instance. If the tag does not
// appear within 20 seconds (tagTimeout), the node must join without it, because the permission
// might be missing.
func TestJoinWithoutTag(t *testing.T) {
	const self = InstanceID("i-4")
	write := TagInstance{9}
	denied := map[string]Outcome{write.Key(): {Failures: 5, Ended: t0, LastErr: "denied"}}
	for _, c := range []struct {
		name    string
		tagged  Fact[map[InstanceID]TaggedInstance]
		results map[string]Outcome
		since   time.Duration // how long the tag has been missing
		want    string
	}{
		{"the tag is there", membersOf(9, self), nil, 0, "add-learner"},
		{"the tag is missing", membersOf(9, "i-1"), nil, 0, "tag-instance"},
		{"the tag was not read yet", Fact[map[InstanceID]TaggedInstance]{}, nil, 0, ""},
		{"a tag of another cluster", membersOf(8, self), nil, 0, "tag-instance"},
		{"the permission is missing", membersOf(9, "i-1"), denied, tagTimeout - time.Second, ""},
		{"the permission has been missing for tagTimeout", membersOf(9, "i-1"), denied, tagTimeout, "add-learner"},
		{"EC2 has not responded for tagTimeout", Fact[map[InstanceID]TaggedInstance]{Err: "no answer"}, nil, tagTimeout, "add-learner"},
	} {
		v := newNode("3.6.16")
		v.Tagged, v.Outcomes = c.tagged, c.results
		st, d := Next(DefaultConfig(), State{UntaggedSince: t0.Add(-c.since)}, v)
		got := ""
		if d.Action != nil {
			got = d.Action.Kind()
		}
		if got != c.want {
			t.Errorf("%s: got action %q, want %q; verdict %+v", c.name, got, c.want, d.Verdicts[ConcernJoin])
		}
		if c.want != "add-learner" && st.UntaggedSince.IsZero() {
			t.Errorf("%s: UntaggedSince is zero, want the time since when the tag has been missing", c.name)
		}
	}
}

// TestUntaggedMemberListed checks a learner whose instance has no tag quorumd:member. Before the
// coordinator promotes the learner, it must add the instance to the group's tag.
func TestUntaggedMemberListed(t *testing.T) {
	old := membersOf(9, "i-1", "i-2", "i-3")
	old.At = t0.Add(-groupFresh - time.Second)
	untagged := membersOf(9, "i-1", "i-2", "i-3", "i-4")
	untagged.Value["i-1"] = TaggedInstance{State: InstanceRunning} // AWS always returns the agent's own instance
	for _, c := range []struct {
		name   string
		tagged Fact[map[InstanceID]TaggedInstance]
		listed []InstanceID // the instances that the group's tag lists now
		want   Action
	}{
		{"the learner's instance has no tag", membersOf(9, "i-1", "i-2", "i-3"), nil, WriteTag{9, "i-4"}},
		{"the group's tag already lists the learner's instance", membersOf(9, "i-1", "i-2", "i-3"), []InstanceID{"i-4"}, Promote{4}},
		{"the learner's instance has the tag", membersOf(9, "i-1", "i-2", "i-3", "i-4"), nil, Promote{4}},
		{"the learner's instance was listed, and has the tag now", membersOf(9, "i-1", "i-2", "i-3", "i-4"), []InstanceID{"i-4"}, WriteTag{9, ""}},
		{"the coordinator's own instance has no tag", untagged, nil, WriteTag{9, "i-1"}},
		{"the tags were read before the learner joined", old, nil, nil},
		{"the learner's instance is listed, and the tags were read before the learner joined", old, []InstanceID{"i-4"}, Promote{4}},
	} {
		v := steady()
		v.Group.Value.Detached = c.listed
		v.Members.Value.Members = append(v.Members.Value.Members, Member{ID: 4, Name: "i-4", Learner: true, ClientURLs: []string{"https://4:2379"}})
		v.Health[4] = Observed(Health{Cluster: 9, Member: 4, Learner: true, Applied: 100, Version: "3.6.16"}, t0)
		v.Tagged = c.tagged
		if _, d := Next(DefaultConfig(), State{UntaggedSince: t0.Add(-tagTimeout)}, v); d.Action != c.want {
			t.Errorf("%s: got action %#v, want %#v", c.name, d.Action, c.want)
		}
	}
}

// TestListedVoterReadAgain checks a coordinator that has not promoted the voter that the group's tag
// lists, for example because it became the leader later. It must read the tags of the instances
// again. Otherwise the group's tag would list the instance for an hour after the instance got its tag.
func TestListedVoterReadAgain(t *testing.T) {
	for _, c := range []struct {
		tagged []InstanceID
		want   bool
	}{{[]InstanceID{"i-1", "i-2"}, true}, {[]InstanceID{"i-1", "i-2", "i-3"}, false}} {
		v := steady()
		v.Group.Value.Detached = []InstanceID{"i-3"}
		v.Tagged = membersOf(9, c.tagged...)
		_, d := Next(DefaultConfig(), State{}, v)
		got := slices.ContainsFunc(d.Tasks, func(task Task) bool {
			w, ok := task.(WatchTagged)
			return ok && w.Every <= time.Minute
		})
		if got != c.want {
			t.Errorf("instances with the tag %v: got tasks %v, want a read of the tags within a minute: %t", c.tagged, d.Tasks, c.want)
		}
	}
}
