package eventsync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
)

// Etcd has one key for each event.
type Etcd interface {
	ReadEvents(context.Context) (etcd.StoredEvents, error)
	WriteEvents(ctx context.Context, after etcd.StoredEvents, changes map[string][]byte) error
}

// maxChanges is well below etcd's default limit for the operations of one transaction.
const maxChanges = 32

// inKeys is what one read has found.
type inKeys struct {
	etcd.StoredEvents
	events []events.Event
	later  map[string]bool // the ids of the events of later releases
}

// readEtcd accepts each cluster if want is 0.
func (k *Keeper) readEtcd(ctx context.Context, want model.ClusterID) (inKeys, error) {
	stored, err := k.Etcd.ReadEvents(ctx)
	if err != nil {
		return inKeys{}, err
	}
	if want != 0 && stored.Cluster != want {
		return inKeys{}, fmt.Errorf("cluster %s has responded instead of %s", stored.Cluster, want)
	}
	found := inKeys{StoredEvents: stored, later: map[string]bool{}}
	var skipped []string
	for _, id := range slices.Sorted(maps.Keys(stored.Values)) {
		switch e, err := events.Decode(stored.Values[id]); {
		case errors.Is(err, events.ErrLater):
			found.later[id] = true
			skipped = append(skipped, fmt.Sprintf("the key %.200q is skipped, because %v", stored.Prefix+id, err))
		case err != nil || e.ID != id:
			skipped = append(skipped, fmt.Sprintf("the key %.200q is skipped, because it is damaged; to end this message, run: quorumd etcdctl del KEY", stored.Prefix+id))
		default:
			found.events = append(found.events, e)
		}
	}
	k.noteSkipped(inEtcd, skipped)
	return found, nil
}

// changesFor returns the next values to write, by id. The value nil deletes a key.
func (s inKeys) changesFor(want events.List) (map[string][]byte, error) {
	have, changes := map[string]events.Event{}, map[string][]byte{}
	for _, e := range s.events {
		have[e.ID] = e
	}
	for _, e := range slices.Backward(want) {
		if have[e.ID] != e && !s.later[e.ID] && len(changes) < maxChanges {
			value, err := events.Encode(e)
			if err != nil {
				return nil, err
			}
			changes[e.ID] = value
		}
	}
	// Only a stored event pushes out another one. The other nodes do not know the rest, and would undo the deletion.
	kept := events.List{}.With(s.events...)
	for _, e := range kept {
		delete(have, e.ID)
	}
	for id, e := range have {
		// A later release keeps more events of its new kinds, and would write them again. So would a release that does
		// not know a kind, and therefore cannot see that two accounts are one event.
		_, isAccount := kept.Find(e)
		if len(changes) < maxChanges && slices.Contains(events.Kinds(), e.Kind) && (!isAccount || e.Kind == events.Outage || e.Kind == events.Loss) {
			changes[id] = nil
		}
	}
	return changes, nil
}

func (k *Keeper) withEtcd() exchange {
	var last events.RecorderState
	return func(ctx context.Context, s events.RecorderState) error {
		if s.Etcd.Cluster == 0 || s.Etcd == last.Etcd && slices.Equal(s.Events, last.Events) {
			last.Etcd = s.Etcd
			return nil
		}
		for {
			stored, err := k.readEtcd(ctx, s.Etcd.Cluster)
			if err != nil {
				return err
			}
			k.Recorder.Learn(stored.events)
			now, _ := k.Recorder.State()
			changes, err := stored.changesFor(now.Events)
			if err != nil {
				return err
			}
			if len(changes) == 0 || !s.Etcd.MayWrite {
				last = events.RecorderState{Events: now.Events, Etcd: s.Etcd}
				return nil
			}
			if err := k.Etcd.WriteEvents(ctx, stored.StoredEvents, changes); err != nil {
				return err
			}
		}
	}
}
