package events

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// node is the agent of i-a, in a cluster with i-b and i-c.
type node struct {
	*Recorder
	view    model.View
	summary model.Summary
	others  model.Peer
	journal bytes.Buffer
	// health has the other members.
	health   map[model.MemberID]model.Fact[model.Health]
	warnings []model.Warning
	saved    time.Time
}

func newNode() *node {
	n := &node{summary: model.Summary{State: model.ClusterOK}}
	v := &n.view
	v.Now, v.Self = time.Unix(1e9, 0), model.Self{Instance: "i-a", Boot: "1"}
	v.Members.Value = model.MemberList{Cluster: 7}
	for id := model.MemberID(0xa); id <= 0xc; id++ {
		v.Members.Value.Members = append(v.Members.Value.Members, model.Member{ID: id, Name: "i-" + id.String(), PeerURLs: []string{"u"}, ClientURLs: []string{"u"}})
	}
	v.Record = model.Record{Instance: "i-a", Member: 0xa, Cluster: 7, Voters: model.VotersOf(v.Members.Value)}
	n.others = model.Peer{Boot: "1", ServesSince: v.Now, Opinion: model.Opinion{State: model.ClusterOK}}
	n.Recorder = NewRecorder(model.RoleMember, RecorderState{}, Downtime{}, slog.New(slog.NewTextHandler(&n.journal, nil)))
	n.wait(60)
	return n
}

// decide takes a second.
func (n *node) decide(act model.Action) {
	n.view.Now = n.view.Now.Add(time.Second)
	v := n.view
	v.Members.At, v.Lock.At = v.Now, v.Now
	v.Health = map[model.MemberID]model.Fact[model.Health]{v.Record.Member: model.Observed(model.Health{Serves: n.summary.State.Serves()}, v.Now)}
	maps.Copy(v.Health, n.health)
	v.Peers = map[model.InstanceID]model.Fact[model.Peer]{}
	for _, m := range v.Members.Value.Members {
		if m.Name != "i-a" {
			v.Peers[model.InstanceID(m.Name)] = model.Observed(n.others, v.Now)
		}
	}
	n.Decided(&v, &model.Decision{Action: act, Summary: n.summary, Warnings: n.warnings, SavedUntil: n.saved})
}

func (n *node) wait(seconds int) {
	for range seconds {
		n.decide(nil)
	}
}

func (n *node) act(act model.Action, err error) {
	n.decide(act)
	n.Acted(act, n.view.Now, err)
}

func (n *node) without(id model.MemberID) {
	list := &n.view.Members.Value
	list.Members = slices.DeleteFunc(slices.Clone(list.Members), func(m model.Member) bool { return m.ID == id })
}

func (n *node) holds(id model.InstanceID, reason model.LockReason, why string) {
	n.view.Lock.Value.Holders = []model.Holder{{Instance: id, Boot: "1", Reason: reason, Phase: model.InProgress, Why: why, Client: "secret", Since: n.view.Now}}
	n.wait(1)
}

func (n *node) release() { n.view.Lock.Value.Holders = nil }

// restart stops the agent, and starts the next one a minute later.
func (n *node) restart(boot string) { n.restartAfter(boot, Downtime{}) }

func (n *node) restartAfter(boot string, d Downtime) {
	s, _ := n.State()
	s.Memory.Stopped, n.view.Now, n.view.Self.Boot = n.view.Now, n.view.Now.Add(time.Minute), boot
	n.view.Started, n.Recorder = n.view.Now, NewRecorder(n.role, s, d, n.log)
	n.wait(1)
}

func (n *node) down(seconds int) {
	n.summary = model.Summary{State: model.ClusterDown, Reason: model.NoLeader}
	n.wait(seconds)
	n.summary = model.Summary{State: model.ClusterOK}
}

func (n *node) notice(target string) {
	n.view.Record.Terminating = &model.TerminationNotice{Since: n.view.Now, Target: target}
	n.wait(1)
}

type story struct {
	name string
	play func(*node)
	// want has the beginning of the text of each event.
	want []string
}

