package etcdunit

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/quorumd/quorumd/agent/durable"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/record"
)

// Storage saves the agent's state, and reads and archives etcd's data.
type Storage struct {
	Store record.Store
	Dirs  *Dirs
	Self  model.InstanceID
	// saved is the record on disk, or nil until it is first needed.
	saved atomic.Pointer[model.Record]
}

// Save writes the record to disk.
func (d *Storage) Save(r model.Record) error {
	err := d.Store.Save(r)
	if err == nil {
		d.saved.Store(&r)
	}
	return err
}

// Data reads the state of etcd's data directory, for example the ids of the member and its cluster.
func (d *Storage) Data() (model.Data, error) {
	ctx, cancel := context.WithTimeout(context.Background(), SystemdTimeout)
	defer cancel()
	// Check the mounts before and after the directory is read. If a mount appears or disappears in
	// between, an empty mount point would look like lost data.
	before, err := d.unmounted()
	if err != nil {
		return model.Data{}, err
	}
	dirs, err := d.Dirs.Find(ctx)
	if err != nil {
		return model.Data{}, err
	}
	data, inspectErr := datadir.Inspect(dirs)
	volume := datadir.Volume(dirs, d.Store.Dir)
	if volume.Mounts, err = d.Dirs.Mounts(ctx, dirs); err != nil {
		return model.Data{}, err
	}
	after, err := d.unmounted()
	if path := cmp.Or(before, after); path != "" {
		data = model.Data{Empty: true, Unmounted: path}
	} else if err := cmp.Or(inspectErr, err); err != nil {
		return model.Data{}, err
	}
	data.Dir, data.LowSpace, data.Volume = dirs.Data, datadir.LowSpace(dirs.Data), volume
	data.Free = datadir.Free(dirs.Data)
	if !data.Empty {
		data.Database = datadir.Database(dirs.Data)
		data.NoRecoverySpace = datadir.NoRecoverySpace(dirs.Data)
	}
	if data.Empty {
		if data.Mount, err = d.Dirs.MissingMount(ctx); err != nil {
			return model.Data{}, err
		}
	}
	if dirs.Data != d.Dirs.configured {
		data.Configured = d.Dirs.configured
	}
	return data, nil
}

// Archive archives etcd's data and returns the new path.
func (d *Storage) Archive(why string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), SystemdTimeout)
	defer cancel()
	dirs, err := d.Dirs.Find(ctx)
	if err != nil {
		return "", err
	}
	to, err := datadir.Archive(dirs, why, time.Now())
	return to, durable.ExplainReadOnly(err, dirs.Data, dirs.WAL)
}

// unmounted returns a saved mount of this node's member that is missing now, or "" if there is none.
func (d *Storage) unmounted() (string, error) {
	if d.saved.Load() == nil {
		rec, err := d.Store.Load()
		if err != nil {
			return "", err
		}
		d.saved.CompareAndSwap(nil, &rec) // a concurrent Save has a newer record
	}
	if rec := d.saved.Load(); rec.Instance == d.Self {
		return datadir.Unmounted(rec.Volume.Mounts.Paths())
	}
	return "", nil
}
