package daemon

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
	"github.com/quorumd/quorumd/agent/status/eventsync"
	"github.com/quorumd/quorumd/units"
)

// keepPulse also runs while the agent waits, because the machine can crash then, too.
func (n *node) keepPulse(ctx context.Context, g *errgroup.Group) {
	boot, err := units.BootID(n.cfg.Systemd.BootIDFile)
	if err != nil { // the agent reports that when it reads its identity
		return
	}
	pulse := eventsync.ReadPulse(n.cfg.StateDir, boot, n.started)
	n.downtime = pulse.Downtime()
	g.Go(func() error { pulse.Run(ctx, n.started, eventsync.SystemShutsDown); return nil })
}

// keepEvents stores the recorder's events until stop is called. Call that after the loop's last action has ended.
func (n *node) keepEvents(self model.Self, p parts) (_ *events.Recorder, stop func()) {
	o := eventsync.Options{Self: self, Role: n.cfg.Policy().Role, HasOwner: n.cfg.Etcd.HasOwner(), StateDir: n.cfg.StateDir, Downtime: n.downtime, Etcd: p.client, Log: n.log}
	if p.backupStore != nil {
		o.Store = p.backupStore
	}
	k := eventsync.New(o)
	n.events.Store(k)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		k.Run(ctx)
	}()
	return k.Recorder, func() { cancel(); <-done }
}

// readEvents serves quorumd events.
func (n *node) readEvents(ctx context.Context) (control.Events, error) {
	k := n.events.Load()
	if k == nil {
		return control.Events{}, errTooEarly
	}
	return control.NewEvents(k.Read(ctx)), nil
}

// SavedEvents returns the events that the agent has saved in its state directory.
func SavedEvents(stateDir string) (control.Events, error) {
	list, skipped, err := eventsync.Saved(stateDir)
	return control.NewEvents(list, skipped), err
}
