// Package eventsync keeps a node's events equal to those on its disk, in etcd and in the backup store. Each place
// has a goroutine of its own, so one that hangs delays neither the others nor the agent's loop.
package eventsync

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
)

const (
	// callTimeout limits one exchange with a place, and lastCall the one before the agent ends.
	callTimeout = 10 * time.Second
	lastCall    = time.Second
	// After a failure, the pause doubles between these limits.
	minPause, maxPause = time.Second, 5 * time.Minute
	// warnAfter is the number of failures in a row that the log reports. etcd has fewer during an election.
	warnAfter = 5
	// maxSkipped limits the messages about unreadable events in one place.
	maxSkipped = 5
)

// Options connect a [Keeper] with its node.
type Options struct {
	Self     model.Self
	Role     model.Role
	HasOwner bool
	StateDir string
	Downtime events.Downtime
	Etcd     Etcd
	// Store is nil without backups.
	Store Store
	Log   *slog.Logger
}

// Keeper is safe for concurrent use.
type Keeper struct {
	Options
	Recorder *events.Recorder
	disk     *disk

	mu      sync.Mutex
	skipped map[string][]string // by place
}

// New reads what the last agent has saved.
func New(o Options) *Keeper {
	k := &Keeper{Options: o, disk: openDisk(o.StateDir, o.Self), skipped: map[string][]string{}}
	k.Recorder = events.NewRecorder(o.Role, k.disk.state(), o.Downtime, o.Log)
	k.noteSkipped(onDisk, k.disk.file.Skipped)
	return k
}

// The places, as the log names them.
const (
	onDisk  = "state_dir"
	inEtcd  = "etcd"
	inStore = "the backup store"
)

// exchange brings one place up to date. It does nothing if neither side has changed.
type exchange func(context.Context, events.RecorderState) error

// Run returns at most a second after ctx has ended. Call it once.
func (k *Keeper) Run(ctx context.Context) {
	places := map[string]exchange{onDisk: k.withDisk(ctx)}
	if k.Role != model.RoleWorker {
		places[inEtcd] = k.withEtcd()
	}
	if k.Store != nil {
		places[inStore] = k.withStore()
	}
	calls, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	var all sync.WaitGroup
	for place, f := range places {
		all.Go(func() { k.follow(ctx, calls, place, f) })
	}
	go func() { all.Wait(); cancel() }()
	<-ctx.Done()
	sleep.For(calls, lastCall)
}

// follow calls f after each change, and once more when until has ended.
func (k *Keeper) follow(until, calls context.Context, place string, f exchange) {
	for failures, isLast := 0, false; !isLast; {
		isLast = until.Err() != nil
		state, changed := k.Recorder.State()
		ctx, cancel := context.WithTimeout(calls, callTimeout)
		err := f(ctx, state)
		cancel()
		var again <-chan time.Time
		if err == nil {
			failures = 0
		} else {
			again = time.After(min(minPause<<min(failures, 10), maxPause))
			if failures++; failures == warnAfter {
				k.Log.Warn("cannot save the events; the agent keeps them, and tries again", "in", place, "error", err)
			}
		}
		select {
		case <-until.Done():
		case <-changed:
		case <-again:
		}
	}
}

// noteSkipped logs each message once.
func (k *Keeper) noteSkipped(place string, messages []string) {
	if len(messages) > maxSkipped {
		messages = append(messages[:maxSkipped:maxSkipped], "more events in "+place+" are skipped")
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, text := range messages {
		if !slices.Contains(k.skipped[place], text) {
			k.Log.Warn("cannot read an event", "detail", text)
		}
	}
	k.skipped[place] = messages
}

// readWithin is how long an operator waits for etcd.
const readWithin = 2 * time.Second

// Read returns the events for an operator, and messages about those that can be missing.
func (k *Keeper) Read(ctx context.Context) (all events.List, messages []string) {
	ctx, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	state, _ := k.Recorder.State()
	stored, err := k.readEtcd(ctx, cmp.Or(state.Etcd.Cluster, state.Memory.Cluster))
	if err != nil {
		messages = append(messages, "these are only the events that "+string(k.Self.Instance)+" knows, because it cannot read those in etcd: "+err.Error())
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, place := range slices.Sorted(maps.Keys(k.skipped)) {
		messages = append(messages, k.skipped[place]...)
	}
	state.Events = state.Events.With(stored.events...)
	return state.Shown(), messages
}
