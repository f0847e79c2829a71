package eventsync

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
)

type fakeEtcd struct {
	sync.Mutex
	values   map[string][]byte
	revision int64
	calls    int
	down     bool
}

func (f *fakeEtcd) ReadEvents(context.Context) (etcd.StoredEvents, error) {
	f.Lock()
	defer f.Unlock()
	if f.calls++; f.down {
		return etcd.StoredEvents{}, errors.New("no leader")
	}
	return etcd.StoredEvents{Cluster: 7, Revision: f.revision, Values: maps.Clone(f.values)}, nil
}

func (f *fakeEtcd) WriteEvents(_ context.Context, after etcd.StoredEvents, changes map[string][]byte) error {
	f.Lock()
	defer f.Unlock()
	if f.calls++; after.Revision == f.revision {
		f.revision++
		maps.Copy(f.values, changes)
		maps.DeleteFunc(f.values, func(_ string, value []byte) bool { return value == nil })
	}
	return nil
}

// hangingStore never responds.
type hangingStore struct{ Store }

func (hangingStore) ReadEvents(ctx context.Context, _ string) (string, []byte, error) {
	<-ctx.Done()
	return "", nil, ctx.Err()
}

func start(t *testing.T, node model.InstanceID, dir string, shared Etcd) (_ *Keeper, stop func()) {
	k := New(Options{Self: model.Self{Instance: node, ClusterName: "etcd"}, StateDir: dir, Etcd: shared, Store: hangingStore{}, Log: slog.New(slog.DiscardHandler)})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { k.Run(ctx) })
	return k, func() { cancel(); running.Wait() }
}

// poll lets each agent read the member list a few times.
func poll(shared *fakeEtcd, all ...*Keeper) {
	for _, k := range slices.Repeat(all, 3) {
		synctest.Wait()
		k.Recorder.Decided(&model.View{Now: time.Now(), Self: k.Self, Record: model.Record{Instance: k.Self.Instance, Member: 1, Cluster: 7},
			Members: model.Observed(model.MemberList{Cluster: 7, EventsRevision: shared.revision}, time.Now())}, &model.Decision{Summary: model.Summary{State: model.ClusterOK}})
		time.Sleep(time.Second)
	}
	synctest.Wait()
}

func reboots(from, to int) (l events.List) {
	for i := from; i < to; i++ {
		at := time.Unix(1e8+int64(i), 0)
		l = l.With(events.Event{ID: "reboot-" + strconv.Itoa(i), Kind: events.Reboot, Beginning: events.Beginning{Time: at}, End: events.End{Ended: at, Outcome: events.Done}})
	}
	return l
}

func TestKeepers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const later = `{"version":2}`
		shared, dir := &fakeEtcd{values: map[string][]byte{"broken": []byte("{"), "reboot-79": []byte(later)}}, t.TempDir()
		a, stopA := start(t, "a", dir, shared)
		b, stopB := start(t, "b", t.TempDir(), shared)
		defer stopB()
		a.Recorder.Learn(reboots(0, 40))
		poll(shared, a, b)
		backup, revision := maps.Clone(shared.values), shared.revision
		b.Recorder.Learn(reboots(40, 79))
		poll(shared, a, b)
		want, full := reboots(29, 79), maps.Clone(shared.values)
		if got, messages := a.Read(t.Context()); !slices.Equal(got, want) || len(messages) != 2 || len(full) != len(want)+2 {
			t.Errorf("got %d events, %d keys and %q; want the newest %d events, and two skipped keys", len(got), len(full), messages, len(want))
		}

		shared.values, shared.revision = backup, revision
		if poll(shared, a, b); !maps.EqualFunc(shared.values, full, slices.Equal) {
			t.Error("a restore has erased the events since its backup")
		}

		a.Recorder.Learn(reboots(79, 80))
		poll(shared, a, b)
		calls := shared.calls
		if poll(shared, a, b); shared.calls != calls || string(shared.values["reboot-79"]) != later {
			t.Errorf("idle agents have made %d calls, and the event of a later release is %s", shared.calls-calls, shared.values["reboot-79"])
		}

		shared.down = true
		began := time.Now()
		if stopA(); time.Since(began) > lastCall {
			t.Errorf("the store has delayed the agent's end by %s", time.Since(began))
		}
		a, stopA = start(t, "a", dir, shared)
		defer stopA()
		if got, messages := a.Read(t.Context()); !slices.Equal(got, reboots(30, 80)) || !strings.Contains(strings.Join(messages, ""), "no leader") {
			t.Errorf("without etcd, the next agent has %d events and says %q", len(got), messages)
		}
		if got := openDisk(dir, model.Self{Instance: "c", ClusterName: "other"}); len(got.file.Events) > 0 || got.node.Cluster != 0 {
			t.Errorf("a copy of the disk in another cluster has %+v", got)
		}
	})
}

// An agent that does not know a kind keeps each account, and would write a deleted one again without end.
func TestOverlappingAccountsStay(t *testing.T) {
	var stored inKeys
	for i := range 2 {
		stored.events = append(stored.events, events.List{}.With(events.Event{ID: "absence-" + strconv.Itoa(i), Kind: events.Absence,
			Beginning: events.Beginning{Time: time.Unix(1e8+int64(i), 0), Member: 1}, End: events.End{Ended: time.Unix(1e8+60, 0), Outcome: events.Done}})...)
	}
	want := events.List{}.With(stored.events...)
	if changes, err := stored.changesFor(want); len(want) != 1 || len(changes) != 0 || err != nil {
		t.Errorf("got %d events, the changes %q and the error %v; want one event, and no change", len(want), changes, err)
	}
}
