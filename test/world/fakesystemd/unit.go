package fakesystemd

import (
	"cmp"
	"context"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/units"
)

type jobKind string

const (
	jobStart   jobKind = "start"
	jobStop    jobKind = "stop"
	jobRestart jobKind = "restart"
)

// job is a job of a unit. It is waiting or running, because a finished job is deleted.
type job struct {
	id   uint32
	kind jobKind
}

// request asks a unit's goroutine to run a job, to send a signal, or to reset the state "failed".
// Exactly one of job, signal and resetFailed is set.
type request struct {
	job         jobKind
	signal      syscall.Signal
	resetFailed bool
	reply       chan uint32 // the job's id; capacity 1
}

// unit is one service.
type unit struct {
	host     *Host
	spec     Unit
	requests chan request
	notes    chan notification
	exits    chan exit

	// Only the goroutine of the method run uses these fields.
	job          *job
	proc         *process
	stopping     bool             // SIGTERM was sent to proc
	timedOut     bool             // SIGKILL was also sent
	killTimer    restartableTimer // runs for StopTimeout after SIGTERM, then SIGKILL follows
	restartTimer restartableTimer // runs for RestartDelay before an automatic restart

	mu      sync.Mutex
	set     settings // from the last Reload
	state   units.UnitState
	changed chan struct{} // closed and replaced at every change of state
}

func newUnit(h *Host, spec Unit) *unit {
	return &unit{
		host: h, spec: spec,
		requests: make(chan request), notes: make(chan notification), exits: make(chan exit),
		state: units.UnitState{
			Name: spec.Name, LoadState: units.LoadStateLoaded,
			ActiveState: units.ActiveStateInactive, SubState: "dead", Result: "success",
		},
		changed: make(chan struct{}),
	}
}

func notFound(name string) units.UnitState {
	return units.UnitState{Name: name, LoadState: units.LoadStateNotFound,
		ActiveState: units.ActiveStateInactive, SubState: "dead", Result: "success"}
}

// run is the unit's goroutine. It stays on one thread, because the kernel kills a child process
// (Pdeathsig) when the thread that started the process ends.
func (u *unit) run(off context.Context) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer u.kill()
	for {
		select {
		case <-off.Done():
			return
		case r := <-u.requests:
			r.reply <- u.handle(r)
		case n := <-u.notes:
			u.handleNotification(n)
		case e := <-u.exits:
			u.handleExit(e)
		case <-u.killTimer.c:
			u.timedOut = true
			u.proc.signal(syscall.SIGKILL)
			u.update(func(s *units.UnitState) { s.SubState = "stop-sigkill" })
		case <-u.restartTimer.c:
			u.restartTimer.stop()
			n := u.state.NRestarts + 1
			u.job = &job{u.host.jobs.Add(1), jobRestart}
			u.startProcess(n)
		}
	}
}

// sendRequest sends a request to the unit's goroutine and waits for the reply.
func (u *unit) sendRequest(r request) (uint32, error) {
	r.reply = make(chan uint32, 1)
	select {
	case u.requests <- r:
		return <-r.reply, nil
	case <-u.host.off.Done():
		return 0, ErrPoweredOff
	}
}

func (u *unit) handle(r request) uint32 {
	switch {
	case r.resetFailed:
		if u.state.ActiveState == units.ActiveStateFailed {
			u.update(func(s *units.UnitState) {
				s.ActiveState, s.SubState, s.Result = units.ActiveStateInactive, "dead", "success"
			})
		}
		return 0
	case r.job != "":
		return u.enqueue(r.job)
	}
	if u.proc != nil {
		u.proc.signal(r.signal)
	}
	return 0
}

// enqueue queues a job in systemd's mode "replace" and returns the job's id. If the current job
// already does the same, enqueue returns the id of that job. Otherwise it cancels the current job.
func (u *unit) enqueue(kind jobKind) uint32 {
	if u.job != nil {
		joins := u.job.kind == kind && (kind != jobRestart || u.stopping)
		if joins || kind == jobStart && u.job.kind == jobRestart {
			return u.job.id
		}
		u.finishJob("canceled", unchanged)
	}
	id := u.host.jobs.Add(1)
	u.job = &job{id, kind}
	u.restartTimer.stop()
	switch {
	case u.proc != nil && kind == jobStart && !u.stopping:
		u.finishJob("done", unchanged)
	case u.proc != nil:
		u.terminate()
	case kind == jobStop:
		u.finishJob("done", setInactive)
	default:
		u.startProcess(0)
	}
	return id
}

