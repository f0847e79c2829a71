//go:build linux

package processhosts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// MakeRestoreTestDue restarts the agents of some hosts, and gives their stores a test of a restore from two days ago.
// The store must be a directory, and the hosts must be all that use it.
func (f *Fleet) MakeRestoreTestDue(ctx context.Context, hosts ...*Host) error {
	s, err := f.Status(ctx, hosts[0].ID)
	if err != nil {
		return err
	}
	old := fmt.Sprintf(`{"version": 1, "verdict": "passed", "cluster": "%s", "time": %q}`, s.Record.Cluster, time.Now().Add(-48*time.Hour).Format(time.RFC3339))
	for _, h := range hosts {
		dir := strings.TrimPrefix(f.BackupURL(), "file://")
		if f.cfg.LocalStores {
			dir = h.BackupDir()
		}
		dir = filepath.Join(dir, "restore-tests")
		err = errors.Join(err, h.Machine().StopUnit(ctx, AgentUnit), os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, Group+".json"), []byte(old), 0o600))
	}
	for _, h := range hosts {
		err = errors.Join(err, h.Machine().StartUnit(AgentUnit))
	}
	return err
}
