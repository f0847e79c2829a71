package policy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// found returns the outcome of FindBackup with the given backup.
func found(s StoredSnapshot) Outcome {
	return Outcome{Started: t0.Add(-time.Second), Succeeded: t0, Detail: FoundBackup{StoredSnapshot: s}.Text()}
}

func TestParseFoundBackup(t *testing.T) {
	for _, s := range []StoredSnapshot{stored, {Name: "final/9/1-a", SHA256: "f0", Taken: t0, Voters: "i-1,i-2", Final: true}} {
		want := FoundBackup{s, 81239}
		if got, err := ParseFoundBackup(want.Text()); err != nil || !cmp.Equal(got, want) {
			t.Errorf("ParseFoundBackup(%q) = %+v, %v; want %+v", want.Text(), got, err, want)
		}
	}
	if got, err := ParseFoundBackup("final/9/1-a"); err == nil {
		t.Errorf("ParseFoundBackup of a text without all fields returned %+v, want an error", got)
	}
}

// TestRestoreNewest checks new nodes after all members of their cluster are lost. They must
// continue with the newest backup only if the configuration allows that, and if no other data is
// left.
func TestRestoreNewest(t *testing.T) {
	final := stored
	final.Final = true
	find := FindBackup{Cluster: 9}.Key()
	for _, c := range []struct {
		name   string
		mode   RestoreMode
		found  Outcome
		change func(*Config, *State, *View)
		want   string // the kind of the action, or part of the detail if there is no action
	}{
		{"a final backup", RestoreFinal, found(final), nil, "write-record"},
		{"a backup that may lack writes", RestoreFinal, found(stored), nil, "the newest backup lacks all writes after"},
		{"a backup that may lack writes is allowed", RestoreNewest, found(stored), nil, "write-record"},
		{"an operator must always decide", RestoreAsk, found(final), nil, "continue with a backup: quorumd recover"},
		{"backups are off", RestoreFinal, found(final), func(cfg *Config, _ *State, _ *View) { cfg.BackupEvery = 0 }, "continue with a backup: quorumd recover"},
		{"no backup", RestoreFinal, Outcome{Started: t0, Succeeded: t0}, nil, "backup.url has no backup of it"},
		{"the agent has not looked for a backup yet", RestoreFinal, Outcome{}, nil, "find-backup"},
		{"the backup store cannot be read", RestoreFinal, Outcome{Started: t0.Add(-time.Hour), Ended: t0.Add(-time.Hour), Failures: 1, LastErr: "denied"}, nil, "find-backup"},
		{"the backup store could not be read just now", RestoreFinal, Outcome{Started: t0, Ended: t0, Failures: 1, LastErr: "denied"}, nil, "the backup store cannot be read: denied"},
		{"the agent looked before the last member was terminated", RestoreFinal, found(final),
			func(_ *Config, st *State, _ *View) { st.NoVotersSince = t0 }, "find-backup"},
		{"another node has reserved the data", RestoreFinal, found(final), func(_ *Config, _ *State, v *View) {
			v.Instances = Observed(map[InstanceID]Instance{"i-2": {State: InstanceRunning}}, t0)
			v.Outcomes[ClaimData{Lost: 9}.Key()] = Outcome{Succeeded: t0, Detail: Successor{10, "i-2", v.Group.Value.ARN}.String()}
		}, "i-2 continues with a backup"},
		{"EC2 does not know the node that has reserved the data", RestoreFinal, found(final), func(_ *Config, _ *State, v *View) {
			v.Instances = Observed(map[InstanceID]Instance{"i-9": {State: InstanceNotFound}}, t0)
			v.Outcomes[ClaimData{Lost: 9}.Key()] = Outcome{Succeeded: t0, Detail: Successor{10, "i-9", v.Group.Value.ARN}.String()}
		}, "if it no longer exists, run: quorumd recover --yes --abandon i-9"},
		{"an operator has abandoned that node", RestoreFinal, found(final), func(_ *Config, _ *State, v *View) {
			v.Outcomes[ClaimData{Lost: 9}.Key()] = Outcome{Succeeded: t0, Detail: Successor{10, "i-9", v.Group.Value.ARN}.String()}
			v.Requests = []Request{{ID: "1", Kind: RestoreSnapshot, Snapshot: final, Abandon: "i-9"}}
		}, "write-record"},
		{"a detached voter runs", RestoreFinal, found(final), func(_ *Config, _ *State, v *View) {
			v.Tagged.Value["i-8"] = TaggedInstance{State: InstanceRunning, Cluster: 9}
		}, "i-8 (running) is not terminated"},
		{"another node has data", RestoreFinal, found(final), func(_ *Config, _ *State, v *View) {
			v.Peers["i-2"] = Observed(Peer{Instance: "i-2", HasData: true, Cluster: 9}, t0)
		}, "i-2 has etcd data of cluster 9: first start that member"},
		{"the last node of the old cluster is terminating", RestoreFinal, found(final), func(_ *Config, _ *State, v *View) {
			v.Peers["i-2"] = Observed(Peer{Instance: "i-2", HasData: true, Cluster: 9, Terminating: true}, t0)
		}, "i-2 has etcd data of cluster 9, and is terminating"},
		{"the group needs no instance", RestoreFinal, found(final), func(_ *Config, _ *State, v *View) { v.Group.Value.Desired = 0 }, "the group was scaled to zero"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg, st, v := allLostView()
			v.Requests, v.Outcomes[find] = nil, c.found
			cfg.BackupEvery, cfg.Restore = time.Hour, c.mode
			if c.change != nil {
				c.change(&cfg, &st, &v)
			}
			_, d := Next(cfg, st, v)
			ver := d.Verdicts[ConcernJoin]
			got := ver.Detail
			if d.Action != nil {
				got = d.Action.Kind()
			}
			if strings.HasPrefix(c.want, "i-2 continues") && !slices.Contains(d.Tasks, Task(WatchInstances{Every: 2 * time.Second, IDs: "i-2"})) {
				t.Errorf("got tasks %v, want one that shows when EC2 has terminated i-2", d.Tasks)
			}
			if !strings.Contains(got, c.want) || d.Action == nil && ver.Reason != ClusterMissing {
				t.Errorf("got %q (reason %s), want %q, and the reason %s if there is no action", got, ver.Reason, c.want, ClusterMissing)
			}
			if asks := strings.HasSuffix(ver.Detail, ": quorumd recover"); (d.Summary.Command == "quorumd recover") != asks {
				t.Errorf("the detail %q asks an operator: %t, but the summary is %+v", ver.Detail, asks, d.Summary)
			}
			if w, ok := d.Action.(WriteRecord); ok && !w.Record.Recovery.underWay() {
				t.Errorf("got the record %+v, want one with a recovery", w.Record)
			}
		})
	}
}

