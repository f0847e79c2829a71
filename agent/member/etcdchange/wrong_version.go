package etcdchange

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
)

// This file keeps an older etcd from newer data, as after a rollback of the system. It also keeps an etcd that skips
// a minor version from the data, because etcd does not support such an upgrade, and does not refuse it either.

// CheckVersion returns an error if the data of a stopped etcd is known to need another minor version than next.
// The data decides, so etcd's own downgrade stays possible. If anything is unknown, etcd must decide.
func CheckVersion(next string, starts record.Starts, dirs datadir.Dirs) error {
	version, known := model.ParseVersion(next)
	// Even the next minor version can be too new, because the data follows only when all members have it.
	earlier := starts.Versions()
	if !known || !slices.ContainsFunc(earlier, func(old model.Version) bool { return !old.SameLine(version) }) {
		return nil // a usual start must not wait for a read of etcd's log
	}
	needed, err := rebuild.DataVersion(dirs)
	switch {
	case err != nil:
		return nil
	case model.CheckVersion(version, needed) == model.EtcdTooOld:
		return fmt.Errorf("the unit has etcd %s, but the data needs %s", version, needed.Line())
	case model.SkipsVersion(version, needed, earlier):
		return fmt.Errorf("the unit has etcd %s, which skips a minor version after the data's %s", version, needed.Line())
	}
	return nil
}

// InstallAgain is the step after an error of [CheckVersion].
const InstallAgain = "install that version again, for example with the newest install.sh"

// CheckedUnit is a unit that falls back at once if its etcd fails [CheckVersion]. Other fallbacks wait for several failed starts.
type CheckedUnit struct {
	*etcdunit.Unit
	Changes *Changes
}

// Start is like [etcdunit.Unit.Start].
func (u CheckedUnit) Start(ctx context.Context, how model.StartEtcd) error {
	if isWrong, err := u.Changes.replaceWrongVersion(ctx); isWrong {
		return err
	}
	return u.Unit.Start(ctx, how)
}

// replaceWrongVersion starts etcd as it has last served, if the unit's own version does not fit the data.
func (c *Changes) replaceWrongVersion(ctx context.Context) (isWrong bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := c.Unit
	if c.starts.Served == nil && c.starts.Running == nil {
		return false, nil
	}
	c.version = knownVersion{}
	state, next, err := c.read(ctx)
	if err != nil {
		return false, err
	}
	dirs, err := u.Dirs().Find(ctx)
	if err != nil {
		return false, err
	}
	wrong := CheckVersion(next.Etcd, c.starts, dirs)
	if wrong == nil {
		return false, nil
	}
	old, hasFallback := c.fallbackWith(ctx, next.Launch)
	if !hasFallback {
		_ = u.Conn.Reload(ctx) // the next attempt then sees a corrected unit, and tries this again
		return true, fmt.Errorf("%w: %s", wrong, InstallAgain)
	}
	if err := u.Prepare(ctx); err != nil {
		return true, err
	}
	return true, c.startAs(ctx, old, next.Launch, state.InvocationID, wrong.Error())
}

// fallbackWith returns the start that has last served, if the agent can repeat it with the present data.
func (c *Changes) fallbackWith(ctx context.Context, next record.Launch) (record.Launch, bool) {
	if c.starts.Served == nil {
		return record.Launch{}, false
	}
	old, whyNot := c.fallbackFor(next)
	version, _ := model.ParseVersion(next.Etcd)
	served, known := model.ParseVersion(old.Etcd)
	return old, whyNot == "" && known && !served.SameLine(version) && c.checkData(ctx, old, next) == nil
}
