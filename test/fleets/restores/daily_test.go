//go:build faults && linux

package restores

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// TestDailyRestore lets a day pass for a shared store and for a store on each node, before and after a change of one bit.
func TestDailyRestore(t *testing.T) {
	for name, local := range map[string]bool{"shared": false, "local": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := &dailyLab{openLab(t, "", processhosts.Config{LocalStores: local, AgentEnv: []string{"QUORUMD_BACKUP_LOG_EVERY=2s", "QUORUMD_BACKUP_EVERY=24h"}}), local}
			l.launch(static)
			l.until(patience, "a healthy cluster", func(context.Context) error { return allHealthy(l.statuses()) })
			for _, n := range l.nodes {
				l.repeat(n, "quorumd backup verify")
			}
			testers := map[model.InstanceID]bool{}
			for _, r := range l.nextDay(model.TestPassed, l.nodes...) {
				testers[r.Node] = true
				l.must(unless(r.Members >= 2 && r.ToRevision >= r.FromRevision && r.Seconds > 0, "got %+v, want a range and the hash of the members", r))
			}
			l.must(unless(len(testers) == map[bool]int{false: 1, true: 3}[local], "%v have tested, want one node for each store", testers))
			n := l.nodes[0]
			l.repeat(n, "quorumd status | grep '^restore test: passed .* revision.* members agree$'")
			l.repeat(n, "quorumd events | grep ' restore-test .* schedule .* done .* members agree'")
			metrics, err := n.Get(t.Context(), n.MetricsURL())
			l.must(errors.Join(err, unless(strings.Contains(string(metrics), "\nquorumd_restore_test_passed_timestamp_seconds 1."), "the metric is missing")))
			l.wantVerdict(n, model.TestPassed)

			snapshots, _ := filepath.Glob(l.store(n) + "/snapshots/*/*.db")
			for _, path := range snapshots {
				data, err := os.ReadFile(path)
				l.must(err)
				data[len(data)/2] ^= 1
				l.must(os.WriteFile(path, data, 0o600))
			}
			l.wantVerdict(n, model.TestFailed)
			l.nextDay(model.TestFailed, n)
			l.until(patience, "a warning on another node", func(ctx context.Context) error {
				s, err := l.fleet.Status(ctx, l.nodes[1].ID)
				return errors.Join(err, unless(strings.Contains(fmt.Sprint(s.Decision.Warnings), "RestoreTestFailed"), "it has none"))
			})
			l.until(patience, "a new snapshot", func(context.Context) error {
				now, _ := filepath.Glob(l.store(n) + "/snapshots/*/*.json")
				return unless(len(now) > len(snapshots), "the store has only %v", now)
			})
			l.nextDay(model.TestPassed, n)
			l.repeat(l.nodes[1], "quorumd status")
		})
	}
}

type dailyLab struct {
	*lab
	local bool
}

func (l *dailyLab) store(n *node) string {
	if l.local {
		return n.BackupDir()
	}
	return strings.TrimPrefix(l.fleet.BackupURL(), "file://")
}

// nextDay makes a test due in the stores of some nodes, and returns the result that each of them then shows.
func (l *dailyLab) nextDay(want model.TestVerdict, nodes ...*node) (results []model.RestoreTest) {
	began := time.Now()
	stopped := slices.Clone(nodes)
	if !l.local { // each running agent would remember the last result
		stopped = l.nodes
	}
	var hosts []*processhosts.Host
	for _, n := range stopped {
		hosts = append(hosts, n.Host)
	}
	l.must(l.fleet.MakeRestoreTestDue(l.t.Context(), hosts...))
	for _, n := range nodes {
		var r *model.RestoreTest
		l.until(patience, "a test of the store of "+n.ID, func(ctx context.Context) error {
			s, err := l.fleet.Status(ctx, n.ID)
			if err != nil || s.Backups == nil {
				return errors.Join(err, errors.New("no status"))
			}
			r = s.Backups.RestoreTest
			return unless(r != nil && r.Time.After(began), "the last one is %+v", r)
		})
		l.must(unless(r.Verdict == want, "got %+v, want the verdict %s", r, want))
		results = append(results, *r)
	}
	return results
}

// wantVerdict repeats the command only if the members of a busy machine have given no hash in time.
func (l *dailyLab) wantVerdict(n *node, want model.TestVerdict) {
	l.until(patience, "a verdict with the hash of the members", func(ctx context.Context) error {
		var got struct {
			Name string
			Test model.RestoreTest `json:"restore_test"`
		}
		var said strings.Builder
		cmd := n.shell(ctx, "quorumd backup verify --output json")
		cmd.Stderr = &said
		out, err := cmd.Output()
		l.must(json.Unmarshal(out, &got))
		if got.Test.Verdict == model.TestNotRun && err == nil {
			return unless(false, "%s", got.Test.Why)
		}
		passes := want == model.TestPassed
		l.must(unless(got.Test.Verdict == want && got.Name != "" && (err == nil) == passes, "got %s%s and the error %v, want %s", &said, out, err, want))
		return unless(!passes || got.Test.Members > 0, "%s", &said)
	})
}