// TestRestoreAfterLastMember checks a new node that has found a backup while another instance still
// had a member. That instance has possibly made a newer backup before its termination, so the node
// must look again.
func TestRestoreAfterLastMember(t *testing.T) {
	final := stored
	final.Final = true
	cfg, st, v := allLostView()
	cfg.BackupEvery, v.Requests = time.Hour, nil
	find := FindBackup{Cluster: 9}
	v.Outcomes[find.Key()] = found(final)
	without := v.Peers["i-2"]
	v.Peers["i-2"] = Observed(Peer{Instance: "i-2", HasData: true, Cluster: 9}, t0)
	st, d := Next(cfg, st, v)
	if d.Action != nil {
		t.Errorf("while i-2 has data: got action %+v, want none", d.Action)
	}
	v.Peers["i-2"] = without
	if st, d = Next(cfg, st, v); d.Action != find {
		t.Errorf("after i-2 was replaced: got action %+v, want %+v", d.Action, find)
	}
	v.Outcomes[find.Key()] = Outcome{Started: t0, Succeeded: t0, Detail: FoundBackup{StoredSnapshot: final}.Text()}
	if _, d = Next(cfg, st, v); d.Action == nil || d.Action.Kind() != "write-record" {
		t.Errorf("after the node has looked again: got action %+v, want the restoration to begin", d.Action)
	}
}

// TestFreshWithBackup checks quorumd bootstrap --fresh. If the old cluster may have a backup, the
// agent must refuse the request, unless the operator discards the backup.
func TestFreshWithBackup(t *testing.T) {
	find := FindBackup{Cluster: 9}
	for _, c := range []struct {
		name    string
		found   Outcome
		discard bool
		want    Action
	}{
		{"the agent has not looked for a backup yet", Outcome{}, false, find},
		{"no backup", Outcome{Started: t0, Succeeded: t0}, false, DeleteTag{Value: "9"}},
		{"a backup", found(stored), false, AnswerRequest{ID: "1", Answer: "cluster 9 has the backup " + stored.String() +
			"; to continue with it, run: quorumd recover; if you do not need its data, run: quorumd bootstrap --fresh --discard"}},
		{"a backup that the operator discards", found(stored), true, DeleteTag{Value: "9"}},
		{"the backup store cannot be read", Outcome{Started: t0, Failures: failureLimit, LastErr: "denied"}, false, AnswerRequest{ID: "1",
			Answer: "cluster 9 may have a backup: the backup store cannot be read: denied; if you do not need its data, run: quorumd bootstrap --fresh --discard"}},
		{"the backup store cannot be read, and the operator discards any backup", Outcome{Started: t0, Failures: failureLimit, LastErr: "denied"}, true, DeleteTag{Value: "9"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg, st, v := allLostView()
			cfg.BackupEvery, v.Outcomes[find.Key()] = time.Hour, c.found
			v.Requests = []Request{{ID: "1", Kind: FreshStart, Discard: c.discard}}
			if _, d := Next(cfg, st, v); !cmp.Equal(d.Action, c.want) {
				t.Errorf("got action %+v, want %+v; verdict %+v", d.Action, c.want, d.Verdicts[ConcernRequest])
			}
		})
	}
}