var stories = []story{
	{"idle, also across a restart", func(n *node) { n.restart("1") }, nil},
	{"Spot notice", func(n *node) {
		n.notice("Spot:terminate")
		n.act(model.RemoveMember{Member: 0xa, Why: model.RemovedLeaving}, nil)
		n.without(0xa)
	}, []string{"leave on i-a (cause: spot-interruption), done"}},
	{"a canceled termination, and a second one", func(n *node) {
		n.notice("Terminated")
		n.view.Record.Terminating = nil
		n.wait(20)
		n.notice("Terminated")
		n.without(0xa)
	}, []string{"leave on i-a (cause: termination), canceled", "leave on i-a (cause: termination), done"}},
	{"the response to a removal is lost", func(n *node) {
		n.health = map[model.MemberID]model.Fact[model.Health]{0xb: {At: time.Unix(1e9, 0), Err: "timeout"}}
		n.act(model.RemoveMember{Cluster: 7, Member: 0xb, Instance: "i-b", Why: model.RemovedTerminated}, errors.New("timeout"))
		n.without(0xb)
	}, []string{"removal on i-b (cause: instance-gone), done after 1s: instance terminated; its etcd last responded at 2001-09-09T01:46:40Z"}},
	{"a refused removal, and later one by hand", func(n *node) {
		n.act(model.RemoveMember{Cluster: 7, Member: 0xb, Instance: "i-b", Why: model.RemovedTerminated}, errors.New("refused"))
		n.wait(100)
		n.without(0xb)
	}, []string{"removal on i-b (cause: unknown), done"}},
	{"wrong data", func(n *node) {
		n.view.Record.Data.Repair.Member = 0xa
		n.act(model.RemoveMember{Member: 0xa, Why: model.RemovedToRejoin}, nil)
		n.without(0xa)
		n.restart("1")
		n.view.Record.Member = 0xd
		n.view.Members.Value.Members = append(n.view.Members.Value.Members, model.Member{ID: 0xd, Name: "i-a"})
	}, []string{"repair on i-a (cause: wrong-data), done", "join on i-a (cause: rejoin), done"}},
	{"update", func(n *node) {
		n.holds("i-a", model.LockForReboot, "update-engine: update 4487.0.0")
		n.act(model.Reboot{}, nil)
		n.restart("2")
		n.release()
	}, []string{"reboot on i-a (cause: update), done after 1m4s: update-engine: update 4487.0.0", "absence on i-a (cause: planned), done after 1m1s"}},
	{"the reboot of an earlier release", func(n *node) {
		n.holds("i-b", model.LockForReboot, "an operator: new disk: sdb")
		n.others.Boot = "2"
		n.release()
	}, []string{"reboot on i-b (cause: operator), done after 2s: new disk: sdb"}},
	{"a client does not reboot", func(n *node) { n.holds("i-a", model.LockForFleetLock, ""); n.release() }, []string{"reboot on i-a (cause: fleetlock), canceled"}},
	{"a node does not return", func(n *node) {
		n.holds("i-b", model.LockForReboot, "sentinel")
		n.without(0xb)
		n.release()
	}, []string{"reboot on i-b (cause: update), unknown", "removal on i-b"}},
	{"a reboot by hand under the lock", func(n *node) {
		n.holds("i-a", model.LockForOperator, "firmware")
		n.restartAfter("2", Downtime{Boot: "1", From: n.view.Now, Back: n.view.Now.Add(time.Minute)})
		n.release()
	}, []string{"lock on i-a (cause: operator), done", "absence on i-a (cause: planned)", "reboot on i-a (cause: operator), done after 1m0s: firmware"}},
	{"the only voter reboots", func(n *node) {
		n.alone()
		n.holds("i-a", model.LockForReboot, "sentinel")
		n.restart("2")
		n.release()
	}, []string{"reboot on i-a (cause: update), done", "absence on i-a (cause: planned)", "outage (cause: Rebooting), done after 1m1s"}},
	{"a defragmentation fails", func(n *node) { n.act(model.Defragment{}, errors.New("killed")) }, []string{"defragmentation on i-a (cause: free-space), failed"}},
	{"the agent ends during one", func(n *node) { n.decide(model.Defragment{}); n.restart("1") }, []string{"defragmentation on i-a (cause: free-space), unknown"}},
	{"a change serves, and then fails", func(n *node) {
		n.holds("i-a", model.LockForChange, "")
		n.act(model.ApplyChange{}, nil)
		n.wait(5)
		n.act(model.FallBack{Cause: "a panic"}, nil)
		n.release()
	}, []string{"change on i-a (cause: operator), failed after 6s: etcd was started as it ran before: a panic"}},
	{"a frozen etcd", func(n *node) { n.act(model.RestartEtcd{Plan: "single"}, nil) }, []string{"repair on i-a (cause: unresponsive), done"}},
	{"only the second election helps", func(n *node) {
		for attempt := range 2 {
			n.view.Record.Restart = &model.RestartAttempt{Step: model.StepDone, Plan: model.RestartPlan{Attempt: attempt, Proposer: 0xb, At: n.view.Now}}
			n.down(10)
		}
		n.view.Record.Restart.Step, n.others.ServesSince = model.StepClosed, n.view.Now
	}, []string{"election on i-b (cause: no-leader), failed", "outage (cause: NoLeader), done after 19s", "election on i-b (cause: no-leader), done"}},
	{"an ordinary election", func(n *node) { n.down(2) }, nil},
	{"a node is cut off", func(n *node) { n.down(100) }, []string{"disconnection on i-a (cause: unknown), done after 1m40s"}},
	{"it stays cut off after an outage, and the clocks differ", func(n *node) {
		n.others.ServesSince, n.others.Clock.Value.Ahead = n.view.Now.Add(time.Hour+31*time.Second), time.Hour
		n.down(100)
	}, []string{"outage (cause: NoLeader), done after 30s", "disconnection on i-a (cause: unknown), done after 1m10s"}},
	{"earlier releases cannot confirm an outage", func(n *node) { n.down(100); n.others.ServesSince = time.Time{} }, []string{"outage (cause: NoLeader), unknown"}},
	{"an outage outlasts the agent", func(n *node) {
		n.down(30)
		n.others.ServesSince = n.view.Now.Add(time.Minute)
		n.restart("1")
	}, []string{"outage (cause: NoLeader), done after 1m29s"}},
	{"the survivor recovers the cluster", func(n *node) {
		n.view.Record.Recovery, n.others = &model.Recovery{Lost: 7}, model.Peer{}
		n.down(20)
		n.view.Record.Member, n.view.Record.Cluster = 0xd, 8
		n.down(5)
		n.view.Record.Recovery.Done = n.view.Now
		n.view.Members.Value = model.MemberList{Cluster: 8, Reports: []model.RecoveryReport{{Lost: 7, Text: "3 entries are missing"}}}
	}, []string{"outage (cause: QuorumLost), done after 25s", "recovery on i-a (cause: quorum-lost), done: 3 entries are missing"}},
	{"another node has seen the outage earlier", func(n *node) {
		began := n.view.Now.Add(-3 * time.Second)
		n.others = model.Peer{}
		n.down(30)
		n.wait(5)
		n.Learn(List{ended(newEvent(Outage, Beginning{Time: began, Cause: "NoLeader"}), n.view.Now, Done, "")})
	}, []string{"outage (cause: NoLeader), done after 34s"}},
	{"a machine ends under an operator's lock", func(n *node) {
		n.holds("i-b", model.LockForOperator, "firmware")
		n.without(0xb)
		n.release()
	}, []string{"lock on i-b (cause: operator), unknown", "removal on i-b"}},
	{"a backup brings a pause back", func(n *node) {
		pause := model.Pause{Instance: "i-a", Since: n.view.Now, Why: "sale", Revision: 1}
		for _, n.view.Lock.Value.Pause = range []model.Pause{pause, {}} {
			n.wait(5)
		}
		n.Restored(RestoredData{Cluster: 8, At: n.view.Now, Detail: "a file"})
		for _, n.view.Lock.Value.Pause = range []model.Pause{pause, {}} {
			n.wait(9)
		}
	}, []string{"pause on i-a (cause: operator), done", "restore", "pause on i-a (cause: operator), done after 9s: it has returned"}},
	{"a restore during an outage", func(n *node) {
		n.others = model.Peer{}
		n.down(10)
		n.restart("1")
		n.Restored(RestoredData{Cluster: 8, At: n.view.Now, Detail: "a file", StoppedAgent: true})
	}, []string{"outage (cause: NoLeader), done after 1m10s: etcd was stopped for a restore", "restore"}},
	{"a restore", func(n *node) {
		n.restart("1")
		n.Restored(RestoredData{Cluster: 8, At: n.view.Now, Detail: "a file", StoppedAgent: true})
		n.restart("1")
		n.Restored(RestoredData{Cluster: 8, At: n.view.Now, Detail: "a file", StoppedAgent: true})
	}, []string{"outage (cause: operator), done after 1m1s", "restore on i-a (cause: operator), done: a file"}},
}

