package etcdunit

import (
	"context"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/reserve"
	"github.com/quorumd/quorumd/units/launch"
)

// reserveKeptFor is how long Reserve uses the same settings, because it runs for each upload of the log.
const reserveKeptFor = time.Minute

// knownReserve is a result of Reserve, and when it was read.
type knownReserve struct {
	guard reserve.Guard
	at    time.Time
}

// Reserve returns the guard for etcd's disks. If systemd does not respond, it returns the last one, or
// that for the configured directory, so that uploads neither stop nor lose their limit.
func (e *Dirs) Reserve(ctx context.Context) reserve.Guard {
	last := e.reserve.Load()
	if last != nil && time.Since(last.at) < reserveKeptFor {
		return last.guard
	}
	ctx, cancel := context.WithTimeout(ctx, SystemdTimeout)
	defer cancel()
	dirs, err := e.Find(ctx)
	switch {
	case err != nil && last != nil:
		return last.guard
	case err != nil:
		return reserve.Guard{Data: e.configured}
	}
	guard := e.GuardFor(ctx, dirs)
	e.reserve.Store(&knownReserve{guard, time.Now()})
	return guard
}

// GuardFor returns the guard for these directories, with the current settings of etcd's unit.
func (e *Dirs) GuardFor(ctx context.Context, dirs datadir.Dirs) reserve.Guard {
	guard := reserve.Guard{Data: dirs.Data, WAL: dirs.WAL}
	if s, err := e.systemd.Service(ctx, e.unit); err == nil {
		guard.MaxWALs = launch.Read(s.Unit).Option("max-wals").Text
	}
	return guard
}
