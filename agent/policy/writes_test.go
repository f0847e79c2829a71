package policy

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

var errDenied = errors.New("StatusCode: 403, RequestID: 4711, api error AccessDenied")

// writer is one agent of a writers.
type writer struct {
	clock    time.Duration // how far the node's clock is ahead
	state    State
	view     View
	tasks    []Task
	untagged bool
	warnings []Warning
}

// writers are agents that read each other's reports about writes once a second.
type writers struct {
	*testing.T
	now time.Time
	all map[InstanceID]*writer
}

func newWriters(t *testing.T) *writers {
	c := &writers{T: t, now: t0, all: map[InstanceID]*writer{}}
	for _, id := range []InstanceID{"i-a", "i-b", "i-c"} {
		c.start(id)
	}
	return c
}

func (c *writers) start(id InstanceID) {
	c.all[id] = &writer{clock: time.Duration(len(c.all)) * time.Hour,
		view: View{Self: Self{Instance: id}, Outcomes: map[string]Outcome{}, Peers: map[InstanceID]Fact[Peer]{}}}
}

func (c *writers) wait(d time.Duration) {
	for range d / time.Second {
		c.now = c.now.Add(time.Second)
		for _, id := range slices.Sorted(maps.Keys(c.all)) {
			w := c.all[id]
			p := &pass{v: &w.view, next: w.state, now: c.now.Add(w.clock), isUntagged: w.untagged}
			report := Peer{Instance: id, ClusterName: w.view.Self.ClusterName, Writes: p.trackWrites(w.tasks)}
			w.state, w.warnings = p.next, nil
			p.writeWarnings(func(name, _ string, _ ...any) { w.warnings = append(w.warnings, Warning{Name: name}) })
			for _, other := range c.all {
				if other != w {
					other.view.Peers[id] = Observed(report, c.now.Add(other.clock))
				}
			}
		}
	}
}

// attempt records an attempt, and waits until all agents know of it.
func (c *writers) attempt(id InstanceID, key string, err error) {
	w := c.all[id]
	at := c.now.Add(w.clock)
	w.view.Outcomes[key] = w.view.Outcomes[key].After(at, at, err)
	c.wait(2 * time.Second)
}

// keepFailing records failures for a minute, which is enough for a warning.
func (c *writers) keepFailing(id InstanceID, key string) {
	for range 2 {
		c.attempt(id, key, errDenied)
		c.wait(28 * time.Second)
	}
	c.attempt(id, key, errDenied)
}

func (c *writers) want(when string, names ...string) {
	c.Helper()
	for id, w := range c.all {
		if !slices.EqualFunc(w.warnings, names, func(w Warning, name string) bool { return w.Name == name }) {
			c.Errorf("%s, %s has the warnings %v, want %v", when, id, w.warnings, names)
		}
	}
}

func TestFailingWriteWarnsEverywhere(t *testing.T) {
	for key, warning := range map[string]string{
		WriteName{}.Key():             WarnNameFailing,
		WriteTag{}.Key():              WarnGroupTagFailing,
		ReplaceTag{New: 7}.Key():      WarnGroupTagFailing,
		DeleteTag{}.Key():             WarnGroupTagFailing,
		TagInstance{Cluster: 7}.Key(): WarnNoMemberTag,
		WriteImage{}.Key():            WarnImageFailing,
		Backup{}.Key():                WarnBackupFailing,
		Backup{Final: true}.Key():     WarnBackupFailing,
		RecordCluster{}.Key():         WarnBackupFailing,
	} {
		t.Run(key, func(t *testing.T) {
			c := newWriters(t)
			c.attempt("i-b", key, errDenied)
			c.wait(90 * time.Second)
			c.want("after a single failure")
			c.wait(time.Hour)
			c.attempt("i-b", key, errDenied)
			c.want("after a second failure, an hour later")
			c.keepFailing("i-b", key)
			c.want("after failures for a minute", warning)
			c.attempt("i-b", key, nil)
			c.want("after a success")
			c.keepFailing("i-b", key)
			c.wait(writeKeptFor)
			c.want("after the agent has stopped retrying")
		})
	}
}

func TestFailingWriteWithNewCoordinator(t *testing.T) {
	c, key := newWriters(t), WriteName{}.Key()
	c.keepFailing("i-a", key)
	delete(c.all, "i-a")
	c.wait(90 * time.Second)
	c.want("before another agent has taken over", WarnNameFailing)
	c.start("i-d")
	c.attempt("i-b", key, errDenied)
	c.want("after the first failure of the new coordinator", WarnNameFailing)
	c.attempt("i-c", key, nil)
	c.want("after the success of a third coordinator")
}

func TestFailingBackupWithLongPause(t *testing.T) {
	c, key := newWriters(t), Backup{}.Key()
	c.all["i-b"].tasks = []Task{Backup{}}
	c.keepFailing("i-b", key)
	c.wait(15 * time.Minute)
	c.want("while the agent waits to retry", WarnBackupFailing)
	c.attempt("i-c", key, nil)
	c.want("after an operator's backup on another node")
	c.wait(15 * time.Minute)
	c.want("long after that backup")
}

func TestFailingMemberTag(t *testing.T) {
	c, key := newWriters(t), TagInstance{}.Key()
	c.all["i-b"].untagged = true
	c.keepFailing("i-b", key)
	c.attempt("i-c", key, nil)
	c.wait(10 * time.Minute)
	c.want("after another instance has written its own tag", WarnNoMemberTag)
	delete(c.all, "i-b")
	c.wait(writeKeptFor)
	c.want("after the instance has ended")
	c.all["i-a"].untagged, c.all["i-a"].view.Tagged.Err = true, errDenied.Error()
	c.wait(writeWarnAfter + 2*time.Second)
	c.want("while an agent cannot read whether it must write the tag", WarnNoMemberTag)
}

func TestFailingWriteOfOtherCluster(t *testing.T) {
	c := newWriters(t)
	c.all["i-a"].view.Self.ClusterName = "other"
	c.keepFailing("i-a", WriteName{}.Key())
	delete(c.all, "i-a")
	c.want("after failures in another cluster")
}

// TestWriteWarningText checks that a decision has the warning with AWS's error, and publishes the
// attempt.
func TestWriteWarningText(t *testing.T) {
	cfg, v := withEndpoint()
	var st State
	var d Decision
	for _, ago := range []time.Duration{time.Minute, 0} {
		v.Outcomes[WriteName{}.Key()] = Outcome{Ended: v.Now.Add(-ago), Failures: 1, LastErr: errDenied.Error()}
		st, d = Next(cfg, st, v)
	}
	if !slices.ContainsFunc(d.Warnings, func(w Warning) bool {
		return w.Name == WarnNameFailing && w.AboutWrite() && strings.Contains(w.Detail, string(v.Self.Instance)) && strings.HasSuffix(w.Detail, errDenied.Error())
	}) {
		t.Errorf("got the warnings %v, want %s with the instance and AWS's error", d.Warnings, WarnNameFailing)
	}
	if want := []WriteReport{{Write: NameWrite, Err: errDenied.Error(), FailingFor: time.Minute}}; !slices.Equal(d.Writes, want) {
		t.Errorf("the decision publishes %+v, want %+v", d.Writes, want)
	}
}
