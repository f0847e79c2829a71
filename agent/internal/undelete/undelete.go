// Package undelete writes keys from a snapshot back to a running cluster. It never changes a key that exists.
//
// It has one write in flight, so it cannot flood the leader. Each key also gets a revision of its own, which
// keeps the order of creation, and which the watches of Kubernetes expect.
package undelete

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/internal/keypattern"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/shell"
	"github.com/quorumd/quorumd/agent/sleep"
)

// Job selects the keys.
type Job struct {
	// Snapshot is the path of the data from before the deletion.
	Snapshot string
	Patterns []keypattern.Pattern
	// Leases includes the keys that have a lease.
	Leases bool
	Client *etcd.Client
	// User is the name under which etcd knows the client, for messages.
	User string
}

// Plan has the keys that a job would write.
type Plan struct {
	// Missing has them in the order of their creation.
	Missing []rebuild.Key
	// Existing counts the matching keys that exist. Leased counts the missing ones that are left out.
	Existing, Leased int

	job Job
}

// readsAtOnce is well below etcd's default limit for a transaction.
const readsAtOnce = 50

// Plan compares the snapshot with the cluster. It changes nothing.
func (j Job) Plan(ctx context.Context) (*Plan, error) {
	keys, err := rebuild.Keys(ctx, j.Snapshot, func(key []byte) bool {
		return !etcd.IsOwnKey(key) && slices.ContainsFunc(j.Patterns, func(p keypattern.Pattern) bool { return p.Match(key) })
	})
	if err != nil {
		return nil, err
	}
	for _, p := range j.Patterns {
		if !slices.ContainsFunc(keys, func(k rebuild.Key) bool { return p.Match([]byte(k.Name)) }) {
			return nil, fmt.Errorf("no key of that moment matches %s: choose an earlier moment, or correct the pattern; "+
				"it must match a whole key, such as '/app/*', and never matches the keys below /quorumd/", shell.Quote(p.String()))
		}
	}
	p := &Plan{job: j, Missing: keys[:0]}
	for some := range slices.Chunk(keys, readsAtOnce) {
		exist, err := j.exist(ctx, some)
		if err != nil {
			return nil, err
		}
		for i, k := range some {
			switch {
			case exist[i]:
				p.Existing++
			case k.Lease != 0 && !j.Leases:
				p.Leased++
			default:
				p.Missing = append(p.Missing, k)
			}
		}
	}
	return p, j.checkRoom(ctx, p.Missing)
}

func (j Job) exist(ctx context.Context, keys []rebuild.Key) (exist []bool, err error) {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = k.Name
	}
	err = patiently(ctx, func() (err error) {
		exist, err = j.Client.Exist(ctx, names)
		return err
	})
	if errors.Is(err, rpctypes.ErrPermissionDenied) && len(keys) > 1 { // etcd does not name the key
		for one := range slices.Chunk(keys, 1) {
			if _, err := j.exist(ctx, one); err != nil {
				return nil, err
			}
		}
	}
	return exist, j.explain("read", keys[0], err)
}

// Size returns the size of the missing keys and their values.
func (p *Plan) Size() int64 { return sizeOf(p.Missing) }

func sizeOf(keys []rebuild.Key) (size int64) {
	for _, k := range keys {
		size += int64(len(k.Name)) + k.Size
	}
	return size
}

const makeRoom = "free space in it, or raise etcd.quota; for the steps, run: quorumd explain " + model.WarnNearQuota

var errFull = errors.New("etcd's database is full: " + makeRoom)

// checkRoom returns an error if keys would fill the database, because etcd then refuses the writes of all clients.
func (j Job) checkRoom(ctx context.Context, keys []rebuild.Key) error {
	if len(keys) == 0 {
		return nil
	}
	const perKey = 64                                        // for its revisions
	need := (sizeOf(keys) + perKey*int64(len(keys))) * 5 / 4 // etcd does not fill its pages
	room, known := j.Client.Room(ctx)
	switch {
	case !known || need <= room:
		return nil
	case room <= 0:
		return errFull
	}
	return fmt.Errorf("the keys need about %s, but etcd's database has only %s left: %s", model.Megabytes(need), model.Megabytes(room), makeRoom)
}

