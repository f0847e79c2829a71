package member

import (
	"cmp"
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/internal/unblock"
	"github.com/quorumd/quorumd/agent/internal/vitals"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units"
)

// unitExits has the totals of the unplanned ends of etcd that this process has seen.
type unitExits struct {
	crashes, failedStarts int
	// last is what systemd shows about the newest one, and at is when that was seen.
	last model.Exit
	at   time.Time
}

// add adds the end of a run.
func (e *unitExits) add(s units.UnitState, wasReady bool, now time.Time) {
	if wasReady {
		e.crashes++
	} else {
		e.failedStarts++
	}
	e.last, e.at = model.Exit{Cause: causeBySystemd(s), Status: s.Cause()}, now
}

// addMissed adds crashes after which systemd has already started etcd again. Only the journal has their cause.
func (e *unitExits) addMissed(n int, now time.Time) {
	if n > 0 {
		e.crashes, e.last, e.at = e.crashes+n, model.Exit{}, now
	}
}

const (
	// statusNoProgram is systemd's exit status if it cannot run the command.
	statusNoProgram = 203
	// statusKilled is the exit status of a shell or of Docker whose child got SIGKILL.
	statusKilled = 128 + int(syscall.SIGKILL)
)

func causeBySystemd(s units.UnitState) model.ExitCause {
	switch {
	case s.Result == "oom-kill":
		return model.ExitOutOfMemory
	case s.Result == "signal" && s.ExecMainStatus == int(syscall.SIGKILL), s.Result == "exit-code" && s.ExecMainStatus == statusKilled:
		return model.ExitKilled
	case s.Result == "exit-code" && s.ExecMainStatus == statusNoProgram:
		return model.ExitNoProgram
	}
	return model.ExitUnknown
}

const (
	// journalDelay is the time that journald gets to store etcd's last lines.
	journalDelay = time.Second
	// journalBefore is how long before its end etcd has written the cause.
	journalBefore = 10 * time.Second
)

// exitReader adds the cause from the journal to the exits of etcd's unit.
type exitReader struct {
	readJournal unblock.Call[model.Exit]
	readFor     time.Time // of the newest exit whose journal was requested
	explained   model.Exit
	kills       memoryKills
}

func (r *exitReader) add(ctx context.Context, s *vitals.Sample, u *Unit) {
	u.crashes.mu.Lock()
	e := u.crashes.exits
	u.crashes.mu.Unlock()
	s.Crashes, s.FailedStarts, s.LastExit = e.crashes, e.failedStarts, e.last
	if forMemory := r.kills.explain(e.at, time.Now()); forMemory && e.last.Cause == model.ExitKilled {
		s.LastExit.Cause = model.ExitOutOfMemory
	}
	if e.last.Cause != model.ExitUnknown {
		return
	}
	if explained, ok := r.readJournal.Result(0); ok {
		r.explained = explained
	}
	read := func() model.Exit {
		lines, _ := units.LinesSince(ctx, u.Config.Unit, e.at.Add(-journalBefore)) // without a journal, the cause stays unknown
		exit := e.last
		exit.Cause, exit.Message = causeInJournal(lines)
		return exit
	}
	if isNew := !e.at.Equal(r.readFor); isNew && time.Since(e.at) >= journalDelay && r.readJournal.Start(read) {
		r.readFor = e.at
	}
	// In a crash loop, the last cause stays until the next one is read, so that it does not come and go.
	if r.explained.Status == e.last.Status {
		s.LastExit = r.explained
	}
}

// killsEvery is how often the agent reads the kernel's count of kills while etcd runs.
const killsEvery = 30 * time.Second

// memoryKills follows how many processes the kernel has killed for lack of memory. systemd names that cause only
// with version 2 of control groups, and never for etcd in a container.
type memoryKills struct {
	read func() string // returns /proc/vmstat; nil except in tests
	// older and newer are the last two counts, because a read can come between a kill and systemd's report.
	older, newer string
	readAt, exit time.Time
	explains     bool
}

// explain reports whether the count has changed shortly before the newest exit.
func (k *memoryKills) explain(exit, now time.Time) bool {
	isNew := !exit.Equal(k.exit)
	if !isNew && now.Sub(k.readAt) < killsEvery {
		return k.explains
	}
	if k.read == nil {
		k.read = func() string { return readText("/proc/vmstat") }
	}
	count := wordAfter(k.read(), "\noom_kill ")
	if isNew {
		k.exit, k.explains, k.newer = exit, k.older != "" && count != k.older, count
	}
	k.older, k.newer, k.readAt = cmp.Or(k.newer, count), count, now
	return k.explains
}

// causeTexts are the texts in etcd's last error that prove a cause. The first match counts.
var causeTexts = []struct {
	cause model.ExitCause
	texts []string
}{
	{model.ExitOutOfMemory, []string{"result 'oom-kill'", "out of memory", "cannot allocate memory"}},
	{model.ExitKilled, []string{"code=killed, status=9/"}},
	{model.ExitNoSpace, []string{"no space left on device", "disk quota exceeded"}},
	{model.ExitReadOnly, []string{"read-only file system"}},
	{model.ExitIOError, []string{"input/output error"}},
	{model.ExitPermission, []string{"permission denied", "operation not permitted"}},
	{model.ExitOpenFiles, []string{"too many open files", "file descriptor limit"}},
	{model.ExitPortTaken, []string{"address already in use"}},
	{model.ExitNoAddress, []string{"cannot assign requested address"}},
	{model.ExitCertificate, []string{"x509: ", "tls: "}},
	{model.ExitSetting, []string{"failed to verify flags", "flag provided but not defined", "conflicting environment variable", `invalid value "`}},
	{model.ExitDamagedFiles, []string{"crc mismatch", "invalid database", "checksum error", "freepages: failed", "wal: file not found", "wal: snapshot not found",
		"max entry size limit exceeded", "snap: ", "assertion failed: page", "invalid freelist page",
		"failed to find database snapshot file", "was the raft log corrupted"}},
}

// fixedText matches a message that has no room for a path, an address or a key. etcd puts those into other fields.
var fixedText = regexp.MustCompile(`^[A-Za-z][a-zA-Z-]{0,19}([,;:]? [a-zA-Z-]{1,20}){1,12}$`)

// causeInJournal returns what the last error in these lines proves, and its message if that is safe to publish.
// It ignores etcd's other warnings and errors, because any client can cause some of them.
func causeInJournal(lines []string) (model.ExitCause, string) {
	for _, line := range slices.Backward(lines) {
		var entry struct{ Level, Msg, Error string }
		if json.Unmarshal([]byte(line), &entry) != nil {
			if cause := causeIn(line); cause != model.ExitUnknown && !strings.HasPrefix(line, "{") {
				return cause, ""
			}
			continue
		}
		if entry.Level == "fatal" || entry.Level == "panic" || entry.Msg == "failed to verify flags" {
			return causeIn(entry.Msg + ": " + entry.Error), fixedText.FindString(entry.Msg)
		}
	}
	return model.ExitUnknown, ""
}

func causeIn(text string) model.ExitCause {
	text = strings.ToLower(text)
	for _, c := range causeTexts {
		if slices.ContainsFunc(c.texts, func(t string) bool { return strings.Contains(text, t) }) {
			return c.cause
		}
	}
	return model.ExitUnknown
}
