package eventsync

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/status/events"
)

func TestPulseDatesCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, began := t.TempDir(), time.Now()
		ctx, cancel := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer cancel()
		go ReadPulse(dir, "1", began).Run(ctx, began, func(context.Context) bool { return false })
		time.Sleep(time.Minute + time.Second)
		back := began.Add(time.Hour)
		next := ReadPulse(dir, "2", back)
		if d := next.Downtime(); d.Boot != "1" || !d.Crash || !d.From.Equal(began.Add(time.Minute)) || !d.Back.Equal(back) {
			t.Errorf("got %+v, want a crash after a minute", d)
		}
		next.write(next.saved)
		if d := ReadPulse(dir, "2", back.Add(time.Hour)).Downtime(); !d.Crash || !d.Back.Equal(back) {
			t.Errorf("a later agent of the same boot has %+v", d)
		}
	})
}

func TestPulseTellsStopFromShutdown(t *testing.T) {
	for _, shutsDown := range []bool{false, true} {
		dir := t.TempDir()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		synctest.Test(t, func(*testing.T) {
			ReadPulse(dir, "1", time.Now()).Run(ctx, time.Now(), func(context.Context) bool { return shutsDown })
		})
		if d := ReadPulse(dir, "2", time.Now().Add(time.Hour)).Downtime(); d.Boot != "1" || d.Crash || d.From.IsZero() == shutsDown {
			t.Errorf("with a shutdown: %t, got %+v", shutsDown, d)
		}
	}
}

func TestPulseSkipsBadFile(t *testing.T) {
	for _, text := range []string{"", "{", "null", `{"version":2,"boot":"1"}`} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, pulseFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if d := ReadPulse(dir, "2", time.Now()).Downtime(); d != (events.Downtime{}) {
			t.Errorf("%q gives %+v", text, d)
		}
	}
}

func TestPulseSeesRestore(t *testing.T) {
	for phase, want := range map[record.Phase]bool{record.PhaseStopping: false, record.PhaseStopped: true, record.PhaseResuming: true, record.PhaseDone: false} {
		dir := t.TempDir()
		if err := (record.Store{Dir: dir}).SaveRestore(record.Restore{Phase: phase}); err != nil || ReadPulse(dir, "1", time.Now()).Downtime().ForRestore != want {
			t.Errorf("in the phase %s, want %t (%v)", phase, want, err)
		}
	}
}
