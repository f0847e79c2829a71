package etcdchange

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

const (
	// fallbackDropIn exists only until etcd's process runs, so the unit always has what the operator wants. Its
	// name comes after that of systemctl edit.
	fallbackDropIn = "zz-quorumd-fallback.conf"
	// keptPrograms is next to etcd's program. The script of quorumd init keeps a copy of each program there, in a
	// directory with its checksum as the name. The agent's sandbox cannot write to a place for programs.
	keptPrograms = ".etcd-kept"
)

func (c *Changes) dropIn() units.DropIn {
	return units.DropIn{Unit: c.Unit.Config.Unit, Name: fallbackDropIn, Runtime: true}
}

// fallbackFor returns the start that has last served, as far as the agent can repeat it, or why it cannot.
func (c *Changes) fallbackFor(next record.Launch) (l record.Launch, whyNot string) {
	l = *c.starts.Served
	own, err := c.Unit.MemberSettings()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return l, "it has not configured this member"
	case err != nil:
		return l, err.Error()
	case l.Etcd == "":
		return l, "the version of that etcd is unknown"
	case l.Program != "" && c.programOf(l) == "":
		return l, "this machine has no copy of the program of etcd " + l.Etcd
	}
	// The member's addresses must follow the machine, and the agent has no copy of other files.
	l.Files, l.Variables = next.Files, maps.Clone(l.Variables)
	isRound := etcdunit.StageOf(l.Variables) != etcdunit.StageOf(next.Variables)
	for name, value := range next.Variables {
		if !isRound && bytes.Contains(own, []byte(units.EnvVar{Name: name, Value: value}.Line())) {
			l.Variables = with(l.Variables, name, value)
		}
	}
	if stage := etcdunit.StageOf(l.Variables); stage != 0 && stage != model.TLSOnly && c.Unit.Store.IsClosed() {
		return l, "that etcd would accept plain text"
	}
	if sameStart(&l, next) || c.hidesNewVersion(l, next) {
		return l, "it cannot undo this kind of change"
	}
	return l, ""
}

// hidesNewVersion reports whether a script or a file can select the version of next even with the unit of old.
func (c *Changes) hidesNewVersion(old, next record.Launch) bool {
	if old.Program != "" || next.Etcd == "" || next.Etcd == old.Etcd || !reflect.DeepEqual(old.Commands, next.Commands) {
		return false
	}
	return len(c.Unit.Config.VersionCommand) > 0 || maps.Equal(old.Variables, next.Variables)
}

// programOf returns the path of a file that has the program of a start, or "".
func (c *Changes) programOf(l record.Launch) string {
	for _, path := range []string{l.Program, filepath.Join(filepath.Dir(l.Program), keptPrograms, l.SHA256, "etcd")} {
		if l.SHA256 != "" && c.checksums.of(path) == l.SHA256 {
			return path
		}
	}
	return ""
}

// FallBack implements [loop.Control]. It starts etcd again in any case, also if it refuses the fallback.
func (c *Changes) FallBack(ctx context.Context, how model.FallBack) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	state, next, err := c.read(ctx)
	switch {
	case err != nil:
		return err
	case !how.Hangs && !state.Failed() && !state.Skipped():
		return errors.New("systemd has started etcd again")
	case c.starts.Served == nil:
		return errors.New("no earlier start is known")
	}
	old, whyNot := c.fallbackFor(next.Launch)
	if whyNot != "" {
		return errors.New(whyNot)
	}
	return c.startAs(ctx, old, next.Launch, state.InvocationID, how.Cause)
}

// startAs ends the given run, and starts old instead of next.
func (c *Changes) startAs(ctx context.Context, old, next record.Launch, run, cause string) (err error) {
	u := c.Unit
	// The stop ends systemd's own attempts, which could change the data after its check.
	if err = u.Stop(ctx, model.StopEtcd{Pause: true}); err == nil {
		err = c.checkData(ctx, old, next)
	}
	if err == nil {
		c.starts.Failed, c.starts.Failure = &next, cause
		c.save()
		err = c.writeFallback(ctx, old, next)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), etcdunit.ResumeTimeout)
	defer cancel()
	err = errors.Join(err, u.Resume(ctx))
	if err == nil {
		u.Log.Warn("started etcd as it has last served", "without", differences(old, next), "cause", cause)
		err = c.awaitProcess(ctx, run)
	}
	return errors.Join(err, c.endFallback(ctx))
}

// checkData returns an error unless the version of the start old can use the member's data.
func (c *Changes) checkData(ctx context.Context, old, next record.Launch) error {
	version, _ := model.ParseVersion(old.Etcd)
	if other, _ := model.ParseVersion(next.Etcd); other.SameLine(version) {
		return nil
	}
	dirs, err := c.Unit.Dirs().Find(ctx)
	if err != nil {
		return err
	}
	needed, err := rebuild.DataVersion(dirs)
	if err == nil && model.CheckVersion(version, needed) == model.EtcdTooOld {
		err = fmt.Errorf("etcd has already changed its data for %s, so %s must not start", needed.Line(), version)
	}
	return err
}

// writeFallback makes the unit's next start that of old.
func (c *Changes) writeFallback(ctx context.Context, old, next record.Launch) error {
	var commands []launch.Command
	program := c.programOf(old)
	if program != old.Program || !reflect.DeepEqual(old.Commands, next.Commands) {
		for _, command := range old.Commands {
			command.Argv = slices.Clone(command.Argv)
			if i := slices.Index(command.Argv, old.Program); i >= 0 && program != "" {
				command.Argv[i] = program
			}
			commands = append(commands, launch.Command(command))
		}
	}
	// An etcd without data must never start a cluster of its own, so it also gets the variables of its first start.
	s, err := c.Unit.Conn.Service(ctx, c.Unit.Config.Unit)
	if err != nil {
		return err
	}
	d := c.dropIn()
	if d.Content, err = units.RenderStart(commands, append(etcdunit.SortedVariables(old.Variables), firstStartVariables(s)...)); err != nil {
		return err
	}
	if _, err := c.Unit.DropIns.WriteDropIn(d); err != nil {
		return err
	}
	return c.Unit.Conn.Reload(ctx)
}

// awaitProcess waits until a run after the given one has a process, or has ended.
func (c *Changes) awaitProcess(ctx context.Context, before string) error {
	watch, cancel := context.WithCancel(ctx)
	defer cancel()
	_ = c.Unit.Conn.Watch(watch, c.Unit.Config.Unit, func(s units.UnitState, err error) { // it always ends with the error of watch
		isOver := s.Failed() || s.Skipped()
		if err == nil && s.InvocationID != before && (s.Running() || isOver) {
			cancel()
		}
	})
	return context.Cause(ctx)
}

// endFallback notes that the present run is a fallback, and removes fallbackDropIn. Without that file, it does nothing.
func (c *Changes) endFallback(ctx context.Context) error {
	u, d := c.Unit, c.dropIn()
	if _, err := os.Stat(u.DropIns.Path(d)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	state, err := u.Conn.State(ctx, u.Config.Unit)
	if s := &c.starts; err == nil && s.Served != nil && s.Failed != nil {
		old, _ := c.fallbackFor(*s.Failed)
		s.Run, s.Running = state.InvocationID, &old
		c.save()
	}
	if _, removeErr := u.DropIns.RemoveDropIn(d); removeErr != nil {
		return errors.Join(err, removeErr)
	}
	return errors.Join(err, u.Conn.Reload(ctx))
}