// terminate sends SIGTERM to the unit's process. handleExit continues the job when the process has
// ended.
func (u *unit) terminate() {
	if u.stopping {
		u.update(unchanged) // only the job has changed
		return
	}
	u.stopping, u.timedOut = true, false
	set := u.settings()
	if u.state.ActiveState == units.ActiveStateActive {
		u.execute("stop", set.stop)
	}
	u.killTimer.start(cmp.Or(set.stopTimeout, u.spec.StopTimeout))
	u.update(func(s *units.UnitState) {
		s.ActiveState, s.SubState = units.ActiveStateDeactivating, "stop-sigterm"
	})
	u.proc.signal(syscall.SIGTERM)
	u.proc.signal(syscall.SIGCONT) // a stopped process cannot handle SIGTERM
}

// startProcess starts the process for u.job. n is the number of automatic restarts.
func (u *unit) startProcess(n int) {
	set := u.settings()
	for _, c := range set.conditions {
		if !c.holds() {
			u.finishJob("done", func(s *units.UnitState) {
				s.ConditionResult = false
				setInactive(s)
			})
			return
		}
	}
	if len(set.check) > 0 && !u.checkCondition(set) {
		return
	}
	p, err := u.spawn(set.env)
	if err != nil {
		u.host.log.Error("cannot start unit", "unit", u.spec.Name, "err", err)
		u.update(func(s *units.UnitState) {
			s.ConditionResult, s.NRestarts = true, n
			s.InvocationID = randomHex()
		})
		u.continueJob(exit{code: 203}, "exit-code") // systemd's EXIT_EXEC
		return
	}
	u.proc = p
	started := func(s *units.UnitState) {
		s.ActiveState, s.SubState = units.ActiveStateActivating, "start"
		s.Result, s.ExecMainStatus, s.StatusText = "success", 0, ""
		s.MainPID, s.NRestarts, s.InvocationID, s.ConditionResult = p.pid, n, p.invocation, true
	}
	if u.spec.NotifyReady {
		u.update(started)
		return
	}
	u.finishJob("done", func(s *units.UnitState) {
		started(s)
		s.ActiveState, s.SubState = units.ActiveStateActive, "running"
	})
}

// checkCondition runs the unit's ExecCondition= and reports whether the unit can start. After the
// exit codes 1 to 254, the unit does not start, but the start job succeeds.
func (u *unit) checkCondition(set settings) bool {
	cmd := exec.CommandContext(u.host.off, set.check[0], set.check[1:]...)
	cmd.Env, cmd.Dir = u.environment(set.env), u.spec.WorkingDir
	cmd.Stdout, cmd.Stderr = u.spec.Stdout, u.spec.Stdout
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	err := cmd.Run()
	u.update(func(s *units.UnitState) { s.ConditionStatus = max(0, cmd.ProcessState.ExitCode()) })
	if err == nil {
		return true
	}
	u.host.log.Info("unit start skipped", "unit", u.spec.Name, "condition", err)
	if code := cmd.ProcessState.ExitCode(); code < 1 || code > 254 { // -1 if the command did not start
		u.continueJob(exit{code: max(code, 0)}, "exit-code")
		return false
	}
	u.finishJob("done", func(s *units.UnitState) {
		s.ConditionResult, s.Result, s.InvocationID = true, "exec-condition", randomHex()
		setInactive(s)
	})
	return false
}

// execute runs the commands of ExecStop= or ExecStopPost= one after another and reports whether all
// succeeded. It stops after the first failure of a command that has no prefix "-". During the
// commands, the unit's state is deactivating.
func (u *unit) execute(sub string, list []command) bool {
	if len(list) == 0 {
		return true
	}
	u.update(func(s *units.UnitState) { s.ActiveState, s.SubState = units.ActiveStateDeactivating, sub })
	for _, c := range list {
		cmd := exec.CommandContext(u.host.off, c.argv[0], c.argv[1:]...)
		cmd.Env, cmd.Dir = u.environment(nil), u.spec.WorkingDir
		cmd.Stdout, cmd.Stderr = u.spec.Stdout, u.spec.Stdout
		if err := cmd.Run(); err != nil && !c.mayFail {
			u.host.log.Info("unit command failed", "unit", u.spec.Name, "command", c.argv, "err", err)
			return false
		}
	}
	return true
}

// setInactive sets the state of a unit without a process to inactive. A failed unit stays failed.
func setInactive(s *units.UnitState) {
	if !s.Stopped() {
		s.ActiveState, s.SubState = units.ActiveStateInactive, "dead"
	}
}

// handleNotification handles an sd_notify message from the process.
func (u *unit) handleNotification(n notification) {
	if n.from != u.proc {
		return
	}
	for line := range strings.SplitSeq(n.text, "\n") {
		key, value, _ := strings.Cut(line, "=")
		switch {
		case key == "STATUS":
			u.update(func(s *units.UnitState) { s.StatusText = value })
		case line == "READY=1" && u.state.SubState == "start":
			u.finishJob("done", func(s *units.UnitState) {
				s.ActiveState, s.SubState = units.ActiveStateActive, "running"
			})
		}
	}
}

