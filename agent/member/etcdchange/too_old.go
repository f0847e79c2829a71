package etcdchange

import (
	"context"
	"fmt"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
)

// This file keeps an older etcd from newer data, as after a rollback of the system.

// CheckVersion returns an error if the data of a stopped etcd is known to need a later minor version than next.
// The data decides, so etcd's own downgrade stays possible. If anything is unknown, etcd must decide.
func CheckVersion(next string, starts record.Starts, dirs datadir.Dirs) error {
	version, known := model.ParseVersion(next)
	if !known || !isOlder(version, starts.Served) && !isOlder(version, starts.Running) {
		return nil // a usual start must not wait for a read of etcd's log
	}
	if needed, err := rebuild.DataVersion(dirs); err == nil && model.CheckVersion(version, needed) == model.EtcdTooOld {
		return fmt.Errorf("the unit has etcd %s, but the data needs %s", version, needed.Line())
	}
	return nil
}

func isOlder(version model.Version, than *record.Launch) bool {
	if than == nil {
		return false
	}
	other, known := model.ParseVersion(than.Etcd)
	return known && model.CheckVersion(version, other) == model.EtcdTooOld
}

// InstallNewer is the step after an error of [CheckVersion].
const InstallNewer = "install that version again, for example with the newest install.sh"

// CheckedUnit is a unit that falls back at once if its etcd is too old. Other fallbacks wait for several failed starts.
type CheckedUnit struct {
	*etcdunit.Unit
	Changes *Changes
}

// Start is like [etcdunit.Unit.Start].
func (u CheckedUnit) Start(ctx context.Context, how model.StartEtcd) error {
	if isTooOld, err := u.Changes.replaceTooOld(ctx); isTooOld {
		return err
	}
	return u.Unit.Start(ctx, how)
}

// replaceTooOld starts etcd as it has last served, if the unit's own version is too old.
func (c *Changes) replaceTooOld(ctx context.Context) (isTooOld bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := c.Unit
	if c.starts.Served == nil && c.starts.Running == nil {
		return false, nil
	}
	state, next, err := c.read(ctx)
	if err != nil {
		return false, err
	}
	dirs, err := u.Dirs().Find(ctx)
	if err != nil {
		return false, err
	}
	tooOld := CheckVersion(next.Etcd, c.starts, dirs)
	if tooOld == nil {
		return false, nil
	}
	old, hasFallback := c.fallbackWith(ctx, next.Launch)
	if !hasFallback {
		_ = u.Conn.Reload(ctx) // the next attempt then sees a corrected unit, and tries this again
		return true, fmt.Errorf("%w: %s", tooOld, InstallNewer)
	}
	if err := u.Prepare(ctx); err != nil {
		return true, err
	}
	return true, c.startAs(ctx, old, next.Launch, state.InvocationID, tooOld.Error())
}

// fallbackWith returns the start that has last served, if the agent can repeat it with the present data.
func (c *Changes) fallbackWith(ctx context.Context, next record.Launch) (record.Launch, bool) {
	if c.starts.Served == nil {
		return record.Launch{}, false
	}
	old, whyNot := c.fallbackFor(next)
	version, _ := model.ParseVersion(next.Etcd)
	return old, whyNot == "" && isOlder(version, &old) && c.checkData(ctx, old, next) == nil
}
