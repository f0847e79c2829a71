package tryrestore

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
)

type fakeAgent struct {
	view     model.View
	decision model.Decision
	last     *model.RestoreTest
}

func (a *fakeAgent) Decided() (*model.View, *model.Decision) { return &a.view, &a.decision }
func (a *fakeAgent) Tested(t *model.RestoreTest)             { a.last = t }
func (a *fakeAgent) Renew(context.Context) error             { return nil }

// TestSchedule lets one agent after the other use a store. No test can run, so each one is soon repeated.
func TestSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		store, err := backup.Open(t.Context(), "file://"+dir, backup.Options{})
		if err != nil {
			t.Fatal(err)
		}
		want := func(what string, role model.BackupRole, comparing bool, minutes ...int) {
			t.Helper()
			a, began := &fakeAgent{decision: model.Decision{BackupRole: role}}, time.Now()
			a.view.Members.Value.Cluster, a.decision.Verify.Comparing = 1, comparing
			var got []int
			d := Daily{Store: store, Agent: a, Self: model.Self{ClusterName: "a"}, Log: slog.New(slog.DiscardHandler), Test: func(context.Context) (Test, error) {
				got = append(got, int(time.Since(began).Minutes()))
				return Test{}, errors.New("no key")
			}}
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
			defer cancel()
			if d.Run(ctx); !slices.Equal(slices.Compact(got), minutes) || minutes != nil && a.last.Verdict != model.TestNotRun {
				t.Errorf("%s: got tests after %v minutes and the result %+v, want %v", what, got, a.last, minutes)
			}
		}
		want("another node makes the backups", model.BackupsStandby, false)
		want("the members compare their data", model.BackupsWorking, true)
		want("a new store", model.BackupsWorking, false, 10, 25)
		want("the next machine", model.BackupsWorking, false, 25)
		for _, text := range []string{"", "null", `{"version": 1, "verdict": "passed", "cluster": "1", "time": "2999-01-01T00:00:00Z"}`} {
			if err := os.WriteFile(filepath.Join(dir, "restore-tests", "a.json"), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			want("the file "+text, model.BackupsWorking, false, 10, 25)
		}
	})
}

func TestEndsBeforeMemoryDoes(t *testing.T) {
	root := t.TempDir()
	available := func(kB string) error {
		return errors.Join(os.MkdirAll(root+"/proc", 0o700), os.WriteFile(root+"/proc/meminfo", []byte("MemTotal: 1000000 kB\nMemAvailable: "+kB+" kB\n"), 0o600))
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	began := false
	err := errors.Join(available("500000"), watchMemory(ctx, root, func(ctx context.Context) error {
		began = available("90000") == nil
		<-ctx.Done()
		return ctx.Err()
	}))
	if !began || !errors.Is(err, errMemory) {
		t.Errorf("the work has begun: %t, with the error %v; want it to end for the memory", began, err)
	}
}