// handleExit handles the end of the main process and kills the rest of its process group.
func (u *unit) handleExit(e exit) {
	u.proc.drainNotes(u.notes, u.handleNotification)
	u.proc.close()
	u.proc = nil
	u.killTimer.stop()
	clean := e.code == 0 && e.signal == 0
	switch e.signal {
	case syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGPIPE:
		clean = true
	}
	result := "exit-code"
	switch {
	case u.timedOut:
		result = "timeout"
	case clean && u.state.SubState == "start":
		result = "protocol" // the process exited before it sent READY=1
	case clean:
		result = "success"
	case e.signal != 0:
		result = "signal"
	}
	if !u.execute("stop-post", u.settings().stopPost) && result == "success" {
		result = "exit-code"
	}
	u.continueJob(e, result)
}

// continueJob updates the unit after its process has ended or has failed to start. A restart job
// that has stopped the old process now starts a new one. Any other job ends.
func (u *unit) continueJob(e exit, result string) {
	wasStopping := u.stopping
	u.stopping, u.timedOut = false, false
	restart := u.spec.Restart && !wasStopping
	over := func(s *units.UnitState) {
		s.MainPID, s.Result, s.ExecMainStatus = 0, result, e.code
		if e.signal != 0 {
			s.ExecMainStatus = int(e.signal)
		}
		switch {
		case restart:
			s.ActiveState, s.SubState = units.ActiveStateActivating, units.SubStateAutoRestart
		case result == "success":
			s.ActiveState, s.SubState = units.ActiveStateInactive, "dead"
		default:
			s.ActiveState, s.SubState = units.ActiveStateFailed, "failed"
		}
	}
	switch {
	case !wasStopping:
		u.finishJob("failed", over) // fails a start job whose process has not sent READY=1
	case u.job != nil && u.job.kind != jobStop:
		u.update(over)
		u.startProcess(0)
	default:
		u.finishJob("done", over)
	}
	if restart {
		u.restartTimer.start(u.spec.RestartDelay)
	}
}

// kill ends the unit's process when the machine is powered off.
func (u *unit) kill() {
	u.restartTimer.stop()
	u.killTimer.stop()
	if u.proc == nil {
		return
	}
	u.proc.signal(syscall.SIGKILL)
	e := <-u.exits
	u.proc.close()
	u.proc = nil
	u.update(func(s *units.UnitState) {
		s.ActiveState, s.SubState, s.MainPID = units.ActiveStateFailed, "failed", 0
		s.Result, s.ExecMainStatus = "signal", int(e.signal)
	})
}

// finishJob ends the current job, if any, and sends the D-Bus signal JobRemoved. The new state and
// the end of the job become visible at the same time.
func (u *unit) finishJob(result string, change func(*units.UnitState)) {
	j := u.job
	u.job = nil
	u.update(change)
	if j != nil {
		u.host.bus.jobRemoved(j.id, u.spec.Name, result)
	}
}

func unchanged(*units.UnitState) {}

// update calls the function change with the unit's state. If this changes the state, update wakes
// the waiting goroutines and sends the D-Bus signals PropertiesChanged.
func (u *unit) update(change func(*units.UnitState)) {
	u.mu.Lock()
	before := u.state
	change(&u.state)
	u.state.JobID = 0
	if u.job != nil {
		u.state.JobID = u.job.id
	}
	if u.state.ActiveState != before.ActiveState || u.state.SubState != before.SubState {
		u.state.StateChange = time.Now().UTC().Truncate(time.Microsecond)
	}
	after := u.state
	if after == before {
		u.mu.Unlock()
		return
	}
	close(u.changed)
	u.changed = make(chan struct{})
	u.mu.Unlock()
	u.host.log.Debug("unit changed", "unit", u.spec.Name, "active", after.ActiveState, "sub", after.SubState,
		"result", after.Result, "pid", after.MainPID, "job", after.JobID)
	u.host.bus.propertiesChanged(u, after)
}

func (u *unit) snapshot() (units.UnitState, <-chan struct{}) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.state, u.changed
}

func (u *unit) settings() settings {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.set
}

func (u *unit) configure(s settings) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.set = s
}

// restartableTimer is a timer that can be stopped and started again. While it does not run, its
// channel is nil and never ready.
type restartableTimer struct {
	timer *time.Timer
	c     <-chan time.Time
}

func (s *restartableTimer) start(d time.Duration) {
	s.stop()
	s.timer = time.NewTimer(d)
	s.c = s.timer.C
}

func (s *restartableTimer) stop() {
	if s.timer != nil {
		s.timer.Stop()
	}
	s.timer, s.c = nil, nil
}