// Result counts what [Plan.Write] has done.
type Result struct {
	// Written are the keys that were created. Existing are those that another client has created since the plan.
	Written, Existing int
	// Unsure reports whether the write that has failed can still have created its key.
	Unsure bool
}

const (
	// slowWrite is the duration of a write that shows a busy cluster. It is etcd's default interval of heartbeats.
	slowWrite = 100 * time.Millisecond
	// checkRoomEvery is how often Write looks whether other clients have used the room.
	checkRoomEvery = 2 * time.Second
)

// Write creates the missing keys, until the first error. It calls progress after each key.
func (p *Plan) Write(ctx context.Context, progress func(Result)) (r Result, err error) {
	var checked time.Time
	err = rebuild.Values(p.job.Snapshot, p.Missing, func(k rebuild.Key, value []byte) error {
		if time.Since(checked) > checkRoomEvery {
			if err := p.job.checkRoom(ctx, p.Missing[r.Written+r.Existing:]); err != nil {
				return err
			}
			checked = time.Now()
		}
		began := time.Now()
		if err := p.job.create(ctx, etcd.NewKey{Name: k.Name, Value: string(value), Lease: k.Lease, TTL: k.TTL}, &r); err != nil {
			return p.job.explain("write", k, err)
		}
		progress(r)
		if took := time.Since(began); took > slowWrite {
			sleep.For(ctx, min(took, time.Second)) // leave the other clients half of the time
		}
		return nil
	})
	return r, err
}

// create writes one key, and counts it. It completes an attempt after ctx has ended, so that the count is exact.
func (j Job) create(ctx context.Context, k etcd.NewKey, r *Result) error {
	return patiently(ctx, func() error {
		created, unsure, err := j.Client.Create(context.WithoutCancel(ctx), k)
		switch r.Unsure = r.Unsure || unsure; {
		case err != nil:
			return err
		case created, r.Unsure:
			r.Written++
		default:
			r.Existing++
		}
		r.Unsure = false
		return nil
	})
}

// patience is far longer than an election.
const patience = 30 * time.Second

// patiently repeats a call while etcd does not respond or is overloaded.
func patiently(ctx context.Context, call func() error) error {
	for began := time.Now(); ctx.Err() == nil; sleep.For(ctx, time.Second) {
		err := call()
		temporary := etcd.Classify(err) == etcd.NoResponse || errors.Is(err, rpctypes.ErrTooManyRequests)
		if !temporary || time.Since(began) > patience {
			return err
		}
	}
	return context.Cause(ctx)
}

// explain adds the key and the remedy to an error of etcd. The verb is "read" or "write".
func (j Job) explain(verb string, k rebuild.Key, err error) error {
	key := fmt.Sprintf("%.200s", shell.Quote(keypattern.Escape(k.Name)))
	switch {
	case err == nil:
		return nil
	case errors.Is(err, rpctypes.ErrPermissionDenied):
		return fmt.Errorf("etcd's user %q may not %s the key %s: it needs a role with the permission readwrite for the keys, or the role root; to grant that, run: %s root",
			j.User, verb, key, shell.Command("etcdctl user grant-role", j.User))
	case errors.Is(err, rpctypes.ErrNoSpace):
		return errFull
	case errors.Is(err, rpctypes.ErrRequestTooLarge):
		return fmt.Errorf("the key %s with %d bytes is too large for etcd: raise ETCD_MAX_REQUEST_BYTES, or choose patterns without this key", key, k.Size)
	}
	return fmt.Errorf("%s the key %s: %w", verb, key, err)
}