func TestStories(t *testing.T) {
	for _, story := range slices.Concat(stories, periodStories) {
		t.Run(story.name, func(t *testing.T) {
			n := newNode()
			story.play(n)
			n.wait(60)
			n.restart(n.view.Self.Boot)
			s, changed := n.State()
			n.Learn(s.Events)
			n.wait(60)
			var got []string
			for _, e := range s.Shown() {
				if got = append(got, e.Text()); !strings.Contains(n.journal.String(), e.ID) {
					t.Errorf("the journal lacks the id of %s", e.Text())
				}
			}
			if !slices.EqualFunc(got, story.want, strings.HasPrefix) || strings.Contains(fmt.Sprint(s), "secret") {
				t.Errorf("the events are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(story.want, "\n"))
			}
			if lines := strings.Count(n.journal.String(), "\n"); lines != len(got) {
				t.Errorf("the journal has %d lines for %d events:\n%s", lines, len(got), &n.journal)
			}
			select {
			case <-changed:
				t.Error("an idle node has something to write")
			default:
			}
		})
	}
}

func TestMustNotWrite(t *testing.T) {
	for name, change := range map[string]func(*node){
		"an alarm":        func(n *node) { n.summary.State = model.ClusterDown },
		"another cluster": func(n *node) { n.view.Members.Value.Cluster = 8 },
		"an open break":   func(n *node) { n.view.Breaks = []model.Break{{Cluster: 7}} },
		"a worker":        func(n *node) { n.role = model.RoleWorker },
	} {
		n := newNode()
		before, _ := n.State()
		change(n)
		n.wait(1)
		if after, _ := n.State(); !before.Etcd.MayWrite || after.Etcd.MayWrite || after.Etcd.Cluster == 0 {
			t.Errorf("%s: got %+v and then %+v, want only reads afterwards", name, before.Etcd, after.Etcd)
		}
	}
}

func TestOutageWaitsForMerge(t *testing.T) {
	n := newNode()
	n.others = model.Peer{}
	n.down(10)
	n.wait(5)
	n.down(30)
	if strings.Contains(n.journal.String(), "outage") {
		t.Errorf("an outage is logged before the nodes could agree on it:\n%s", &n.journal)
	}
	if n.wait(20); strings.Count(n.journal.String(), "event=outage") != 2 {
		t.Errorf("the journal lacks one of two outages:\n%s", &n.journal)
	}
}

// A slow node reports after the others have logged. Its account begins earlier, and it also knows an earlier outage.
func TestLateAccountOfOutage(t *testing.T) {
	n, late := newNode(), newNode()
	n.others, late.others = model.Peer{}, model.Peer{}
	n.wait(12)
	n.down(8)
	n.wait(30)
	late.down(5)
	late.wait(5)
	late.down(10)
	late.wait(5)
	for range 2 {
		n.Learn(late.state.Events)
		late.Learn(n.state.Events)
		n.wait(20)
	}
	if len(n.state.Events) != 2 {
		t.Fatalf("got %v, want two outages", n.state.Events)
	}
	for _, e := range n.state.Events {
		for _, journal := range []string{n.journal.String(), late.journal.String()} {
			if strings.Count(journal, e.ID) != 1 || strings.Count(journal, "event=outage") != 2 {
				t.Errorf("the journal must have two outages, and %s once:\n%s", e.ID, journal)
			}
		}
	}
}
