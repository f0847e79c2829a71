package fakeaws

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
)

// ErrClosed is returned by calls on a closed Cloud.
var ErrClosed = errors.New("cloud is closed")

// Cloud is an emulated AWS account in one region. It is safe for concurrent use.
type Cloud struct {
	cfg   Config
	ctx   context.Context // canceled by Close
	stop  context.CancelFunc
	wg    sync.WaitGroup // goroutines, pending calls and open requests
	admin http.Handler

	mu        sync.Mutex
	closed    bool
	ids       *ids
	account   account
	groups    []*group
	instances []*machine // in order of launch, until EC2 no longer lists them
	volumes   []*volume  // in order of creation, without the root volumes
	images    []image
	// deregistered contains the ids of the images that DeregisterImage has deleted.
	deregistered []string
	todo         []func() // run before mu is released
	alarms       map[*alarm]struct{}
	dirty        bool // history does not yet contain the last change

	history   []*view // oldest first, never empty
	staleness time.Duration

	zonesDown   map[string]bool // see SetZoneOutage
	omitUnknown bool            // see OmitUnknownInstances
	refusal     refusal         // see RefuseLaunches

	records    map[string]recordSet // address records in Route 53, by name
	parameters map[string]parameter // parameters in SSM, by name

	activities []*activity // oldest first

	faults   []*Fault
	faultSeq int

	events     []Event
	eventAdded chan struct{} // closed and replaced with each event
	calls      []Call
	servers    map[*http.Server]struct{}
}

// New returns an empty Cloud. The caller must Close it.
func New(cfg Config) (*Cloud, error) {
	cfg.setDefaults()
	c := &Cloud{
		cfg:        cfg,
		ids:        newIDs(cfg.Seed),
		zonesDown:  map[string]bool{},
		alarms:     map[*alarm]struct{}{},
		eventAdded: make(chan struct{}),
		servers:    map[*http.Server]struct{}{},
		records:    map[string]recordSet{},
		parameters: map[string]parameter{},
	}
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.admin = c.adminRoutes()
	c.history = []*view{c.takeView()}
	return c, nil
}

// Close stops all machines, servers and timers, and waits for them. Instances keep their state.
func (c *Cloud) Close() error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		c.wg.Wait()
		return nil
	}
	c.closed = true
	for a := range c.alarms {
		c.cancel(a)
	}
	c.stop()
	var err error
	for s := range c.servers {
		err = errors.Join(err, s.Close())
	}
	c.mu.Unlock()
	c.wg.Wait()
	return err
}

// Region returns the configured region.
func (c *Cloud) Region() string { return c.cfg.Region }

// update changes the Cloud. It calls f with c.mu locked, and then applies the consequences, see
// settle. If the Cloud is closed, update returns false without calling f.
func (c *Cloud) update(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	f()
	c.settle()
	return true
}

// tryUpdate is like update, but returns the error of f, or ErrClosed.
func (c *Cloud) tryUpdate(f func() error) error {
	err := ErrClosed
	c.update(func() { err = f() })
	return err
}

// settle applies the consequences of a change. It runs the functions in todo and reconciles the
// groups and volumes until nothing changes. Then it saves the state for Describe calls.
func (c *Cloud) settle() {
	for {
		for len(c.todo) > 0 {
			f := c.todo[0]
			c.todo = c.todo[1:]
			f()
		}
		for _, g := range c.groups {
			c.reconcile(g)
		}
		for _, v := range c.volumes {
			c.advanceVolume(v)
		}
		c.dropDeleted()
		if len(c.todo) == 0 {
			break
		}
	}
	if c.dirty {
		c.dirty = false
		c.saveView(c.takeView())
	}
}

func (c *Cloud) now() time.Time { return c.cfg.Clock.Now() }

// alarm is a function call that Cloud.callAfter has scheduled.
type alarm struct {
	timer     Timer
	cancelled bool
}

// callAfter calls f after the duration d. The caller holds c.mu, and f also runs with c.mu locked.
// If d is zero, f runs before c.mu is unlocked, see settle.
func (c *Cloud) callAfter(d time.Duration, f func()) *alarm {
	a := &alarm{}
	if d <= 0 {
		c.todo = append(c.todo, func() {
			if !a.cancelled {
				f()
			}
		})
		return a
	}
	c.wg.Add(1)
	c.alarms[a] = struct{}{}
	a.timer = c.cfg.Clock.AfterFunc(d, func() {
		defer c.wg.Done()
		c.update(func() {
			delete(c.alarms, a)
			if !a.cancelled {
				f()
			}
		})
	})
	return a
}

// cancel cancels a scheduled call. The caller holds c.mu.
func (c *Cloud) cancel(a *alarm) {
	if a == nil || a.cancelled {
		return
	}
	a.cancelled = true
	delete(c.alarms, a)
	if a.timer != nil && a.timer.Stop() {
		c.wg.Done()
	}
}

// wait waits for the duration d on the Cloud's clock. It returns false immediately if ctx ends or
// the Cloud is closed.
func (c *Cloud) wait(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return true
	}
	over := make(chan struct{})
	t := c.cfg.Clock.AfterFunc(d, func() { close(over) })
	defer t.Stop()
	select {
	case <-over:
		return true
	case <-ctx.Done():
	case <-c.ctx.Done():
	}
	return false
}

// addWork registers work that Close waits for. It returns false if the Cloud is closed. Otherwise
// the caller must call c.wg.Done after the work.
func (c *Cloud) addWork() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.wg.Add(1)
	return true
}

func (c *Cloud) findGroup(nameOrARN string) *group {
	for _, g := range c.groups {
		if g.Name == nameOrARN || g.arn == nameOrARN {
			return g
		}
	}
	return nil
}

func (c *Cloud) findInstance(id string) *machine {
	for _, m := range c.instances {
		if m.ID == id {
			return m
		}
	}
	return nil
}

func (c *Cloud) groupOf(m *machine) *group { return c.findGroup(m.Group) }
